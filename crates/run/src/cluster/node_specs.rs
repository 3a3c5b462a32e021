//! The nodes of a description: groups of one kind, and what differs for single nodes.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::fault_tables::FaultTables;
use crate::container_plan::{ContainerPlan, ServicePlan};
use crate::images::ImageRef;
use crate::plan::NodeProgram;

/// Nodes of one kind.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    /// The nodes of a group without one are called `n0`, `n1` and so on.
    #[serde(skip)]
    pub(crate) name: Option<String>,
    /// Without it there is one node, which has the group's name.
    pub(crate) count: Option<u32>,
    pub(crate) command: Option<String>,
    pub(crate) prepare: Option<String>,
    pub(crate) ready: Option<String>,
    #[serde(default)]
    pub(crate) program: BTreeMap<String, NodeProgram>,
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) leave_out: Vec<String>,
    /// These replace the cluster's faults, except for those of the network.
    pub(crate) faults: Option<FaultTables>,
    /// As the user has named it. The front end finds it, and makes the containers.
    pub(crate) image: Option<String>,
    /// One for each node, or none.
    #[serde(skip)]
    pub(crate) containers: Vec<NodeContainer>,
}

/// What makes one node a container.
#[derive(Clone, Debug)]
pub(crate) struct NodeContainer {
    /// The node's name, if it is one of Compose.
    pub(crate) name: Option<String>,
    pub(crate) image: Option<ImageRef>,
    pub(crate) container: ContainerPlan,
    pub(crate) service: Option<ServicePlan>,
}

/// What differs for one node.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeOverride {
    pub(crate) command: Option<String>,
    pub(crate) prepare: Option<String>,
    pub(crate) ready: Option<String>,
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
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
        self.faults.as_ref().is_some_and(|faults| faults.kinds().is_empty())
    }

    pub(crate) fn is_job(&self) -> bool {
        self.containers.iter().flat_map(|it| &it.service).any(|service| service.is_job)
    }

    pub(crate) fn path(&self) -> String {
        path_of_group(self.name.as_deref())
    }
}

/// The path by which a mistake in a group is named.
pub(super) fn path_of_group(name: Option<&str>) -> String {
    name.map_or_else(|| "nodes".to_owned(), |name| format!("group.{name}"))
}
