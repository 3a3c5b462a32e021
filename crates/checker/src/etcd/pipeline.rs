//! Finds an order that explains all answers of a history, or of a part of one; or a contradiction.

use quorate_history::{Effect, EtcdOp};

use super::constraints::real_time::Timeline;
use super::constraints::{compaction, locks, permissions};
use super::model::by_revision::ByRevision;
use super::model::calls::Call;
use super::model::store::Left;
use super::prepare::indexed_history::{Before, Plan};
use super::replay::Filling;
use super::report::findings::Stop;
use super::report::messages;
use crate::budget::Budget;
use crate::operations::Operations;
use crate::verdict::Verdict;

/// Judges a history of an etcd store.
pub(crate) fn check(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Verdict {
    messages::verdict(judge(operations, budget))
}

/// An order in which everything may have taken effect; `None` if there is none, or none was found.
pub(crate) fn order(operations: &Operations<'_>, budget: &mut Budget<'_>) -> Option<Vec<Effect>> {
    let Explained { plan, makers, .. } =
        explain_all(operations, Before::NOTHING, None, budget).ok()?;
    let mut order = Vec::with_capacity(plan.items.len());
    for revision in 1..=plan.top {
        let maker = makers[revision];
        let observers = plan.observers_at(revision).iter().map(|observer| observer.1);
        for item in maker.into_iter().chain(observers.filter(|item| Some(*item) != maker)) {
            let item = &plan.items[item];
            match (&item.call, item.op) {
                // A watch does not take effect, but is told of the changes of others.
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
) -> Result<(), Stop<'a>> {
    explain_all(operations, Before::NOTHING, None, budget).map(|_| ())
}

/// An explanation of all answers.
pub(super) struct Explained<'a> {
    pub(super) plan: Plan<'a>,
    /// The maker of each revision but the first.
    pub(super) makers: ByRevision<Option<usize>>,
    /// The state at the revision that was asked for.
    pub(super) left: Option<Left>,
}

/// Finds a maker for each revision, so that every answer is right.
pub(super) fn explain_all<'a>(
    operations: &Operations<'a>,
    before: Before<'a>,
    keep: Option<u64>,
    budget: &mut Budget<'_>,
) -> Result<Explained<'a>, Stop<'a>> {
    permissions::check(operations, budget)?;
    let mut plan = Plan::of(operations, before, budget)?;
    locks::check(&plan)?;
    compaction::check_refusals(&plan)?;
    let mut first = None;
    for top in plan.possible_tops() {
        plan.raise_top(top);
        let found = Timeline::of(&plan)
            .map_err(Stop::from)
            .and_then(|timeline| Filling::search(&plan, &timeline, keep, budget));
        match found {
            Ok((makers, left)) => return Ok(Explained { plan, makers, left }),
            Err(Stop::Invalid(finding)) => first = first.or(Some(finding)),
            Err(stop) => return Err(stop),
        }
    }
    Err(first.expect("there is a top, and it did not fit").into())
}
