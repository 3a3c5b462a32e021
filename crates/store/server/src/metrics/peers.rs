//! Counts the traffic to and from each peer.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use prometheus::Histogram;
use quorate_raft::NodeId;

use super::exposition::{Exposition, histogram_from};
use crate::member_status::MemberStatus;
use crate::mutex::lock;

#[derive(Debug, Default)]
pub(super) struct Peers(Mutex<BTreeMap<NodeId, Arc<PeerCounts>>>);

/// The counters for one peer, in messages and bytes.
#[derive(Debug)]
pub(crate) struct PeerCounts {
    sent: AtomicU64,
    received: AtomicU64,
    lost: AtomicU64,
    round_trips: Histogram,
    /// The number of open connections to the peer.
    connections: AtomicU64,
    disconnections: AtomicU64,
}

impl Peers {
    pub(super) fn of(&self, peer: NodeId) -> Arc<PeerCounts> {
        let mut peers = lock(&self.0);
        Arc::clone(peers.entry(peer).or_insert_with(|| {
            Arc::new(PeerCounts {
                sent: AtomicU64::default(),
                received: AtomicU64::default(),
                lost: AtomicU64::default(),
                round_trips: histogram_from(Duration::from_micros(100)),
                connections: AtomicU64::default(),
                disconnections: AtomicU64::default(),
            })
        }))
    }

    pub(super) fn render(&self, status: &MemberStatus, text: &mut Exposition) {
        let peers = lock(&self.0).clone();
        let hex = |id: &NodeId| format!("{:x}", id.0);
        let local = hex(&status.member);
        let mut by_peer = |name, help, label, count: fn(&PeerCounts) -> &AtomicU64| {
            let mut counter = text.counter(name, help);
            for (id, peer) in &peers {
                counter.labeled_value(&[(label, &hex(id))], count(peer).load(Relaxed));
            }
        };
        let help = "Size of the messages that went to each other member, in bytes.";
        by_peer("etcd_network_peer_sent_bytes_total", help, "To", |peer| &peer.sent);
        let help = "Size of the messages that came from each other member, in bytes.";
        by_peer("etcd_network_peer_received_bytes_total", help, "From", |peer| &peer.received);
        let help = "Messages for each other member that were dropped before they were sent.";
        by_peer("etcd_network_peer_sent_failures_total", help, "To", |peer| &peer.lost);
        let help = "Connections to each other member that have ended.";
        let mut ended = text.counter("etcd_network_disconnected_peers_total", help);
        for (id, peer) in &peers {
            let count = peer.disconnections.load(Relaxed);
            ended.labeled_value(&[("Local", &local), ("Remote", &hex(id))], count);
        }
        let help = "1 while this member has a connection to the other one, else 0.";
        let mut active = text.gauge("etcd_network_active_peers", help);
        // A removed member must not appear as an inactive peer.
        let is_member = |id: NodeId| status.members.iter().any(|member| member.id == id);
        for (id, peer) in peers.iter().filter(|(id, _)| is_member(**id)) {
            let is_active = peer.connections.load(Relaxed) > 0;
            active.labeled_value(&[("Local", &local), ("Remote", &hex(id))], u8::from(is_active));
        }
        let help = "Seconds that each other member took to answer a probe.";
        let mut took = text.histogram("etcd_network_peer_round_trip_time_seconds", help);
        for (id, peer) in &peers {
            took.buckets(&[("To", &hex(id))], &peer.round_trips);
        }
    }
}

/// A connection to a peer. It counts as open until it is dropped.
pub(crate) struct OpenConnection<'a>(&'a PeerCounts);

impl Drop for OpenConnection<'_> {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Relaxed);
        self.0.disconnections.fetch_add(1, Relaxed);
    }
}

impl PeerCounts {
    /// Counts a connection that the peer has accepted.
    pub(crate) fn connected(&self) -> OpenConnection<'_> {
        self.connections.fetch_add(1, Relaxed);
        OpenConnection(self)
    }

    /// Counts a message of this size that was sent.
    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Relaxed);
    }

    /// Counts a message of this size that was received.
    pub(crate) fn received(&self, bytes: usize) {
        self.received.fetch_add(bytes as u64, Relaxed);
    }

    /// Counts messages that could not be sent.
    pub(crate) fn lost(&self, messages: u64) {
        self.lost.fetch_add(messages, Relaxed);
    }

    /// Records how long the peer took to answer.
    pub(crate) fn answered(&self, took: Duration) {
        self.round_trips.observe(took.as_secs_f64());
    }
}
