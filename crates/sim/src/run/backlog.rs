//! Tells an operator that has much left to do from one that is stuck.
//!
//! The operator makes one change after the other. Faults may hold all of them up, and in a slow cluster a few
//! dozen take longer than the bound for recovery, although each is done in time. So the cluster has half of
//! that bound after each change, for the next one or to recover from the last. The changes come to an end.

use super::system::Cluster;
use crate::engine::{Nanos, World, WorldTime};

/// The changes that the operator still has to make.
pub(super) struct Backlog {
    /// How many it had left at the last look.
    left: usize,
    /// The time that the cluster has after each.
    allowed: Nanos,
}

impl Backlog {
    /// `besides` is the time that the caller waits for beyond the bound, such as that of leases.
    pub(super) fn new(world: &World<Cluster>, besides: Nanos) -> Backlog {
        let within = world.system().schedule.phases.live_within;
        Backlog { left: left(world), allowed: Nanos::from_nanos(within.as_nanos() / 2) + besides }
    }

    /// The deadline, put off if the operator has just ended a change shortly before it.
    pub(super) fn put_off(&mut self, deadline: WorldTime, world: &World<Cluster>) -> WorldTime {
        let before = std::mem::replace(&mut self.left, left(world));
        if self.left < before { deadline.max(world.now() + self.allowed) } else { deadline }
    }
}

fn left(world: &World<Cluster>) -> usize {
    world.system().operator_in(&world.view()).map_or(0, |operator| operator.planned().len())
}
