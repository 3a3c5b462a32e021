//! Interrupts a batch. That causes no damage, and loses nothing that was durable.

use quorate_drill_kit::verdict::{breach, failed, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_vfs::{DiskOp, ReadDisk};
use quorate_wal::Wal;

use super::faults;
use super::files::FrameBoundary;
use super::format::{DIR, SEAL_FRAME_BYTES};
use super::log_state::id;
use super::open_log::OpenLog;
use super::promise::Promise;
use super::start::Start;

impl OpenLog {
    /// Interrupts the pending batch, and goes on with what a start finds.
    pub(super) fn crash(&mut self, drill: &mut Drill) -> Checked {
        let durable = self.files.end();
        let operations = self.take_operations()?;
        let done = faults::crash_point(drill, &operations);
        *self = self.crash_at(drill, &operations, done, durable)?;
        Ok(())
    }

    /// Interrupts a batch where a crash would seldom happen to strike: after a long write, and after
    /// several removals. A few batches are interrupted after each operation.
    pub(super) fn crash_on_copies(
        &self,
        drill: &mut Drill,
        operations: &[DiskOp],
        durable: FrameBoundary,
    ) -> Checked {
        let is_everywhere = drill.one_in(200);
        let mut removals = 0;
        for (operation, done) in operations.iter().zip(1..) {
            let is_removal = matches!(operation, DiskOp::Remove { .. });
            removals += u32::from(is_removal);
            let is_long = (1 << 16..1 << 20).contains(&operation.written_bytes());
            if is_everywhere || is_long || is_removal && removals == 2 {
                self.crash_at(drill, operations, done, durable)?;
                drill.note(|| "that crash is undone".into());
            }
            if is_removal && removals > 1 {
                self.check_no_gap(&operations[..done])?;
            }
        }
        Ok(())
    }

    /// Of several unsynced removals, just the first may be undone.
    fn check_no_gap(&self, operations: &[DiskOp]) -> Checked {
        let mut disk = self.disk.clone();
        DiskOp::execute_all(operations, &mut disk).map_err(failed)?;
        let mut is_later = false;
        disk.power_loss(|_| std::mem::replace(&mut is_later, true));
        let headline = "a loss of power during a release leaves an unusable log";
        Wal::read(&disk, &DIR)
            .map(drop)
            .map_err(|error| breach("gap", format!("{headline}\n{error}")))
    }

    fn crash_at(
        &self,
        drill: &mut Drill,
        operations: &[DiskOp],
        done: usize,
        before: FrameBoundary,
    ) -> Result<OpenLog, Breach> {
        let OpenLog { files, released, .. } = self;
        let mut disk = self.disk.clone();
        faults::interrupt(drill, &mut disk, operations, done).map_err(failed)?;
        if let Some(segment) = files.segments.iter().find(|it| it.sequence == before.sequence)
            && disk.is_clean()
            && disk.len(&segment.file).is_ok()
            && drill.one_in(4)
        {
            drill.note(|| "a bit flips in the last durable seal".into());
            let seal = 8 * segment.offset(before.frame - 1) as u64;
            disk.flip_bit(&segment.file, seal + drill.below(8 * SEAL_FRAME_BYTES as u64));
        }
        let durable = if done == operations.len() { files.end() } else { before };
        let start = Start::draw(drill, self, files, &disk, Promise::after_crash(durable));
        let contents = start.read(drill)?.expect("it may not refuse");
        start.check_cost()?;
        same("is-sealed", contents.is_sealed(), true)?;
        let has_snapshots = files.was_since(durable, |log| {
            let oldest = log.newest_snapshot().min(*released).max(log.base);
            log.snapshots.iter().all(|it| it.index < oldest || contents.continues(id(it)))
        });
        require(has_snapshots, "snapshot-lost", || "a crash loses a needed snapshot".into())?;
        start.open(drill, contents)
    }
}
