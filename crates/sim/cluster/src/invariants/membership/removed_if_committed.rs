//! RemovedIfCommitted: a member treats another as removed, or itself, only if a committed entry has
//! removed it. A server that is told of its removal stops for good.

use quorate_member::Timer;

use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};
use crate::nodes::to_node;

pub(crate) const NAME: &str = "RemovedIfCommitted";
pub(crate) const STATEMENT: &str =
    "a member is refused as removed only once its removal is committed";

pub(crate) struct RemovedIfCommitted;

impl Invariant for RemovedIfCommitted {
    /// A server reads the member's decisions at the same timer.
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        if step.change.activity.timer != Some(Timer::Upkeep) {
            return Ok(());
        }
        step.node.member.admission().removed().map(to_node).try_for_each(|removed| {
            ensure(
                run.shadow.last_removal(removed.index()).is_some(),
                NAME,
                "not-committed",
                &[&step.change.member, &removed],
                || {
                    let member = step.change.member;
                    format!("n{member} takes {removed} for removed, which no committed entry says")
                },
            )
        })
    }
}
