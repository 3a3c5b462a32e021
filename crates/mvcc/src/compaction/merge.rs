//! The background work of a store: it carries out compactions, in bounded steps.
//!
//! Guarantees that compactions free memory and disk space without blocking requests. A compaction
//! takes effect at once, for every read; then, step by step, the index is *swept* of the changes
//! that no read can see any more, and segments that are mostly dead are *merged*: the live records
//! of neighbours are copied into a new segment, and when that is on the disk the index is pointed
//! there, change by change. Records stay in the order of revisions, so that only neighbours are
//! merged. Small segments are merged as well, but only those that lie wholly at or below the
//! compaction: all changes above it are live, and may be dead soon. The segment that is being
//! written is ended early when much of it is dead.
//!
//! **A tombstone outlives the writes that it hides.** A store is opened from the records in its
//! segments. If a tombstone were dropped while an older segment still had a write of its key, the
//! key would be back after a restart. So each tombstone names the revision that created the
//! generation which it ended, and each merged segment names the compaction whose dead records it no
//! longer has. A dead tombstone is dropped only if all segments since that creation are merged with
//! it, or were cleaned since. Until then it counts as alive, or its segment would be merged in
//! vain.
//!
//! A damaged record stops the merge, not the store.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::index::Cursor;
use crate::maintenance_state::{Copying, Merge, Phase, Switching};
use crate::options::StoreOptions;
use crate::revision::Revision;
use crate::revision_log::damage::{Damage, Defect};
use crate::revision_log::keys_file::{KeysEntry, KeysReader, KeysWriter};
use crate::revision_log::record::{FrameHeader, HEADER_BYTES};
use crate::revision_log::segment::{KeptTombstones, Segment};
use crate::revision_log::{Location, Record, Slot};
use crate::store::Store;

/// A merge step handles a quarter as many records as a sweep step, because its index lookups are
/// random. Each takes microseconds among a million keys.
const DEARER_LOOKUPS: usize = 4;
/// This many small adjacent segments are merged even if they have no dead records.
const SMALL_NEIGHBOURS: usize = 4;
/// The tail ends early only if its dead bytes reach `segment_bytes / MIN_DEAD_DIVISOR`: otherwise
/// each compaction would leave another small segment. When space is short, the same dead fraction
/// of any segment justifies a merge.
const LEAST_DEAD_PART: u64 = 16;

/// The result of a step of [`Store::work`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Nothing is left to do until the next compaction, or until the reads have ended that
    /// [delay](Store::delayed_compaction) the last one.
    pub is_idle: bool,
    /// The work waits for the batch in flight, or for the next one of [`Store::take_ops`].
    pub waits_for_disk: bool,
    /// A damaged record that blocks the work, until it is repaired or until the next compaction.
    pub damage: Option<Damage>,
}

/// The bytes that one step appends to the target's files.
#[derive(Default)]
struct Copied {
    data: Vec<u8>,
    keys: Vec<u8>,
}

impl Store {
    /// Does a bounded part of the work that compactions left: reads and writes about `budget` bytes
    /// at most, or looks at a few thousand changes. [`take_ops`](Store::take_ops) returns the
    /// writes. An in-memory store never has such work.
    pub fn work(&mut self, disk: &dyn Disk, budget: usize) -> Progress {
        if !self.maintenance.merges_first && self.delayed_compaction().is_some() {
            return Progress { is_idle: true, ..Progress::default() };
        }
        if !self.maintenance.merges_first
            && let Some((cursor, began)) = self.maintenance.sweep.take()
        {
            self.sweep(&cursor, began);
            return Progress::default();
        }
        let progress = self.merge(disk, budget);
        if progress.is_idle {
            (self.maintenance.merges_first, self.maintenance.merged) =
                (false, self.maintenance.swept);
        }
        self.maintenance.is_defragmenting &= !progress.is_idle || self.maintenance.sweep.is_some();
        Progress { is_idle: progress.is_idle && self.maintenance.sweep.is_none(), ..progress }
    }

