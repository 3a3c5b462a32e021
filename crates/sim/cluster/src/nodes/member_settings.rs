//! The configuration of simulated members. The schedule sets some of it. The other sizes and times
//! are so small that a short run sees events that take a real cluster days.
//!
//! Mistakes hide where a buffer fills or a window ends, so runs cross the code's limits:
//! - The sizes of files, batches, buffers, caches, fragments and chunks follow from `wal_segment`.
//!   A [tuning](crate::schedule::Tuning) gives a member its own.
//! - The scenario `large` fills a chunk of the index, a block of keys and the window of forwarded
//!   writes.

use quorate_engine::{Nanos, NodeId};
use quorate_member::{Attributes, Config, Retention, Version};
use quorate_raft::Options;

use super::to_raft_id;
use crate::schedule::{ClusterPlan, Schedule};

/// A hundredth of a real member's limit: larger requests would slow a run and fill its history.
pub const MAX_REQUEST_BYTES: usize = 16 * 1024;
/// Short enough for a leader to checkpoint leases that live for seconds.
const LEASE_CHECKPOINT_INTERVAL: Nanos = Nanos::from_millis(700);
/// How often a member sends progress notifications to idle watches.
const WATCH_PROGRESS_INTERVAL: Nanos = Nanos::from_millis(400);
/// How often members compare the hashes of their stores.
const HASH_CHECK_INTERVAL: Nanos = Nanos::from_millis(2_000);
/// The cluster's id on its members' disks.
const CLUSTER_ID: u64 = 0x71756f_72617465;

/// `founds`: on an empty disk the member founds the cluster with others, instead of joining it.
pub(crate) fn config(
    schedule: &Schedule,
    node: NodeId,
    founds: bool,
    first_request_id: u64,
) -> Config {
    let (plan, damages_disks) = (&schedule.cluster, schedule.damages_disks());
    let founders = (0..plan.members).map(|index| to_raft_id(NodeId(index)));
    let founders = founds.then(|| founders.collect());
    let mut config = Config {
        wal: quorate_wal::WalOptions { segment_bytes: plan.wal_segment_bytes },
        upkeep_bytes: (plan.wal_segment_bytes / 4) as usize,
        // The scrubber is slow in runs without damage, where it would cost a fifth of the time.
        scrub_bytes: plan.wal_segment_bytes as usize / if damages_disks { 1 } else { 256 },
        request_timeout_ns: plan.request_timeout.as_nanos(),
        read_retry_ns: plan.read_retry.as_nanos(),
        election_timeout_ns: plan.election_timeout.as_nanos(),
        clock_drift_ppm: match &plan.lease {
            Some(lease) => lease.clock_drift_ppm,
            None => schedule.drift_bound().unwrap_or(0),
        },
        lease_checkpoint_ns: LEASE_CHECKPOINT_INTERVAL.as_nanos(),
        leases_a_step: leases_per_step(schedule),
        max_ending_leases: plan.items_per_step(),
        watch_progress_ns: WATCH_PROGRESS_INTERVAL.as_nanos(),
        snapshot_every: plan.snapshots.every,
        snapshot_keep: plan.snapshots.keep,
        snapshot_retry_ns: plan.election_timeout.as_nanos() * 4,
        quota_bytes: plan.quota,
        retention: plan.retention.map(|time| Retention::Time(time.as_nanos())),
        auth_token_ttl_ns: plan.token_ttl().as_nanos(),
        max_request_bytes: MAX_REQUEST_BYTES,
        // With a longer interval, changes would wait for most of a run.
        health_interval_ns: plan.election_timeout.as_nanos() * 2,
        compare_every_ns: HASH_CHECK_INTERVAL.as_nanos(),
        raft: to_options(plan, node),
        attributes: attributes(schedule, node),
        ..Config::new(to_raft_id(node), CLUSTER_ID, founders, first_request_id)
    };
    schedule.set_sizes(node, &mut config);
    config
}

/// The attributes that a member publishes. They include URLs only in runs with an operator.
pub(crate) fn attributes(schedule: &Schedule, node: NodeId) -> Attributes {
    let changes = !schedule.operator.operations.is_empty();
    let urls = |url: String| if changes { vec![url] } else { Vec::new() };
    Attributes {
        name: if changes { node.to_string() } else { "default".to_owned() },
        peer_urls: urls(peer_url(node)),
        client_urls: urls(format!("http://{node}:2379")),
        version: Some(Version::OURS),
    }
}

/// The address at which the other members reach a member.
pub(super) fn peer_url(node: NodeId) -> String {
    format!("http://{node}:2380")
}

/// The leases that a leader checks in one step. A hasty locker leaves hundreds behind. None expires
/// before a new leader has checked it, which must be long before the run ends.
fn leases_per_step(schedule: &Schedule) -> usize {
    let is_hasty = schedule.lockers.iter().any(|locker| locker.haste.is_some());
    schedule.cluster.items_per_step() * if is_hasty { 16 } else { 1 }
}

/// The options of a member's consensus: the plan's limits, and the member's own priority.
fn to_options(plan: &ClusterPlan, node: NodeId) -> Options {
    let limits = &plan.limits;
    Options {
        max_entries_per_message: limits.entries_per_message as usize,
        max_bytes_per_message: limits.bytes_per_message,
        max_inflight_messages: limits.inflight_messages as usize,
        max_inflight_bytes: limits.inflight_bytes,
        max_uncommitted_bytes: limits.uncommitted_bytes,
        priority: plan.priorities.get(node.index()).copied().unwrap_or(0),
        lease_reads: plan.lease.is_some(),
    }
}
