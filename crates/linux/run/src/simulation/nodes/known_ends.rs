//! A node that ends by a known failure starts again, as under a service manager.

use quorate_engine::{NodeId, WorldTime};

use super::{Nodes, RESTART_DELAY};
use crate::failures::early_exit::EarlyExit;
use crate::simulation::agenda::Phase;
use crate::simulation::context::{Context, RunResult};

/// A node may end at each of its starts, and the run would then never be over.
const MAX_KNOWN_ENDS: u32 = 20;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct KnownEnds {
    count: u32,
    last_restart: Option<WorldTime>,
}

impl Nodes {
    /// The program at this position of a node has failed. Ends the run, unless the failure is known
    /// and the run can go on. Its conclusion then still sets a known failure aside.
    pub(in crate::simulation) fn restart_if_known(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
        number: usize,
        exit: EarlyExit,
    ) -> RunResult {
        if self.known_ends.count == MAX_KNOWN_ENDS || !tolerates_restart(cx) {
            return Err(exit);
        }
        cx.fail_unless_known(exit)?;
        self.known_ends.count += 1;
        self.known_ends.last_restart = Some(cx.now() + RESTART_DELAY);
        // The rest of the command may have outlived its server.
        if let Some(job) = self.all[id.index()].programs[number].job.take() {
            cx.kill_job(job);
        }
        self.hold_program(cx, id, number, RESTART_DELAY);
        Ok(())
    }

    /// When a node has last started again after a known failure, or is going to.
    pub(in crate::simulation) fn last_known_restart(&self) -> Option<WorldTime> {
        self.known_ends.last_restart
    }
}

/// Where commands count on a cluster without faults, a restart would only make them fail too.
fn tolerates_restart(cx: &Context<'_>) -> bool {
    let counts_on_cluster = !cx.plan.clients.template.is_empty() || cx.plan.clients.has_own_check();
    match cx.phase() {
        _ if !cx.rules.restarts_after_known_failure => false,
        Phase::Setup => cx.plan.workload.setup.is_none() && !counts_on_cluster,
        Phase::WarmUp => !counts_on_cluster,
        Phase::Starting | Phase::Faults | Phase::Healed | Phase::Recovery | Phase::Settling => true,
        Phase::LastReads | Phase::Check | Phase::HealthChecks | Phase::Over => false,
    }
}
