//! Judges when compactions are swept, how long reads delay that, and what the quota counts.

use std::collections::BTreeSet;

use quorate_drill::Checked;
use quorate_mvcc::{Budget, Error, KEY_WORK, Revision, Scan};
use quorate_vfs::MemDisk;

use super::StoreDrill;
use crate::store_harness::{Workload, all_keys};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

#[derive(Default)]
pub(super) struct Sweeps {
    /// The last compaction at which nothing was left to sweep.
    pub(super) swept: Revision,
    /// The compactions since then.
    due: Vec<Revision>,
    /// The compactions since the store was last idle, and the last one before them.
    unfinished: Vec<Revision>,
    finished: Option<Revision>,
    /// The quota has to count this many of the first changes during a sweep.
    counted: usize,
    /// It may count this many, since one of several sweeps may have ended.
    may_be_counted: usize,
    reads: Vec<LongRead>,
}

struct LongRead {
    scan: Scan,
    revision: Revision,
    /// The last compaction when it began; `None` once its pin is broken.
    pin: Option<Revision>,
}

impl Sweeps {
    pub(super) fn restart(&mut self, swept: Revision) {
        *self = Sweeps { swept, ..Sweeps::default() };
    }

    pub(super) fn note_idle(&mut self) {
        self.finished = self.unfinished.drain(..).next_back().or(self.finished);
    }

    fn is_pinned_below(&self, compaction: Revision) -> bool {
        self.reads.iter().filter_map(|read| read.pin).any(|pin| pin < compaction)
    }
}

impl StoreDrill {
    pub(super) fn compact(&mut self, drill: &mut Drill) -> Checked {
        let request = Workload::compaction(drill, &self.harness.model);
        self.harness.apply(drill, &request)?;
        if self.apply_to_twin(&request).is_err() {
            return Ok(());
        }
        let sweeps = &mut self.sweeps;
        if sweeps.due.is_empty() {
            sweeps.counted = self.ledger.changes.len();
            sweeps.may_be_counted = sweeps.counted;
        }
        sweeps.due.push(self.twin.compact_revision());
        sweeps.unfinished.push(self.twin.compact_revision());
        self.merges.note_compaction();
        self.twin.defragment();
        require(self.twin.work(&MemDisk::new(), self.budget).is_idle, "work-in-memory", || {
            "a store in memory has work left after a compaction".to_owned()
        })
    }

    /// Judges a step of the store's work, of which only a sweep counts on the meter.
    pub(super) fn check_sweep_step(&mut self, work: u64) -> Checked {
        let Self { harness, sweeps, .. } = self;
        let store = &harness.store;
        let full = harness.options.changes_a_step as u64 * KEY_WORK;
        let goes_on = work > 0 && sweeps.due.len() == 1 && !store.has_swept();
        harness.check_within("work-of-sweep", work, if goes_on { full } else { 0 }..=full)?;
        // Otherwise frequent compactions would keep a store from ever freeing its disk.
        let overtakes = work > 0
            && sweeps.unfinished.contains(&sweeps.swept)
            && !store.has_carried_out(sweeps.swept);
        require(!overtakes, "merges-first", || {
            format!("a sweep begins before the merges for compaction {}", sweeps.swept)
        })?;
        // A compaction at 0 frees nothing, so the quota need not wait for its sweep.
        if sweeps.due.len() > 1 || sweeps.due == [Revision(0)] {
            sweeps.may_be_counted = self.ledger.changes.len();
        }
        if store.has_swept() {
            sweeps.swept = sweeps.due.drain(..).next_back().unwrap_or(sweeps.swept);
        }
        Ok(())
    }

    pub(super) fn check_sweeps(&self) -> Checked {
        let sweeps = &self.sweeps;
        let store = &self.harness.store;
        let delayed = store.delayed_compaction();
        let is_right = match delayed {
            Some(delayed) => sweeps.due.contains(&delayed) && sweeps.is_pinned_below(delayed),
            None => !sweeps.due.first().is_some_and(|due| sweeps.is_pinned_below(*due)),
        };
        require(is_right, "delay", || format!("of {:?}, {delayed:?} is delayed", sweeps.due))?;
        let is_due = !sweeps.due.is_empty();
        require(
            store.has_swept() != is_due && (store.is_at_work() || !is_due),
            "sweep-due",
            || format!("the store misjudges whether a sweep is due, with {:?} left", sweeps.due),
        )?;
        let compacted = self.harness.state().compacted;
        let is_idle = sweeps.unfinished.is_empty();
        let done = if is_idle { Some(compacted) } else { sweeps.finished };
        let not_done = if is_idle { compacted.next() } else { compacted };
        let is_right = done.is_none_or(|done| store.has_carried_out(done))
            && !store.has_carried_out(not_done.max(Revision::INITIAL));
        require(is_right, "carried-out", || {
            format!("{done:?} is carried out and {not_done} is not, but the store disagrees")
        })?;
        self.check_quota()
    }

