//! Invariant 18: If two members could be elected now, any quorums that could elect them intersect.
//! So at most one of them wins a term, even if their configurations differ (§6).

use quorate_oracle::consensus::quorum::{Group, Members, can_be_disjoint};

use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Checked, ClusterEvent, Context, Invariant, ensure};

pub(crate) const NAME: &str = "NoDisjointQuorums";
pub(crate) const STATEMENT: &str =
    "the quorums that could elect any two members have a voter in common";

pub(crate) struct NoDisjointQuorums;

impl Invariant for NoDisjointQuorums {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        if change.booted || change.first_changed.is_some() { check(shadow) } else { Ok(()) }
    }

    fn on(&mut self, event: ClusterEvent<'_>, run: &Context<'_>) -> Checked {
        match event {
            ClusterEvent::Stopped | ClusterEvent::Replaced => check(run.shadow),
            _ => Ok(()),
        }
    }
}

#[derive(Debug)]
struct Candidate {
    member: usize,
    group: Group,
    /// The members that would vote for it.
    willing: Members,
}

pub(crate) fn check(shadow: &ShadowCluster) -> Checked {
    // Quorums of one group always intersect, so one member of a violating pair has another group
    // than the committed one.
    let (members, committed) = (0..shadow.members.len(), shadow.committed_group());
    let mut outsiders =
        members.clone().filter(|member| shadow.members[*member].group() != committed);
    if !outsiders.any(|member| electable(shadow, member).is_some()) {
        return Ok(());
    }
    let candidates = Vec::from_iter(members.filter_map(|member| electable(shadow, member)));
    for (position, one) in candidates.iter().enumerate() {
        for other in &candidates[position + 1..] {
            let apart = one.group != other.group
                && can_be_disjoint((one.group, one.willing), (other.group, other.willing));
            ensure(!apart, NAME, "disjoint", &[&one.member, &other.member], || {
                violated(one, other)
            })?;
        }
    }
    Ok(())
}

fn electable(shadow: &ShadowCluster, member: usize) -> Option<Candidate> {
    let replica = &shadow.members[member];
    // A voter whose removal is not committed campaigns too, though its own vote does not count
    // (dissertation 4.2.2). So may a learner.
    let mut groups = shadow.possible_groups(replica);
    if !replica.trusts(replica.last()) || !groups.any(|group| group.contains(member)) {
        return None;
    }
    let (group, willing) = (shadow.group(member), shadow.willing_voters(replica));
    group.has_quorum(willing).then_some(Candidate { member, group, willing })
}

fn violated(one: &Candidate, other: &Candidate) -> String {
    format!(
        "two members could be elected without a common voter\n  n{} could be elected by {} for the \
         group {}, and at the same time n{} by {} for the group {}",
        one.member, one.willing, one.group, other.member, other.willing, other.group
    )
}
