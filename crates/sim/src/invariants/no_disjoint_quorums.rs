//! Invariant 18: If two members could be elected now, any quorums that could elect them intersect.
//! So at most one of them wins a term, even if their configurations differ (§6).

use super::group::{Group, Members, can_be_disjoint};
use super::shadow::{Change, ShadowCluster};
use super::{Checked, Context, Event, Invariant, ensure};

pub(super) const NAME: &str = "NoDisjointQuorums";
pub(super) const STATEMENT: &str =
    "the quorums that could elect any two members have a voter in common";

pub(super) struct NoDisjointQuorums;

impl Invariant for NoDisjointQuorums {
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        if change.booted || change.first_changed.is_some() { check(shadow) } else { Ok(()) }
    }

    fn on(&mut self, event: Event<'_>, run: &Context<'_>) -> Checked {
        match event {
            Event::Stopped | Event::Replaced => check(run.shadow),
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

pub(super) fn check(shadow: &ShadowCluster) -> Checked {
    // Majorities of one group always have a voter in common.
    let first = shadow.members[0].group();
    if shadow.members.iter().all(|replica| replica.group() == first) {
        return Ok(());
    }
    let mut electable = Vec::new();
    for (member, replica) in shadow.members.iter().enumerate() {
        // A member that votes by a group which may still be taken back stands for election, too,
        // though its own vote may not count (dissertation 4.2.2).
        let mut groups = shadow.possible_groups(replica);
        if replica.abstains() || !groups.any(|group| group.electorate().contains(member)) {
            continue;
        }
        let group = shadow.group(member);
        let willing = shadow.willing_voters(replica);
        if group.has_quorum(willing) {
            electable.push(Candidate { member, group, willing });
        }
    }
    for (position, one) in electable.iter().enumerate() {
        for other in &electable[position + 1..] {
            let apart = one.group != other.group
                && can_be_disjoint((one.group, one.willing), (other.group, other.willing));
            ensure(!apart, NAME, || violated(one, other))?;
        }
    }
    Ok(())
}

fn violated(one: &Candidate, other: &Candidate) -> String {
    format!(
        "n{} could be elected by {} for the group {}, and at the same time n{} by {} for the group \
         {}",
        one.member, one.willing, one.group, other.member, other.willing, other.group
    )
}
