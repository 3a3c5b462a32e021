//! Maintains the store in small steps: carries out compactions, scrubs, and repairs damage.
//!
//! When a read or the scrubber finds damage, the store first reads again, to rule out a misread.
//! Then:
//! - It rebuilds a keys file from the data. After a few failures the segment is lost.
//! - It [requests a record](repair_from_peers) from all peers, until one sends a copy. If none
//!   does, the store's cache may still have it.
//! - If a segment is lost, or no peer has a record that blocks an entry, the member fetches [a peer's
//!   snapshot](crate::features::snapshots).
//! - A member without peers searches [its own disk](local_repair) for the record, or halts.
//!
//! A damaged record that no peer has any more is compacted, so its segment is rewritten without it.
//! The keys file of the open segment is rebuilt once that is closed. A rewritten keys file has
//! other bytes than the last snapshot names, so the member takes another snapshot at once.

mod local_repair;
mod repair_from_peers;

use std::collections::BTreeSet;

use quorate_mvcc::{
    ChangeId, Damage, DamagedPart, RepairError, Scrubber, SegmentId, SnapshotScrubber, Store,
};
use quorate_raft::NodeId;
use quorate_vfs::{Disk, Uncached};
use quorate_wal::inspect::EntrySearch;

use self::local_repair::{LogSearch, LostRecord};
use self::repair_from_peers::PeerAnswer;
use super::scrub_pace::ScrubPace;
use crate::action_queue::{Action, Actions};
use crate::api::damage_counters::Health;
use crate::api::disk_reads::Reader;
use crate::api::inputs_and_outputs::Timer;
use crate::core::Core;
use crate::disk_reads::Attempt;
use crate::features::snapshots::Snapshots;
use crate::time::Time;

/// The scrubbers' positions, and the damage that is not repaired yet.
#[derive(Debug, Default)]
pub(crate) struct StoreMaintenance {
    scrubber: Scrubber,
    pace: ScrubPace,
    /// The segments whose keys files were rebuilt while the scrubber waited for a read. What it gets
    /// may be of the old file.
    rebuilt_meanwhile: BTreeSet<SegmentId>,
    /// Scrubs the segments that only snapshots name.
    snapshot_scrubber: SnapshotScrubber,
    snapshot_pace: ScrubPace,
    damaged: Vec<KnownDamage>,
    /// A single member's search of its log.
    search: Option<EntrySearch>,
    /// A record that a single-member cluster can recover from no file.
    lost: Option<LostRecord>,
    /// The records that peers have asked for, while they are being read.
    wanted: BTreeSet<(NodeId, ChangeId)>,
    health: Health,
    /// A client waits for the work that compactions have left.
    pub(crate) is_awaited: bool,
}

/// The scrubber pauses while this many damaged parts wait for repair.
const MAX_PENDING_REPAIRS: usize = 256;
/// A segment is lost after this many failures to rebuild a keys file.
const MAX_REBUILD_ATTEMPTS: u32 = 8;

#[derive(Debug)]
struct KnownDamage {
    damage: Damage,
    /// When the record was last requested from the peers.
    requested_at: Option<Time>,
    /// The answer of a peer, until the reads that it needs are done.
    answer: Option<PeerAnswer>,
    /// How often a local repair has failed.
    failures: u32,
    /// Whether it has failed in the present attempt.
    is_failing: bool,
    log_search: LogSearch,
    /// The damage has cost the member a snapshot that it had received. Only another one ends it.
    is_of_received: bool,
}

impl KnownDamage {
    /// The change that is damaged, if it is a record and known.
    fn change(&self) -> Option<&ChangeId> {
        match &self.damage.part {
            DamagedPart::Record { change, .. } => change.as_ref(),
            DamagedPart::Keys => None,
        }
    }

    fn is_lost_after(&self, attempts: u32) -> bool {
        self.is_of_received || self.failures >= attempts
    }

