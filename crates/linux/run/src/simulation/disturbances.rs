//! Whether a run has met faults, which excuse some of its errors.

use quorate_engine::{Count, NetworkConfig};
use quorate_linux::machine_settings::Stall;

use super::context::Context;

/// Whether a fault has taken effect so far.
pub(super) fn has_injected_faults(cx: &Context<'_>) -> bool {
    let others = [Count::Stop, Count::Kill, Count::ConnectionReset, Count::FaultTriggered];
    let counts = cx.kernel.world.faults.counts();
    Count::of_world_faults().chain(others).any(|count| counts.contains_key(count.name()))
}

/// Whether anything but the upgrade has disturbed the run so far.
pub(super) fn has_met_faults(cx: &Context<'_>) -> bool {
    let world = &cx.kernel.world;
    has_injected_faults(cx)
        || world.faults.counts().contains_key(Stall::KIND)
        || is_worse_than_usual(&world.config.network)
}

fn is_worse_than_usual(network: &NetworkConfig) -> bool {
    let usual = NetworkConfig::default();
    network.base > usual.base || network.tail > usual.tail || network.loss_ppm > usual.loss_ppm
}
