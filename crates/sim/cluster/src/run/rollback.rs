//! The last phase of some runs: followers start from old copies of their disks, or from empty ones.
//!
//! It stays within [what the store promises](super::old_copies). The leader has all committed
//! entries and keeps running, the copies are of the present group, and no disk is damaged.

use quorate_engine::{Nanos, NodeId, World};
use quorate_vfs::MemDisk;
use serde_json::json;

use super::deadline::Deadline;
use super::engine_adapter::Cluster;
use super::hung_disk::wait_for_service;
use super::member_progress::leader;
use super::old_copies::{DiskCopy, Forgetting, MAX_TIME_TO_ASK};
use super::{PhaseResult, Stopped};
use crate::check_exceptions::Exception;
use crate::invariants::disk::survives_rollback::SurvivesRollback;
use crate::nodes::to_node;
use crate::run_phase::Phase;
use crate::schedule::Rollback;

/// The election timeouts in which those that are behind stand alone. Their respect for a longer log
/// ends after six, and then only the committed entries count.
const FAVOURED_TIMEOUTS: u64 = 9;

pub(super) fn run(world: &mut World<Cluster>, plan: Rollback) -> PhaseResult {
    let Some(mut laggards) = followers(world, plan.first) else { return Ok(None) };
    copy_disks(world, &laggards);
    laggards.reverse();
    laggards.truncate((plan.laggards as usize).min(laggards.len() - 1));
    while !laggards.is_empty() && world.system().shadow().needs_any(&laggards, &[]) {
        laggards.pop();
    }
    laggards.iter().try_for_each(|node| world.keep_down(*node))?;
    if let Some(missing) = serve_without(world, &laggards)? {
        let missing = missing.about(&[&laggards]);
        return Ok(Some(missing.within("absent", |text| format!("and before a rollback, {text}"))));
    }
    let Some(mut victims) = followers(world, plan.first) else { return Ok(None) };
    victims.retain(|node| !laggards.contains(node) && world.system().copies.contains_key(node));
    victims.truncate(plan.victims as usize);
    let emptied = roll_back(world, plan, &victims, &laggards)?;
    world.run_until(world.now() + plan.down_for)?;
    world.let_go(&[&victims[..], &laggards].concat());
    // Emptied members stop, and without them there may be no quorum.
    if world.system().shadow().needs_any(&emptied, &[]) && !emptied.is_empty() {
        return world
            .run_until(world.now() + MAX_TIME_TO_ASK + favoured_time(world))
            .map(|()| None);
    }
    Ok(serve_without(world, &emptied)?.map(|missing| {
        missing
            .about(&[&victims])
            .within("rollback", |text| format!("and after a rollback, {text}"))
    }))
}

/// The voters but the leader, from `first` on and round. `None` if the store would promise nothing.
fn followers(world: &World<Cluster>, first: NodeId) -> Option<Vec<NodeId>> {
    let (system, view) = (world.system(), leader(world)?.view());
    let shadow = system.shadow();
    let mut voters = Vec::from_iter(view.configuration.voters.iter().copied().map(to_node));
    voters.retain(|node| *node != to_node(view.id));
    voters.sort_by_key(|node| (*node < first, *node));
    let mut members = view.configuration.members().into_iter().map(to_node);
    let is_promised = members.all(|node| shadow.members[node.index()].damage.is_none())
        && view.commit.0 == shadow.committed.len() as u64
        && !view.configuration.is_joint()
        && !voters.is_empty();
    (!shadow.exceptions.allow(Exception::RollbackLeftOut, !is_promised)).then_some(voters)
}

/// Makes the copies that the run lacks, or that are of another group.
fn copy_disks(world: &mut World<Cluster>, nodes: &[NodeId]) {
    let group = world.system().shadow().committed_group();
    for node in nodes {
        let disk = world.view().disk(*node).expect("a member has a disk");
        let fresh = DiskCopy::of(world.system().shadow(), *node, disk);
        let copies = &mut world.system_mut().copies;
        let mut candidates = copies.remove(node).into_iter().chain(fresh);
        copies.extend(candidates.find(|copy| copy.group == group).map(|copy| (*node, copy)));
    }
}

/// Has the probers write and read at all other members.
fn serve_without(world: &mut World<Cluster>, absent: &[NodeId]) -> PhaseResult {
    world.system_mut().absent = absent.to_vec();
    world.system_mut().enter(Phase::Recovery);
    let deadline = Deadline::new(world, world.system().schedule.phases.live_within, Nanos::ZERO);
    wait_for_service(world, deadline)
}

/// Takes the victims down, and swaps their disks. Returns those that get empty ones.
fn roll_back(
    world: &mut World<Cluster>,
    plan: Rollback,
    victims: &[NodeId],
    laggards: &[NodeId],
) -> Result<Vec<NodeId>, Stopped> {
    victims.iter().try_for_each(|node| world.keep_down(*node))?;
    let (system, now) = (world.system(), world.now());
    let (shadow, view) = (system.shadow(), leader(world).expect("it has followers").view());
    // With an empty disk a founder asks only the other founders, which may all have left.
    let keeper = to_node(view.id);
    let may_be_empty = |node: &&NodeId| {
        let founders = system.schedule.cluster.members;
        plan.empty && (node.0 >= founders || shadow.groups.all().count() == 1)
    };
    let emptied = Vec::from_iter(victims.iter().filter(may_be_empty).copied());
    world.system_mut().forgetting = Some(Forgetting {
        invariant: SurvivesRollback::new(shadow, view.term),
        group: view.configuration.members().into_iter().map(|id| to_node(id).index()).collect(),
        keeper,
        victims: victims.to_vec(),
        laggards: laggards.to_vec(),
        emptied: emptied.clone(),
        favoured_until: now + plan.down_for + favoured_time(world),
        unanswered: Default::default(),
    });
    for node in victims {
        let copy = world.system_mut().copies.remove(node).expect("victims have copies");
        let is_empty = emptied.contains(node);
        world.swap_disk(*node, if is_empty { MemDisk::new() } else { copy.disk });
        world.mark(if is_empty { "started-from-empty-disk" } else { "started-from-old-copy" });
        let kind = if is_empty { "disk_emptied" } else { "disk_rolled_back" };
        world.system_mut().record_fault(now, json!({ "kind": kind, "node": node }));
    }
    Ok(emptied)
}

fn favoured_time(world: &World<Cluster>) -> Nanos {
    world.system().schedule.cluster.election_timeout * FAVOURED_TIMEOUTS
}
