//! The cluster's part of a schedule: its nodes, and the limits that all members keep.

use quorate_engine::Nanos;
use serde::{Deserialize, Serialize};

use super::{MIN_TIMEOUT, WAL_SEGMENT_BYTES};

/// No clock of the engine runs at less than half speed, so no lease needs a larger bound.
pub(crate) const MAX_DRIFT_PPM: u32 = 500_000;

/// The cluster and its limits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterPlan {
    /// The number of members that found the cluster: n0 and so on.
    pub members: u32,
    /// The number of further nodes with empty disks that may join. They follow the members.
    #[serde(default)]
    pub spares: u32,
    /// A member campaigns after one to two times this long without hearing from a leader.
    #[serde(rename = "election_timeout_ns")]
    pub election_timeout: Nanos,
    /// The time between heartbeats.
    #[serde(rename = "heartbeat_ns")]
    pub heartbeat: Nanos,
    /// After this time a member answers a waiting request with a time-out.
    #[serde(rename = "request_timeout_ns")]
    pub request_timeout: Nanos,
    /// After this time a member asks for an unconfirmed read index again.
    #[serde(rename = "read_retry_ns")]
    pub read_retry: Nanos,
    /// After this time a client gives up, and does not know the result of its operation.
    #[serde(rename = "client_timeout_ns")]
    pub client_timeout: Nanos,
    /// The size of a log file.
    pub wal_segment_bytes: u64,
    /// The members' election priorities, from n0 on; missing ones are 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub priorities: Vec<u32>,
    /// When members take snapshots.
    #[serde(default)]
    pub snapshots: SnapshotPlan,
    /// The limits on messages and entries in flight.
    #[serde(default)]
    pub limits: LimitsPlan,
    /// The clock bound for lease reads; if left out, leaders serve none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeasePlan>,
    /// The size that a member's store may have, in bytes; left out: any size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota: Option<u64>,
    /// How long an unused auth token stays valid; five minutes if left out.
    #[serde(rename = "token_ttl_ns", default, skip_serializing_if = "Option::is_none")]
    pub token_ttl: Option<Nanos>,
    /// Members automatically compact revisions older than this; if left out, they never do.
    #[serde(rename = "retention_ns", default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<Nanos>,
}

/// When members take snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SnapshotPlan {
    /// The number of applied entries between two snapshots; not 0.
    pub every: u64,
    /// The number of entries before a snapshot that stay in the log, for lagging followers.
    pub keep: u64,
}

impl Default for SnapshotPlan {
    /// The settings of etcd. Few runs are long enough for a snapshot then.
    fn default() -> SnapshotPlan {
        SnapshotPlan { every: 10_000, keep: 5_000 }
    }
}

/// The limits on messages and entries in flight: see [`quorate_raft::Options`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LimitsPlan {
    /// Entries in a message, at most; not 0.
    pub entries_per_message: u32,
    /// Payload bytes in a message, at most, unless one entry has more.
    pub bytes_per_message: u64,
    /// Messages with entries in flight to one member, at most; not 0.
    pub inflight_messages: u32,
    /// Payload bytes in flight to one member, at most, unless one message has more.
    pub inflight_bytes: u64,
    /// Uncommitted payload bytes at a leader, at most, unless there is only one such entry.
    pub uncommitted_bytes: u64,
}

impl Default for LimitsPlan {
    fn default() -> LimitsPlan {
        let raft = quorate_raft::Options::default();
        let small = |limit: usize| u32::try_from(limit).expect("a default limit is small");
        LimitsPlan {
            entries_per_message: small(raft.max_entries_per_message),
            bytes_per_message: raft.max_bytes_per_message,
            inflight_messages: small(raft.max_inflight_messages),
            inflight_bytes: raft.max_inflight_bytes,
            uncommitted_bytes: raft.max_uncommitted_bytes,
        }
    }
}

/// The assumption about clocks on which a leader's lease rests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeasePlan {
    /// The largest clock drift that the lease assumes, in parts per million. If the schedule's
    /// clocks drift more, reads may be stale.
    pub clock_drift_ppm: u32,
}

impl ClusterPlan {
    /// All nodes that may be members, the spares among them: n0 and so on.
    #[must_use]
    pub fn member_nodes(&self) -> u32 {
        self.members + self.spares
    }

    /// How long an unused auth token stays valid.
    #[must_use]
    pub fn token_ttl(&self) -> Nanos {
        self.token_ttl.unwrap_or(Nanos::from_millis(300_000))
    }

    /// # Errors
    /// Names the first invalid value, and the valid ones.
    pub(super) fn check(&self) -> Result<(), String> {
        for (name, time) in [
            ("election_timeout_ns", self.election_timeout),
            ("heartbeat_ns", self.heartbeat),
            ("request_timeout_ns", self.request_timeout),
            ("read_retry_ns", self.read_retry),
            ("client_timeout_ns", self.client_timeout),
            ("token_ttl_ns", self.token_ttl()),
            ("retention_ns", self.retention.unwrap_or(MIN_TIMEOUT)),
        ] {
            if time < MIN_TIMEOUT {
                return Err(format!("{name} of {time} is too short: give at least 1000"));
            }
        }
        if !WAL_SEGMENT_BYTES.contains(&self.wal_segment_bytes) {
            return Err(format!(
                "log files of {} bytes are impossible: give 4096 to 1073741824",
                self.wal_segment_bytes
            ));
        }
        for (name, least_one) in [
            ("snapshots.every", self.snapshots.every),
            ("limits.entries_per_message", u64::from(self.limits.entries_per_message)),
            ("limits.inflight_messages", u64::from(self.limits.inflight_messages)),
        ] {
            if least_one == 0 {
                return Err(format!("{name} is 0, so that nothing ever happens: give at least 1"));
            }
        }
        if self.priorities.len() > self.member_nodes() as usize {
            return Err(format!(
                "there are {} priorities for {} members and spares: one each is enough",
                self.priorities.len(),
                self.member_nodes()
            ));
        }
        match &self.lease {
            Some(lease) if lease.clock_drift_ppm > MAX_DRIFT_PPM => Err(format!(
                "lease.clock_drift_ppm of {} is more than any clock here drifts: give at most \
                 {MAX_DRIFT_PPM}",
                lease.clock_drift_ppm
            )),
            _ => Ok(()),
        }
    }
}
