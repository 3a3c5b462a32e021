//! The applied state: the store, and the alarms, users and members that are replicated with it.

pub(crate) mod alarms;
pub(crate) mod cluster_metadata;
pub(crate) mod members;
mod permission_checks;

use quorate_mvcc::Store;
use quorate_raft::{Configuration, LogIndex};

use crate::api::request::ResponseBody;
use crate::state::cluster_metadata::ClusterState;

/// The state that the applied entries have led to.
#[derive(Debug)]
pub(crate) struct AppliedState {
    pub(crate) store: Store,
    /// Alarms, users and roles, members.
    pub(crate) cluster: ClusterState,
    /// The last entry that `store` and `cluster` reflect.
    pub(crate) applied: LogIndex,
    /// The member has applied the read index that it requested when it started.
    pub(crate) is_caught_up: bool,
}

impl AppliedState {
    /// A response with the applied list of members and `configuration`.
    pub(crate) fn members(&self, configuration: &Configuration) -> ResponseBody {
        ResponseBody::Members {
            revision: self.store.revision(),
            configuration: configuration.clone(),
            members: self.cluster.members().cloned().collect(),
        }
    }
}
