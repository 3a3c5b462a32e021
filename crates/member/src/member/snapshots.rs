//! A snapshot is durable: what its member goes on with.

use quorate_mvcc::Damage;
use quorate_raft::{Event, LogIndex, ProgressState, Snapshot};
use quorate_vfs::{Disk, DiskError};

use super::Member;
use crate::cluster_state::ClusterState;
use crate::config::Config;
use crate::core::Core;
use crate::io::BatchId;
use crate::journal::StoredSnapshot;
use crate::snapshots::Writing;

impl Member {
    /// A batch is durable: perhaps with it a snapshot, so that the log can be shortened.
    pub(super) fn finish_snapshot(&mut self, batch: BatchId, disk: &dyn Disk) {
        let Some(Writing { state, is_fetched, .. }) = self.snapshots.take_written(batch) else {
            return;
        };
        let snapshot = state.snapshot.index;
        // The leader has sent a newer one meanwhile. Until that is durable as well, this is the newest;
        // then it is the one before.
        if snapshot <= self.core.consensus.raft.view().snapshot.index {
            self.snapshots.keep(state);
            return;
        }
        // The damage that held this member up may have been repaired meanwhile.
        if is_fetched && snapshot > self.core.state.applied {
            if !self.replace_store(&state, disk) {
                return;
            }
            self.core.consensus.apply_queue.forget_through(snapshot);
            self.snapshots.fetched += 1;
        }
        let Config { snapshot_keep, snapshot_bytes, .. } = self.core.config;
        let entries = snapshot_keep.max(needed_before(snapshot, &self.core));
        let journal = &self.core.consensus.journal;
        let through = journal.last_compactable(snapshot, entries, snapshot_bytes / 2);
        self.snapshots.keep(state);
        self.step(Event::Compact { snapshot, through });
        self.core.consensus.journal.compact(through);
        self.snapshots.release_old(&mut self.core);
        self.snapshots.remove_unfinished(&mut self.core, disk);
    }

    /// The leader's snapshot is durable: it is the state from now on.
    pub(super) fn restore(&mut self, snapshot: &Snapshot, disk: &dyn Disk) {
        let state = self.snapshots.take_installed();
        assert_eq!(state.snapshot, *snapshot, "it is the one that came last");
        if self.replace_store(&state, disk) {
            self.snapshots.keep_only(state, &mut self.core);
        }
    }

    /// The store is the one of a snapshot that is durable, or else the member halts.
    fn replace_store(&mut self, replacement: &StoredSnapshot, disk: &dyn Disk) -> bool {
        let state = &mut self.core.state;
        assert!(replacement.snapshot.index > state.applied, "a snapshot leads on");
        // Damage that came between its writing and now is found when the member starts again.
        if let Err(error) = state.store.replace(&replacement.manifest, disk) {
            self.halt(error);
            return false;
        }
        state.cluster = ClusterState::of(&replacement.manifest);
        state.applied = replacement.snapshot.index;
        self.requests.proposals.skipped_entries();
        self.leases.stop_counting();
        self.upkeep.store_was_replaced(&self.core);
        self.watches.recheck(&self.core, &mut self.requests.tokens, &mut self.actions);
        self.watches.follow_store(&self.core, &mut self.actions, disk);
        self.carry_out_actions();
        true
    }
}

impl Member {
    /// Looks at the record that an earlier life has lost, before anything is taken in. Says what is damaged
    /// if it still is lost.
    pub(crate) fn check_earlier_loss(
        &mut self,
        disk: &mut dyn Disk,
    ) -> Result<Option<Damage>, DiskError> {
        let Member { core, snapshots, actions, .. } = self;
        let lost = self.upkeep.check_earlier_loss(core, snapshots, actions, disk);
        self.carry_out_actions();
        lost
    }

    /// A keys' file was written anew. It says the same, but in other bytes than the newest snapshot
    /// names, to which it is damaged still: so another one is taken.
    #[doc(hidden)]
    pub fn replace_snapshot(&mut self) {
        self.snapshots.replace_newest();
    }

    pub(crate) fn report_damage(&mut self, damage: Damage) {
        self.upkeep.note_damage(damage);
    }
}

/// How many entries before an index a follower needs next that is about to get a snapshot. Without them it
/// would need another one, and under steady writes never catch up.
fn needed_before(index: LogIndex, core: &Core) -> u64 {
    let view = core.consensus.raft.view();
    let arriving = view.progress.iter().filter_map(|progress| match progress.state {
        ProgressState::Snapshot { index } => Some(index),
        _ => None,
    });
    arriving.min().map_or(0, |snapshot| index.0.saturating_sub(snapshot.0))
}
