//! The check Liveness: the faults are over, and the cluster has to recover within a bound.
//!
//! In some runs a few members stay down at first. The others, who are a quorum, have to elect a
//! leader, commit, serve every kind of request and finish changes of the membership without them.
//! Then the absent members return, and within the same bound all members have to recover. Some
//! absent members are not down, but [half connected](super::outsiders).
//!
//! In some runs a member's [disk hangs](hung_disk), mostly the leader's. What lasts may also have
//! begun earlier, at an [aimed ending](super::aimed_ending).
//!
//! A *prober* is a client that asks only one member, until it gets an answer. Each member has one.
//! A short run ends as soon as the cluster has recovered, and [its rot is gone](rot_repair).

use quorate_engine::{Nanos, NodeId, World};
use quorate_member::Member;
use quorate_mvcc::Revision;
use quorate_oracle::symptom::Symptom;
use quorate_raft::LogIndex;
use serde_json::json;

use super::deadline::{Deadline, POLL_INTERVAL};
use super::deadline_extensions::SlowClients;
use super::engine_adapter::Cluster;
use super::lasting_faults::{AimedEnding, Outsiders};
use super::member_progress::{leader, missing_at_members};
use super::{PhaseResult, Stopped, hung_disk, quiet_phases, rot_repair};
use crate::check_exceptions::Exception;
use crate::nodes::ClusterNode;
use crate::run_phase::Phase;
use crate::schedule::Schedule;

/// A run with this much time of faults is a long one.
const LONG_RUN: Nanos = Nanos::from_secs(4);
/// The minimum length of a long run's [`Phase::Recovery`], which also tests a cluster that has been
/// healthy for a while.
const MIN_RECOVERY: Nanos = Nanos::from_millis(1_500);
/// The answers that a short run waits for: what the scenarios' `operations_after_heal` asks.
const MIN_ANSWERS: u64 = 5;
/// The minimum time that the phase continues after absent members have returned.
const MIN_AFTER_RETURN: Nanos = Nanos::from_millis(300);
/// How long a member may take to apply what its leader has applied, while clients go on writing.
const MAX_FOLLOWER_LAG: Nanos = Nanos::from_secs(1);

/// Heals the cluster, and waits until it has recovered.
pub(super) fn run(world: &mut World<Cluster>, schedule: &Schedule) -> PhaseResult {
    let aimed = world.system_mut().ending.take();
    let is_aimed = aimed.is_some();
    let is_quiet = schedule.phases.quiet && aimed.as_ref().is_none_or(AimedEnding::allows_rest);
    let (outsiders, mut hung) = match aimed {
        Some(ending) => (ending.outsiders, ending.hung),
        None => (end_faults(world, schedule)?, None),
    };
    if is_quiet && let Some(missing) = quiet_phases::come_to_rest(world, schedule)? {
        return Ok(Some(
            missing.within("quiet", |text| format!("and with the workload paused, {text}")),
        ));
    }
    if !is_aimed {
        outsiders.cut_links(world);
    }
    if let Some(missing) = outsiders.outlast(world, schedule)? {
        return Ok(Some(missing));
    }
    world.system_mut().enter(Phase::Recovery);
    if !is_aimed {
        hung = hung_disk::hang_as_planned(world, schedule);
    }
    let mut deadline = Deadline::new(world, schedule.phases.live_within, Nanos::ZERO);
    let_clients_work(world, schedule)?;
    if let Some(node) = hung {
        if let Some(missing) = hung_disk::outlast(world, node, deadline)? {
            return Ok(Some(missing));
        }
        deadline = Deadline::new(world, schedule.phases.live_within, Nanos::ZERO);
    }
    let absent = world.system().absent.clone();
    let counts = &mut world.system_mut().shared.counts;
    counts.newest_after_heal = counts.newest;
    if !absent.is_empty() {
        if let Some(missing) = wait_until_recovered(world, deadline)? {
            let names: Vec<String> = absent.iter().map(ToString::to_string).collect();
            return Ok(Some(
                missing.about(&[&absent]).within("absent", |text| {
                    format!("and without {}, {text}", names.join(" and "))
                }),
            ));
        }
        world.mark("live-without-some");
        heal(world, &[]);
        deadline = Deadline::new(world, schedule.phases.live_within, Nanos::ZERO);
        world.run_until(world.now() + MIN_AFTER_RETURN)?;
    }
    let missing = wait_until_recovered(world, deadline)?;
    if !world.system().refusals.is_empty() {
        world.mark(Exception::RefusingMemberStaysDown.mark());
    }
    if missing.is_some() { Ok(missing) } else { rot_repair::wait(world) }
}

