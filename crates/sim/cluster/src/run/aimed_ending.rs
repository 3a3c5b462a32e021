//! Ends the faults at the step that meets the schedule's [aim](Aim), and begins what lasts.
//!
//! A run takes thousands of steps under faults, but has only one fault that lasts. At a random time
//! that would nearly always meet a member in its usual state.
//!
//! The member loses a part of its disk, its process or some links at once, and all else is healed.
//! The clients go on with their plans, and [recovery](super::liveness) is due at the usual time.

use quorate_engine::{Fault, FileKind, Nanos, NodeId, World, WorldTime};
use quorate_raft::Role;
use serde_json::json;

use super::aim_watch::{self, AimWatch, STORE_WRITING};
use super::engine_adapter::Cluster;
use super::last_copy::ROTTEN_BITS;
use super::lasting_faults::{AimedEnding, Outsiders};
use super::member_progress::leader;
use super::{Stopped, hung_disk, last_copy, liveness};
use crate::nodes::{MemberNode, to_node};
use crate::schedule::{Aim, DiskPart, Schedule};

/// The election timeouts in which only the favoured member can campaign. It does so within two.
const FAVOURED_TIMEOUTS: u64 = 4;

/// Runs a part of the phase of faults.
pub(super) fn run_until(world: &mut World<Cluster>, until: WorldTime) -> Result<(), Stopped> {
    if let Some(node) = run_to_aim(world, until)? {
        begin(world, node)?;
    }
    let due =
        |ending: &mut AimedEnding| ending.election_at.take_if(|at| *at <= until).zip(ending.hung);
    if let Some((at, node)) = world.system_mut().ending.as_mut().and_then(due) {
        world.run_until(at)?;
        favour(world, node)?;
    }
    let due = |ending: &mut AimedEnding| ending.reconnect_at.take_if(|at| *at <= until);
    if let Some(at) = world.system_mut().ending.as_mut().and_then(due) {
        world.run_until(at)?;
        world.restore_links();
        world.system_mut().record_fault(at, json!({ "kind": "heal" }));
    }
    world.run_until(until)
}

/// Returns the member that meets the aim, if one does by that time.
fn run_to_aim(world: &mut World<Cluster>, until: WorldTime) -> Result<Option<NodeId>, Stopped> {
    let Some(mut watch) = world.system_mut().aim_watch.take() else { return Ok(None) };
    while world.step_until(until)? {
        let node = world.last_step().expect("a step was taken").node;
        if meets(&mut watch, world, node) {
            return Ok(Some(node));
        }
    }
    world.system_mut().aim_watch = Some(watch);
    Ok(None)
}

fn meets(watch: &mut AimWatch, world: &World<Cluster>, node: NodeId) -> bool {
    let system = world.system();
    if node.0 >= system.schedule.cluster.member_nodes() {
        return false;
    }
    let view = member_node(world, node).map(|it| it.member.view());
    let view = view.filter(|view| (view.role == Role::Leader) == watch.at_leader);
    let states = view.as_ref().map_or(0, |_| states_of(world, node));
    watch.is_met(node, states, world.now().since(WorldTime::ZERO), || {
        // A spare is in many states that matter to nobody.
        let Some(view) = view.filter(|view| view.configuration.contains(view.id)) else {
            return false;
        };
        // So small a group can never do without a member, but its disks may rot all the same.
        let is_tiny = view.configuration.voters.len() <= 2;
        let rots = system.schedule.aftermath.aim.as_ref().is_some_and(Aim::damages_disks);
        is_tiny && rots || !takes_a_member_out(&system.schedule) || !is_needed(world, node)
    })
}

fn states_of(world: &World<Cluster>, node: NodeId) -> u32 {
    let is_writing = member_node(world, node).is_some_and(|it| it.disk.store_batch.is_some());
    world.system().states[node.index()] | if is_writing { STORE_WRITING } else { 0 }
}

fn member_node(world: &World<Cluster>, node: NodeId) -> Option<&MemberNode> {
    world.view().node(node)?.as_member()
}

