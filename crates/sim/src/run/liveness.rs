//! The liveness phase: the faults are over, and the cluster has to recover within a bound.
//!
//! In some runs a few members stay down at first. The others, who are a quorum, have to elect a leader,
//! commit, serve every kind of request and finish changes of the membership without them. Then the absent
//! members return, and within the same bound all members have to recover.

use quorate_member::{Attributes, Member};
use quorate_mvcc::Revision;
use quorate_raft::{LogIndex, NodeId as RaftId, Role};
use serde_json::json;

use super::backlog::Backlog;
use super::system::Cluster;
use super::told::Told;
use super::{Stopped, quiet};
use crate::engine::{Nanos, NodeId, World, WorldTime};
use crate::exceptions::Exception;
use crate::nodes::settings::attributes;
use crate::nodes::{ClusterNode, OperatorNode, to_node};
use crate::phase::Phase;
use crate::schedule::Schedule;

/// How often the run looks whether the cluster has recovered.
const LOOK_EVERY: Nanos = Nanos::from_millis(50);
/// How long the phase lasts at least, so that the schedule's clients go on in it.
const LIVE_AT_LEAST: Nanos = Nanos::from_millis(1_500);
/// How long a member may take to apply what its leader has applied, while clients go on writing.
const BEHIND_AT_MOST: Nanos = Nanos::from_secs(1);
/// How long the run leaves members alone at least when they return to the others.
const RETURN_AT_LEAST: Nanos = Nanos::from_millis(300);

/// Heals the cluster, and waits until all is well. Says what is still missing when the time is over, if
/// anything is.
pub(super) fn run(
    world: &mut World<Cluster>,
    schedule: &Schedule,
) -> Result<Option<String>, Stopped> {
    let absent = absent(world, schedule);
    for node in &absent {
        world.keep_down(*node)?;
    }
    world.system_mut().absent.clone_from(&absent);
    heal(world, &absent);

    let within = schedule.phases.live_within;
    if schedule.phases.quiet
        && let Some(missing) = quiet::come_to_rest(world, schedule, &absent)?
    {
        return Ok(Some(format!("and without a write, {missing}")));
    }
    world.system_mut().enter(Phase::Recovery);
    let begin = world.now();
    world.run_until(begin + LIVE_AT_LEAST)?;
    let counts = &mut world.system_mut().counts;
    counts.newest_after_heal = counts.newest;
    if absent.is_empty() {
        return wait_until_recovered(world, &absent, begin + within);
    }
    if let Some(missing) = wait_until_recovered(world, &absent, begin + within)? {
        let names: Vec<String> = absent.iter().map(ToString::to_string).collect();
        return Ok(Some(format!("and without {}, {missing}", names.join(" and "))));
    }
    world.mark("live-without-some");
    world.system_mut().absent.clear();
    heal(world, &[]);
    let returned = world.now();
    world.run_until(returned + RETURN_AT_LEAST)?;
    wait_until_recovered(world, &[], returned + within)
}

/// Heals all nodes but the absent.
fn heal(world: &mut World<Cluster>, absent: &[NodeId]) {
    let everybody = (0..world.nodes() as u32).map(NodeId);
    let present: Vec<NodeId> = everybody.filter(|node| !absent.contains(node)).collect();
    world.heal(&present);
    let mut event = json!({ "kind": "heal" });
    if !absent.is_empty() {
        event["without"] = json!(absent);
    }
    let now = world.now();
    world.system_mut().record_fault(now, event);
}

/// The members that stay down at first: those of the schedule's that the cluster can spare. A quorum of every
/// group that may still come to be in force is left, and its disks are sound. The operator needs none of the
/// absent members for the changes that are left to do. A member that the operator still removes may be needed
/// until then, and not afterwards.
fn absent(world: &mut World<Cluster>, schedule: &Schedule) -> Vec<NodeId> {
    let view = world.view();
    let system = world.system();
    let planned = system.operator_in(&view).map_or(&[][..], OperatorNode::planned);
    let is_needed =
        |node: NodeId| planned.iter().any(|planned| planned.action.members().contains(&node));
    let leaving: Vec<NodeId> =
        planned.iter().flat_map(|planned| planned.action.leaving()).collect();
    let mut candidates = schedule.phases.absent.clone();
    let stay_down = schedule.phases.stay_down;
    // Schedules without `stay_down` are older, and never relied on a member that leaves.
    let can_do_without = |absent: &[NodeId]| match stay_down {
        true => system.shadow().can_do_without(absent, &leaving),
        false => system.shadow().can_do_without(&[absent, &leaving].concat(), &[]),
    };
    if stay_down && !candidates.is_empty() {
        let down = (0..schedule.cluster.member_nodes()).map(NodeId);
        let down: Vec<NodeId> = down.filter(|node| view.node(*node).is_none()).collect();
        candidates.retain(|node| !down.contains(node));
        candidates.splice(0..0, down);
        candidates.truncate(schedule.phases.absent.len());
    }
    let mut absent = Vec::new();
    for node in candidates {
        absent.push(node);
        if is_needed(node) || !can_do_without(&absent) {
            absent.pop();
        }
    }
    if absent.len() < schedule.phases.absent.len() {
        world.mark("absent-needed");
        world.mark(Exception::AbsentMemberNeeded.mark());
    }
    absent
}

