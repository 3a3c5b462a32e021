//! Compactions, the long reads that delay them, and what the quota counts meanwhile.

use quorate_drill_kit::verdict::{at_most, failed, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Budget, Error, Hashing, Revision, Scan};

use super::StoreDrill;
use crate::harness::{StoreHarness, Workload, all_keys};

#[derive(Default)]
pub(super) struct Sweeps {
    /// The bytes for the quota, and all logged bytes, when nothing was last left to sweep.
    taken_bytes: u64,
    logged_bytes: u64,
    pub(super) reads: Vec<LongRead>,
}

/// A scan of the oldest revision, and a hash of the whole history.
pub(super) struct LongRead {
    revision: Revision,
    scan: Scan,
    hashing: Hashing,
    hash: u64,
    /// The last compaction when it began; `None` once its pin is broken.
    pin: Option<Revision>,
}

impl StoreDrill {
    pub(super) fn compact(&mut self, drill: &mut Drill) -> Checked {
        let request = Workload::compaction(drill, &self.harness.model);
        drill.note(|| request.to_string());
        // The next compaction lets a blocked merge try again.
        self.merges.blocked_by.take_if(|_| self.harness.model.predict(&request).is_ok());
        self.apply(request)
    }

    pub(super) fn check_sweeps(&mut self) -> Checked {
        let Self { harness: StoreHarness { store, model, .. }, sweeps, twin, .. } = self;
        if let Some(delayed) = store.delayed_compaction() {
            let is_pinned =
                sweeps.reads.iter().filter_map(|read| read.pin).any(|pin| pin < delayed);
            require(is_pinned, "delay", || {
                format!("no read delays compaction {delayed}, but it waits")
            })?;
        }
        let is_early = store.has_carried_out(model.oldest().next())
            || (store.has_carried_out(model.oldest()) && !store.has_swept());
        require(!is_early, "carried-out", || "a compaction counts as done too early".to_owned())?;
        let taken = store.taken_bytes();
        if store.has_swept() || !store.is_at_work() {
            sweeps.taken_bytes = taken;
            sweeps.logged_bytes = model.logged_bytes;
            return same("quota", taken, twin.taken_bytes());
        }
        // During a sweep, new writes may count late. A sweep that is stuck must not lift the quota.
        let new_bytes = model.logged_bytes - sweeps.logged_bytes;
        at_most("quota-in-sweep", taken, sweeps.taken_bytes + new_bytes)?;
        at_most("history-beyond-quota", twin.taken_bytes(), taken + new_bytes.min(16 * taken))
    }

    pub(super) fn change_pins(&mut self, drill: &mut Drill) -> Checked {
        let StoreHarness { store, model, .. } = &mut self.harness;
        let reads = &mut self.sweeps.reads;
        match (drill.below(5), drill.any(0..reads.len())) {
            (0, _) => {
                drill.note(|| "the store breaks its pins".to_owned());
                for read in reads {
                    read.pin.take_if(|pin| Some(*pin) < store.delayed_compaction());
                }
                store.break_pins();
            }
            (1 | 2, Some(read)) => {
                let read = reads.remove(read);
                drill.note(|| format!("a long read at {} ends", read.revision));
            }
            _ => {
                let revision = model.oldest();
                drill.note(|| format!("a long read at {revision} begins"));
                let scan = store.scan_range(&all_keys(Some(revision))).map_err(failed)?;
                let mut hashing = Hashing::begin(store, None).map_err(failed)?;
                hashing.pin(store);
                let hash = self.twin.hash_kv(None).map_err(failed)?.hash;
                reads.push(LongRead {
                    revision,
                    scan,
                    hashing,
                    hash,
                    pin: Some(model.state.compacted),
                });
                // The pins of reads that have ended may linger, but not pile up.
                at_most("number-of-pins", store.footprint().pins, 2 * reads.len() + 16)?;
            }
        }
        Ok(())
    }

    /// A long read gets its revision whole. Only one whose pin is broken may be refused instead.
    pub(super) fn continue_a_long_read(&mut self, drill: &mut Drill) -> Checked {
        let Some(read) = drill.any(&mut self.sweeps.reads) else { return Ok(()) };
        let StoreHarness { store, disk, model, .. } = &self.harness;
        let mut parts = Vec::new();
        let scanned = read.scan.clone().step(store, disk, Budget::UNLIMITED, &mut parts);
        if scanned.is_ok() {
            let found = Vec::from_iter(parts.iter().flat_map(|part| &part.kvs));
            same("long-read", found, model.keys_at(read.revision).collect())?;
        }
        let hashed = scanned.and(read.hashing.clone().step(store, disk, usize::MAX));
        if read.pin.is_none() && hashed == Err(Error::Compacted.into()) {
            drill.mark("store-drill:read-lost-its-pin");
            return Ok(());
        }
        same("long-hash", hashed.map_err(failed)?.map(|it| it.hash), Some(read.hash))?;
        read.hashing.step(store, disk, drill.magnitude(1..=8000) as usize).map(drop).map_err(failed)
    }
}
