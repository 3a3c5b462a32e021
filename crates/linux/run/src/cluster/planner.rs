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

    /// Whether a campaign searches by forks.
    fn is_guided(&self) -> bool {
        true
    }

    /// Whether only a fixed number of seeds have plans, so that a campaign must not add further ones.
    fn is_finite(&self) -> bool {
        false
    }

    fn fork(&self, cluster: &Cluster, parent: &Plan, fork: &Fork, seed: Seed) -> Option<Plan> {
        cluster.fork_plan(parent, fork, seed)
    }

    /// Whether the run of any seed can begin at the start of any other.
    fn shares_any_start(&self) -> bool {
        false
    }

    /// Whether a plan has its own start, if a fork may have one or a drawn plan may lack it.
    fn is_new_start(&self, _: &Plan) -> Option<bool> {
        None
    }

    /// Keeps the absolute path of a campaign's output out of the programs' listings.
    fn unlist(&self, project: &mut Project, folder: &Path) {
        project.unlist_top_of(folder);
    }
}
