//! Runs in which damage has hit more members than a cluster is sure to survive.
//!
//! All invariants hold in such a run too. And the cluster still has to recover, unless its members
//! show that it cannot: what they have lost may have been committed, and is nowhere else.

use quorate_engine::{NodeId, World};
use quorate_member::Member;
use quorate_mvcc::DamagedPart;
use quorate_oracle::consensus::quorum::Members;
use quorate_raft::LogIndex;

use super::engine_adapter::Cluster;
use super::member_progress::running;

/// Whether damage explains why the cluster has not recovered.
pub(super) fn explains(world: &World<Cluster>) -> bool {
    let may_lead = |(node, member)| {
        is_electable(world, node, member) && !has_lost_a_record(world, node, member)
    };
    let system = world.system();
    // A member may be down only because it was told to, or because StartsAgain accepts its refusal.
    let is_accounted_for = |node: NodeId| {
        world.view().node(node).is_some()
            || system.refusals.contains_key(&node)
            || system.absent.contains(&node)
            || system.stopped.contains(&node)
    };
    system.shadow().has_damaged_a_quorum()
        && system.shadow().members.iter().all(|member| is_accounted_for(member.node))
        && !running(world).any(may_lead)
}

/// Whether a quorum may vote for a member: its log has to reach theirs, and all that they have lost.
fn is_electable(world: &World<Cluster>, node: NodeId, candidate: &Member) -> bool {
    let shadow = world.system().shadow();
    let last = shadow.members[node.index()].last();
    let trusts = |voter: &Member| voter.doubt().is_none_or(|lost| lost <= last);
    let voters = running(world).filter(|(_, voter)| trusts(voter)).map(|(node, _)| node.index());
    let votes = Members::from_iter(voters.filter(|voter| shadow.members[*voter].last() <= last));
    let group = shadow.group(node.index());
    trusts(candidate) && group.electorate().contains(node.index()) && group.has_quorum(votes)
}

/// Whether a member knows of a damaged record of which no peer has a copy. A peer counts until its
/// removal is committed. It may still run here after that, but a server refuses it, and it stops.
fn has_lost_a_record(world: &World<Cluster>, node: NodeId, member: &Member) -> bool {
    let shadow = world.system().shadow();
    let log = shadow.members[node.index()].current_log();
    let commit = LogIndex(shadow.committed.len() as u64);
    let is_peer = |other: NodeId| {
        let mut groups = shadow.groups_after(log, commit).chain([shadow.group(node.index())]);
        groups.any(|group| group.contains(other.index()))
    };
    let has_copy = |change| {
        running(world).filter(|(other, _)| is_peer(*other)).any(|(node, peer)| {
            let disk = world.view().disk(node).expect("a member has a disk");
            matches!(peer.store().reader(disk).record_at(change), Ok(Some(_)))
        })
    };
    member.damage().any(|damage| match &damage.part {
        DamagedPart::Record { change: Some(change), .. } => !has_copy(change),
        _ => false,
    })
}
