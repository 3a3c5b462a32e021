//! The run of services. It passes only if each is healthy at its end.
//!
//! They have the speed of their plan only while faults strike. The timeouts and retries of health
//! checks are chosen for ordinary machines, and a plan's can be many times slower. A sound service
//! would then fail to start, or to recover.

use std::sync::Arc;

use quorate_engine::{DiskConfig, NetworkConfig};

use super::ComposeProject;
use crate::plan::Plan;
use crate::simulation::{
    Context, Lifecycle, Nodes, Parts, Phase, RunResult, RunSetup, ScheduledEvent,
};

pub(super) fn set_up(plan: &Plan) -> RunSetup {
    let mut setup = RunSetup::new(plan, ComposeProject);
    setup.rules.may_lose_programs = true;
    setup.rules.remedy_for_start = Some("correct the service, or raise `start_timeout`");
    setup
}

impl Lifecycle for ComposeProject {
    fn start(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        set_ordinary_speed(cx);
        parts.start_nodes(cx)
    }

    fn begin_faults(&mut self, cx: &mut Context<'_>) {
        let Plan { world, threads, .. } = cx.plan;
        set_speed(cx, world.network.clone(), world.disk.clone(), threads.scheduling.stall_ppm);
    }

    fn end_faults(&mut self, cx: &mut Context<'_>) -> bool {
        set_ordinary_speed(cx);
        true
    }

    fn finish(&mut self, cx: &mut Context<'_>, nodes: &mut Nodes) {
        *cx.phase = Phase::HealthChecks;
        cx.after(cx.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::HealthChecks));
        nodes.check_services_again(cx);
    }

    fn end_health_checks(&mut self, cx: &mut Context<'_>, nodes: &Nodes) {
        // A workload that has checked nothing is not made up for by these.
        if !cx.plan.clients.has_commands() {
            cx.checks.has_checked = true;
            nodes.note_unchecked_services(cx);
        }
        if cx.plan.node_ids().all(|id| nodes[id].has_finished()) {
            cx.checks.findings.runs_without_server = 1;
        }
    }
}

fn set_ordinary_speed(cx: &mut Context<'_>) {
    set_speed(cx, NetworkConfig::default(), DiskConfig::default(), 0);
}

fn set_speed(cx: &mut Context<'_>, network: NetworkConfig, disk: DiskConfig, stall_ppm: u32) {
    let config = Arc::make_mut(&mut cx.kernel.world.config);
    config.network = network;
    config.disk = disk;
    config.scheduling.stall_ppm = stall_ppm;
}
