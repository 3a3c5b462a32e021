//! Reads the content of a backup, and prepares the disk of a member that is restored from one.
//!
//! This module knows no file format: a backup is the history of the keys, with leases, users and
//! roles.

use quorate_auth::AuthStore;
use quorate_mvcc::{Failure, HistoryPart, HistoryReader, Lease, LeaseId, Store};
use quorate_raft::LogIndex;
use quorate_vfs::{Disk, DiskError, DiskOp};

use crate::api::error::Error;
use crate::api::inputs_and_outputs::Output;
use crate::config::Config;
use crate::core::Core;
use crate::member::Member;
use crate::recovery::RecoveryError;
use crate::requests::authentication::identify;
use crate::time::Time;

/// The state of a member at the moment at which a backup begins. The changes are then read in
/// steps.
#[derive(Clone, Debug)]
pub struct BackupStart {
    /// The position from which [`Member::read_history`] continues.
    pub history: HistoryReader,
    /// The leases.
    pub leases: Vec<(LeaseId, Lease)>,
    /// Users and roles.
    pub auth: AuthStore,
    /// The last entry of the log that was applied, and its term.
    pub applied: (u64, u64),
    /// The members that vote.
    pub voters: Vec<u64>,
}

impl Member {
    /// Begins a backup for the user of this token. Later compactions free nothing until its history
    /// is dropped, for five minutes at most.
    ///
    /// # Errors
    /// If the member has not caught up, or that user is no administrator.
    pub fn begin_backup(&mut self, credential: Option<&str>) -> Result<BackupStart, Error> {
        let identity = identify(&mut self.requests.tokens, credential, &self.core)?;
        self.core.state.caught_up()?.cluster().auth.administrate(identity.as_ref())?;
        let history = HistoryReader::pinned(&mut self.core.state.store);
        Ok(BackupStart { history, ..self.backup() })
    }

    /// Begins a backup without checking permissions, for a caller that has the member's disk
    /// itself.
    #[must_use]
    pub fn backup(&self) -> BackupStart {
        let (raft, state) = (&self.core.consensus.raft, &self.core.state);
        let term = raft.log().term(state.applied).unwrap_or(raft.term());
        BackupStart {
            history: HistoryReader::begin(&state.store),
            leases: state.store.leases().after(None).map(|(id, lease)| (id, *lease)).collect(),
            auth: state.cluster.auth.clone(),
            applied: (state.applied.0, term.0),
            voters: raft.view().configuration.voters.iter().map(|voter| voter.0).collect(),
        }
    }

    /// Reads about `budget` bytes of a backup's changes. Returns `None` while a damaged record is
    /// being repaired; the caller should try again shortly.
    ///
    /// # Errors
    /// If a compaction has dropped changes since the backup began.
    pub fn read_history(
        &mut self,
        history: &mut HistoryReader,
        budget: usize,
        disk: &dyn Disk,
    ) -> Result<Option<HistoryPart>, Error> {
        match history.next(self.store(), disk, budget) {
            Ok(part) => Ok(Some(part)),
            Err(Failure::Damaged(damage)) => {
                self.report_damage(damage);
                Ok(None)
            }
            Err(Failure::Refused(error)) => Err(Error::Store(error)),
            Err(Failure::TooLarge) => unreachable!("a step has the size that it is given"),
        }
    }

    /// Initializes an empty disk for a founder of a restored cluster. `fill` writes the history
    /// into the store, and `auth` has the users and roles. All founders must get the same data.
    ///
    /// # Errors
    /// Those of [`Member::start`] and of `fill`. The disk is unusable then.
    pub fn found_from<E: From<RecoveryError>>(
        config: Config,
        disk: &mut dyn Disk,
        auth: AuthStore,
        fill: impl FnOnce(&mut Store, &mut dyn Disk) -> Result<(), E>,
    ) -> Result<(), E> {
        let (mut member, _) = Member::start(config, disk, Time(0))?;
        // The writes that `start` has queued go first.
        for output in std::mem::take(&mut member.outputs) {
            if let Output::Disk { batch, operations, .. } = output {
                DiskOp::execute_all(&operations, disk).map_err(RecoveryError::from)?;
                let Core { consensus, state, .. } = &mut member.core;
                consensus.journal.completed(batch, &mut state.store);
            }
        }
        fill(&mut member.core.state.store, disk)?;
        let state = &mut member.core.state;
        state.cluster.auth = auth;
        // The entry that founds the cluster is the first one.
        state.applied = LogIndex(1);
        let (_, configuration) = member.core.consensus.raft.membership().at(state.applied);
        state.cluster.members.follow(configuration, None);
        member.snapshots.take(&mut member.core);
        let Core { consensus, state, .. } = &mut member.core;
        while let Some((batch, operations)) = consensus.journal.submit(&mut state.store) {
            DiskOp::execute_all(&operations, disk).map_err(RecoveryError::from)?;
            consensus.journal.completed(batch, &mut state.store);
        }
        Ok(())
    }
}

/// Flushes a store's buffered writes, which bounds its memory while it is filled.
///
/// # Errors
/// If the disk fails.
pub fn write_out(store: &mut Store, disk: &mut dyn Disk) -> Result<(), DiskError> {
    let operations = store.take_ops();
    if !operations.is_empty() {
        DiskOp::execute_all(&operations, disk)?;
        store.ops_done();
    }
    Ok(())
}
