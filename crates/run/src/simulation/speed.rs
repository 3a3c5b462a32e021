//! Services have the speed of their plan only while faults strike.
//!
//! The timeouts and retries of health checks are chosen for ordinary machines, and a plan's can be
//! many times slower. A sound service would then fail to start, or to recover.

use std::sync::Arc;

use quorate_engine::{DiskConfig, NetworkConfig};

use super::context::Context;

pub(super) fn make_ordinary(cx: &mut Context<'_>) {
    set(cx, NetworkConfig::default(), DiskConfig::default(), 0);
}

pub(super) fn follow_plan(cx: &mut Context<'_>) {
    let plan = cx.plan;
    set(cx, plan.world.network.clone(), plan.world.disk.clone(), plan.scheduling.stall_ppm);
}

fn set(cx: &mut Context<'_>, network: NetworkConfig, disk: DiskConfig, stall_ppm: u32) {
    if cx.plan.has_services() {
        let config = Arc::make_mut(&mut cx.kernel.world.config);
        config.network = network;
        config.disk = disk;
        config.scheduling.stall_ppm = stall_ppm;
    }
}
