//! Invariant 9: If a member knows an entry to be committed, every quorum of its group has a member
//! with that entry. So no candidate without the entry wins an election.

use quorate_oracle::consensus::slot_at;

use crate::invariants::shadow_logs::{Change, FOUNDING_INDEX, ShadowCluster};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure};

pub(crate) const NAME: &str = "QuorumLog";
pub(crate) const STATEMENT: &str = "if a member knows an entry to be committed, every quorum \
    of its group has a member with that entry";

pub(crate) struct QuorumLog;

impl Invariant for QuorumLog {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        if change.booted || change.truncated() {
            return check_all(shadow);
        }
        let is_due = change.commit_advanced() || change.group != change.group_before;
        if is_due { check(shadow, change.member) } else { Ok(()) }
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        match event {
            ClusterEvent::Stopped | ClusterEvent::Replaced => check_all(run.shadow),
            _ => Ok(()),
        }
    }
}

/// Checks one running member.
pub(crate) fn check(shadow: &ShadowCluster, member: usize) -> Checked {
    let replica = &shadow.members[member];
    let commit = replica.state.commit;
    // All founders have the same first entry, but not all of them have started yet.
    if commit <= FOUNDING_INDEX {
        return Ok(());
    }
    let slot = slot_at(&replica.log, commit);
    // Members in doubt vote for no candidate that lacks what they have lost.
    let lacking = shadow
        .members_where(|other| !other.abstains() && slot_at(other.current_log(), commit) != slot);
    let group = shadow.group(member);
    ensure(
        !group.has_quorum(lacking),
        NAME,
        "quorum-lacks-entry",
        &[&member, &lacking, &commit],
        || {
            format!(
                "[{lacking}] are a quorum of {group} and lack entry {commit}, which n{member} takes for \
             committed"
            )
        },
    )
}

/// Checks all running members, after some log has become shorter.
pub(crate) fn check_all(shadow: &ShadowCluster) -> Checked {
    (0..shadow.members.len())
        .filter(|&member| shadow.members[member].running)
        .try_for_each(|member| check(shadow, member))
}
