//! Where a front end decides which plans a campaign runs.

use std::any::Any;
use std::fmt::Debug;
use std::path::Path;

use quorate_engine::campaign::Fork;
use quorate_engine::{Nanos, ScheduledFault, Seed};

use super::Cluster;
use crate::plan::{Plan, Project};

/// Draws the plans of a cluster. The cluster's clones and a campaign's jobs share it.
pub trait Planner: Any + Debug + Send + Sync {
    /// Begins with `Cluster::draw_plan`, and changes what the description cannot say.
    fn draw(&self, cluster: &Cluster, seed: Seed) -> Plan;

    /// Faults beside those of the description.
    fn draw_faults(&self, _: Seed, _nodes: u32, _length: Nanos) -> Vec<ScheduledFault> {
        Vec::new()
    }

    fn exploration(&self) -> Exploration {
        Exploration::Guided
    }

    fn fork(&self, cluster: &Cluster, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        cluster.fork_plan(parent, fork, seed)
    }

    /// Keeps the absolute path of a campaign's output out of the programs' listings.
    fn unlist(&self, project: &mut Project, folder: &Path) {
        project.unlist_top_of(folder);
    }
}

/// How a campaign goes through the plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exploration {
    /// Only a fixed number of seeds have plans, so it must not add further ones.
    Finite,
    /// It draws each plan afresh.
    Unguided,
    /// It also forks earlier runs.
    Guided,
    /// Besides, the run of any seed can begin at the start of any other. So a plan has its own start
    /// just if it has no branches, whether it was drawn or forked.
    GuidedFromAnyStart,
}
