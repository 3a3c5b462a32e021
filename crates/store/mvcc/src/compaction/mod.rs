//! Frees the memory and disk space of compacted history, in bounded steps.
//!
//! A compaction takes effect for all new reads at once. The [`Compactor`] then *sweeps* the dead
//! changes out of the index, and *merges* segments that are mostly dead. Only adjacent segments are
//! merged, so records stay in revision order. Small segments are merged too, but only if they lie
//! entirely at or below the compaction: later changes are all live, and may be dead soon. The tail
//! ends early when much of it is dead. A damaged record blocks merges, not requests.
//!
//! An in-memory store frees everything at once.

mod merge_segments;
pub(crate) mod pinned_revisions;

use std::collections::BTreeSet;

use quorate_vfs::Disk;

use crate::compaction::merge_segments::{Merge, MergeStatus, release_tombstones};
use crate::compaction::pinned_revisions::{Pin, Pins};
use crate::error::Error;
use crate::index::Cursor;
use crate::keyspace::Keyspace;
use crate::options::StoreOptions;
use crate::revision::Revision;
use crate::revision_log::damage::Damage;
use crate::revision_log::segment::Segment;
use crate::revision_log::{RevisionLog, Slot};

/// This many small adjacent segments are merged even if they have no dead records.
const MIN_SMALL_SEGMENTS: usize = 4;

/// The tail ends early only if its dead bytes reach `segment_bytes / MIN_DEAD_DIVISOR`: otherwise
/// each compaction would leave another small segment. When space is short, the same dead fraction
/// of any segment justifies a merge.
const MIN_DEAD_DIVISOR: u64 = 16;

/// The result of a step of [`Store::work`](crate::Store::work).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Nothing is left to do until the next compaction, or until the reads have ended that
    /// [delay](crate::Store::delayed_compaction) the last one.
    pub is_idle: bool,
    /// The work waits for the batch in flight, or for the next one of
    /// [`Store::take_ops`](crate::Store::take_ops).
    pub waits_for_disk: bool,
    /// A damaged record that blocks the work, until it is repaired or until the next compaction.
    pub damage: Option<Damage>,
}

/// Schedules and runs the sweeps and merges that compactions require.
#[derive(Clone, Debug, Default)]
pub(crate) struct Compactor {
    /// Where the sweep continues, and the compaction at which it began.
    sweep: Option<(Cursor, Revision)>,
    /// The revision of the last compaction that was swept completely.
    swept: Revision,
    /// During a sweep, the oldest revision that the index can still serve.
    intact_from: Revision,
    /// During a sweep, the size of the history when the sweep became due.
    bytes_before_sweep: u64,
    pins: Pins,
    /// The last compaction whose merges have ended as well.
    merged: Revision,
    /// Whether segments are merged before the next sweep begins: compactions may come faster than
    /// sweeps. Never in the middle of a sweep, or two different segments could claim to be cleaned
    /// by the same compaction.
    merges_first: bool,
    merge: Option<Merge>,
    /// Whether any segment may be worth merging.
    has_candidates: bool,
    /// Whether disk space is short.
    is_space_short: bool,
    /// Whether an operator has requested a defragmentation, which lasts until no work is left.
    is_defragmenting: bool,
    /// Whether a damaged record blocks merges.
    is_blocked: bool,
}

impl Compactor {
    /// Compacts the keyspace, and schedules the sweep.
    pub(crate) fn compact(
        &mut self,
        keyspace: &mut Keyspace,
        revision: Revision,
    ) -> Result<(), Error> {
        let previous = keyspace.compacted();
        keyspace.compact(revision)?;
        if self.sweep.is_none() {
            self.intact_from = previous;
            self.bytes_before_sweep = keyspace.log().history_size.bytes();
        }
        if keyspace.log().storage.is_some() {
            self.is_blocked = false;
            // A sweep in progress continues with the new revision, and then starts from the
            // beginning once more.
            let begin = (Cursor::default(), revision);
            self.sweep.get_or_insert(begin);
        } else {
            let mut dead = BTreeSet::new();
            keyspace.index_mut().compact(revision, |location| {
                dead.insert(location);
            });
            keyspace.log_mut().forget(&dead);
        }
        Ok(())
    }

    /// Does one step of the sweep, or of a merge.
    pub(crate) fn work(
        &mut self,
        keyspace: &mut Keyspace,
        disk: &dyn Disk,
        budget: usize,
    ) -> Progress {
        if !self.merges_first && self.delayed_compaction().is_some() {
            return Progress { is_idle: true, ..Progress::default() };
        }
        if !self.merges_first
            && let Some((cursor, began)) = self.sweep.take()
        {
            self.sweep(keyspace, &cursor, began);
            if self.swept == began {
                self.bytes_before_sweep = keyspace.log().history_size.bytes();
            }
            return Progress::default();
        }
        let progress = self.merge(keyspace, disk, budget);
        if progress.is_idle {
            (self.merges_first, self.merged) = (false, self.swept);
        }
        self.is_defragmenting &= !progress.is_idle || self.sweep.is_some();
        Progress { is_idle: progress.is_idle && self.sweep.is_none(), ..progress }
    }

