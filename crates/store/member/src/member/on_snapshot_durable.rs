//! Compacts the log, or replaces the store, once a snapshot is durable.

use quorate_mvcc::Damage;
use quorate_raft::{LogIndex, ProgressState, RaftEvent, Snapshot};
use quorate_vfs::{Disk, DiskError};

use super::Member;
use crate::api::disk_reads::Reader;
use crate::config::Config;
use crate::consensus::log_journal::StoredSnapshot;
use crate::core::Core;
use crate::features::snapshots::PendingSnapshot;
use crate::features::snapshots::load_received::SnapshotLoader;
use crate::state::cluster_metadata::ClusterState;
use crate::state::past_terms::PastTerms;

impl Member {
    /// Compacts the log if the snapshot that was being written is durable.
    pub(super) fn finish_snapshot(&mut self, disk: &dyn Disk) {
        let Some(PendingSnapshot { state, is_fetched, .. }) = self.snapshots.written(&self.core)
        else {
            return;
        };
        let (snapshot, core) = (state.snapshot.index, &mut self.core);
        // The damage that blocked this member may have been repaired meanwhile.
        let known = core.state.applied.max(core.consensus.raft.view().snapshot.index);
        let replaces = *is_fetched && snapshot > known;
        if replaces {
            match self.snapshot_loader.step(state, core, &mut self.actions, disk) {
                Ok(true) => {}
                Ok(false) => return self.carry_out_actions(),
                Err(damage) => {
                    core.consensus.journal.discard_file(&self.snapshots.take_written().state);
                    return self.maintenance.note_unloadable(damage);
                }
            }
        }
        self.snapshot_loader = SnapshotLoader::default();
        let state = self.snapshots.take_written().state;
        // The leader has sent a newer snapshot meanwhile. This one is needed until that is durable.
        if snapshot <= self.core.consensus.raft.view().snapshot.index {
            self.snapshots.keep(state);
            return;
        }
        if replaces {
            self.adopt(&state, disk);
            self.core.consensus.apply_queue.forget_through(snapshot);
            self.snapshots.fetched += 1;
        }
        let Config { snapshot_keep, snapshot_bytes, .. } = self.core.config;
        let entries = snapshot_keep.max(needed_before(snapshot, &self.core));
        let journal = &self.core.consensus.journal;
        let through = journal.last_compactable(snapshot, entries, snapshot_bytes / 2);
        self.snapshots.keep(state);
        self.step(RaftEvent::Compact { snapshot, through });
        self.core.consensus.journal.compact(through);
        if !self.maintenance.needs_old_files(&self.core) {
            self.snapshots.release_old(&mut self.core);
        }
    }

    /// Loads the leader's durable snapshot for one step. Returns whether that has ended.
    pub(super) fn restore(&mut self, snapshot: &Snapshot, disk: &dyn Disk) -> bool {
        let state = self.snapshots.installed();
        assert_eq!(state.snapshot, *snapshot, "Raft restores the last received snapshot");
        let loaded = self.snapshot_loader.step(state, &mut self.core, &mut self.actions, disk);
        if loaded == Ok(false) {
            self.carry_out_actions();
            return false;
        }
        let state = self.snapshots.take_installed();
        match loaded {
            Ok(_) => self.adopt(&state, disk),
            // The log begins with this snapshot, so it stays until a peer's store has passed it.
            Err(damage) => self.maintenance.note_unloadable(damage),
        }
        self.snapshots.keep_only(state, &mut self.core);
        true
    }

    /// Updates the rest of the member after a snapshot has replaced the store.
    fn adopt(&mut self, replacement: &StoredSnapshot, disk: &dyn Disk) {
        let state = &mut self.core.state;
        assert!(
            replacement.snapshot.index > state.applied,
            "the snapshot is ahead of the applied index"
        );
        state.cluster = ClusterState::of(&replacement.manifest);
        state.past = PastTerms::of(&replacement.manifest);
        state.applied = replacement.snapshot.index;
        self.requests.proposals.skipped_entries();
        self.leases.stop_counting();
        self.core.disk_reads.abandon(Reader::Apply);
        self.begun = None;
        self.maintenance.store_was_replaced(&self.core);
        self.watches.recheck(&self.core, &mut self.requests.tokens, &mut self.actions);
        self.watches.follow_store(&self.core, &mut self.actions, disk);
        self.carry_out_actions();
    }
}

impl Member {
    /// Rechecks a record that was lost before the restart. Returns the damage if it is still lost.
    pub(crate) fn check_earlier_loss(
        &mut self,
        disk: &mut dyn Disk,
    ) -> Result<Option<Damage>, DiskError> {
        let Member { core, snapshots, actions, .. } = self;
        let lost = self.maintenance.check_earlier_loss(core, snapshots, actions, disk);
        self.carry_out_actions();
        lost
    }

    /// Schedules a snapshot, since the newest will not do: it is the only one, or a keys file was
    /// rebuilt, which has the same content in different bytes and so another checksum.
    #[doc(hidden)]
    pub fn replace_snapshot(&mut self) {
        self.snapshots.replace_newest();
    }

    pub(crate) fn report_damage(&mut self, damage: Damage) {
        self.maintenance.note_damage(damage);
    }
}

/// How many entries before `index` are needed by followers that are receiving a snapshot. Without
/// them such a follower would need another snapshot, and under steady writes never catch up.
fn needed_before(index: LogIndex, core: &Core) -> u64 {
    let view = core.consensus.raft.view();
    let incoming = view.progress.iter().filter_map(|progress| match progress.state {
        ProgressState::Snapshot { index } => Some(index),
        _ => None,
    });
    incoming.min().map_or(0, |snapshot| index.0.saturating_sub(snapshot.0))
}
