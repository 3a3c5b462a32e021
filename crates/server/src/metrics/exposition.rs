//! Renders all counters and the member's state under etcd's names. The help texts are our own, and say
//! what quorate measures under each name.

use std::sync::atomic::Ordering::Relaxed;

use super::process;
use super::text::Text;
use super::{Counts, Metrics};
use crate::api::VERSION;
use crate::member_status::MemberStatus;

impl Metrics {
    /// All metrics in the format of Prometheus.
    pub(crate) fn render(&self, status: &MemberStatus, quota_bytes: Option<u64>) -> String {
        let mut text = Text::default();
        of_member(status, quota_bytes, &mut text);
        of_consensus(&self.0, &mut text);
        of_disk(&self.0, &mut text);
        self.0.requests.render(&mut text);
        self.0.health.render(&mut text);
        of_clients(&self.0, &mut text);
        of_peers(&self.0, &mut text);
        process::render(&mut text);
        text.finish()
    }
}

fn of_member(status: &MemberStatus, quota_bytes: Option<u64>, text: &mut Text) {
    let leads = status.leader == Some(status.member);
    let gauges = [
        (
            "etcd_server_has_leader",
            "1 while this member knows who leads its cluster, else 0.",
            u64::from(status.leader.is_some()),
        ),
        (
            "etcd_server_is_leader",
            "1 while this member leads its cluster, else 0.",
            u64::from(leads),
        ),
        (
            "etcd_server_is_learner",
            "1 while this member has no vote, else 0.",
            u64::from(status.is_learner),
        ),
        (
            "etcd_server_proposals_committed_total",
            "Index of the last log entry that this member knows to be committed.",
            status.commit.0,
        ),
        (
            "etcd_server_proposals_applied_total",
            "Index of the last log entry that this member has applied to its store.",
            status.applied.0,
        ),
        (
            "etcd_server_proposals_pending",
            "Writes that wait at this member for their commit.",
            status.proposals as u64,
        ),
        (
            "etcd_server_quota_backend_bytes",
            "Bytes that the store may take before writes are refused; 0 if there is no limit.",
            quota_bytes.unwrap_or(0),
        ),
        (
            "etcd_mvcc_db_total_size_in_bytes",
            "Bytes that the store's files take on the disk.",
            status.bytes,
        ),
        (
            "etcd_mvcc_db_total_size_in_use_in_bytes",
            "Bytes of the store's files that hold revisions which clients can still read.",
            status.live_bytes,
        ),
        (
            "etcd_debugging_mvcc_current_revision",
            "Newest revision that this member has applied.",
            status.revision.0.unsigned_abs(),
        ),
    ];
    for (name, help, value) in gauges {
        text.gauge(name, help).value(value);
    }
    let help = "Always 1; the label names the version of etcd's API that this member serves.";
    text.gauge("etcd_server_version", help)
        .labeled_value(format!("server_version=\"{VERSION}\""), 1);
}

fn of_consensus(counts: &Counts, text: &mut Text) {
    let help = "Times that this member began to follow a leader, or to lead.";
    let changes = counts.leader_changes.load(Relaxed);
    text.counter("etcd_server_leader_changes_seen_total", help).value(changes);
    let help = "Writes whose clients were told that the outcome is unknown.";
    let failed = counts.failed_proposals.load(Relaxed);
    text.counter("etcd_server_proposals_failed_total", help).value(failed);
}

fn of_disk(counts: &Counts, text: &mut Text) {
    let help = "Seconds that the disk took to write and sync a batch.";
    text.histogram("etcd_disk_wal_fsync_duration_seconds", help).buckets("", &counts.log_syncs);
    let help = "Seconds that the disk took for a batch with changes of the store's files.";
    text.histogram("etcd_disk_backend_commit_duration_seconds", help)
        .buckets("", &counts.store_syncs);
}

fn of_clients(counts: &Counts, text: &mut Text) {
    let help = "Bytes that this member has read from its clients' connections.";
    let received = counts.clients.received();
    text.counter("etcd_network_client_grpc_received_bytes_total", help).value(received);
    let help = "Bytes that this member has written to its clients' connections.";
    text.counter("etcd_network_client_grpc_sent_bytes_total", help).value(counts.clients.sent());
}

fn of_peers(counts: &Counts, text: &mut Text) {
    let peers = counts.peers.all();
    let help = "Size of the messages that went to each other member, in bytes.";
    let mut sent = text.counter("etcd_network_peer_sent_bytes_total", help);
    for (id, peer) in &peers {
        sent.labeled_value(format!("To=\"{:x}\"", id.0), peer.sent.load(Relaxed));
    }
    let help = "Size of the messages that came from each other member, in bytes.";
    let mut received = text.counter("etcd_network_peer_received_bytes_total", help);
    for (id, peer) in &peers {
        received.labeled_value(format!("From=\"{:x}\"", id.0), peer.received.load(Relaxed));
    }
    let help = "Messages for each other member that were dropped before they were sent.";
    let mut lost = text.counter("etcd_network_peer_sent_failures_total", help);
    for (id, peer) in &peers {
        lost.labeled_value(format!("To=\"{:x}\"", id.0), peer.lost.load(Relaxed));
    }
    let help = "Seconds that each other member took to answer a probe.";
    let mut took = text.histogram("etcd_network_peer_round_trip_time_seconds", help);
    for (id, peer) in &peers {
        took.buckets(&format!("To=\"{:x}\"", id.0), &peer.round_trips);
    }
}
