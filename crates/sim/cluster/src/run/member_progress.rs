//! Which members run, which one leads, and what they still lack after the faults.

use quorate_engine::{NodeId, World};
use quorate_member::{Attributes, Member};
use quorate_oracle::symptom::Symptom;
use quorate_raft::{LogIndex, NodeId as RaftId, Role};
use quorate_vfs::MemDisk;

use super::engine_adapter::Cluster;
use crate::nodes::member_settings::attributes;
use crate::nodes::{ClusterNode, to_node, to_raft_id};

/// The running members, also those outside the group.
pub(super) fn running(world: &World<Cluster>) -> impl Iterator<Item = (NodeId, &Member)> {
    world.view().running().filter_map(|(id, node)| Some((id, &node.as_member()?.member)))
}

/// A member's disk, whether it runs or not.
pub(super) fn disk(world: &World<Cluster>, node: NodeId) -> &MemDisk {
    world.view().disk(node).expect("a member has a disk")
}

/// The leader with the highest term, which alone can still commit.
pub(super) fn leader(world: &World<Cluster>) -> Option<&Member> {
    let leaders = running(world).map(|it| it.1).filter(|it| it.view().role == Role::Leader);
    leaders.max_by_key(|member| member.view().term)
}

/// Whether a node is in the leader's configuration.
pub(super) fn belongs(world: &World<Cluster>, node: NodeId) -> bool {
    leader(world).is_some_and(|leader| leader.view().configuration.contains(to_raft_id(node)))
}

/// The running members that belong to the cluster.
pub(super) fn members(world: &World<Cluster>) -> impl Iterator<Item = (NodeId, &Member)> {
    running(world).filter(|(node, _)| belongs(world, *node))
}

/// Describes why the members have not recovered, if so. The operator must be done. Each member that
/// is not absent must run, have served its prober, and have reached `applied`, or else its leader's
/// applied index.
pub(super) fn missing_at_members(
    world: &World<Cluster>,
    applied: Option<LogIndex>,
) -> Option<Symptom> {
    let view = world.view();
    let system = world.system();
    if let Some(present) = system.planned_changes(&view).first() {
        return Some(Symptom::new(
            "operator-busy",
            format!("the operator is still at '{present}'"),
        ));
    }
    let Some(leader) = leader(world) else {
        return Some(Symptom::new("no-leader", "there is no leader"));
    };
    let state = leader.view();
    if state.membership.current_index() > state.commit {
        return Some(Symptom::new(
            "configuration-uncommitted",
            format!("the configuration {} is not committed", state.configuration),
        ));
    }
    if state.configuration.is_joint() && state.configuration.auto_leave {
        return Some(Symptom::new(
            "still-joint",
            format!("the joint configuration {} is not left", state.configuration),
        ));
    }
    state.configuration.members().into_iter().map(to_node).find_map(|node| {
        if system.absent.contains(&node) || system.refusals.contains_key(&node) {
            return None;
        }
        match view.node(node) {
            Some(ClusterNode::Member(member)) => {
                missing_at_member(system, node, &member.member, leader, applied)
            }
            _ => {
                Some(Symptom::new("member-down", format!("{node} is not running")).about(&[&node]))
            }
        }
    })
}

fn missing_at_member(
    system: &Cluster,
    node: NodeId,
    member: &Member,
    leader: &Member,
    applied: Option<LogIndex>,
) -> Option<Symptom> {
    if let Some(missing) = unserved_prober(system, node) {
        return Some(missing);
    }
    if !member.is_caught_up() {
        return Some(
            Symptom::new("not-caught-up", format!("{node} has not caught up since its start"))
                .about(&[&node]),
        );
    }
    let (own, leaders) = (member.applied(), leader.applied());
    if applied.map_or(own != leaders, |applied| own < applied) {
        return Some(
            Symptom::new(
                "follower-behind",
                format!("{node} has applied {own}, its leader {leaders}"),
            )
            .about(&[&node, &own, &leaders]),
        );
    }
    if !is_listed(leader, member.view().id, &attributes(&system.schedule, node)) {
        return Some(
            Symptom::new(
                "not-listed",
                format!("the list of members lacks what {node} publishes about itself"),
            )
            .about(&[&node]),
        );
    }
    None
}

pub(super) fn unserved_prober(system: &Cluster, node: NodeId) -> Option<Symptom> {
    (!system.shared.counts.probers_done[node.index()]).then(|| {
        let text = format!("the prober of {node} has not got all its answers");
        Symptom::new("prober-unserved", text).about(&[&node])
    })
}

/// Whether the member list of `at` has a member's attributes. The operator may change peer URLs.
fn is_listed(at: &Member, id: RaftId, own: &Attributes) -> bool {
    at.cluster_state().members().any(|listed| {
        let Attributes { name, client_urls, version, .. } = &listed.attributes;
        listed.id == id
            && (name, client_urls, version) == (&own.name, &own.client_urls, &own.version)
    })
}