    /// Rebuilds the segment's keys file. Returns whether the damage is gone.
    fn rewrite_keys(&mut self, store: &mut Store, disk: &dyn Disk) -> bool {
        if self.is_of_received {
            return false;
        }
        let keys = Damage::of_keys(self.damage.segment, self.damage.what.clone());
        match store.repair(&keys, &[], disk) {
            Ok(()) | Err(RepairError::Gone) => true,
            Err(RepairError::NotYet) => false,
            Err(_) => {
                self.is_failing = true;
                false
            }
        }
    }
}

impl StoreMaintenance {
    /// The damage to the store that is not repaired yet.
    pub(crate) fn damage(&self) -> impl Iterator<Item = &Damage> {
        self.damaged.iter().map(|known| &known.damage)
    }

    pub(crate) fn damaged_segments(&self) -> Vec<SegmentId> {
        self.damage().map(|damage| damage.segment).collect()
    }

    pub(crate) fn health(&self) -> Health {
        Health { scrubs: self.scrubber.rounds(), ..self.health }
    }

    pub(crate) fn note_damage(&mut self, damage: Damage) {
        let is_match = |known: &KnownDamage| {
            (known.damage.segment, &known.damage.part) == (damage.segment, &damage.part)
        };
        if !damage.is_not_ready() && !self.damaged.iter().any(is_match) {
            self.health.found += 1;
            self.damaged.push(KnownDamage {
                damage,
                requested_at: None,
                answer: None,
                failures: 0,
                is_failing: false,
                log_search: LogSearch::NotBegun,
                is_of_received: false,
            });
        }
    }

    /// Notes the damage for which a received snapshot cannot be loaded.
    pub(crate) fn note_unloadable(&mut self, damage: Damage) {
        let segment = damage.segment;
        self.note_damage(damage);
        let keys = self.damaged.iter_mut().filter(|known| known.damage.part == DamagedPart::Keys);
        keys.for_each(|known| known.is_of_received |= known.damage.segment == segment);
    }

    /// Damage that only another store can end.
    pub(crate) fn lost_segment(&self) -> Option<&Damage> {
        let lost = self.damaged.iter().find(|known| known.is_lost_after(MAX_REBUILD_ATTEMPTS));
        lost.map(|known| &known.damage)
    }

    /// Takes one step of the pending compactions and schedules the next, so that requests run in
    /// between. If a client waits, the next step comes as soon as the disk allows.
    pub(crate) fn carry_out_compactions(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let attempt = core.disk_reads.attempt(Reader::Merge, disk);
        let progress = core.state.store.work(&attempt, core.config.upkeep_bytes);
        if core.disk_reads.finish(attempt) {
            return;
        }
        if let Some(damage) = progress.damage {
            self.note_damage(damage);
        }
        self.is_awaited &= !progress.is_idle || core.state.store.delayed_compaction().is_some();
        if self.is_awaited && !progress.is_idle && !progress.waits_for_disk {
            actions.continue_work();
        } else if !progress.is_idle {
            actions.set_timer(Timer::Compaction);
        }
    }

    /// Takes one step each of compaction, scrubbing and repair.
    pub(crate) fn run_periodic_tasks(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        self.carry_out_compactions(core, actions, disk);
        self.scrub_store(core, disk);
        self.scrub_segments(core, snapshots, actions, disk);
        self.repair_damage(core, snapshots, actions, disk);
    }

    /// Goes on with a step of the store's scrubber that has lacked a read, and begins to repair what
    /// it finds.
    pub(crate) fn resume_scrubbing(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let found = self.health.found;
        self.scrub_store(core, disk);
        if self.health.found > found {
            self.repair_damage(core, snapshots, actions, disk);
        }
    }