/// Heals all but the members that may be absent, and returns those that will be half connected.
fn end_faults(world: &mut World<Cluster>, schedule: &Schedule) -> Result<Outsiders, Stopped> {
    let planned = world.system().planned_changes(&world.view());
    let absent = world.system().shadow().absent(&schedule.phases, planned);
    if absent.len() < schedule.phases.absent.len() {
        world.mark("absent-needed");
        world.mark(Exception::AbsentMemberNeeded.mark());
    }
    let outsiders = Outsiders::among(&absent, world, schedule);
    // A quiet phase demands too much of an outsider, which therefore starts only after it.
    let mut down =
        absent.iter().filter(|it| schedule.phases.quiet || !outsiders.nodes.contains(it));
    down.try_for_each(|node| world.keep_down(*node))?;
    heal(world, &absent);
    Ok(outsiders)
}

/// Lets the clients write, so that watchers and followers then have something new to catch up with.
/// A short run goes on as soon as they have.
fn let_clients_work(world: &mut World<Cluster>, schedule: &Schedule) -> Result<(), Stopped> {
    let end = world.now() + MIN_RECOVERY;
    if schedule.phases.heal_at >= LONG_RUN {
        return world.run_until(end);
    }
    while world.now() < end && !have_clients_worked(world) {
        world.run_until(world.now() + POLL_INTERVAL)?;
    }
    Ok(())
}

/// Whether each member has served its prober, and the schedule's clients have had some answers too.
fn have_clients_worked(world: &World<Cluster>) -> bool {
    world.system().shared.counts.ok_after_heal >= MIN_ANSWERS
        && missing_at_members(world, Some(LogIndex::ZERO)).is_none()
}

/// Heals all nodes but the absent.
pub(super) fn heal(world: &mut World<Cluster>, absent: &[NodeId]) {
    let everybody = (0..world.nodes() as u32).map(NodeId);
    let present: Vec<NodeId> = everybody.filter(|node| !absent.contains(node)).collect();
    world.system_mut().absent = absent.to_vec();
    world.heal(&present);
    let mut event = json!({ "kind": "heal" });
    if !absent.is_empty() {
        event["without"] = json!(absent);
    }
    let now = world.now();
    world.system_mut().record_fault(now, event);
}

/// Waits until members serve their probers, lockers hold their locks, and watchers are up to date.
fn wait_until_recovered(world: &mut World<Cluster>, deadline: Deadline) -> PhaseResult {
    let newest = Revision(world.system().shared.counts.newest_after_heal);
    let (mut slow, mut applied) = (SlowClients::default(), None);
    deadline.wait(world, |world, deadline| {
        slow.wait_for_hash(world, deadline);
        let unserved = missing_at_members(world, Some(LogIndex::ZERO));
        if let Some(missing) = unserved.or_else(|| missing_at_lockers(world)) {
            return Some(missing);
        }
        if let Some(missing) = missing_at_watchers(world, newest) {
            slow.wait_for_watchers(world, newest, deadline);
            return Some(missing);
        }
        if applied.is_none() && world.now() >= deadline.end() {
            applied = leader(world).map(Member::applied);
            deadline.extend(Exception::FollowerBehind, world.now() + MAX_FOLLOWER_LAG);
        }
        missing_at_members(world, applied)
    })
}

fn missing_at_lockers(world: &World<Cluster>) -> Option<Symptom> {
    world.view().running().find_map(|(node, state)| match state {
        ClusterNode::Locker(locker) => Some(locker.missing_progress()?.about(&[&node])),
        _ => None,
    })
}

fn missing_at_watchers(world: &World<Cluster>, newest: Revision) -> Option<Symptom> {
    world.view().running().find_map(|(node, state)| match state {
        ClusterNode::Watcher(watcher) => {
            Some(watcher.missing_progress(newest, false)?.about(&[&node]))
        }
        _ => None,
    })
}
