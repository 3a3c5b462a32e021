//! [`Phase::Corruption`]: one follower receives altered values in the probers' writes, as if its
//! memory had failed where no checksum helps. The cluster has to raise the alarm CORRUPT.

use quorate_engine::{Nanos, NodeId, World};
use quorate_oracle::symptom::Symptom;

use super::PhaseResult;
use super::deadline::Deadline;
use super::engine_adapter::Cluster;
use super::member_progress::{leader, running};
use crate::check_exceptions::Exception;
use crate::invariants::store::corruption_alarm::{has_vanished, is_noticed};
use crate::nodes::{to_node, to_raft_id};
use crate::run_phase::Phase;
use crate::schedule::Schedule;

/// A cap on the time in which writes are altered, since `live_within` may be hours.
const MAX_ALTERING_TIME: Nanos = Nanos::from_secs(30);

pub(super) fn run(world: &mut World<Cluster>, schedule: &Schedule) -> PhaseResult {
    let Some(node) = schedule.phases.altered.and_then(|first| follower(world, first)) else {
        return Ok(None);
    };
    let is_damaged = world.system().shadow().members.iter().any(|member| member.damage.is_some());
    if is_damaged {
        world.mark(Exception::AlterationLeftOut.mark());
        return Ok(None);
    }
    world.system_mut().enter(Phase::Corruption);
    world.system_mut().altered = Some(node);
    let within = schedule.phases.live_within;
    // The bound counts from the last write that may have been altered.
    let altering = within.min(MAX_ALTERING_TIME);
    let (until, mut last) = (world.now() + altering, None);
    Deadline::new(world, within, altering).wait(world, |world, _| {
        if is_noticed(&world.view(), node) {
            world.mark("corruption-noticed");
            return None;
        }
        if world.now() >= until && world.system_mut().altered.take().is_some() {
            last = running(world).map(|(_, member)| member.view().log.last_index()).max();
        }
        if last.is_some_and(|last| has_vanished(&world.view(), node, last)) {
            world.mark(Exception::AlterationVanished.mark());
            return None;
        }
        Some(Symptom::new("unnoticed", format!(
            "{node} differs from the others since {until} at the latest, and no alarm named it within {within}"
        )).about(&[&node]))
    })
}

/// The first follower from `first` on, if all members run and the others are a majority.
fn follower(world: &World<Cluster>, first: NodeId) -> Option<NodeId> {
    let leader = leader(world)?.view();
    let mut members: Vec<NodeId> =
        leader.configuration.members().into_iter().map(to_node).collect();
    if members.len() < 3 || members.iter().any(|node| world.view().node(*node).is_none()) {
        return None;
    }
    members.retain(|node| to_raft_id(*node) != leader.id);
    members.sort();
    members.iter().find(|node| **node >= first).or(members.first()).copied()
}
