//! What a store keeps in memory while its disk is busy, and what it has after a crash.

use quorate_drill_kit::verdict::{at_most, failed, require, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Manifest, RangeRequest, SegmentUse};
use quorate_vfs::{DiskOp, ReadDisk};

use super::StoreDrill;
use crate::harness::{Request, SLACK, StoreHarness, all_keys, draw_options, execute, show_options};

/// A long write has to pause before it has this many batches in memory.
const MAX_BATCHES_AHEAD: u64 = 16;

impl StoreDrill {
    pub(super) fn advance_disk(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the disk ends its batch, and takes the next".to_owned());
        self.next_batch()
    }

    /// Besides new records, a batch has the copies of only a few steps of a merge.
    pub(super) fn next_batch(&mut self) -> Checked {
        let harness = &mut self.harness;
        harness.finish_batch();
        harness.begin_batch();
        let of_data = harness.in_flight.iter().filter(|it| it.path().name().ends_with(".data"));
        let copies = SLACK * (self.budget + harness.model.largest_bytes);
        let bytes = of_data.map(DiskOp::written_bytes).sum();
        at_most("bytes-of-batch", bytes, harness.store.unwritten_bytes() + copies)
    }

    pub(super) fn is_disk_idle(&self) -> bool {
        self.harness.in_flight.is_empty() && !self.harness.store.has_ops()
    }

    pub(super) fn check_unwritten(&self) -> Checked {
        let StoreHarness { store, disk, dir, options, .. } = &self.harness;
        let lacks = |it: &SegmentUse| it.data_bytes - disk.len(&it.id.data_file(dir)).unwrap_or(0);
        let bytes = store.segments().iter().rev().map(lacks).take_while(|it| *it > 0).sum();
        same("unwritten-bytes", store.unwritten_bytes(), bytes)?;
        let batch = u64::from(options.flush_bytes);
        let needs_disk = bytes > batch || store.is_ahead_of_disk();
        require(!needs_disk || !self.is_disk_idle(), "late-write", || {
            format!("{bytes} bytes wait in memory, and the disk has nothing to do")
        })?;
        require(
            store.is_ahead_of_disk() || bytes <= MAX_BATCHES_AHEAD * batch,
            "ahead-of-disk",
            || format!("{bytes} bytes wait in memory, and long writes may go on"),
        )?;
        at_most("cached-bytes", store.cached_bytes(), options.cache_bytes)
    }

    pub(super) fn checkpoint(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store takes a checkpoint".to_owned());
        let harness = &mut self.harness;
        self.snapshot = Manifest::decode(&harness.checkpoint().encode()).map_err(failed)?;
        self.log.clear();
        drill.observe(self.snapshot.total_bytes());
        let segments = &self.snapshot.segments;
        let are_apart =
            segments.is_sorted_by(|one, next| one.last_revision() < next.first_revision());
        require_of(are_apart, "revision-in-one-segment", segments)?;
        harness.store.retain(&[&self.snapshot], None);
        if harness.store.is_at_work() || drill.one_in(2) {
            return Ok(());
        }
        harness.flush();
        let disk = &harness.disk.inner;
        let bytes = disk.files().filter_map(|file| disk.len(file).ok()).sum();
        same("bytes-of-files", bytes, harness.store.file_bytes())
    }

    /// Stops within a batch, starts from the last checkpoint, and applies the requests since again.
    pub(super) fn crash(&mut self, drill: &mut Drill) -> Checked {
        if !self.harness.store.is_in_long_write() && drill.one_in(3) {
            self.checkpoint(drill)?;
        }
        let harness = &mut self.harness;
        harness.begin_batch();
        let done = drill.within(0..=harness.in_flight.len() as u64) as usize;
        DiskOp::execute_all(&harness.in_flight[..done], &mut harness.disk).map_err(failed)?;
        let kept = drill.pick(&[0, 50, 100]);
        drill.note(|| format!("the store crashes, and keeps {kept} % of what is not synced"));
        if kept < 100 {
            harness.disk.inner.power_loss(|_| drill.below(100) < kept);
        }
        if drill.one_in(2) {
            harness.options = draw_options(drill);
            drill.note(|| format!("it starts{}", show_options(&harness.options)));
        }
        harness.open(&self.snapshot)?;
        self.sweeps = Default::default();
        harness.store.retain(&[&self.snapshot], None);
        for request in &self.log {
            drill.observe(execute(&mut harness.store, &harness.disk, request).is_ok());
        }
        self.merges = Default::default();
        self.scrubber = Default::default();
        self.check_history()
    }

    /// Compares all that can be read with the model and with the twin.
    pub(super) fn check_history(&mut self) -> Checked {
        self.check_like_twin()?;
        let harness = &mut self.harness;
        harness.check_keys(harness.model.oldest())?;
        harness.check_leases()?;
        harness
            .apply_quietly(&Request::Range(RangeRequest { keys_only: true, ..all_keys(None) }))?;
        same(
            "hash",
            harness.store.reader(&harness.disk).hash_kv(None).ok(),
            self.twin.hash_kv(None).ok(),
        )
    }
}
