//! Runs in which damage has hit more members than a cluster is sure to survive.
//!
//! All invariants hold in such a run too. And the cluster still has to recover, unless its disks
//! show that it cannot: what they have lost may have been committed, and is nowhere else. What a
//! member says of itself can only make this check demand more.

use quorate_engine::{FileKind, NodeId, World};
use quorate_member::Member;
use quorate_mvcc::DamagedPart;
use quorate_oracle::consensus::Slot;
use quorate_oracle::consensus::quorum::Members;
use quorate_oracle::disk_layout::directory;
use quorate_raft::{LogIndex, Term};

use super::engine_adapter::Cluster;
use super::intact_entries::IntactEntries;
use super::member_progress::{disk, running};
use crate::invariants::last_of;

/// Whether damage explains why the cluster has not recovered.
pub(super) fn explains(world: &World<Cluster>) -> bool {
    let system = world.system();
    // A member may be down only because it was told to, or because StartsAgain accepts its refusal.
    let is_accounted_for = |node: NodeId| {
        world.view().node(node).is_some()
            || system.refusals.contains_key(&node)
            || system.absent.contains(&node)
            || system.stopped.contains(&node)
    };
    // The phases after the recovery change members in ways that the shadow does not follow.
    let is_followed = system.forgetting.is_none() && system.altered.is_none();
    is_followed
        && system.shadow().has_damaged_a_quorum()
        && system.shadow().members.iter().all(|member| is_accounted_for(member.node))
        && !running(world).any(|(node, member)| {
            may_be_elected(world, node) && !has_lost_a_record(world, node, member)
        })
}

/// Whether a quorum may vote for a member's log, or for any that the members have had, and that the
/// intact entries make whole again.
fn may_be_elected(world: &World<Cluster>, node: NodeId) -> bool {
    let shadow = world.system().shadow();
    let own = &shadow.members[node.index()];
    if is_electable(world, node, &own.log) {
        return true;
    }
    let intact = intact_entries(world, node);
    let committed = &own.log[..own.state.commit.0 as usize];
    let mut logs = shadow.members.iter().flat_map(|it| it.lost.iter().chain([&it.log]));
    logs.any(|log| {
        log.starts_with(committed)
            && intact.make(log, committed.len())
            && is_electable(world, node, log)
    })
}

/// The entries of the members that can answer this one: those in its group that run.
fn intact_entries(world: &World<Cluster>, asker: NodeId) -> IntactEntries {
    let shadow = world.system().shadow();
    let group = shadow.group(asker.index());
    let mut intact = IntactEntries::default();
    for (node, _) in running(world).filter(|(it, _)| *it == asker || group.contains(it.index())) {
        let replica = &shadow.members[node.index()];
        intact.add_log(&replica.log, replica.state.base);
        if replica.abstains() {
            intact.add_set_aside(disk(world, node), replica.state.commit);
        }
    }
    intact
}

/// Whether a quorum may vote for a member with this log.
fn is_electable(world: &World<Cluster>, node: NodeId, log: &[Slot]) -> bool {
    let Some(last) = log.last() else { return false };
    let group = world.system().shadow().groups.get(last.group).group;
    let voters = running(world).filter(|(voter, it)| least_log(world, *voter, it) <= last_of(log));
    let votes = Members::from_iter(voters.map(|(voter, _)| voter.index()));
    votes.contains(node.index())
        && group.electorate().contains(node.index())
        && group.has_quorum(votes)
}

/// The end of the least log that a member has to vote for. It may doubt no more than it can have lost.
fn least_log(world: &World<Cluster>, node: NodeId, member: &Member) -> (Term, LogIndex) {
    let replica = &world.system().shadow().members[node.index()];
    let (most_term, most_index) = replica.may_have_lost;
    let doubt = member.doubt().map(|(term, index)| (term.min(most_term), index.min(most_index)));
    replica.last().max(doubt.unwrap_or_default())
}

/// Whether a member's store has rotted, and no disk of its group has a copy of the record that it
/// names. A peer counts until its removal is committed. It may still run here after that, but a server
/// refuses it, and it stops.
fn has_lost_a_record(world: &World<Cluster>, node: NodeId, member: &Member) -> bool {
    let shadow = world.system().shadow();
    let log = shadow.members[node.index()].current_log();
    let commit = LogIndex(shadow.committed.len() as u64);
    let is_peer = |other: NodeId| {
        let mut groups = shadow.groups_after(log, commit).chain([shadow.group(node.index())]);
        other == node || groups.any(|group| group.contains(other.index()))
    };
    let has_copy = |change| {
        running(world).filter(|(other, _)| is_peer(*other)).any(|(node, peer)| {
            matches!(peer.store().reader(disk(world, node)).record_at(change), Ok(Some(_)))
        })
    };
    let mut rot = disk(world, node).rotten_bytes();
    rot.any(|(file, _)| file.is_in(directory(FileKind::Store)))
        && member.damage().any(|damage| match &damage.part {
            DamagedPart::Record { change: Some(change), .. } => !has_copy(change),
            _ => false,
        })
}