    pub(crate) fn is_at_work(&self) -> bool {
        self.sweep.is_some() || self.merge.is_some()
    }

    /// The size of the history for the quota.
    ///
    /// Until a sweep has ended, nobody knows how much its compaction frees. Writes since then count
    /// only at its end, or a slow sweep would fill a store that has room. At least half of the
    /// history always counts, so that a sweep which is stuck does not lift the quota.
    pub(crate) fn taken_bytes(&self, keyspace: &Keyspace) -> u64 {
        let bytes = keyspace.log().history_size.bytes();
        match self.sweep {
            Some(_) => self.bytes_before_sweep.clamp(bytes / 2, bytes),
            None => bytes,
        }
    }

    pub(crate) fn has_swept(&self) -> bool {
        self.sweep.is_none()
    }

    pub(crate) fn has_carried_out(&self, keyspace: &Keyspace, compaction: Revision) -> bool {
        let is_done = self.sweep.is_none() && !self.merges_first;
        compaction <= if is_done { keyspace.compacted() } else { self.merged }
    }

    pub(crate) fn save_space(&mut self, is_short: bool) {
        self.has_candidates |= is_short && !self.is_space_short;
        self.is_space_short = is_short;
    }

    pub(crate) fn defragment(&mut self) {
        (self.is_defragmenting, self.has_candidates) = (true, true);
    }

    pub(crate) fn cancel_defragmentation(&mut self) {
        self.is_defragmenting = false;
    }

    pub(crate) fn is_defragmenting(&self) -> bool {
        self.is_defragmenting
    }

    /// Resumes merging, after a repair or after the store was opened.
    pub(crate) fn resume(&mut self) {
        self.is_blocked = false;
        self.has_candidates = true;
    }

    /// Pins the oldest revision that is readable now.
    pub(crate) fn pin(&mut self, keyspace: &Keyspace) -> Pin {
        self.pins.pin(keyspace.compacted())
    }

    pub(crate) fn pin_entries(&self) -> usize {
        self.pins.entries()
    }

    /// Whether the index can still serve a revision, even a compacted one.
    pub(crate) fn still_has(&self, keyspace: &Keyspace, revision: Revision) -> bool {
        let is_swept = self.sweep.is_none();
        revision >= if is_swept { keyspace.compacted() } else { self.intact_from }
    }

    /// The compaction whose sweep waits for a pin.
    pub(crate) fn delayed_compaction(&self) -> Option<Revision> {
        let (_, began) = self.sweep.as_ref()?;
        self.pins.any_below(*began).then_some(*began)
    }

    /// Drops the pins that delay the sweep.
    pub(crate) fn break_pins(&mut self) {
        if let Some(delayed) = self.delayed_compaction() {
            self.pins.remove_below(delayed);
        }
    }

    fn sweep(&mut self, keyspace: &mut Keyspace, cursor: &Cursor, began: Revision) {
        // The buffer is large on purpose. glibc coalesces freed small blocks only when a large one
        // is freed. Without that in each step, one later step would pay for the whole sweep: 130 ms
        // after a million keys, where other steps take 0.5 ms.
        let changes = keyspace.log().changes_per_step();
        let mut dead = Vec::with_capacity(2 * changes.min(StoreOptions::default().changes_a_step));
        // Reads that began during this sweep may need changes that a later compaction drops.
        let is_pinned = self.pins.any_below(keyspace.compacted());
        let revision = if is_pinned { began } else { keyspace.compacted() };
        self.intact_from = self.intact_from.max(revision);
        let rest = keyspace.index_mut().sweep(revision, cursor, changes, |location| {
            dead.push(location);
        });
        dead.into_iter().for_each(|location| keyspace.log_mut().note_dead(location));
        if rest.is_none() {
            self.swept = began;
            (self.has_candidates, self.merges_first) = (true, true);
        }
        self.sweep = match rest {
            Some(cursor) => Some((cursor, began)),
            None => {
                (began < keyspace.compacted()).then(|| (Cursor::default(), keyspace.compacted()))
            }
        };
    }