    /// Writes during a sweep count only at its end, but half of the history always does.
    fn check_quota(&self) -> Checked {
        let Self { harness, ledger, sweeps, .. } = self;
        let compacted = harness.state().compacted;
        let readable = ledger.history_bytes(ledger.changes.len(), compacted);
        let mut min = self.twin.taken_bytes();
        let mut max = min;
        harness.check_within("quota-in-memory", min, readable)?;
        if !sweeps.due.is_empty() {
            let unswept = |changes| *ledger.history_bytes(changes, sweeps.swept).end();
            min = (min / 2).max(*ledger.history_bytes(sweeps.counted, compacted).start());
            max = unswept(sweeps.may_be_counted).max(unswept(ledger.changes.len()) / 2);
        }
        harness.check_within("quota", harness.store.taken_bytes(), min..=max)
    }

    /// A swept index holds what the twin's does, whatever was rolled back or loaded.
    pub(super) fn check_swept_index(&self) -> Checked {
        let [found, expected] = [&self.harness.store, &self.twin].map(|store| {
            let chunks = store.footprint().chunks;
            let older = chunks.iter().flat_map(|chunk| &chunk.older_changes).map(|it| it.len);
            (chunks.iter().map(|chunk| chunk.keys.len).sum::<usize>(), Vec::from_iter(older))
        });
        require(found == expected, "swept-index", || {
            format!("keys and older changes are {found:?}, and if undisturbed {expected:?}")
        })
    }

    pub(super) fn change_pins(&mut self, drill: &mut Drill) -> Checked {
        match (drill.below(5), drill.any(0..self.sweeps.reads.len())) {
            (0, _) => {
                drill.note(|| "the store breaks its pins".to_owned());
                let delayed = self.harness.store.delayed_compaction();
                self.harness.store.break_pins();
                for read in &mut self.sweeps.reads {
                    read.pin.take_if(|pin| Some(*pin) < delayed);
                }
                Ok(())
            }
            (1 | 2, Some(read)) => {
                let read = self.sweeps.reads.remove(read);
                drill.note(|| format!("a long read at {} ends", read.revision));
                Ok(())
            }
            _ => self.begin_read(drill),
        }
    }

    fn begin_read(&mut self, drill: &mut Drill) -> Checked {
        let harness = &mut self.harness;
        let compacted = harness.state().compacted;
        let revision = compacted.max(Revision::INITIAL);
        drill.note(|| format!("a long read at {revision} begins"));
        let scan = harness.store.scan_range(&all_keys(revision)).expect("it is not compacted");
        self.sweeps.reads.push(LongRead { scan, revision, pin: Some(compacted) });
        let pins = BTreeSet::from_iter(self.sweeps.reads.iter().filter_map(|read| read.pin));
        harness.check_within("pins", harness.store.footprint().pins as u64, 1..=pins.len() as u64)
    }

    /// A long read gets its revision whole. Only one whose pin is broken may be refused instead.
    pub(super) fn check_a_long_read(&self, drill: &mut Drill) -> Checked {
        let Some(read) = drill.any(&self.sweeps.reads) else { return Ok(()) };
        let harness = &self.harness;
        let mut parts = Vec::new();
        let end =
            read.scan.clone().step(&harness.store, &harness.disk, Budget::UNLIMITED, &mut parts);
        if read.pin.is_none() && end == Err(Error::Compacted.into()) {
            drill.mark("store-drill:read-lost-its-pin");
            return Ok(());
        }
        let agree = parts.iter().flat_map(|part| &part.kvs).eq(harness.keys_at(read.revision));
        require(end.is_ok() && agree, "long-read", || {
            format!("the long read at {} gets {parts:?}, and then {end:?}", read.revision)
        })
    }
}
