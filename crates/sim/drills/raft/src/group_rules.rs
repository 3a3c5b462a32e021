//! Quorums and changes of a group by the rules of the paper (§6), for drills of consensus.
//!
//! It reads the fields of a [`Configuration`], and calls none of its methods.

use std::collections::BTreeSet;

use quorate_raft::{Change, ChangeError, Configuration, MembershipChange, NodeId, Transition};

use quorate_drill_kit::Drill;
use quorate_spec::quorum::{self, Tally};

pub fn votes(group: &Configuration, id: NodeId) -> bool {
    group.voters.contains(&id) || group.outgoing.contains(&id)
}

pub fn members(group: &Configuration) -> BTreeSet<NodeId> {
    group.voters.iter().chain(&group.outgoing).chain(&group.learners).copied().collect()
}

fn tally(voters: &[NodeId], counts: &dyn Fn(NodeId) -> bool) -> Tally {
    Tally::of(voters.iter().copied(), counts)
}

pub fn is_majority(voters: &[NodeId], counts: &dyn Fn(NodeId) -> bool) -> bool {
    tally(voters, counts).is_majority()
}

pub fn is_quorum(group: &Configuration, counts: &dyn Fn(NodeId) -> bool) -> bool {
    quorum::is_quorum(tally(&group.voters, counts), tally(&group.outgoing, counts))
}

/// The group after a change, or why there is none.
pub fn changed(
    old: &Configuration,
    change: &MembershipChange,
) -> Result<Configuration, ChangeError> {
    let MembershipChange { changes, transition } = change;
    let leaves = changes.is_empty();
    if leaves == old.outgoing.is_empty() {
        return Err(if leaves { ChangeError::NotJoint } else { ChangeError::Joint });
    }
    let mut new = Configuration::default();
    let mut everybody = members(old);
    everybody.extend(changes.iter().map(|it| it.member()));
    for &id in &everybody {
        let learned = old.learners.contains(&id) || old.learners_next.contains(&id);
        match Vec::from_iter(changes.iter().filter(|it| it.member() == id))[..] {
            [Change::AddVoter(_)] => new.voters.push(id),
            [Change::AddLearner(_)] => new.learners.push(id),
            [] if old.voters.contains(&id) => new.voters.push(id),
            [] if learned => new.learners.push(id),
            [] | [Change::Remove(_)] => {}
            _ => return Err(ChangeError::NamedTwice(id)),
        }
    }
    if new.voters.is_empty() {
        return Err(ChangeError::NoVoters);
    }
    if new == *old {
        return Err(ChangeError::Unchanged);
    }
    everybody.retain(|id| old.voters.contains(id) != new.voters.contains(id));
    let is_direct = *transition == Transition::Auto && everybody.len() <= 1;
    if !is_direct && !leaves && !old.voters.is_empty() {
        new.outgoing.clone_from(&old.voters);
        new.auto_leave = *transition != Transition::JointExplicit;
        new.learners_next = new.learners.extract_if(.., |id| old.voters.contains(id)).collect();
    }
    Ok(new)
}

/// A change of some of these members, which is often possible in this group.
pub fn draw_change(drill: &mut Drill, group: &Configuration, ids: &[NodeId]) -> MembershipChange {
    if group.outgoing.is_empty() == drill.one_in(12) {
        return MembershipChange::leave();
    }
    let kinds = [Change::AddVoter, Change::AddVoter, Change::AddLearner, Change::Remove];
    let count = drill.pick(&[1, 1, 2, 2, 3]);
    let changes = (0..count).map(|_| drill.pick(&kinds)(drill.pick(ids))).collect();
    let ways = [(4, Transition::Auto), (2, Transition::Joint), (1, Transition::JointExplicit)];
    MembershipChange { changes, transition: drill.weighted(&ways) }
}