    /// Continues the current merge, or begins a worthwhile one.
    fn merge(&mut self, keyspace: &mut Keyspace, disk: &dyn Disk, budget: usize) -> Progress {
        if self.is_blocked {
            return Progress { is_idle: true, ..Progress::default() };
        }
        if self.merge.is_none() && !self.begin_merge(keyspace) {
            let waits_for_disk = self.has_candidates;
            return Progress { is_idle: !waits_for_disk, waits_for_disk, damage: None };
        }
        let mut merge = self.merge.take().expect("a merge has begun");
        match merge.step(keyspace, disk, budget) {
            Ok(MergeStatus::More) => self.merge = Some(merge),
            Ok(MergeStatus::Waits) => {
                self.merge = Some(merge);
                return Progress { waits_for_disk: true, ..Progress::default() };
            }
            Ok(MergeStatus::Done) => {
                merge.finish(keyspace.log_mut());
                self.has_candidates = true;
            }
            Err(damage) => {
                self.is_blocked = true;
                self.has_candidates = true;
                self.merge = merge.interrupt(keyspace.log_mut());
                return Progress { damage: Some(damage), ..Progress::default() };
            }
        }
        Progress::default()
    }

    /// Begins the first worthwhile merge. Returns false if there is none.
    fn begin_merge(&mut self, keyspace: &mut Keyspace) -> bool {
        if !std::mem::take(&mut self.has_candidates) {
            return false;
        }
        if self.sweep.is_none() {
            release_tombstones(keyspace.log_mut());
        }
        self.end_dead_tail(keyspace.log_mut());
        let Some(storage) = &keyspace.log().storage else { return false };
        let Some(sources) = self.select_sources(keyspace, storage.options.segment_bytes) else {
            // Segments that are not on the disk yet may become candidates later.
            let (_, sealed) = keyspace.log().order.split_last().expect("a log always has a tail");
            self.has_candidates = !sealed.iter().all(|slot| keyspace.log().is_on_disk(*slot));
            return false;
        };
        let is_swept = self.sweep.is_none();
        let cleaned = if is_swept { keyspace.compacted() } else { self.swept };
        self.merge = Some(Merge::new(keyspace.log(), sources, cleaned));
        true
    }

    /// Ends the tail if much of it is dead. The tail is never merged, so a store with few writes
    /// would otherwise never free its space.
    fn end_dead_tail(&self, log: &mut RevisionLog) {
        let Some(storage) = &log.storage else { return };
        let tail = log.segment(log.tail_slot());
        let is_much =
            tail.dead_bytes * MIN_DEAD_DIVISOR >= u64::from(storage.options.segment_bytes);
        let is_wanted = tail.dead_bytes > 0 && self.is_space_wanted();
        if (is_much || is_wanted) && self.is_worth_merging(tail) {
            log.end_tail();
        }
    }

    /// The first run of adjacent segments that is worth merging, and fits into one segment.
    fn select_sources(&self, keyspace: &Keyspace, segment_bytes: u32) -> Option<Vec<Slot>> {
        let mut run: Vec<Slot> = Vec::new();
        let mut live = 0;
        let (_, sealed) = keyspace.log().order.split_last().expect("a log always has a tail");
        for slot in sealed {
            let segment = keyspace.log().segment(*slot);
            let is_on_disk = keyspace.log().is_on_disk(*slot);
            let is_past = segment.info.last.main <= keyspace.compacted();
            let is_small = u64::from(segment.end) * 4 <= u64::from(segment_bytes);
            let is_worth = is_on_disk && (self.is_worth_merging(segment) || (is_past && is_small));
            let fits = live + segment.live_bytes() <= u64::from(segment_bytes);
            if !(is_worth && fits) {
                if self.is_run_worth_merging(keyspace.log(), &run) {
                    return Some(run);
                }
                (run, live) = (Vec::new(), 0);
            }
            if is_worth {
                run.push(*slot);
                live += segment.live_bytes();
            }
        }
        self.is_run_worth_merging(keyspace.log(), &run).then_some(run)
    }

    fn is_run_worth_merging(&self, log: &RevisionLog, run: &[Slot]) -> bool {
        run.len() >= MIN_SMALL_SEGMENTS
            || run.iter().any(|slot| self.is_worth_merging(log.segment(*slot)))
    }

    fn is_worth_merging(&self, segment: &Segment) -> bool {
        let is_partly_dead = segment.dead_bytes * MIN_DEAD_DIVISOR >= u64::from(segment.end);
        segment.is_mostly_dead() || (self.is_space_wanted() && is_partly_dead)
    }

    /// Whether a small dead fraction justifies a merge. Such merges take long, so they wait for a
    /// sweep that is due, unless an operator has requested them.
    fn is_space_wanted(&self) -> bool {
        (self.is_space_short && self.has_swept()) || self.is_defragmenting
    }
}

#[cfg(test)]
mod tests;
