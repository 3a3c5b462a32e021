//! Steps a store's background work. It has to end, under steady load too, and never waits in vain.

use quorate_drill_kit::verdict::{breach, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{Damage, DamagedPart, RepairError};
use quorate_vfs::DiskFailure;

use super::StoreDrill;
use crate::harness::{Request, StoreHarness, Workload, all_keys, plain_put};

/// How often sweeps and merges may look at each record, where a random lookup counts many times.
const MAX_PASSES: u64 = 64;

#[derive(Default)]
pub(super) struct Merges {
    is_space_short: bool,
    is_defragmenting: bool,
    /// Whether either of them has held since the store was last idle.
    pub(super) was_space_wanted: bool,
    pub(super) blocked_by: Option<Damage>,
}

impl StoreDrill {
    pub(super) fn work_a_while(&mut self, drill: &mut Drill) -> Checked {
        let with_disk = drill.one_in(2);
        let steps = drill.magnitude(1..=24);
        drill.note(|| {
            format!("{steps} steps of work{}", if with_disk { " and of the disk" } else { "" })
        });
        for _ in 0..steps {
            if self.work(drill, false)? {
                break;
            }
            if with_disk {
                self.next_batch()?;
            }
        }
        let StoreHarness { store, disk, .. } = &self.harness;
        let reports = self.scrubber.step(store, disk, drill.magnitude(1..=1 << 16) as usize);
        same("false-damage", reports, Vec::new())?;
        self.continue_a_long_read(drill)
    }

    pub(super) fn work_until_idle(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store works until it is idle".to_owned());
        let steps = self.max_steps();
        for _ in 0..steps {
            self.next_batch()?;
            if self.work(drill, false)? {
                return Ok(());
            }
        }
        Err(breach("endless-work", format!("the store is not idle after {steps} steps of work")))
    }

    /// Begins a merge, and ends the records that it is copying by another compaction.
    pub(super) fn compact_within_merge(&mut self, drill: &mut Drill) -> Checked {
        (0..drill.within(0..=12)).try_for_each(|_| self.write(drill))?;
        self.compact(drill)?;
        self.work_until_idle(drill)?;
        drill.note(|| "an operator wants a defragmentation".to_owned());
        self.merges.is_defragmenting = true;
        self.harness.store.defragment();
        self.work(drill, false)?;
        self.harness.flush();
        self.work_a_while(drill)?;
        self.compact(drill)?;
        self.work_until_idle(drill)
    }

    /// A compaction frees its space although writes, reads and further compactions never pause.
    pub(super) fn work_under_load(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "a put, a read and a compaction come every few steps of work".to_owned());
        self.sweeps.reads.clear();
        self.merges.blocked_by = None;
        let first = self.twin.revision().next();
        for _ in 0..self.max_steps() {
            self.apply(plain_put(Workload::nth_key(0), 0))?;
            let mut read = self.harness.store.scan_range(&all_keys(None)).ok();
            self.apply(Request::Compact(self.twin.revision()))?;
            for _ in 0..8 {
                self.harness.flush();
                self.work(drill, false)?;
                drop(read.take());
            }
            if self.harness.store.has_carried_out(first) {
                return Ok(());
            }
        }
        Err(breach("late-compaction", "under steady load, a compaction does not end".to_owned()))
    }

    fn max_steps(&self) -> u64 {
        let segments = self.harness.store.segments();
        let records: u64 = segments.iter().map(|it| it.records).sum();
        let by_records = records / self.harness.options.changes_a_step as u64;
        let by_bytes = records.min(self.harness.store.file_bytes() / self.budget);
        MAX_PASSES * (1 + segments.len() as u64 + by_records + by_bytes)
    }

    pub(super) fn work_with_wrong_read(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "a step of work, in which the disk misdirects a read".to_owned());
        self.harness.flush();
        let dir = self.harness.dir.clone();
        self.harness.disk.inner.arm(DiskFailure::MisdirectedRead { dir, place: drill.next_u64() });
        self.work(drill, true).map(drop)
    }

    /// The store finds its files intact. That resumes a blocked merge, and must disturb no other.
    pub(super) fn recheck_damage(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the store reads a suspect part of its files again".to_owned());
        let StoreHarness { store, disk, .. } = &mut self.harness;
        let Some(damage) = self.merges.blocked_by.take() else {
            let first = store.segments().first().map(|it| it.id).unwrap_or_default();
            store.recheck_record(first, 0, disk);
            return Ok(());
        };
        let is_intact = match damage.part {
            DamagedPart::Record { offset, .. } => {
                store.recheck_record(damage.segment, offset, disk)
            }
            DamagedPart::Keys => {
                matches!(store.repair(&damage, &[], disk), Ok(()) | Err(RepairError::Gone))
            }
        };
        require(is_intact, "recheck", || format!("an intact file stays damaged\n{damage}"))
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

    /// Takes one step, and returns whether the store is idle.
    fn work(&mut self, drill: &mut Drill, may_fail: bool) -> Result<bool, Breach> {
        let is_space_wanted = self.merges.is_defragmenting || self.merges.is_space_short;
        self.merges.was_space_wanted |= is_space_wanted;
        let StoreHarness { store, disk, model, .. } = &mut self.harness;
        let before = store.segments();
        let was_done = store.has_carried_out(model.oldest());
        let progress = store.work(disk, self.budget as usize);
        disk.inner.disarm();
        if let Some(damage) = progress.damage {
            drill.mark("store-drill:merge-blocked");
            require(may_fail, "false-damage", || format!("a sound disk has damage\n{damage}"))?;
            self.merges.blocked_by = Some(damage);
        }
        self.check_merge(drill, &before)?;
        require(!(progress.waits_for_disk && self.is_disk_idle()), "waits-in-vain", || {
            "the store waits for a disk that has nothing to do".to_owned()
        })?;

        let StoreHarness { store, model, .. } = &self.harness;
        let is_free = self.merges.blocked_by.is_none() && !store.is_in_long_write();
        let is_at_rest = progress.is_idle && store.delayed_compaction().is_none();
        if is_at_rest {
            let is_done =
                store.has_carried_out(model.state.compacted) && !(is_free && store.is_at_work());
            require(is_done, "idle", || "the store is idle in the middle of its work".to_owned())?;
            self.merges.is_defragmenting = false;
            self.merges.was_space_wanted &= !is_free;
        }
        same("defragmenting", store.is_defragmenting(), self.merges.is_defragmenting)?;
        if is_free && (is_at_rest || (!was_done && store.has_carried_out(model.oldest()))) {
            self.check_space(drill, is_space_wanted && is_at_rest)?;
        }
        Ok(progress.is_idle)
    }
}
