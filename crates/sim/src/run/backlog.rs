//! Tells an operator that has much left to do from one that is stuck.
//!
//! The operator makes one change after the other. Faults may hold all of them up, and in a slow cluster a few
//! dozen take longer than the bound for recovery, although each is done in time. So the cluster has half of
//! that bound after each change, for the next one or to recover from the last. The changes come to an end.

use super::system::Cluster;
use crate::engine::{Nanos, World, WorldTime};

/// How many changes the operator had left at the last look.
pub(super) struct Backlog {
    left: usize,
}

impl Backlog {
    pub(super) fn of(world: &World<Cluster>) -> Backlog {
        let operator = world.system().operator_in(&world.view());
        Backlog { left: operator.map_or(0, |operator| operator.planned().len()) }
    }

    /// The deadline, put off if the operator has just ended a change shortly before it.
    pub(super) fn put_off(&mut self, deadline: WorldTime, world: &World<Cluster>) -> WorldTime {
        let before = std::mem::replace(self, Backlog::of(world));
        if self.left >= before.left {
            return deadline;
        }
        let within = world.system().schedule().phases.live_within;
        deadline.max(world.now() + Nanos::from_nanos(within.as_nanos() / 2))
    }
}