/// Runs the world until nothing is missing, or the time is over. Then it says what is still missing.
fn wait_until_recovered(
    world: &mut World<Cluster>,
    absent: &[NodeId],
    deadline: WorldTime,
) -> Result<Option<String>, Stopped> {
    let missing =
        wait_while_missing(world, deadline, |world| missing_in_cluster(world, absent, None))?;
    if missing.is_none() {
        return Ok(None);
    }
    let unserved = missing_at_members(world, absent, Some(LogIndex::ZERO));
    if let Some(missing) = unserved.or_else(|| missing_at_lockers(world)) {
        return Ok(Some(missing));
    }
    let mut told = Told::new(world, Revision(world.system().counts.newest_after_heal));
    while let Some(missing) = missing_at_watchers(world) {
        if !told.is_news(world) {
            return Ok(Some(missing));
        }
        world.run_until(world.now() + LOOK_EVERY)?;
    }
    let applied = leader(world).map(Member::applied);
    // Where clients write as fast as slow disks let them, a follower may be a few entries behind at every
    // look. It still has to reach what its leader had applied a moment before.
    let deadline = world.now() + BEHIND_AT_MOST;
    wait_while_missing(world, deadline, |world| missing_in_cluster(world, absent, applied))
}

/// Runs the world until nothing is missing, or the time is over. Then it says what is still missing.
fn wait_while_missing(
    world: &mut World<Cluster>,
    mut deadline: WorldTime,
    missing: impl Fn(&World<Cluster>) -> Option<String>,
) -> Result<Option<String>, Stopped> {
    let mut backlog = Backlog::new(world, Nanos::ZERO);
    loop {
        deadline = backlog.put_off(deadline, world);
        let missing = missing(world);
        if missing.is_none() || world.now() >= deadline {
            return Ok(missing);
        }
        let look_at = (world.now() + LOOK_EVERY).min(deadline);
        world.run_until(look_at)?;
    }
}

/// Says what the cluster lacks to have recovered, if anything. Its members have to have recovered, every
/// watcher has to have its news, and every locker has to have held its name and given it back.
fn missing_in_cluster(
    world: &World<Cluster>,
    absent: &[NodeId],
    applied: Option<LogIndex>,
) -> Option<String> {
    missing_at_members(world, absent, applied)
        .or_else(|| missing_at_lockers(world))
        .or_else(|| missing_at_watchers(world))
}

fn missing_at_lockers(world: &World<Cluster>) -> Option<String> {
    world.view().running().find_map(|(_, node)| match node {
        ClusterNode::Locker(locker) => locker.lacks(),
        _ => None,
    })
}

fn missing_at_watchers(world: &World<Cluster>) -> Option<String> {
    let newest = Revision(world.system().counts.newest_after_heal);
    world.view().running().find_map(|(_, node)| match node {
        ClusterNode::Watcher(watcher) => watcher.lacks(newest, false),
        _ => None,
    })
}

/// The member that leads. Of several leaders only the one of the last term may still commit.
pub(super) fn leader(world: &World<Cluster>) -> Option<&Member> {
    let members = world.view().running().filter_map(|(_, node)| match node {
        ClusterNode::Member(member) => Some(&member.member),
        _ => None,
    });
    let leaders = members.filter(|member| member.view().role == Role::Leader);
    leaders.max_by_key(|member| member.view().term)
}

/// Says what the members lack to have recovered, if anything. The operator has to be done. Each member that then
/// belongs to the cluster, except for the absent, has to be up, to have answered everything, and to have
/// applied as much as its leader, or all up to `applied`.
pub(super) fn missing_at_members(
    world: &World<Cluster>,
    absent: &[NodeId],
    applied: Option<LogIndex>,
) -> Option<String> {
    let view = world.view();
    let system = world.system();
    if let Some(present) = system.operator_in(&view).and_then(OperatorNode::present) {
        return Some(format!("the operator is still at '{present}'"));
    }
    let Some(leader) = leader(world) else { return Some("there is no leader".to_owned()) };
    let state = leader.view();
    if state.membership.current_index() > state.commit {
        return Some(format!("the configuration {} is not committed", state.configuration));
    }
    if state.configuration.is_joint() && state.configuration.auto_leave {
        return Some(format!("the joint configuration {} is not left", state.configuration));
    }
    state.configuration.members().into_iter().map(to_node).find_map(|node| {
        // A member that refuses its disk waits for a person. The refusal itself was judged when the member did not
        // start.
        if absent.contains(&node) || system.refusals.contains_key(&node) {
            return None;
        }
        match view.node(node) {
            Some(ClusterNode::Member(member)) => {
                missing_at_member(system, node, &member.member, leader, applied)
            }
            _ => Some(format!("{node} is not running")),
        }
    })
}

/// Says what a member lacks to be as far as its leader, or as `applied`, if anything.
fn missing_at_member(
    system: &Cluster,
    node: NodeId,
    member: &Member,
    leader: &Member,
    applied: Option<LogIndex>,
) -> Option<String> {
    if !system.counts.probers_done[node.index()] {
        return Some(format!("the prober of {node} has not got all its answers"));
    }
    if !member.is_caught_up() {
        return Some(format!("{node} has not caught up since its start"));
    }
    let is_as_far = match applied {
        Some(applied) => member.applied() >= applied,
        None => member.applied() == leader.applied(),
    };
    if !is_as_far {
        return Some(format!(
            "{node} has applied {}, its leader {}",
            member.applied(),
            leader.applied()
        ));
    }
    if !is_listed(leader, member.view().id, &attributes(&system.schedule, node)) {
        return Some(format!("the list of members lacks what {node} publishes about itself"));
    }
    None
}

/// Whether a member's list of members has what a member publishes about itself. The administrator may change
/// where the others reach it.
fn is_listed(at: &Member, id: RaftId, own: &Attributes) -> bool {
    at.cluster_state().members().any(|listed| {
        let Attributes { name, client_urls, version, .. } = &listed.attributes;
        listed.id == id
            && (name, client_urls, version) == (&own.name, &own.client_urls, &own.version)
    })
}
