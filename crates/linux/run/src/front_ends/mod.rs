//! The ways in which a user says what to run. Nothing else in the crate imports them.
//!
//! Each is a folder, which makes a [`Cluster`](crate::Cluster) of its user's input. That has a
//! [`Planner`](crate::cluster::Planner), which gives each plan its [`FrontEnd`], and that gives each
//! run its `Lifecycle`. The crate `quorate-run-test` has a file for each of the three.
//!
//! `stored_plan` lists the front ends by their tables in a repro file, and `registry` finds those of
//! other crates. `containers` combines an image with the settings of a service, for cluster files and
//! Compose files alike. `caller` has what those share that run a command in their user's own folder
//! and environment.

pub mod caller;
pub(crate) mod cluster_file;
pub(crate) mod compose_file;
mod containers;
mod maelstrom;
mod registry;
mod retired_fields;
mod stored_plan;

pub use self::registry::Registration;
use crate::plan::{FrontEnd, NodePlan};

/// Cluster files and Compose files have no table in a repro file, since their nodes say it all.
fn of_nodes(nodes: &[NodePlan]) -> Box<dyn FrontEnd> {
    match nodes.iter().any(|node| node.service.is_some()) {
        true => Box::new(compose_file::ComposeProject),
        false => Box::new(cluster_file::PlainCluster),
    }
}