    /// Whether a compaction still has dead changes to find, or a merge is in progress.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        self.maintenance.sweep.is_some() || self.maintenance.merge.is_some()
    }

    /// Whether [`work`](Store::work) has completed the compaction at this revision: the index has
    /// dropped its dead changes, and all worthwhile merges are done or blocked by damage.
    #[must_use]
    pub fn has_carried_out(&self, compaction: Revision) -> bool {
        let is_done = self.maintenance.sweep.is_none() && !self.maintenance.merges_first;
        compaction <= if is_done { self.compacted } else { self.maintenance.merged }
    }

    /// Continues the current merge, or begins a worthwhile one.
    fn merge(&mut self, disk: &dyn Disk, budget: usize) -> Progress {
        if self.maintenance.is_blocked {
            return Progress { is_idle: true, ..Progress::default() };
        }
        if self.maintenance.merge.is_none() && !self.begin_merge() {
            let waits_for_disk = self.maintenance.has_candidates;
            return Progress { is_idle: !waits_for_disk, waits_for_disk, damage: None };
        }
        let mut merge = self.maintenance.merge.take().expect("it has begun");
        match self.merge_step(&mut merge, disk, budget) {
            Ok(Step::More) => self.maintenance.merge = Some(merge),
            Ok(Step::Waits) => {
                self.maintenance.merge = Some(merge);
                return Progress { waits_for_disk: true, ..Progress::default() };
            }
            Ok(Step::Done) => self.finish_merge(merge),
            Err(damage) => {
                self.maintenance.is_blocked = true;
                self.maintenance.has_candidates = true;
                match merge.phase {
                    Phase::Copying(_) => self.abandon_merge(merge),
                    // Some index entries already point to the target.
                    _ => self.maintenance.merge = Some(merge),
                }
                return Progress { damage: Some(damage), ..Progress::default() };
            }
        }
        Progress::default()
    }

    /// Schedules the sweep for a compaction.
    pub(crate) fn begin_sweep(&mut self) {
        self.maintenance.is_blocked = false;
        // A sweep in progress continues with the new revision, and then starts from the beginning
        // once more.
        let begin = (Cursor::default(), self.compacted);
        self.maintenance.sweep.get_or_insert(begin);
    }

    /// Sets whether space is short. Then segments are merged even if only a small part of them is
    /// dead, which otherwise costs more writing than it is worth.
    pub fn save_space(&mut self, is_short: bool) {
        self.maintenance.has_candidates |= is_short && !self.maintenance.is_thrifty;
        self.maintenance.is_thrifty = is_short;
    }

    /// Merges segments as if space were short, until [`work`](Store::work) has nothing left to do.
    pub fn defragment(&mut self) {
        (self.maintenance.is_defragmenting, self.maintenance.has_candidates) = (true, true);
    }

    /// Ends a [defragmentation](Store::defragment) after the merge that is in progress.
    pub fn cancel_defragmentation(&mut self) {
        self.maintenance.is_defragmenting = false;
    }

    /// Whether work is left since the last call of [`defragment`](Store::defragment).
    #[must_use]
    pub fn is_defragmenting(&self) -> bool {
        self.maintenance.is_defragmenting
    }

    fn is_worth_merging(&self, segment: &Segment) -> bool {
        let is_partly_dead = segment.dead_bytes * LEAST_DEAD_PART >= u64::from(segment.end);
        segment.is_mostly_dead() || (self.maintenance.is_space_wanted() && is_partly_dead)
    }

    /// Resumes merging, after a repair or after the store was opened.
    pub(crate) fn resume_work(&mut self) {
        self.maintenance.is_blocked = false;
        self.maintenance.has_candidates = true;
        let merge = self.maintenance.merge.as_ref().map(|merge| (&merge.phase, merge.target));
        if let Some((Phase::Switching(_), Some(target))) = merge {
            // Restart the phase. It skips the changes that already point to the target.
            let phase = Phase::Switching(Switching { reader: self.keys_reader(target) });
            self.maintenance.merge.as_mut().expect("it is under way").phase = phase;
        }
    }

    fn changes_a_step(&self) -> usize {
        let place = self.log.place.as_ref();
        place.map_or(StoreOptions::default(), |place| place.options).changes_a_step
    }

    fn most_lookups(&self) -> usize {
        self.changes_a_step().div_ceil(DEARER_LOOKUPS)
    }

    fn sweep(&mut self, cursor: &Cursor, began: Revision) {
        // The buffer is large on purpose. glibc coalesces freed small blocks only when a large one
        // is freed. Without that in each step, one later step would pay for the whole sweep: 130 ms
        // after a million keys, where other steps take 0.5 ms.
        let changes = self.changes_a_step();
        let mut dead = Vec::with_capacity(2 * changes);
        // Reads that began during this sweep may need changes that a later compaction drops.
        let is_pinned = self.maintenance.pins.any_below(self.compacted);
        let revision = if is_pinned { began } else { self.compacted };
        self.maintenance.intact_from = self.maintenance.intact_from.max(revision);
        let rest = self.index.sweep(revision, cursor, changes, |location| {
            dead.push(location);
        });
        dead.into_iter().for_each(|location| self.log.note_dead(location));
        if rest.is_none() {
            self.maintenance.swept = began;
            (self.maintenance.has_candidates, self.maintenance.merges_first) = (true, true);
        }
        self.maintenance.sweep = match rest {
            Some(cursor) => Some((cursor, began)),
            None => (began < self.compacted).then(|| (Cursor::default(), self.compacted)),
        };
    }

    /// Begins the first worthwhile merge. Returns false if there is none.
    fn begin_merge(&mut self) -> bool {
        if !std::mem::take(&mut self.maintenance.has_candidates) {
            return false;
        }
        self.release_tombstones();
        self.end_dead_tail();
        let Some(place) = &self.log.place else { return false };
        let Some(sources) = self.worth_merging(place.options.segment_bytes) else {
            // Segments that are not on the disk yet may become candidates later.
            let (_, sealed) = self.log.order.split_last().expect("a log always has a tail");
            self.maintenance.has_candidates = !sealed.iter().all(|slot| self.log.is_on_disk(*slot));
            return false;
        };
        let reader = KeysReader::new(&place.dir, &self.log.segment(sources[0]).info);
        let phase = Phase::Copying(Copying {
            source: 0,
            reader,
            entries: VecDeque::new(),
            piece: (0, Bytes::new()),
            batch: 0,
        });
        let keys = KeysWriter::default();
        let is_swept = self.maintenance.sweep.is_none();
        let cleaned = if is_swept { self.compacted } else { self.maintenance.swept };
        self.maintenance.merge = Some(Merge { sources, cleaned, target: None, keys, phase });
        true
    }

    /// Ends the tail if much of it is dead. The tail is never merged, so a store with few writes
    /// would otherwise never free its space.
    fn end_dead_tail(&mut self) {
        let Some(place) = &self.log.place else { return };
        let tail = self.log.segment(self.log.tail_slot());
        let is_much = tail.dead_bytes * LEAST_DEAD_PART >= u64::from(place.options.segment_bytes);
        let is_wanted = tail.dead_bytes > 0 && self.maintenance.is_space_wanted();
        if (is_much || is_wanted) && self.is_worth_merging(tail) {
            self.log.end_tail();
        }
    }

    fn worth_merging(&self, segment_bytes: u32) -> Option<Vec<Slot>> {
        let mut run: Vec<Slot> = Vec::new();
        let mut live = 0;
        let (_, sealed) = self.log.order.split_last().expect("a log always has a tail");
        for slot in sealed {
            let segment = self.log.segment(*slot);
            let is_on_disk = self.log.is_on_disk(*slot);
            let is_past = segment.info.last.main <= self.compacted;
            let is_small = u64::from(segment.end) * 4 <= u64::from(segment_bytes);
            let is_worth = is_on_disk && (self.is_worth_merging(segment) || (is_past && is_small));
            let fits = live + segment.live_bytes() <= u64::from(segment_bytes);
            if !(is_worth && fits) {
                if self.is_run_worth_merging(&run) {
                    return Some(run);
                }
                (run, live) = (Vec::new(), 0);
            }
            if is_worth {
                run.push(*slot);
                live += segment.live_bytes();
            }
        }
        self.is_run_worth_merging(&run).then_some(run)
    }

    fn is_run_worth_merging(&self, run: &[Slot]) -> bool {
        run.len() >= SMALL_NEIGHBOURS
            || run.iter().any(|slot| self.is_worth_merging(self.log.segment(*slot)))
    }

    fn merge_step(
        &mut self,
        merge: &mut Merge,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<Step, Damage> {
        match &mut merge.phase {
            Phase::Copying(copying) => {
                if !self.log.is_done(copying.batch) {
                    return Ok(Step::Waits);
                }
                self.copy_step(merge, disk, budget)
            }
            Phase::Written(batch) => {
                if !self.log.is_done(*batch) {
                    return Ok(Step::Waits);
                }
                let Some(target) = merge.target else { return Ok(Step::Done) };
                let segment = self.log.segment_mut(target);
                segment.written = segment.end;
                let reader = self.keys_reader(target);
                merge.phase = Phase::Switching(Switching { reader });
                Ok(Step::More)
            }
            Phase::Switching(switching) => {
                let target = merge.target.expect("nothing else is switched to");
                self.switch_step(&merge.sources, target, switching, disk, budget)
            }
        }
    }

    fn keys_reader(&self, slot: Slot) -> KeysReader {
        let place = self.log.place.as_ref().expect("only a log with a directory is merged");
        KeysReader::new(&place.dir, &self.log.segment(slot).info)
    }

    /// Copies the next live records, and enters the next phase after the last one.
    fn copy_step(
        &mut self,
        merge: &mut Merge,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<Step, Damage> {
        let Merge { sources, cleaned, target, keys, phase } = merge;
        let Phase::Copying(copying) = phase else { unreachable!("it is asked while copying") };
        let (mut copied, mut looked_up) = (Copied::default(), 0);
        let most = self.most_lookups();
        let is_last = loop {
            if copied.data.len() >= budget || looked_up >= most {
                break false;
            }
            let slot = sources[copying.source];
            let Some(entry) = copying.entries.pop_front() else {
                let block = copying.reader.next_block(disk);
                let segment = self.log.segment(slot);
                let block = block.map_err(|what| Damage::of_keys(segment.info.id, what))?;
                if !block.is_empty() {
                    copying.entries = block.into();
                } else if copying.source + 1 < sources.len() {
                    copying.source += 1;
                    copying.piece = (0, Bytes::new());
                    copying.reader = self.keys_reader(sources[copying.source]);
                } else {
                    break true;
                }
                continue;
            };
            looked_up += 1;
            let here = Location::new(slot, entry.offset, entry.frame_len);
            let (key, revision) = (&entry.record.kv.key, entry.record.revision.main);
            let lives = self.index.location_of(key, revision) == Some(here);
            if !lives && !self.is_needed(&entry.record, sources[0], *target) {
                continue;
            }
            let body = self.copy_body(slot, &entry, &mut copying.piece, disk)?;
            let slot = *target.get_or_insert_with(|| {
                let mut segment = Segment::empty(self.log.take_id());
                segment.info.cleaned = *cleaned;
                self.log.occupy(segment)
            });
            add(self.log.segment_mut(slot), keys, &entry, &body, &mut copied);
        };
        let mut batch = 0;
        // A step without live records queues nothing, so it must not wait for a batch.
        if let Some(slot) = *target
            && (is_last || !copied.data.is_empty())
        {
            if is_last {
                let info = &mut self.log.segment_mut(slot).info;
                keys.flush(info, &mut copied.keys);
            }
            self.log.write_merged(slot, copied.data, copied.keys, is_last);
            batch = self.log.next_batch();
        }
        copying.batch = batch;
        if is_last {
            *phase = Phase::Written(batch);
        }
        Ok(Step::More)
    }

    /// Whether a dead record is a tombstone that may still hide a write: in a segment older than a
    /// merge's first source, or in the merge's target. The target has writes that were alive when
    /// they were copied, and a compaction since then may have ended them.
    fn is_needed(&self, record: &Record, first: Slot, target: Option<Slot>) -> bool {
        if !record.is_tombstone {
            return false;
        }
        let buries = |slot: &&Slot| {
            let info = &self.log.segment(**slot).info;
            info.last.main >= record.kv.create_revision
        };
        let order = &self.log.order;
        let before = order.iter().take_while(|slot| **slot != first).count();
        let is_uncleaned =
            |slot: &Slot| self.log.segment(*slot).info.cleaned < record.revision.main;
        let older = target.iter().chain(order[..before].iter().rev());
        older.take_while(buries).any(is_uncleaned)
    }

    /// Reads and verifies the body of a record.
    fn copy_body(
        &self,
        slot: Slot,
        entry: &KeysEntry,
        piece: &mut (u32, Bytes),
        disk: &dyn Disk,
    ) -> Result<Bytes, Damage> {
        let segment = self.log.segment(slot);
        let mut read = || -> Result<Bytes, Defect> {
            let frame = self.log.frame_bytes(segment, entry, piece, disk)?;
            let header = FrameHeader::decode(&frame, segment.info.seed(), entry.offset);
            let header = header.ok_or(Defect::Header)?;
            let body = frame.slice(HEADER_BYTES..);
            let expected = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
            if crc32c::crc32c(&body) != header.body_crc {
                Err(Defect::Body)
            } else if header != expected {
                Err(Defect::Foreign)
            } else {
                Ok(body)
            }
        };
        read().map_err(|what| self.log.damage(segment, entry.offset, what, disk))
    }

    /// Points the index to the next records of the target.
    fn switch_step(
        &mut self,
        sources: &[Slot],
        target: Slot,
        switching: &mut Switching,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<Step, Damage> {
        // Each entry needs a lookup, which costs about four times as much as reading it.
        let most = self.most_lookups().min(budget.div_ceil(256));
        let mut looked_up = 0;
        while looked_up < most {
            let id = self.log.segment(target).info.id;
            let block = switching.reader.next_block(disk);
            let block = block.map_err(|what| Damage::of_keys(id, what))?;
            if block.is_empty() {
                return Ok(Step::Done);
            }
            for entry in block {
                looked_up += 1;
                let (key, revision) = (&entry.record.kv.key, entry.record.revision.main);
                let to = Location::new(target, entry.offset, entry.frame_len);
                let from = self.index.location_of(key, revision);
                match from.filter(|from| sources.contains(&from.slot())) {
                    Some(from) => {
                        let is_led = self.index.relocate_change(key, revision, from, to);
                        assert!(is_led, "the record was found there just now");
                    }
                    None if from == Some(to) => {}
                    None if entry.record.is_tombstone => self.note_kept(target, &entry),
                    None => self.log.note_dead(to),
                }
            }
        }
        Ok(Step::More)
    }

    fn note_kept(&mut self, target: Slot, tombstone: &KeysEntry) {
        let (since, newest) = (tombstone.record.kv.create_revision, tombstone.record.revision.main);
        let kept = &mut self.log.segment_mut(target).kept;
        let kept = kept.get_or_insert(KeptTombstones { bytes: 0, since, newest });
        kept.bytes += u64::from(tombstone.frame_len);
        (kept.since, kept.newest) = (kept.since.min(since), kept.newest.max(newest));
    }

    /// Counts a segment's kept tombstones as dead, once the next merge would drop them all.
    fn release_tombstones(&mut self) {
        if self.maintenance.sweep.is_some() {
            return;
        }
        for place in 0..self.log.order.len() {
            let slot = self.log.order[place];
            let Some(kept) = self.log.segment(slot).kept else { continue };
            let older =
                self.log.order[..place].iter().rev().map(|slot| &self.log.segment(*slot).info);
            let mut hidden_in = older.take_while(|info| info.last.main >= kept.since);
            if hidden_in.all(|info| info.cleaned >= kept.newest) {
                let segment = self.log.segment_mut(slot);
                (segment.dead_bytes, segment.kept) = (segment.dead_bytes + kept.bytes, None);
            }
        }
    }

    fn finish_merge(&mut self, merge: Merge) {
        self.log.replace(&merge.sources, merge.target);
        self.maintenance.has_candidates = true;
    }

    fn abandon_merge(&mut self, merge: Merge) {
        if let Some(target) = merge.target {
            self.log.discard(target);
        }
    }
}

/// The result of a step of a merge.
enum Step {
    More,
    Waits,
    Done,
}

/// Appends a record to the target segment.
fn add(
    target: &mut Segment,
    keys: &mut KeysWriter,
    entry: &KeysEntry,
    body: &[u8],
    copied: &mut Copied,
) {
    let info = &mut target.info;
    if info.records == 0 {
        info.first = entry.record.revision;
    }
    info.last = entry.record.revision;
    info.records += 1;
    let offset = target.end;
    let header = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
    copied.data.extend_from_slice(&header.encode(info.seed(), offset));
    copied.data.extend_from_slice(body);
    keys.add_entry(entry, offset, info, &mut copied.keys);
    let end = offset.checked_add(entry.frame_len);
    target.end = end.expect("the live records of the sources fit into a segment");
}
