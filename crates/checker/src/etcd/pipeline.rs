//! Runs the stages of the check on a history or a window, and returns a linearization or a finding.
//!
//! The write that made revision r has position 2r, and a read at r has 2r + 1. So one sweep checks
//! that the positions agree with real time.

use quorate_history::{Effect, EtcdOp};

use super::constraints::real_time::RealTimeBounds;
use super::constraints::{compaction, locks, permissions};
use super::model::ranked_requests::Call;
use super::model::revision_indexed_list::ByRevision;
use super::model::store::Checkpoint;
use super::prepare::indexed_history::{IndexedHistory, InitialState};
use super::replay::Replay;
use super::report::findings::CheckError;
use super::report::messages;
use crate::budget::Budget;
use crate::operation_intervals::Operations;
use crate::ruling::Ruling;

/// Judges a history of an etcd store.
pub(crate) fn check(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Ruling {
    messages::ruling(judge(operations, budget))
}

/// An order in which everything may have taken effect; `None` if there is none, or none was found.
pub(crate) fn order(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Option<Vec<Effect>> {
    let Linearization { history, writers, .. } =
        linearize(operations, InitialState::EMPTY, None, budget).ok()?;
    let mut order = Vec::with_capacity(history.items.len());
    for revision in 1..=history.max_revision {
        let writer = writers[revision];
        let observers = history.observers_at(revision).iter().map(|observer| observer.1);
        for item in writer.into_iter().chain(observers.filter(|item| Some(*item) != writer)) {
            let item = &history.items[item];
            match (&item.call, item.op) {
                // A watch has no effect of its own.
                (_, EtcdOp::Watch(_)) => {}
                (Call::EndLease(..), EtcdOp::LeaseRevoke { .. }) => {
                    order.push(Effect::Operation(item.id));
                }
                (Call::EndLease(lease, _), _) => order.push(Effect::Expiry { expired: *lease }),
                _ => order.push(Effect::Operation(item.id)),
            }
        }
    }
    Some(order)
}

/// Whether an order explains all answers.
pub(super) fn judge<'a>(
    operations: &Operations<'a>,
    budget: &mut Budget<'_>,
) -> Result<(), CheckError<'a>> {
    linearize(operations, InitialState::EMPTY, None, budget).map(|_| ())
}

/// An order that explains all answers.
pub(super) struct Linearization<'a> {
    pub(super) history: IndexedHistory<'a>,
    /// The writer of each revision but the first.
    pub(super) writers: ByRevision<Option<usize>>,
    /// The state at the revision `checkpoint_at`.
    pub(super) checkpoint: Option<Checkpoint>,
}

/// Finds a writer for each revision, so that every answer is right.
pub(super) fn linearize<'a>(
    operations: &Operations<'a>,
    initial: InitialState<'a>,
    checkpoint_at: Option<u64>,
    budget: &mut Budget<'_>,
) -> Result<Linearization<'a>, CheckError<'a>> {
    permissions::check(operations, budget)?;
    let mut history = IndexedHistory::of(operations, initial, budget)?;
    locks::check(&history)?;
    compaction::check_refusals(&history)?;
    let mut first = None;
    for max_revision in history.possible_max_revisions() {
        history.raise_max_revision(max_revision);
        let found = RealTimeBounds::of(&history)
            .map_err(CheckError::from)
            .and_then(|real_time| Replay::search(&history, &real_time, checkpoint_at, budget));
        match found {
            Ok((writers, checkpoint)) => return Ok(Linearization { history, writers, checkpoint }),
            Err(CheckError::Invalid(finding)) => first = first.or(Some(finding)),
            Err(stop) => return Err(stop),
        }
    }
    Err(first.expect("at least one final revision was tried").into())
}
