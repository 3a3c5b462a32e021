//! Steps a store's work, and judges its merges: each has a reason and a bounded cost, and an idle
//! store has left none undone.

mod policy;

use std::collections::BTreeSet;

use quorate_drill::{Breach, Checked};
use quorate_mvcc::{Damage, DamagedPart, Progress, SegmentId, SegmentUse};
use quorate_vfs::DiskFailure;

use super::StoreDrill;
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A step of a merge handles this fraction of the changes that a step of a sweep does.
const LOOKUP_DIVISOR: u64 = 4;
/// Pointing the index to a copy takes as much of a step's budget as this many bytes.
const SWITCH_BYTES: u64 = 256;
/// The index is pointed to the copies by whole blocks of a keys file.
const KEYS_BLOCK_BYTES: u64 = 16 << 10;
/// A merge reads at least this much of a file at once.
const MIN_READ_BYTES: u64 = 16 << 10;
/// Each change is swept twice at most, and only a few merges look at it.
const MAX_STEPS_PER_CHANGE: usize = 100;

#[derive(Default)]
pub(super) struct Merges {
    is_space_short: bool,
    is_defragmenting: bool,
    blocked_by: Option<Damage>,
    /// The merge in progress, if it began with nothing left to sweep.
    current: Option<Merge>,
    /// Whether a small dead fraction may have been the reason for the merge in progress.
    was_space_wanted: bool,
    /// The segments that merges have made since the start.
    targets: BTreeSet<SegmentId>,
}

/// A merge that no compaction and no damage has disturbed.
struct Merge {
    /// All segments when it began.
    segments: Vec<SegmentUse>,
    was_disk_idle: bool,
    /// The steps that did not wait for the disk.
    steps: u64,
    reads: u64,
}

impl Merges {
    pub(super) fn note_compaction(&mut self) {
        self.blocked_by = None;
        self.current = None;
    }
}

impl StoreDrill {
    pub(super) fn work_a_while(&mut self, drill: &mut Drill) -> Checked {
        let with_disk = drill.one_in(2);
        for _ in 0..drill.within(1..=6) {
            if self.work(drill, false)?.waits_for_disk && with_disk {
                self.advance_disk(drill)?;
            }
        }
        if self.merges.current.is_some() && drill.one_in(3) {
            self.recheck_intact_record(drill);
        }
        self.check_a_long_read(drill)
    }

    pub(super) fn work_until_idle(&mut self, drill: &mut Drill) -> Checked {
        for _ in 0..MAX_STEPS_PER_CHANGE * (self.ledger.changes.len() + 1) {
            self.flush()?;
            if self.work(drill, false)?.is_idle {
                return Ok(());
            }
        }
        require(false, "endless-work", || "the store's work does not end".to_owned())
    }

    pub(super) fn work_with_failing_read(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the disk is flushed, and misdirects a read of the next step".to_owned());
        self.flush()?;
        let dir = self.harness.dir.clone();
        let place = drill.next_u64();
        self.harness.disk.inner.arm(DiskFailure::MisdirectedRead { dir, place });
        self.work(drill, true).map(drop)
    }

    /// Lets the store find out that the files are intact. That resumes its merges.
    pub(super) fn recheck_damage(&mut self, drill: &mut Drill) -> Checked {
        let Some(damage) = self.merges.blocked_by.take() else { return Ok(()) };
        drill.note(|| format!("the store reads again: {damage}"));
        let store = &mut self.harness.store;
        let disk = &self.harness.disk;
        let is_intact = match damage.part {
            DamagedPart::Record { offset, .. } => {
                store.recheck_record(damage.segment, offset, disk)
            }
            DamagedPart::Keys => store.repair(&damage, &[], disk).is_ok(),
        };
        require(is_intact, "recheck", || format!("an intact file stays damaged: {damage}"))
    }

    /// A repair elsewhere must not disturb the merge in progress.
    fn recheck_intact_record(&mut self, drill: &mut Drill) {
        let harness = &mut self.harness;
        if let Some(segment) = harness.store.segments().first() {
            drill.note(|| "the store finds its first record intact".to_owned());
            harness.store.recheck_record(segment.id, 0, &harness.disk);
        }
    }

    pub(super) fn change_demand_for_space(&mut self, drill: &mut Drill) -> Checked {
        let is_on = drill.one_in(2);
        let store = &mut self.harness.store;
        if drill.one_in(2) {
            drill.note(|| format!("space is short: {is_on}"));
            self.merges.is_space_short = is_on;
            store.save_space(is_on);
        } else {
            drill.note(|| format!("an operator wants a defragmentation: {is_on}"));
            self.merges.is_defragmenting = is_on;
            if is_on { store.defragment() } else { store.cancel_defragmentation() }
        }
        Ok(())
    }

    fn work(&mut self, drill: &mut Drill, may_fail: bool) -> Result<Progress, Breach> {
        let was_disk_idle = self.is_disk_idle();
        let Self { harness, merges, .. } = self;
        let store = &mut harness.store;
        let is_space_wanted =
            merges.is_defragmenting || (merges.is_space_short && store.has_swept());
        let was_at_work = store.is_at_work();
        if merges.current.is_none() {
            merges.was_space_wanted = is_space_wanted || (merges.was_space_wanted && was_at_work);
        }
        let before = store.segments();
        let work_before = store.work_done();
        harness.disk.take_counts();
        let progress = store.work(&harness.disk, self.budget);
        drill.note(|| format!("a step of work: {progress:?}"));
        harness.disk.inner.disarm();
        let reads = harness.disk.take_counts().reads;
        let work = store.work_done() - work_before;
        let after = store.segments();
        if !was_at_work && store.is_at_work() {
            merges.current =
                Some(Merge { segments: after.clone(), was_disk_idle, steps: 0, reads: 0 });
        }
        if let Some(merge) = &mut merges.current {
            merge.steps += u64::from(!progress.waits_for_disk);
            merge.reads += reads;
        }
        if after.last().is_some_and(|tail| self.may_end_early(tail, is_space_wanted)) {
            self.open_tail = None;
        }
        self.check_sweep_step(work)?;
        self.check_damage(drill, &progress, may_fail, reads)?;
        self.check_replacement(drill, &before, &after)?;
        self.check_progress(&progress, &after, is_space_wanted)?;
        Ok(progress)
    }

