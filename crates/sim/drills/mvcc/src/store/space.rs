//! Bounds the dead space that a store leaves on its disk, and the copying by which it frees space.

use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::SegmentUse;
use quorate_vfs::ReadDisk;

use super::StoreDrill;
use crate::harness::{
    FRAME_HEADER_BYTES, Request, StoreHarness, Workload, delete_from, frame_bytes, frames,
    plain_put,
};

/// No sensible policy leaves more dead bytes for each live one, or copies more for each dead one.
const MAX_AMPLIFICATION: u64 = 10;
/// This many neighbours that would fit into one segment are a waste of files.
const TOO_MANY_SEGMENTS: usize = 20;

impl StoreDrill {
    /// Judges the merge that a step has ended, if any. It has to free space, or save files.
    pub(super) fn check_merge(&self, drill: &mut Drill, before: &[SegmentUse]) -> Checked {
        let after = self.harness.store.segments();
        let first = before.iter().zip(&after).take_while(|(old, new)| old.id == new.id).count();
        let is_gone = |old: &&SegmentUse| after.iter().all(|new| new.id != old.id);
        let sources = Vec::from_iter(before[first..].iter().take_while(is_gone));
        let live: u64 = sources.iter().map(|it| it.live_bytes).sum();
        let dead = sources.iter().map(|it| it.data_bytes).sum::<u64>() - live;
        let segment_bytes = u64::from(self.harness.options.segment_bytes);
        if live > 0 && !self.harness.store.is_in_long_write() {
            // Only a start shows a lost tombstone, and the next merge may hide the loss.
            let mut copy = self.harness.clone();
            copy.reopen()?;
            same("keys-after-merge", copy.store.key_count(), self.twin.key_count())?;
        }
        if sources.len() > 1 {
            if dead == 0 {
                drill.mark("store-drill:small-segments-merged");
            }
            return at_most("size-of-merged-segment", live, 2 * segment_bytes);
        }
        let effort = if self.merges.was_space_wanted { MAX_AMPLIFICATION } else { 1 };
        require(live <= effort * MAX_AMPLIFICATION * dead, "needless-merge", || {
            format!("a merge copies {live} bytes to free {dead}")
        })
    }

    /// Judges a store that has no work left.
    pub(super) fn check_space(&self, drill: &mut Drill, is_space_wanted: bool) -> Checked {
        let segments = self.harness.store.segments();
        let segment_bytes = u64::from(self.harness.options.segment_bytes);
        for (index, &SegmentUse { data_bytes, live_bytes, .. }) in segments.iter().enumerate() {
            // A tail may wait for more dead bytes, or each compaction would leave a small segment.
            let of_tail = if index + 1 == segments.len() { segment_bytes / 2 } else { 0 };
            let allowed = if is_space_wanted {
                live_bytes / 2
            } else {
                of_tail.max(MAX_AMPLIFICATION * live_bytes)
            };
            require(data_bytes - live_bytes <= allowed, "dead-space", || {
                format!(
                    "an idle store keeps a segment of {data_bytes} bytes for {live_bytes} live ones"
                )
            })?;
        }
        if self.twin.compact_revision() == self.twin.revision() {
            let is_tiny =
                |it: &SegmentUse| it.data_bytes <= segment_bytes / TOO_MANY_SEGMENTS as u64;
            let longest = segments.split(|it| !is_tiny(it)).map(<[_]>::len).max().unwrap_or(0);
            at_most("tiny-segments", longest, TOO_MANY_SEGMENTS)?;
        }
        if drill.one_in(3) { self.check_live_bytes(drill, &segments) } else { Ok(()) }
    }

    /// The live bytes and the quota are those of the readable history, within the documented error.
    fn check_live_bytes(&self, drill: &mut Drill, segments: &[SegmentUse]) -> Checked {
        let StoreHarness { store, disk, dir, model, .. } = &self.harness;
        let mut live = 0;
        let mut for_quota = 0;
        for event in model.events.iter().filter(|it| model.survives(it, model.state.compacted)) {
            live += frame_bytes(event);
            for_quota += frame_bytes(event) - FRAME_HEADER_BYTES as u64;
        }
        at_most("quota-of-history", store.taken_bytes(), for_quota)?;
        at_most("history-beyond-quota", for_quota - live / 32, store.taken_bytes())?;
        // A merge may keep dead tombstones, which hide writes in older segments.
        let mut kept = 0;
        for segment in segments.iter().filter(|it| it.is_merged) {
            let data = disk.read(&segment.id.data_file(dir), 0, usize::MAX).map_err(failed)?;
            let old = frames(&data).into_iter().filter(|it| it.revision < model.state.compacted);
            kept += old.filter(|it| it.is_tombstone).map(|it| it.len).sum::<u64>();
        }
        if kept > 0 {
            drill.mark("store-drill:tombstone-kept");
        }
        let reported = segments.iter().map(|it| it.live_bytes).sum();
        let error = store.file_bytes() / 32;
        at_most("dead-counted-as-live", reported, live + kept + error)?;
        at_most("live-counted-as-dead", live, reported + error)
    }

    /// With a larger limit all segments are tiny, as after a long life with many merges.
    pub(super) fn enlarge_segments(&mut self, drill: &mut Drill) -> Checked {
        drill
            .note(|| "the store compacts all history, and restarts with large segments".to_owned());
        self.apply(Request::Compact(self.twin.revision()))?;
        self.harness.options.segment_bytes = drill.magnitude(1 << 12..=1 << 30) as u32;
        self.harness.reopen()?;
        self.merges = Default::default();
        self.work_until_idle(drill)
    }

    /// Once all keys are deleted and compacted, nothing is left of them, not even tombstones.
    pub(super) fn free_all_space(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "all keys but one are deleted, compacted and defragmented".to_owned());
        self.sweeps.reads.clear();
        self.apply(Request::DeleteRange(delete_from("\0".into())))?;
        let before = self.harness.model.logged_bytes;
        self.apply(plain_put(Workload::nth_key(0), 0))?;
        self.apply(Request::Compact(self.twin.revision()))?;
        let harness = &mut self.harness;
        harness.store.defragment();
        harness.settle()?;
        let bytes = harness.store.segments().iter().map(|it| it.data_bytes).sum();
        at_most("bytes-left", bytes, 2 * (harness.model.logged_bytes - before))
    }
}
