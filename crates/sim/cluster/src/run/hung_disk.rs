//! A member's disk hangs after the faults: all writes, the store's queue, or reads. It resumes only
//! when the others have served every kind of request. Until then the member counts as absent.

use quorate_engine::{Nanos, NodeId, World};
use quorate_oracle::symptom::Symptom;
use quorate_raft::{LogIndex, Term};
use serde_json::json;

use super::PhaseResult;
use super::deadline::Deadline;
use super::deadline_extensions::SlowClients;
use super::engine_adapter::Cluster;
use super::member_progress::{leader, missing_at_members};
use crate::nodes::to_node;
use crate::run_phase::Phase;
use crate::schedule::{DiskPart, Schedule};

/// The election timeouts for which a leader may make no progress, by `docs/guarantees.md`.
const MAX_STANDSTILL_TIMEOUTS: u64 = 8;
/// How often a leader is looked at in so much time.
const POLLS_PER_PERIOD: u64 = 32;
/// A leader that stands still in a quarter of each of so many periods has used that time up.
const MAX_SLOW_PERIODS: u64 = 4;

/// Lets the schedule's disk hang, if the others can do without its member.
pub(super) fn hang_as_planned(world: &mut World<Cluster>, schedule: &Schedule) -> Option<NodeId> {
    let plan = schedule.aftermath.hung_disk?;
    let node = leading_node(world).filter(|_| plan.prefers_leader).unwrap_or(plan.node);
    let system = world.system();
    let absent = [&system.absent[..], &[node]].concat();
    let planned = system.planned_changes(&world.view());
    if system.absent.contains(&node) || system.shadow().needs_any(&absent, planned) {
        return None;
    }
    hang(world, node, plan.part);
    Some(node)
}

pub(super) fn hang(world: &mut World<Cluster>, node: NodeId, part: DiskPart) {
    world.system_mut().absent.push(node);
    match part {
        DiskPart::BothQueues => world.hang_disk(node),
        part => world.system_mut().hung = Some((node, part)),
    }
    let leads = leading_node(world) == Some(node);
    world.mark(if leads { "leaders-disk-hung" } else { "followers-disk-hung" });
    let now = world.now();
    world.system_mut().record_fault(now, json!({ "kind": "disk_hangs", "node": node }));
}

/// Requires service beside the member, and then lets its disk resume.
pub(super) fn outlast(world: &mut World<Cluster>, node: NodeId, deadline: Deadline) -> PhaseResult {
    let schedule = world.system().schedule.clone();
    let mut missing = wait_for_service(world, deadline)?;
    if missing.is_none() && schedule.aftermath.aim.is_some() {
        // A leader may get stuck only after it has served the probers, or by their writes.
        missing = wait_for_handover(world, node)?;
    }
    if missing.is_none() && schedule.aftermath.aim.is_some() {
        world.system_mut().enter(Phase::Recovery);
        let deadline = Deadline::new(world, schedule.phases.live_within, Nanos::ZERO);
        missing = wait_for_service(world, deadline)?;
    }
    if let Some(missing) = missing {
        return Ok(Some(
            missing
                .about(&[&node])
                .within("hung-disk", |text| format!("and while the disk of {node} hangs, {text}")),
        ));
    }
    world.resume_disk(node);
    let now = world.now();
    let system = world.system_mut();
    system.hung = None;
    system.absent.retain(|absent| *absent != node);
    system.record_fault(now, json!({ "kind": "disk_resumes", "node": node }));
    Ok(None)
}

/// Runs for as long as a leader may make no progress, and goes on while the member leads and often
/// stands still. Probers are served in the end even by a leader that only limps along.
fn wait_for_handover(world: &mut World<Cluster>, node: NodeId) -> PhaseResult {
    let period = world.system().schedule.cluster.election_timeout * MAX_STANDSTILL_TIMEOUTS;
    let term = |world: &World<Cluster>| {
        leader(world).map(|it| it.view()).filter(|it| to_node(it.id) == node).map(|it| it.term)
    };
    let first = term(world);
    for _ in 0..MAX_SLOW_PERIODS {
        let mut standstills = 0;
        for _ in 0..POLLS_PER_PERIOD {
            let before = awaited_entry(world);
            world
                .run_until(world.now() + Nanos::from_nanos(period.as_nanos() / POLLS_PER_PERIOD))?;
            standstills += u64::from(before.is_some() && before == awaited_entry(world));
        }
        if first.is_none()
            || term(world) != first
            || standstills * MAX_SLOW_PERIODS < POLLS_PER_PERIOD
        {
            return Ok(None);
        }
    }
    let text =
        format!("it leads on, although its committed entries have waited for {period} in all");
    Ok(Some(Symptom::new("limping-leader", text)))
}

/// The committed entry that the leader has yet to begin with.
fn awaited_entry(world: &World<Cluster>) -> Option<(Term, LogIndex)> {
    let leader = leader(world).filter(|it| !it.store().is_in_long_write())?;
    let (view, next) = (leader.view(), leader.applied().next());
    (next <= view.commit.min(view.durable_index)).then_some((view.term, next))
}

pub(super) fn wait_for_service(world: &mut World<Cluster>, deadline: Deadline) -> PhaseResult {
    let mut slow = SlowClients::default();
    deadline.wait(world, |world, deadline| {
        slow.wait_for_hash(world, deadline);
        missing_at_members(world, Some(LogIndex::ZERO))
    })
}

fn leading_node(world: &World<Cluster>) -> Option<NodeId> {
    leader(world).map(|leader| to_node(leader.view().id))
}