    fn check_damage(
        &mut self,
        drill: &mut Drill,
        progress: &Progress,
        may_fail: bool,
        reads: u64,
    ) -> Checked {
        require(self.merges.blocked_by.is_none() || reads == 0, "blocked", || {
            "a merge goes on although its damage is not repaired".to_owned()
        })?;
        let Some(damage) = &progress.damage else { return Ok(()) };
        drill.mark("store-drill:merge-blocked");
        self.merges.blocked_by = Some(damage.clone());
        self.merges.current = None;
        require(may_fail, "false-damage", || format!("on a sound disk: {damage}"))
    }

    fn check_progress(
        &mut self,
        progress: &Progress,
        segments: &[SegmentUse],
        is_space_wanted: bool,
    ) -> Checked {
        require(!(progress.waits_for_disk && self.is_disk_idle()), "waits-in-vain", || {
            "the store waits for a disk that has nothing to do".to_owned()
        })?;
        let store = &self.harness.store;
        if progress.is_idle && store.delayed_compaction().is_none() {
            self.sweeps.note_idle();
            self.merges.is_defragmenting = false;
            let is_blocked = self.merges.blocked_by.is_some();
            require(store.has_swept() && (is_blocked || !store.is_at_work()), "idle", || {
                "the store is idle in the middle of its work".to_owned()
            })?;
            if !is_blocked && !store.is_in_long_write() {
                self.check_swept_index()?;
                self.check_nothing_to_merge(segments, is_space_wanted)?;
            }
        }
        require(store.is_defragmenting() == self.merges.is_defragmenting, "defragmenting", || {
            format!("is_defragmenting is {}", store.is_defragmenting())
        })
    }

    /// Judges the merge that a step has ended, if any.
    fn check_replacement(
        &mut self,
        drill: &mut Drill,
        before: &[SegmentUse],
        after: &[SegmentUse],
    ) -> Checked {
        let first = before.iter().zip(after).take_while(|(old, new)| old.id == new.id).count();
        let is_gone = |old: &&SegmentUse| after.iter().all(|new| new.id != old.id);
        let sources = first..first + before[first..].iter().take_while(is_gone).count();
        if sources.is_empty() {
            return Ok(());
        }
        let target = after.get(first).filter(|new| before.iter().all(|old| old.id != new.id));
        drill.note(|| format!("{:?} are merged into {target:?}", &before[sources.clone()]));
        self.check_reason(drill, &before[sources.clone()])?;
        if let Some(target) = target {
            self.merges.targets.insert(target.id);
            self.check_target(drill, target.id, &after[..first])?;
        }
        self.merges.was_space_wanted &= self.merges.current.is_some();
        let Some(merge) = self.merges.current.take() else { return Ok(()) };
        self.check_choice(&merge.segments, sources.clone(), merge.was_disk_idle)?;
        self.check_merge_cost(&merge, &before[sources], target)
    }

    fn lookups_per_step(&self) -> u64 {
        (self.harness.options.changes_a_step as u64).div_ceil(LOOKUP_DIVISOR)
    }

    /// A step of a merge ends with the record that uses up its budget.
    pub(super) fn check_copied(&self, positions: &[usize]) -> Checked {
        let before_last = positions.iter().rev().skip(1).map(|at| self.ledger.changes[*at].bytes);
        let harness = &self.harness;
        harness.check_within(
            "bytes-of-merge-step",
            before_last.sum(),
            0..=self.budget as u64 - 1,
        )?;
        let records = positions.len() as u64;
        harness.check_within("records-of-merge-step", records, 1..=self.lookups_per_step())
    }

    fn check_merge_cost(
        &self,
        merge: &Merge,
        sources: &[SegmentUse],
        target: Option<&SegmentUse>,
    ) -> Checked {
        let harness = &self.harness;
        let lookups = self.lookups_per_step();
        let budget = self.budget as u64;
        // One step finds the end of the sources, and one that the copies are durable.
        let mut min = sources.iter().map(|source| source.records).sum::<u64>() / lookups + 2;
        let mut max = min;
        if let Some(target) = target {
            let switches = lookups.min(budget.div_ceil(SWITCH_BYTES));
            let blocks = target.keys_bytes.div_ceil(KEYS_BLOCK_BYTES);
            min += 1 + u64::from(target.records >= switches);
            max += 1 + (target.records / switches).min(blocks);
            max += (target.data_bytes / budget).min(target.records);
            let is_cleaned = harness.store.cleaned_at(target.id) == Some(harness.state().compacted);
            require(is_cleaned, "cleaned", || format!("{target:?} names an older compaction"))?;
        }
        harness.check_within("steps-of-merge", merge.steps, min..=max)?;
        let files = sources.iter().flat_map(|source| [source.data_bytes, source.keys_bytes]);
        let files = files.chain(target.map(|target| target.keys_bytes));
        let reads = files.map(|bytes| bytes.div_ceil(MIN_READ_BYTES)).sum();
        harness.check_within("reads-of-merge", merge.reads, 1..=reads)
    }
}
