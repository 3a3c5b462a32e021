//! The documented rules for what is merged, and for what a merge keeps.
//!
//! They use the live bytes that the store reports, which `check_segments` compares with the ledger.

use std::ops::Range;

use quorate_drill::Checked;
use quorate_mvcc::{Revision, SegmentId, SegmentUse};

use crate::store::StoreDrill;
use crate::store_harness::rounding;
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A segment is merged if this fraction of it is dead.
const DEAD_DIVISOR: u64 = 2;
/// This fraction suffices if space is wanted. A tail ends early for this fraction of a full one.
const SMALL_DEAD_DIVISOR: u64 = 16;
/// This many compacted neighbours are merged if each has at most that fraction of a full segment.
const SMALL_SEGMENTS: usize = 4;

impl StoreDrill {
    fn segment_bytes(&self) -> u64 {
        self.harness.options.segment_bytes.into()
    }

    fn is_small(&self, segment: &SegmentUse) -> bool {
        segment.data_bytes * SMALL_SEGMENTS as u64 <= self.segment_bytes()
            && self.ledger.last_revision(segment.id) <= self.harness.state().compacted
    }

    pub(super) fn may_end_early(&self, tail: &SegmentUse, is_space_wanted: bool) -> bool {
        let dead = dead_bytes(tail) + rounding(tail.data_bytes);
        is_wasteful(tail, is_space_wanted)
            && (is_space_wanted || dead * SMALL_DEAD_DIVISOR >= self.segment_bytes())
    }

    pub(super) fn check_reason(&self, drill: &mut Drill, sources: &[SegmentUse]) -> Checked {
        let frees_space = |source| is_wasteful(source, self.merges.was_space_wanted);
        let mut has_reason = sources.iter().all(|it| frees_space(it) || self.is_small(it));
        if !sources.iter().any(frees_space) {
            drill.mark("store-drill:small-segments-merged");
            has_reason &= sources.len() >= SMALL_SEGMENTS;
        }
        require(has_reason, "needless-merge", || format!("{sources:?} were not worth a merge"))
    }

    /// A merge takes as many worthwhile neighbours as fit into one segment.
    pub(super) fn check_choice(
        &self,
        segments: &[SegmentUse],
        sources: Range<usize>,
        all_on_disk: bool,
    ) -> Checked {
        let live = segments[sources.clone()].iter().map(|source| source.live_bytes).sum();
        if sources.len() > 1 {
            self.harness.check_within("merged-bytes", live, 0..=self.segment_bytes())?;
        }
        let [next, _, ..] = &segments[sources.end..] else { return Ok(()) };
        let belongs = (is_wasteful(next, self.merges.was_space_wanted) || self.is_small(next))
            && live + next.live_bytes <= self.segment_bytes();
        require(!(belongs && all_on_disk), "short-merge", || format!("a merge left out {next:?}"))
    }

    fn cleaned_at(&self, segment: SegmentId) -> Revision {
        self.harness.store.cleaned_at(segment).expect("the segment is in use")
    }

    /// Whether one of the segments may still hold a write of a generation.
    fn may_hold(&self, segments: &[SegmentUse], created: Revision, deleted: Revision) -> bool {
        segments.iter().any(|segment| {
            self.ledger.last_revision(segment.id) >= created
                && self.cleaned_at(segment.id) < deleted
        })
    }

    /// The only dead records that a merge copies are tombstones that may hide a write.
    pub(super) fn check_target(
        &self,
        drill: &mut Drill,
        target: SegmentId,
        older: &[SegmentUse],
    ) -> Checked {
        self.ledger.dead(target, self.cleaned_at(target)).try_for_each(|change| {
            drill.mark("store-drill:tombstone-kept");
            let hides = |created| self.may_hold(older, created, change.revision);
            require(change.hides_since.is_some_and(hides), "dead-copy", || {
                format!("a merge has copied {change:?}, which nobody needs")
            })
        })
    }

    pub(super) fn check_nothing_to_merge(
        &self,
        segments: &[SegmentUse],
        is_space_wanted: bool,
    ) -> Checked {
        let Some((tail, sealed)) = segments.split_last() else { return Ok(()) };
        let must_end =
            is_space_wanted || dead_bytes(tail) * SMALL_DEAD_DIVISOR >= self.segment_bytes();
        let candidates = if must_end { segments } else { sealed };
        let is_left = candidates.iter().any(|segment| is_wasteful(segment, is_space_wanted))
            || sealed.windows(SMALL_SEGMENTS).any(|run| run.iter().all(|it| self.is_small(it)));
        require(!is_left, "merge-left", || format!("the store is idle with {segments:?}"))?;
        (0..segments.len())
            .filter(|at| self.merges.targets.contains(&segments[*at].id))
            .try_for_each(|at| self.check_kept_tombstones(&segments[at], &segments[..at]))
    }

    /// Kept tombstones count as live while one of them is needed, and as dead once none can be.
    fn check_kept_tombstones(&self, segment: &SegmentUse, older: &[SegmentUse]) -> Checked {
        let mut bytes = 0;
        let mut needed_bytes = 0;
        let mut oldest = Revision(i64::MAX);
        let mut newest = Revision(0);
        for change in self.ledger.dead(segment.id, self.harness.state().compacted) {
            bytes += change.bytes;
            let Some(created) = change.hides_since else { continue };
            oldest = oldest.min(created);
            newest = change.revision;
            let was_kept = change.dies_at <= self.cleaned_at(segment.id);
            if was_kept && self.may_hold(older, created, change.revision) {
                needed_bytes += change.bytes;
            }
        }
        let min = if self.may_hold(older, oldest, newest) { 0 } else { bytes };
        let max = bytes + rounding(bytes) - needed_bytes;
        self.harness.check_within("dead-bytes-with-tombstones", dead_bytes(segment), min..=max)
    }
}

fn dead_bytes(segment: &SegmentUse) -> u64 {
    segment.data_bytes - segment.live_bytes
}

fn is_wasteful(segment: &SegmentUse, is_space_wanted: bool) -> bool {
    let divisor = if is_space_wanted { SMALL_DEAD_DIVISOR } else { DEAD_DIVISOR };
    dead_bytes(segment) * divisor >= segment.data_bytes
}
