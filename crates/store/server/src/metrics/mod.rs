//! The metrics of a running server. Names, types and labels are etcd's, so that its dashboards and
//! alerts work; a name that etcd lacks begins with `quorate_`. The help texts say what quorate
//! measures.
//!
//! This module owns the counters, in a file for each kind; the code that does the work reports to
//! them. `docs/metrics.tsv` lists every metric, and a test compares that file with
//! `/metrics`.

mod disk;
mod exposition;
mod health;
mod member;
mod peers;
mod process;
mod requests;
mod traffic;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use quorate_raft::NodeId;
use quorate_vfs::DiskOp;

use self::exposition::Exposition;
pub(crate) use self::health::HealthCounts;
pub(crate) use self::peers::PeerCounts;
pub(crate) use self::process::max_open_files;
pub(crate) use self::requests::{Call, Method};
pub(crate) use self::traffic::Traffic;
use crate::member_status::MemberStatus;

/// A step of the member's thread that takes longer counts as slow. etcd has the same limit.
const SLOW_STEP_DURATION: Duration = Duration::from_millis(100);

/// The counters, shared by all code that reports to them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Metrics(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    leader_changes: AtomicU64,
    failed_proposals: AtomicU64,
    slow_steps: AtomicU64,
    late_heartbeats: AtomicU64,
    snapshots_taken: AtomicU64,
    snapshots_received: AtomicU64,
    lease_renewals: AtomicU64,
    watch_events: AtomicU64,
    disk: disk::DiskCounts,
    peers: peers::Peers,
    clients: Traffic,
    requests: requests::Requests,
    health: HealthCounts,
}

impl Metrics {
    /// Counts a batch that became durable after this time.
    pub(crate) fn synced(&self, operations: &[DiskOp], took: Duration) {
        self.0.disk.add(operations, took);
    }

    /// Counts that the member follows another leader, or leads itself.
    pub(crate) fn leader_changed(&self) {
        self.0.leader_changes.fetch_add(1, Relaxed);
    }

    /// Counts a write that ended with an unknown outcome for its client.
    pub(crate) fn proposal_failed(&self) {
        self.0.failed_proposals.fetch_add(1, Relaxed);
    }

    /// Counts a step of the member's thread, if it was slow.
    pub(crate) fn stepped(&self, took: Duration) {
        if took > SLOW_STEP_DURATION {
            self.0.slow_steps.fetch_add(1, Relaxed);
        }
    }

    /// Counts that heartbeats leave more than one interval late.
    pub(crate) fn heartbeat_was_late(&self) {
        self.0.late_heartbeats.fetch_add(1, Relaxed);
    }

    pub(crate) fn snapshot_taken(&self) {
        self.0.snapshots_taken.fetch_add(1, Relaxed);
    }

    pub(crate) fn snapshot_received(&self) {
        self.0.snapshots_received.fetch_add(1, Relaxed);
    }

    pub(crate) fn lease_renewed(&self) {
        self.0.lease_renewals.fetch_add(1, Relaxed);
    }

    /// Counts events that go to a watcher.
    pub(crate) fn events_sent(&self, events: usize) {
        self.0.watch_events.fetch_add(events as u64, Relaxed);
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

    /// All metrics in the format of Prometheus.
    pub(crate) fn render(&self, status: &MemberStatus, quota_bytes: Option<u64>) -> String {
        let mut text = Exposition::default();
        member::render(status, quota_bytes, &mut text);
        self.0.render(&mut text);
        self.0.disk.render(&mut text);
        self.0.peers.render(status, &mut text);
        self.0.requests.render(&mut text);
        self.0.health.render(&mut text);
        process::render(&mut text);
        text.finish()
    }
}

impl Counts {
    fn render(&self, text: &mut Exposition) {
        let mut counter = |name, help, count: &AtomicU64| {
            text.counter(name, help).value(count.load(Relaxed));
        };
        let help = "Times that this member began to follow a leader, or to lead.";
        counter("etcd_server_leader_changes_seen_total", help, &self.leader_changes);
        let help = "Writes whose clients were told that the outcome is unknown.";
        counter("etcd_server_proposals_failed_total", help, &self.failed_proposals);
        let help = "Steps of the member's thread that took more than 100 ms.";
        counter("etcd_server_slow_apply_total", help, &self.slow_steps);
        let help =
            "Times that this member, as the leader, was a whole interval late with heartbeats.";
        counter("etcd_server_heartbeat_send_failures_total", help, &self.late_heartbeats);
        let help = "Snapshots that this member has taken of its own store.";
        counter("quorate_snapshots_taken_total", help, &self.snapshots_taken);
        let help = "Snapshots that this member has received from other members.";
        counter("quorate_snapshots_received_total", help, &self.snapshots_received);
        let help = "Renewals of leases that clients have got from this member.";
        counter("etcd_debugging_lease_renewed_total", help, &self.lease_renewals);
        let help = "Events that this member has sent to watchers.";
        counter("etcd_debugging_mvcc_events_total", help, &self.watch_events);
        let help = "Bytes that this member has read from its clients' connections.";
        text.counter("etcd_network_client_grpc_received_bytes_total", help)
            .value(self.clients.received());
        let help = "Bytes that this member has written to its clients' connections.";
        text.counter("etcd_network_client_grpc_sent_bytes_total", help).value(self.clients.sent());
    }
}
