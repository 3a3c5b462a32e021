//! Opens the store of a snapshot that came from another member, in steps.
//!
//! Meanwhile the member takes part in consensus, and serves what it can from the store that it has.
//! If a segment is damaged, the member gives the snapshot up, and
//! [fetches another](super::replace_damaged_store).

use quorate_mvcc::{Damage, OpenError, Replacement};
use quorate_raft::LogIndex;
use quorate_vfs::{Disk, DiskError};

use crate::action_queue::{Action, Actions};
use crate::api::disk_reads::Reader;
use crate::consensus::log_journal::StoredSnapshot;
use crate::core::Core;

#[derive(Debug, Default)]
pub(crate) struct SnapshotLoader {
    /// The snapshot's index, and its store so far.
    next: Option<(LogIndex, Box<Replacement>)>,
    /// Loading has spent the budget of a step, and goes on with the next step of long work.
    pub(crate) is_paused: bool,
}

impl SnapshotLoader {
    /// Whether loading waits for nothing but its next step.
    pub(crate) fn is_advancing(&self, core: &Core) -> bool {
        let reads = &core.disk_reads;
        self.is_paused && !reads.is_waiting(Reader::Load) && !reads.is_waiting(Reader::Replace)
    }

    /// Loads a durable snapshot for one step. Returns whether it has replaced the store, or the
    /// damage for which it never will.
    pub(crate) fn step(
        &mut self,
        state: &StoredSnapshot,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) -> Result<bool, Damage> {
        self.try_step(state, core, actions, disk).or_else(|error| {
            if let Some(damage) = error.damage() {
                return Err(damage);
            }
            self.is_paused = true;
            actions.halt(error);
            Ok(false)
        })
    }

    fn try_step(
        &mut self,
        state: &StoredSnapshot,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) -> Result<bool, OpenError> {
        if self.is_paused {
            return Ok(false);
        }
        let index = state.snapshot.index;
        let mut next = match self.next.take() {
            Some((begun, next)) if begun == index => next,
            _ => Box::new(Replacement::new(state.manifest.clone())),
        };
        if !Self::load(&mut next, core, disk)? {
            self.is_paused = true;
            if !core.disk_reads.is_waiting(Reader::Load) {
                actions.continue_work();
            }
        } else if !core.consensus.journal.is_writing_store() {
            // A batch in flight belongs to the old store. This runs again between that batch and
            // the next.
            let attempt = core.disk_reads.attempt(Reader::Replace, disk);
            next.read_ahead(&attempt);
            if !attempt.0.has_lacked_a_read() {
                if next.has_rebuilt_keys() {
                    actions.push(Action::ReplaceSnapshot);
                }
                let replaced = core.state.store.replace_by(*next, &attempt);
                core.disk_reads.finish(attempt);
                return replaced.map(|()| true);
            }
            core.disk_reads.finish(attempt);
            self.is_paused = true;
        }
        self.next = Some((index, next));
        Ok(false)
    }

    /// Returns whether the replacement is ready.
    fn load(next: &mut Replacement, core: &mut Core, disk: &dyn Disk) -> Result<bool, OpenError> {
        let attempt = core.disk_reads.attempt(Reader::Load, disk);
        let loaded = core.state.store.prepare(next, &attempt, core.step_limit);
        core.disk_reads.finish(attempt);
        match loaded {
            Err(OpenError::Disk(DiskError::NotReady { .. })) => Ok(false),
            loaded => loaded,
        }
    }
}
