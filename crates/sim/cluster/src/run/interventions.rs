//! Carries out the [interventions](Intervention) in a run.

use quorate_engine::World;

use super::engine_adapter::Cluster;
use super::{Stopped, aimed_ending};
use crate::nodes::NodeKind;
use crate::schedule::Intervention;

/// Runs up to the last intervention.
pub(super) fn run(world: &mut World<Cluster>) -> Result<(), Stopped> {
    for (intervention, added) in world.system().steering.clone().0 {
        aimed_ending::run_until(world, intervention.at())?;
        match intervention {
            Intervention::Fault(fault) => world.inject(fault).expect("it has been checked"),
            Intervention::Drop { from, to, number, .. } => world.drop_message(from, to, number),
            Intervention::Request(_) | Intervention::Proposal { .. } | Intervention::Locker(_) => {
                world.let_go(added.as_slice());
            }
            // The operator knows the times of its changes, but may not have started yet.
            Intervention::Change(_) => {
                let operator = world.system().find(NodeKind::Operator);
                world.let_go(operator.as_slice());
            }
        }
    }
    Ok(())
}
