//! The metrics of a running server. Names and labels are etcd's, so that its dashboards and alerts
//! work.
//!
//! This module owns the counters, in a file for each kind; the code that does the work reports to
//! them.

mod exposition;
mod health;
mod histogram;
mod peers;
mod process;
mod requests;
mod text;
mod traffic;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use quorate_raft::NodeId;

pub(crate) use health::HealthCounts;
use histogram::Histogram;
pub(crate) use peers::PeerCounts;
pub(crate) use process::max_open_files;
pub(crate) use requests::{Call, Method};
pub(crate) use traffic::Traffic;

/// The counters, shared by all code that reports to them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics(Arc<Counts>);

#[derive(Debug)]
struct Counts {
    log_syncs: Histogram,
    store_syncs: Histogram,
    leader_changes: AtomicU64,
    failed_proposals: AtomicU64,
    peers: peers::Peers,
    clients: Traffic,
    requests: requests::Requests,
    health: HealthCounts,
}

impl Default for Counts {
    fn default() -> Counts {
        let millisecond = Duration::from_millis(1);
        Counts {
            log_syncs: Histogram::from(millisecond),
            store_syncs: Histogram::from(millisecond),
            leader_changes: AtomicU64::default(),
            failed_proposals: AtomicU64::default(),
            peers: peers::Peers::default(),
            clients: Traffic::default(),
            requests: requests::Requests::default(),
            health: HealthCounts::default(),
        }
    }
}

impl Metrics {
    /// Counts a batch that became durable after this time. Every batch has changes of the log, and
    /// some of the store.
    pub(crate) fn synced(&self, took: Duration, has_store: bool) {
        self.0.log_syncs.add(took);
        if has_store {
            self.0.store_syncs.add(took);
        }
    }

    /// Counts that the member follows another leader, or leads itself.
    pub(crate) fn leader_changed(&self) {
        self.0.leader_changes.fetch_add(1, Relaxed);
    }

    /// Counts a write of which the client was told that its outcome is unknown.
    pub(crate) fn proposal_failed(&self) {
        self.0.failed_proposals.fetch_add(1, Relaxed);
    }

    /// The counters for the method at a path, if it exists.
    pub(crate) fn of_method(&self, path: &str) -> Option<&Arc<Method>> {
        self.0.requests.get(path)
    }

    /// The counters for health probes.
    pub(crate) fn health(&self) -> &HealthCounts {
        &self.0.health
    }

    /// The counters for one peer.
    pub(crate) fn of_peer(&self, peer: NodeId) -> Arc<PeerCounts> {
        self.0.peers.of(peer)
    }

    /// The counters for the connections of clients.
    pub(crate) fn of_clients(&self) -> Traffic {
        self.0.clients.clone()
    }
}
