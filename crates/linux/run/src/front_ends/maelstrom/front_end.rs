//! How Maelstrom's plans are drawn, checked, run and shrunk.

use quorate_engine::campaign::Shrinker;
use quorate_engine::{Nanos, ScheduledFault, Seed};

use super::figures::UNAVAILABLE;
use super::{MaelstromPlan, MaelstromSpec};
use crate::cluster::{Cluster, Exploration, Planner};
use crate::front_ends::of_nodes;
use crate::plan::{FrontEnd, Plan, RunSetup, SimulatedClients};
use crate::shrinking;
use crate::workloads::maelstrom::FiguresLog;

impl Planner for MaelstromSpec {
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let nodes = cluster.description.node_plans().len() as u32;
        let settings = self.plan(nodes, cluster.figures());
        let settling_time = settings.settling_time();
        let mut plan = cluster.draw_plan(seed, Box::new(settings));
        if cluster.description.settle.is_none() {
            plan.settling.time = settling_time;
        }
        // The figures and bounds count on nodes that never stand still, and that poll on time.
        plan.threads.preemption = None;
        plan.threads.scheduling.has_priorities = false;
        plan.threads.scheduling.delays_idle_threads = false;
        // There is no search, which would keep the result.
        plan.machines.coverage = false;
        plan
    }

    fn draw_faults(&self, seed: Seed, nodes: u32, length: Nanos) -> Vec<ScheduledFault> {
        self.draw_nemesis(seed, nodes, length)
    }

    /// The figures are those of whole runs.
    fn exploration(&self) -> Exploration {
        Exploration::Unguided
    }
}

impl FrontEnd for MaelstromPlan {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        let mut setup = of_nodes(&plan.nodes).set_up(plan);
        setup.clients = Box::new(super::network::MessageNetwork::new(plan, self));
        setup.rules.nodes_serve_on_stdio = true;
        // The nodes may keep all their state in memory.
        setup.rules.restarts_after_known_failure = false;
        // The user of `quorate maelstrom` has no file to correct.
        setup.rules.remedy_for_start = None;
        // Its messages pass through quorate, so no node waits for another one in the kernel.
        setup.rules.explains_waits = false;
        setup
    }

    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        // A correct system would be unavailable too, in a run that is short enough.
        match shrinker.failure.violation == UNAVAILABLE {
            true => shrinking::shrink(shrinker, shrinking::remove_faults),
            false => shrinking::shrink(shrinker, shrinking::reduce_all),
        }
    }

    fn validate(&self, plan: &Plan) -> Result<(), String> {
        self.check().map_err(|misfit| misfit.what)?;
        if plan.world.nodes.len() > plan.nodes.len() || plan.clients.has_history() {
            return Err("these clients do not fit a workload of Maelstrom".to_owned());
        }
        Ok(())
    }

    fn simulated_clients(&self) -> Option<SimulatedClients> {
        Some(SimulatedClients {
            count: self.concurrency,
            workload: self.workload,
            consistency: self.consistency,
        })
    }

    fn figures(&self) -> Option<&FiguresLog> {
        Some(&self.figures)
    }

    fn ext4_setting(&self, plan: &Plan) -> &'static str {
        of_nodes(&plan.nodes).ext4_setting(plan)
    }
}
