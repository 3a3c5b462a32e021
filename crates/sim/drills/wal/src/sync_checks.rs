//! Makes a log's batch durable, and bounds its cost, its segments and what it releases.

use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_proto::raftpb::HardState;
use quorate_vfs::{DiskOp, ReadDisk};
use quorate_wal::LogEnd;
use quorate_wal::inspect::ItemKind;

use super::format::SECTOR;
use super::open_log::OpenLog;
use super::scrub_checks::draw_budget;

/// A batch needs one sync, and so does each change of a file. None is needed for each record.
const MAX_SYNCS_PER_FILE: usize = 4;
/// Several times what a frame needs beside its payload.
const MAX_RECORD_OVERHEAD: u64 = 256;
/// Room for a writer that rounds to pages.
const SPARE_BYTES: u64 = 16 << 10;
/// etcd keeps five files, needed or not.
const MAX_RELEASED_FILES: usize = 5;

impl OpenLog {
    pub(super) fn sync(&mut self, drill: &mut Drill) -> Checked {
        if self.pending.records == 0 && self.pending.release.is_none() && !self.wal.has_pending() {
            return at_most("idle-operations", self.wal.take_ops().len(), 0);
        }
        let before = self.durable_end();
        let durable = self.files.end();
        let operations = self.take_operations()?;
        self.crash_on_copies(drill, &operations, durable)?;
        drill.note(|| "sync".into());
        // The scrubber does not wait for the disk.
        let (first, rest) = operations.split_at(drill.within(0..=operations.len() as u64) as usize);
        DiskOp::execute_all(first, &mut self.disk).map_err(failed)?;
        if drill.one_in(4) {
            let budget = draw_budget(drill, &self.files);
            same(
                "scrubbed-intact",
                self.scrubber.step(&self.wal, before, &self.disk, budget),
                None,
            )?;
        }
        DiskOp::execute_all(rest, &mut self.disk).map_err(failed)?;
        self.check_durable()?;
        self.check_segments(before)?;
        let files = self.files.segments.len();
        self.files.segments.retain(|segment| self.disk.len(&segment.file).is_ok());
        let removed = files - self.files.segments.len();
        self.check_released(removed, before)?;
        self.check_cost(&operations, self.files.last().sequence - before.sequence, removed)?;
        self.pending = Default::default();
        self.check_end()
    }

    /// Takes the log's operations, and adds to `files` what they are going to write.
    pub(super) fn take_operations(&mut self) -> Result<Vec<DiskOp>, Breach> {
        let OpenLog { wal, state, pending, files, .. } = self;
        let has_pending = wal.has_pending();
        let most =
            pending.payload_bytes + (pending.records + 1) * MAX_RECORD_OVERHEAD + SPARE_BYTES;
        let bytes = wal.pending_bytes();
        same("pending-bytes", bytes, bytes.clamp(pending.payload_bytes, most))?;
        let operations = wal.take_ops();
        same("has-pending", has_pending, !operations.is_empty())?;
        let mut disk = self.disk.clone();
        for operation in operations.iter().filter(|it| !matches!(it, DiskOp::Remove { .. })) {
            operation.execute(&mut disk).map_err(failed)?;
        }
        let end = files.end();
        let durable = files.state().statement();
        pending.hard_states.extend([durable.hard_state, state.hard_state]);
        // A crash may cut the batch after any frame.
        files.follow(&disk, |cut| {
            let is_sound = pending.hard_states.contains(&cut.hard_state)
                && cut.hard_state.commit <= cut.last_index().max(durable.hard_state.commit)
                && [durable.doubtful_up_to, state.doubtful_up_to].contains(&cut.doubtful_up_to);
            require(is_sound, "unsound-prefix", || {
                format!("a crash could leave a state that the log never had\n{:?}", cut.statement())
            })
        })?;
        let written = files.state();
        same("written-entries", &written.entries, &state.entries)?;
        same("written-snapshots", &written.snapshots, &state.snapshots)?;
        if files.end() != end || pending.hard_states[0] != state.hard_state && pending.records > 0 {
            same("written-state", written.statement(), state.statement())?;
        }
        Ok(operations)
    }