fn takes_a_member_out(schedule: &Schedule) -> bool {
    schedule.aftermath.hung_disk.is_some() || !schedule.phases.absent.is_empty()
}

fn is_needed(world: &World<Cluster>, node: NodeId) -> bool {
    let system = world.system();
    system.shadow().needs_any(&[node], system.planned_changes(&world.view()))
}

fn begin(world: &mut World<Cluster>, node: NodeId) -> Result<(), Stopped> {
    let schedule = world.system().schedule.clone();
    let aim = schedule.aftermath.aim.as_ref().expect("it was met");
    let states = aim_watch::names(states_of(world, node));
    let now = world.now();
    world.mark("aim-met");
    world.system_mut().record_fault(now, json!({ "kind": "aim", "node": node, "states": states }));
    let outsiders = Outsiders::default();
    world.system_mut().ending = Some(AimedEnding {
        states,
        at: now,
        hung: None,
        outsiders,
        election_at: None,
        reconnect_at: None,
    });
    damage(world, aim, node)?;
    // The others may have been damaged just now.
    if !takes_a_member_out(&schedule) || is_needed(world, node) {
        liveness::heal(world, &[]);
        cut_off(world, node, aim.cut_off);
    } else if let Some(plan) = schedule.aftermath.hung_disk {
        liveness::heal(world, &[]);
        hung_disk::hang(world, node, plan.part);
        // A follower's hung disk holds nobody up. But with a working log it may win an election,
        // once it has caught up.
        let may_win = !aim.at_leader && plan.part != DiskPart::BothQueues;
        ending(world).election_at = may_win.then(|| now + schedule.cluster.election_timeout);
        ending(world).hung = Some(node);
    } else {
        let outsiders = Outsiders::among(&[node], world, &schedule);
        if outsiders.nodes.is_empty() {
            world.keep_down(node)?;
        }
        liveness::heal(world, &[node]);
        outsiders.cut_links(world);
        ending(world).outsiders = outsiders;
    }
    Ok(())
}

/// Cuts a member's links to all others, at most until recovery is due.
fn cut_off(world: &mut World<Cluster>, node: NodeId, lasts: Nanos) {
    if lasts == Nanos::ZERO {
        return;
    }
    let (schedule, now) = (world.system().schedule.clone(), world.now());
    for other in (0..schedule.cluster.member_nodes()).map(NodeId).filter(|other| *other != node) {
        world.cut_link(node, other);
        world.cut_link(other, node);
    }
    world.system_mut().record_fault(now, json!({ "kind": "cut_off", "node": node }));
    ending(world).reconnect_at =
        Some(now.saturating_add(lasts).min(WorldTime::ZERO + schedule.phases.heal_at));
}

fn ending(world: &mut World<Cluster>) -> &mut AimedEnding {
    world.system_mut().ending.as_mut().expect("it has begun")
}

fn damage(world: &mut World<Cluster>, aim: &Aim, node: NodeId) -> Result<(), Stopped> {
    if let Some(plan) = aim.last_copy {
        last_copy::damage_the_others(world, plan)?;
    }
    for _ in 0..aim.rot {
        world.strike(&Fault::BitRot { node, files: FileKind::Store, bits: ROTTEN_BITS })?;
    }
    Ok(())
}

/// Restarts the leader, and loses the pre-votes of all members but one for a while.
fn favour(world: &mut World<Cluster>, favoured: NodeId) -> Result<(), Stopped> {
    let lasts = world.system().schedule.cluster.election_timeout * FAVOURED_TIMEOUTS;
    world.system_mut().favoured = Some((favoured, world.now() + lasts));
    let leader = leader(world).map(|leader| to_node(leader.view().id));
    if let Some(node) = leader.filter(|leader| *leader != favoured) {
        world.strike(&Fault::Crash { node, down_for: Nanos::ZERO })?;
        world.let_go(&[node]);
    }
    Ok(())
}
