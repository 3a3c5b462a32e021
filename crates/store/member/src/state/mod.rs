//! The applied state: the store, and the alarms, users and members that are replicated with it.

pub(crate) mod alarms;
pub(crate) mod cluster_metadata;
pub(crate) mod gate;
pub(crate) mod members;
pub(crate) mod past_terms;
mod permission_checks;

use bytes::Bytes;
use prost::Message as _;
use quorate_mvcc::{Manifest, Store};
use quorate_raft::{Configuration, LogIndex};

use crate::api::request::ResponseBody;
use crate::state::cluster_metadata::ClusterState;
use crate::state::gate::Gate;
use crate::state::past_terms::PastTerms;

/// What a lease takes in etcd's database at the least: 16 bytes of its page's table, its id as the
/// key, and 4 for a small id and TTL.
const LEASE_BYTES: u64 = 28;

/// The state that the applied entries have led to.
#[derive(Debug)]
pub(crate) struct AppliedState {
    pub(crate) store: Store,
    /// Alarms, users and roles, members.
    pub(crate) cluster: ClusterState,
    /// The last entry that `store` and `cluster` reflect.
    pub(crate) applied: LogIndex,
    pub(crate) past: PastTerms,
    pub(crate) gate: Gate,
}

impl AppliedState {
    /// The manifest of a snapshot of all this.
    pub(crate) fn checkpoint(&mut self) -> Manifest {
        let beside = [&self.cluster.encode()[..], &self.past.encode_to_vec()].concat();
        self.store.checkpoint(Bytes::from(beside))
    }

    /// The size that counts against the quota. Alarms are left out, so that none keeps itself raised.
    pub(crate) fn taken_bytes(&self) -> u64 {
        self.store.taken_bytes()
            + self.store.leases().len() as u64 * LEASE_BYTES
            + self.cluster.auth.taken_bytes()
            + self.cluster.members.taken_bytes()
    }

    /// A response with the applied list of members and `configuration`.
    pub(crate) fn members(&self, configuration: &Configuration) -> ResponseBody {
        ResponseBody::Members {
            revision: self.store.revision(),
            configuration: configuration.clone(),
            members: self.cluster.members().cloned().collect(),
        }
    }
}