    fn check_durable(&self) -> Checked {
        if self.disk.is_clean() {
            return Ok(());
        }
        let mut disk = self.disk.clone();
        disk.power_loss(|_| false);
        let mut files = self.files.segments.iter().filter(|it| self.disk.len(&it.file).is_ok());
        let is_durable = files
            .all(|it| disk.read(&it.file, 0, it.bytes.len()).is_ok_and(|held| held == it.bytes));
        require(is_durable, "durable", || "a batch is not durable after its operations".into())
    }

    /// Segments have about the configured size, and a renewed one is left at once.
    fn check_segments(&self, before: LogEnd) -> Checked {
        let size = self.options.segment_bytes;
        let mut since = self.files.segments.iter().filter(|it| it.sequence >= before.sequence);
        let Some(old) = since.next() else { return Ok(()) };
        let is_renewed = self.renewed_in.is_some_and(|(sequence, _)| sequence == old.sequence);
        let mut bytes = old.bytes.len() as u64;
        if bytes > before.offset {
            require(!is_renewed || self.pending.precedes_renewal, "not-renewed", || {
                "a batch goes into a damaged segment".into()
            })?;
            // A writer may cut after the batch that finds its segment full, as etcd does.
            if self.files.last().sequence == old.sequence {
                let header = old.offset(old.seal_of(0).map_or(0, |seal| seal + 1));
                at_most("segment-bytes", before.offset, 2 * size + (header + 8 * SECTOR) as u64)?;
            }
        }
        for new in since {
            bytes += new.bytes.len() as u64;
            let may_be_renewed = self.renewed_in.is_some_and(|(_, last)| last >= old.sequence);
            require(may_be_renewed || 4 * bytes >= size, "early-cut", || {
                format!("a segment of {size} bytes is left after {}", old.bytes.len())
            })?;
            let is_short = new.sequence == self.files.last().sequence
                && self.disk.len(&new.file).is_ok_and(|len| len < size);
            require(!is_short, "preallocated", || "a new segment is not preallocated".into())?;
            // etcd's readers ignore seals, and the earlier segments will go.
            let has_state = new.frames.iter().any(|it| matches!(it.item, ItemKind::HardState(_)));
            require(has_state || new.after.hard_state == HardState::default(), "header", || {
                "a new segment has no record of the hard state".into()
            })?;
        }
        Ok(())
    }

    fn check_released(&self, removed: usize, before: LogEnd) -> Checked {
        let segments = &self.files.segments;
        let reaches_back = segments.iter().any(|it| it.first_index <= self.released);
        require(reaches_back, "released-too-much", || {
            format!("a segment is gone that snapshot {} needs", self.released)
        })?;
        if let Some(index) = self.pending.release.filter(|_| removed == 0) {
            let needless = segments
                .iter()
                .rposition(|it| it.first_index <= index && it.sequence <= before.sequence);
            at_most("released-files-kept", needless.unwrap_or(0), MAX_RELEASED_FILES)?;
        }
        let oldest = segments[0].sequence;
        match self.renewed_in {
            Some((damaged, _)) if oldest <= damaged => {
                same("is-damaged", self.wal.is_damaged(), true)
            }
            Some((_, begun)) if oldest <= begun => Ok(()),
            _ => same("is-damaged", self.wal.is_damaged(), false),
        }
    }

    fn check_cost(&self, operations: &[DiskOp], created: u64, removed: usize) -> Checked {
        let syncs = operations.iter().filter(|it| it.is_sync()).count();
        at_most("syncs", syncs, MAX_SYNCS_PER_FILE * (1 + 2 * created as usize + removed))?;
        let records = self.pending.payload_bytes + self.pending.records * MAX_RECORD_OVERHEAD;
        // A writer may preallocate by writing zeros.
        let limit = 2 * records + created * self.options.segment_bytes + SPARE_BYTES;
        at_most("bytes-written", operations.iter().map(DiskOp::written_bytes).sum(), limit)
    }
}