    /// Takes a step of the store's scrubber.
    fn scrub_store(&mut self, core: &Core, disk: &dyn Disk) {
        let (store, budget) = (&core.state.store, core.config.scrub_bytes);
        let attempt = core.disk_reads.attempt(Reader::StoreScrubber, disk);
        let medium = &Uncached(&attempt);
        let is_due = self.pace.is_due(self.scrubber.rounds(), core);
        if is_due && self.damaged.len() < MAX_PENDING_REPAIRS {
            for damage in self.scrubber.step(store, medium, budget) {
                self.pace.repeat_round();
                if damage.part == DamagedPart::Keys
                    && self.rebuilt_meanwhile.contains(&damage.segment)
                {
                    continue;
                }
                let before = self.health.found;
                self.note_damage(damage);
                self.health.found_by_scrubbing += self.health.found - before;
            }
        }
        if !core.disk_reads.finish(attempt) {
            self.rebuilt_meanwhile.clear();
        }
    }

    /// The same for the segments that only snapshots name.
    pub(crate) fn scrub_segments(
        &mut self,
        core: &Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let (store, budget) = (&core.state.store, core.config.scrub_bytes);
        let attempt = core.disk_reads.attempt(Reader::SegmentScrubber, disk);
        let medium = &Uncached(&attempt);
        if self.snapshot_pace.is_due(self.snapshot_scrubber.rounds(), core)
            && self.snapshot_scrubber.step(store, &snapshots.kept_manifests(), medium, budget)
        {
            self.snapshot_pace.repeat_round();
            self.health.snapshots_replaced += 1;
            actions.push(Action::ReplaceSnapshot);
        }
        core.disk_reads.finish(attempt);
    }

    /// Rebuilds damaged keys files, and requests damaged records from the peers.
    pub(crate) fn repair_damage(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        if self.needs_old_files(core) {
            return self.salvage(core, snapshots, actions, disk);
        }
        self.end_search(LogSearch::NotBegun);
        if self.damaged.is_empty() {
            return core.disk_reads.abandon(Reader::Repair);
        }
        // A disk may take many seconds to give up on a bad sector.
        let attempt = core.disk_reads.attempt(Reader::Repair, disk);
        self.use_answers(core, &attempt);
        self.rewrite_keys(core, actions, &attempt);
        self.request_records(core, actions, &attempt);
        self.finish_attempt(core, attempt);
    }

    /// Ends an attempt at repairs, and returns whether it has lacked a read. Its failures do not count
    /// then, since the next one gets the same results again, a misread among them.
    fn finish_attempt(&mut self, core: &Core, attempt: Attempt<'_>) -> bool {
        let waits = core.disk_reads.finish(attempt);
        for known in &mut self.damaged {
            known.failures += u32::from(std::mem::take(&mut known.is_failing) && !waits);
        }
        waits
    }

    /// Rebuilds damaged keys files, which are needed to identify the change in a damaged record.
    fn rewrite_keys(&mut self, core: &mut Core, actions: &mut Actions, disk: &dyn Disk) {
        let (store, before) = (&mut core.state.store, self.damaged.len());
        let is_scrubbing = core.disk_reads.is_waiting(Reader::StoreScrubber);
        self.damaged.retain_mut(|known| {
            let is_rebuilt = known.change().is_none() && known.rewrite_keys(store, disk);
            if is_rebuilt && is_scrubbing {
                self.rebuilt_meanwhile.insert(known.damage.segment);
            }
            !is_rebuilt
        });
        let rewritten = before - self.damaged.len();
        if rewritten > 0 {
            self.health.repaired += rewritten as u64;
            // The newest snapshot names the old files' checksums.
            actions.push(Action::ReplaceSnapshot);
        }
    }

    /// Forgets the damage in segments that the new store does not use.
    pub(crate) fn store_was_replaced(&mut self, core: &Core) {
        let segments = core.state.store.segments();
        let segments: BTreeSet<_> = segments.iter().map(|segment| segment.id).collect();
        self.damaged
            .retain(|known| !known.is_of_received && segments.contains(&known.damage.segment));
    }
}
