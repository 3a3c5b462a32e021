//! The nodes of a description: groups of one kind, and what differs for single nodes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::fault_tables::FaultTables;
use crate::plan::NodeProgram;
use crate::plan::containers::{ContainerPlan, ServicePlan};
use crate::plan::images::ImageRef;

/// Nodes of one kind.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Group {
    /// The nodes of a group without one are called `n0`, `n1` and so on.
    #[serde(skip)]
    pub(crate) name: Option<String>,
    /// The number of nodes. The nodes of `[group.broker]` are then named `broker0`, `broker1` and
    /// so on.
    ///
    /// Default: one node, with the name of the group.
    pub(crate) count: Option<u32>,
    /// The command that runs each node of the group, like `nodes.command`.
    pub command: Option<String>,
    /// A command that runs on each of its nodes before the first start. Use it to initialize data
    /// or to write a configuration file.
    pub(crate) prepare: Option<String>,
    /// A regular expression for the line of output that shows that a node is ready. Set it if the
    /// server listens before it can serve, or never listens.
    pub(crate) ready: Option<String>,
    /// Another program that runs on each node of the group, like `nodes.program`.
    #[serde(default)]
    pub(crate) program: BTreeMap<String, NodeProgram>,
    /// Environment variables that are added to those of `nodes.environment`. Values may contain
    /// placeholders.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
    /// The kinds of faults that these nodes are spared. `"noise"` affects all links, so it can only
    /// be left out at the top level.
    #[serde(default, deserialize_with = "crate::plan::read_names")]
    pub(crate) leave_out: Vec<String>,
    /// Faults for these nodes alone, written like the top-level `faults`, which they replace. An
    /// empty table protects a mock that keeps its state in memory.
    ///
    /// `partition`, `one_way`, `slow_link` and `noise` cannot be set here, and still apply.
    ///
    /// Default: the faults of the whole cluster.
    pub(crate) faults: Option<FaultTables>,
    /// Lets some requests to these nodes get "unavailable" or "too many requests", like the
    /// top-level `error_answers`.
    ///
    /// Default: as at the top level.
    pub(crate) error_answers: Option<bool>,
    /// Whether single child processes are killed too, as by the OOM killer. The other faults stay as
    /// they are. Set it for a server that has to replace its workers.
    ///
    /// Default: only for a service whose faults list `kill`.
    pub(crate) kill_children: Option<bool>,
    /// Whether some runs [interrupt the first start](../guides/deployments.md) of these nodes. The
    /// services of a Compose file need this only if they are stock servers.
    #[serde(default)]
    pub(crate) interrupt_start: bool,
    /// Whether they do so without that setting, unless a node is a stock server.
    #[serde(skip)]
    pub(crate) is_application: bool,
    /// The `faults` that the file names for a job. They apply only to the start.
    #[serde(skip)]
    pub(crate) faults_of_job: Option<FaultTables>,
    /// Runs each node of the group as a container of this image, like `nodes.image`.
    pub(crate) image: Option<String>,
    /// The new version of the group's nodes, like `nodes.upgrade`.
    pub(crate) upgrade: Option<UpgradeSpec>,
    /// One for each node, or none.
    #[serde(skip)]
    pub(crate) containers: Vec<NodeContainer>,
}

/// What differs in the new version of some nodes.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradeSpec {
    /// The new image. A node keeps only `{data}` and the image's volumes.
    ///
    /// Default: that of the old version.
    pub(crate) image: Option<String>,
    /// The new command.
    ///
    /// Default: that of the old version.
    pub(crate) command: Option<String>,
    /// A regular expression for the line of output that shows that the new version is ready.
    ///
    /// Default: that of the old version.
    pub(crate) ready: Option<String>,
    /// Environment variables that are added to those of the old version.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
    /// One for each node, or none.
    #[serde(skip)]
    pub(crate) containers: Vec<ContainerChange>,
}

