//! Runs in which leaders read by their lease although clocks jump.
//!
//! A jump voids the lease's promise (`crates/store/raft/src/lib.rs`), but seldom does harm: the
//! leader has to be deposed at just that time. So such runs are judged like all others, and end if
//! it happens.

use quorate_engine::{Fault, Nanos, NodeId, SignedNanos, World, WorldTime};
use quorate_oracle::consensus::Breach;
use quorate_raft::Role;

use super::engine_adapter::Cluster;
use super::member_progress::running;
use crate::invariants::RELY_ON_READ_LEASE;
use crate::schedule::Schedule;

/// A lease is shorter than an election timeout, by a clock that runs at half speed at least.
const MAX_LEASE_TIMEOUTS: u64 = 2;

/// Whether a clock has jumped within the lease that this violation is about.
pub(super) fn explains(breach: &Breach, world: &World<Cluster>, schedule: &Schedule) -> bool {
    let stated = schedule.cluster.lease.as_ref().map(|lease| lease.clock_drift_ppm);
    let drift_is_as_stated = schedule.drift_bound().is_some_and(|drift| Some(drift) <= stated);
    if !drift_is_as_stated || !RELY_ON_READ_LEASE.contains(&breach.invariant) {
        return false;
    }
    // A lease does no harm before a successor has begun a later term.
    let latest = world.system().shadow().members.iter().map(|it| it.durable_hard.term).max();
    running(world).any(|(node, member)| {
        let view = member.view();
        view.role == Role::Leader && Some(view.term) < latest && is_voided(node, world, schedule)
    })
}

/// Whether the leader's clock was set back, or another one forward, within a lease that may still hold.
fn is_voided(leader: NodeId, world: &World<Cluster>, schedule: &Schedule) -> bool {
    let mut last_jump = None;
    let mut lease = schedule.cluster.election_timeout;
    for (scheduled, (_, took_effect)) in schedule.faults.iter().zip(world.faults()) {
        let (Fault::ClockJump { node, by }, true) = (&scheduled.fault, took_effect) else {
            continue;
        };
        // A fault that waits for a moment may have struck any member, at any time.
        let has_waited = scheduled.on.is_some();
        if has_waited || (*node == leader) == (*by < SignedNanos::ZERO) {
            let at =
                if has_waited { WorldTime::ZERO + schedule.phases.heal_at } else { scheduled.at };
            last_jump = last_jump.max(Some(at));
            // A leader that takes no step meanwhile does not notice that its clock was set back.
            lease += Nanos::from_nanos(by.as_nanos().min(0).unsigned_abs());
        }
    }
    last_jump.is_some_and(|at| world.now() <= at + lease * MAX_LEASE_TIMEOUTS)
}
