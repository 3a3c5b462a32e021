//! A member's identity and limits.

use quorate_mvcc::Ttl;
use quorate_raft::{NodeId, Options};

use crate::api::members::{Attributes, Version};

/// How much history stays readable (etcd's `--auto-compaction-mode` and
/// `--auto-compaction-retention`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// The revisions of this many nanoseconds.
    Time(u64),
    /// This many revisions.
    Revisions(u64),
}

/// A member's identity and limits.
#[derive(Clone, Debug)]
pub struct Config {
    /// This member.
    pub id: NodeId,
    /// The cluster that it belongs to: a disk of another cluster is refused.
    pub cluster_id: u64,
    /// The voters of a new cluster, which must be the same at all founders; `None` joins an
    /// existing cluster. Once the disk has a log, the log says who the members are.
    pub founders: Option<Vec<NodeId>>,
    /// The name, addresses and version that the member publishes.
    pub attributes: Attributes,
    /// The first of 2³² request ids reserved for this process. No other process of the cluster may
    /// ever use them, earlier ones of this member included: it would take answers meant for them.
    pub first_request_id: u64,
    /// Consensus: limits, and whether leaders answer reads by lease.
    pub raft: Options,
    /// The duration of [`crate::Timer::Election`] in nanoseconds. The read lease derives from it.
    pub election_timeout_ns: u64,
    /// The bound on each clock's drift, in parts per million. The read lease is shorter than the
    /// election timeout by the drift of two clocks.
    pub clock_drift_ppm: u32,
    /// How often the leader writes the remaining time of longer leases to the log, in nanoseconds.
    /// A change of leader extends a lease by at most about twice this time.
    pub lease_checkpoint_ns: u64,
    /// How many leases a leader looks at in one step; not 0.
    pub leases_a_step: usize,
    /// The maximum number of leases with an entry in flight. Further expiries wait, so that a mass
    /// expiry does not starve clients.
    pub max_ending_leases: usize,
    /// The number of applied entries between two snapshots; not 0.
    pub snapshot_every: u64,
    /// How many entries before a snapshot stay in the log, so that a slightly lagging follower
    /// needs no snapshot.
    pub snapshot_keep: u64,
    /// The member takes a snapshot early once the log's payloads use this many bytes of memory. The
    /// entries that stay before the snapshot use at most half as many.
    pub snapshot_bytes: u64,
    /// A snapshot transfer counts as failed after this many nanoseconds without activity.
    pub snapshot_retry_ns: u64,
    /// The store's files and cache.
    pub store: quorate_mvcc::StoreOptions,
    /// The limit on the [size of the replicated state](crate::Member::taken_bytes), in bytes
    /// (etcd's `--quota-backend-bytes`); `None` for no limit.
    pub quota_bytes: Option<u64>,
    /// How watches are served.
    pub watches: quorate_mvcc::WatchOptions,
    /// The interval of progress notifications for idle watches that request them, in nanoseconds
    /// (etcd's `--watch-progress-notify-interval`).
    pub watch_progress_ns: u64,
    /// The maximum number of learners (etcd's `--max-learners`).
    pub max_learners: usize,
    /// A voter counts as healthy once this many nanoseconds have passed since it last failed to
    /// answer the leader. Members are added and removed only while enough voters are healthy
    /// (etcd's `HealthInterval`).
    pub health_interval_ns: u64,
    /// How much history automatic compaction keeps; `None` turns it off.
    pub retention: Option<Retention>,
    /// The interval at which members compare the hashes of their stores, in nanoseconds.
    pub compare_every_ns: u64,
    /// How many bytes of the store one step of a compaction or a hash processes.
    pub upkeep_bytes: usize,
    /// How many bytes of the store, and of the log, are scrubbed at each [`crate::Timer::Upkeep`].
    pub scrub_bytes: usize,
    /// The size of a chunk of a snapshot transfer, in bytes; not 0.
    pub chunk_bytes: u32,
    /// The log's files.
    pub wal: quorate_wal::WalOptions,
    /// The timeout of a request, in nanoseconds. It does not apply to a hash that has begun.
    pub request_timeout_ns: u64,
    /// The member repeats an unanswered ReadIndex request after this many nanoseconds.
    pub read_retry_ns: u64,
    /// Requests that may wait at once; more are refused.
    pub max_waiting_requests: usize,
    /// A token expires after this many nanoseconds without use (etcd's `--auth-token-ttl`).
    pub auth_token_ttl_ns: u64,
    /// Operations in a transaction, at most (etcd's `--max-txn-ops`).
    pub max_txn_operations: usize,
    /// Bytes of an encoded request, at most (etcd's `--max-request-bytes`).
    pub max_request_bytes: usize,
    /// Bytes that the answer to one request may take in memory. Members may differ in it.
    pub max_answer_bytes: u64,
    /// The member refuses writes while this many bytes wait for the disk.
    pub max_unwritten_bytes: u64,
}

impl Config {
    /// A member with etcd's limits.
    #[must_use]
    pub fn new(
        id: NodeId,
        cluster_id: u64,
        founders: Option<Vec<NodeId>>,
        first_request_id: u64,
    ) -> Config {
        Config {
            id,
            cluster_id,
            founders,
            attributes: Attributes {
                name: "default".to_owned(),
                version: Some(Version::OURS),
                ..Attributes::default()
            },
            first_request_id,
            raft: Options::default(),
            election_timeout_ns: 1_000_000_000,
            clock_drift_ppm: 10_000,
            lease_checkpoint_ns: 300_000_000_000,
            leases_a_step: 10_000,
            max_ending_leases: 256,
            snapshot_every: 10_000,
            snapshot_keep: 5_000,
            snapshot_bytes: 64 << 20,
            snapshot_retry_ns: 30_000_000_000,
            store: quorate_mvcc::StoreOptions::default(),
            quota_bytes: Some(2 << 30),
            watches: quorate_mvcc::WatchOptions::default(),
            watch_progress_ns: 600_000_000_000,
            max_learners: 1,
            health_interval_ns: 5_000_000_000,
            retention: None,
            compare_every_ns: 3_600_000_000_000,
            upkeep_bytes: 1 << 20,
            scrub_bytes: 1 << 20,
            chunk_bytes: 1 << 20,
            wal: quorate_wal::WalOptions::default(),
            request_timeout_ns: 7_000_000_000,
            read_retry_ns: 500_000_000,
            max_waiting_requests: 5_000,
            auth_token_ttl_ns: 300_000_000_000,
            max_txn_operations: quorate_mvcc::DEFAULT_MAX_TXN_OPERATIONS,
            max_request_bytes: 1_536 * 1024,
            max_answer_bytes: 256 << 20,
            max_unwritten_bytes: 256 << 20,
        }
    }

    /// The minimum TTL of a lease: one and a half election timeouts, so that its holder can renew
    /// it after a leader has failed.
    #[must_use]
    pub fn min_lease_ttl(&self) -> Ttl {
        let ttl_ns = self.election_timeout_ns.saturating_add(self.election_timeout_ns / 2);
        Ttl(ttl_ns.div_ceil(1_000_000_000))
    }
}
