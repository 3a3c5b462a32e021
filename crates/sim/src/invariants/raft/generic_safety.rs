//! Runs the invariants that hold for [any Raft](crate::consensus) on quorate's members.

use crate::consensus::{Judge, log_matching, monotonic_term_and_vote};
use crate::invariants::shadow_logs::{Change, GroupInForce, ShadowCluster};
use crate::invariants::{Checked, Context, Event, Invariant, ensure};

impl Invariant for Judge {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        if change.is_quiet() {
            return Ok(());
        }
        self.check(&change.of_consensus(shadow), &shadow.committed)
    }

    fn on(&mut self, event: Event<'_>, run: &Context<'_>) -> Checked {
        match event {
            Event::Replaced => {
                self.forget(run.step.node);
                check_replacement(run.shadow, run.member())
            }
            Event::End => {
                let logs =
                    run.shadow.members.iter().map(|replica| (replica.node, &replica.log[..]));
                log_matching::check_fully(&Vec::from_iter(logs))
            }
            _ => Ok(()),
        }
    }
}

/// A member whose disk was replaced has forgotten its votes, so it may not belong to the group.
pub(crate) fn check_replacement(shadow: &ShadowCluster, member: usize) -> Checked {
    let GroupInForce { since, group } = shadow.groups.get(shadow.committed_group());
    ensure(!group.contains(member), monotonic_term_and_vote::NAME, || {
        format!(
            "n{member} gets an empty disk, with which it forgets its votes, though it belongs to \
             the group {group} of entry {since}"
        )
    })
}