/// What an upgrade does to one of a group's containers.
#[derive(Clone, Debug)]
pub(crate) enum ContainerChange {
    Keep,
    Replace(Box<NodeContainer>),
    /// Only the new version has it.
    Add,
    Remove,
}

/// What makes one node a container.
#[derive(Clone, Debug)]
pub(crate) struct NodeContainer {
    /// The node's name, if it is one of Compose.
    pub(crate) name: Option<String>,
    pub(crate) image: Option<ImageRef>,
    pub(crate) container: ContainerPlan,
    pub(crate) service: Option<ServicePlan>,
    /// The keys of its service that only an upgrade looks at.
    pub(crate) unsimulated: BTreeMap<String, String>,
}

/// What differs for one node.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NodeOverride {
    /// The command that runs this node.
    ///
    /// Default: that of `[nodes]`, or of the node's group.
    pub(crate) command: Option<String>,
    /// The command that runs before this node's first start.
    ///
    /// Default: that of `[nodes]`, or of the node's group.
    pub(crate) prepare: Option<String>,
    /// A regular expression for the line of output that shows that this node is ready.
    ///
    /// Default: that of `[nodes]`, or of the node's group.
    pub(crate) ready: Option<String>,
    /// Environment variables that are added to those that the node has anyway.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
}

impl NodeContainer {
    /// Whether an upgrade leaves it running in the place of another. Neither the names of images
    /// count, nor how services depend on each other.
    pub(crate) fn is_like(&self, other: &NodeContainer) -> bool {
        let [own, others] = [self, other].map(|it| {
            let service = it.service.clone().map(|service| ServicePlan {
                depends_on: BTreeMap::new(),
                restarts_with: BTreeSet::new(),
                is_job: false,
                is_spared_at_start: false,
                ..service
            });
            (it.image.as_ref().map(|image| &image.digest), &it.container, service)
        });
        own == others && self.unsimulated == other.unsimulated
    }
}

impl Group {
    pub(crate) fn count(&self) -> u32 {
        self.count.unwrap_or(1)
    }

    /// The host name of its node at a position, if the group has a name.
    pub(super) fn name_of(&self, position: u32) -> Option<String> {
        let name = self.name.as_ref()?;
        Some(self.count.map_or_else(|| name.clone(), |_| format!("{name}{position}")))
    }

    /// Whether only faults of the network strike it.
    pub(crate) fn is_spared(&self) -> bool {
        self.faults
            .as_ref()
            .is_some_and(|faults| faults.kinds().len() == faults.of_requests().len())
            && self.kill_children != Some(true)
    }

    /// Whether its own `leave_out` has this kind.
    pub(super) fn leaves_out(&self, kind: &str) -> bool {
        self.leave_out.iter().any(|it| it == kind)
    }

    /// Whether it is a service of a Compose file. Its `x-quorate` may have further groups, which an
    /// upgrade leaves alone.
    pub(crate) fn is_service(&self) -> bool {
        self.containers.iter().filter(|it| it.name.is_some()).count() == self.count() as usize
    }

    pub(crate) fn is_job(&self) -> bool {
        self.containers.iter().flat_map(|it| &it.service).any(|service| service.is_job)
    }

    pub(crate) fn container_changes(&self) -> &[ContainerChange] {
        self.upgrade.as_ref().map_or(&[], |upgrade| &upgrade.containers)
    }

    /// Its containers, and those that an upgrade puts in their places.
    pub(crate) fn containers_of_all_versions(&self) -> impl Iterator<Item = &NodeContainer> {
        let new = self.container_changes().iter().filter_map(|change| match change {
            ContainerChange::Replace(new) => Some(&**new),
            _ => None,
        });
        self.containers.iter().chain(new)
    }

    pub(crate) fn path(&self) -> String {
        path_of_group(self.name.as_deref())
    }
}

/// The path by which a mistake in a group is named.
pub(super) fn path_of_group(name: Option<&str>) -> String {
    name.map_or_else(|| "nodes".to_owned(), |name| format!("group.{name}"))
}
