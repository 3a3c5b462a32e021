//! Chooses who draws the plans of a file.

use std::sync::Arc;

use quorate_engine::Seed;
use quorate_engine::document::Misfit;

use super::toml_tables::ClusterFile;
use crate::cluster::{Cluster, Planner};
use crate::front_ends::of_nodes;
use crate::plan::Plan;

impl ClusterFile {
    pub(crate) fn planner(&self) -> Result<Arc<dyn Planner>, Misfit> {
        let Some(maelstrom) = &self.maelstrom else { return Ok(Arc::new(AsDescribed)) };
        maelstrom.check().map_err(Misfit::depending_on_all)?;
        Ok(Arc::new(maelstrom.clone()))
    }
}

#[derive(Debug)]
struct AsDescribed;

impl Planner for AsDescribed {
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan {
        let mut plan = cluster.draw_plan(seed, of_nodes(&cluster.description.node_plans()));
        plan.conditions = cluster.description.draw_conditions(seed);
        plan.criteria.allowed_request_faults = cluster.description.allowed_request_faults();
        cluster.draw_settling(&mut plan);
        plan
    }
}
