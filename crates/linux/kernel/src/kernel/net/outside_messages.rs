//! Lets messages that use no socket share the links' delays, losses and faults.

use quorate_world::{Nanos, NodeId};

use super::links::gets_through;
use crate::kernel::Kernel;

impl Kernel {
    /// Draws the delay of each copy of a message. One that is lost has none.
    pub fn draw_delays(&mut self, from: NodeId, to: NodeId) -> Vec<Nanos> {
        let outcome = self.with_network(|net, world| net.links.outcome(world, from, to));
        [outcome.arrives, outcome.duplicate, outcome.replay].into_iter().flatten().collect()
    }

    /// Whether a message that is due now reaches its machine.
    pub fn gets_through(&mut self, from: NodeId, to: NodeId) -> bool {
        gets_through(&mut self.world, from, to)
    }
}
