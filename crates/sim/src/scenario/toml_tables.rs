//! The contents of a scenario file: one struct per table, with the defaults.
//!
//! Parsing checks single values, and `validation` checks that they fit together.
//! `sim-scenarios/README.md` documents each field.

use serde::Deserialize;

use super::auth::AuthSpec;
use super::kv::WorkloadSpec;
use super::leases::HoldersSpec;
use super::locks::LockersSpec;
use super::membership::{FalseAlarmsSpec, MembershipSpec, TransfersSpec};
use super::table_macro::{ms, table};
use super::watches::WatchersSpec;
use crate::engine::nemesis::{
    ClocksSpec, DiskSpec, FaultsSpec, Nemesis, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use crate::engine::quantity::{Bytes, Choices, Ppm, Quantity, Within, single};
use crate::engine::{Count, Nanos};
use crate::schedule::{MessageKind, Moment};

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Spec {
    pub(crate) about: String,
    /// Marks and counts that a campaign has to reach.
    #[serde(default)]
    pub(crate) must_reach: Vec<Reachable>,
    #[serde(default)]
    pub(crate) cluster: ClusterSpec,
    #[serde(default)]
    pub(crate) phases: PhasesSpec,
    #[serde(default)]
    pub(crate) floors: crate::schedule::Floors,
    #[serde(default)]
    pub(crate) workload: WorkloadSpec,
    #[serde(default)]
    pub(crate) network: NetworkSpec,
    #[serde(default)]
    pub(crate) disk: DiskSpec,
    #[serde(default)]
    pub(crate) clocks: ClocksSpec,
    pub(crate) membership: Option<MembershipSpec>,
    pub(crate) transfers: Option<TransfersSpec>,
    /// How often the operator raises a false CORRUPT alarm.
    pub(crate) false_alarms: Option<FalseAlarmsSpec>,
    /// If left out, snapshots are as rare as in etcd, and most runs have none.
    pub(crate) snapshots: Option<SnapshotsSpec>,
    /// Limits on messages and entries in flight; if left out, those of a real cluster.
    pub(crate) limits: Option<LimitsSpec>,
    pub(crate) watchers: Option<WatchersSpec>,
    pub(crate) lockers: Option<LockersSpec>,
    /// Whether leaders answer reads while their lease holds.
    pub(crate) leases: Option<LeasesSpec>,
    /// Users, roles and permissions; left out: everybody may do everything.
    pub(crate) auth: Option<AuthSpec>,
    pub(crate) holders: Option<HoldersSpec>,
    /// The size that a member's store may have; left out: any size.
    pub(crate) quota: Option<QuotaSpec>,
    #[serde(default)]
    pub(crate) faults: FaultsSpec,
    /// The share of the faults that wait for a moment.
    pub(crate) triggers: Option<TriggersSpec>,
    pub(crate) holds: Option<HoldsSpec>,
    /// Each run draws a subset of the tables and fault kinds, and scales the number of faults.
    pub(crate) swarm: Option<SwarmSpec>,
    /// Some runs draw a random world: sizes, durations and speeds.
    pub(crate) worlds: Option<WorldsSpec>,
}

impl Spec {
    /// The tables from which faults, network, disks and clocks are drawn.
    pub(crate) fn nemesis(&self) -> Nemesis {
        let mut nemesis = Nemesis::calm(self.phases.fault_time);
        nemesis.faults = self.faults.clone();
        nemesis.swarm = self.swarm.clone();
        nemesis.worlds = self.worlds.clone();
        nemesis.triggers = self.triggers.clone();
        nemesis.network = self.network.clone();
        nemesis.disk = self.disk.clone();
        nemesis.clocks = self.clocks.clone();
        nemesis.moments = Moment::ALL.iter().map(Moment::to_string).collect();
        nemesis.messages = MessageKind::ALL.iter().map(|kind| kind.name().to_owned()).collect();
        nemesis.replies = vec![MessageKind::Reply.name().to_owned()];
        nemesis
    }
}

/// The name of a mark or of a fault's count.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Reachable(pub(crate) String);

/// The marks that the cluster can reach. [`Count`]s of faults and their effects count as well.
const MARKS: &[&str] = &[
    "absent-needed",
    "came-to-rest",
    "came-to-rest-again",
    "configuration-rolled-back",
    "corruption-noticed",
    "flipped-bit-set-right",
    "history-judged-with-the-log",
    "identity-outdated",
    "joint-entered",
    "joint-left",
    "joint-left-by-another-leader",
    "leader-removed",
    "learner-promoted",
    "deleted-in-steps",
    "lease-ended",
    "lease-found-gone",
    "lease-read",
    "lease-renewed",
    "lease-renewed-at-follower",
    "linearizable-read",
    "linearizable-read-at-follower",
    "leader-observed",
    "live-without-some",
    "leaders-disk-hung",
    "followers-disk-hung",
    "lock-asked-for-again",
    "lock-found-lost",
    "lock-given-up-in-the-row",
    "lock-held",
    "lock-lost-in-the-row",
    "lock-taken-over",
    "lock-waited-for",
    "lock-watch-broken",
    "log-damage-met",
    "log-renewed",
    "log-repaired",
    "logged-in",
    "login-demanded",
    "majority-replaced",
    "member-recovered-entries",
    "operator-skipped",
    "outcome-unknown",
    "password-refused",
    "permission-denied",
    "proposal-refused-uncommitted",
    "read-in-steps",
    "read-in-steps-across-write",
    "read-in-steps-across-compaction",
    "refused-as-compacted",
    "refused-as-corrupt",
    "refused-as-full",
    "refused-as-future",
    "refused-as-too-large",
    "refused-as-too-long",
    "refused-as-unhealthy",
    "refused-as-written-twice",
    "refused-by-auth",
    "refused-by-store",
    "replaced-member-returned",
    "scrub-found-damage",
    "scrub-found-log-damage",
    "serializable-read",
    "session-used-again",
    "snapshot-installed",
    "snapshot-passed-over",
    "snapshot-recovered",
    "snapshot-replaced",
    "snapshot-rewritten",
    "snapshot-taken",
    "started-over",
    "store-fetched",
    "store-repaired",
    "torn-tail-repaired",
    "transfer-aborted",
    "transfer-done",
    "watch-compacted",
    "watch-fragment",
    "watch-not-permitted",
    "watch-progress",
    "watch-resumed",
    "watch-canceled",
    "write-acknowledged",
    "copies-drill:chunk-refused",
    "copies-drill:transfer-resumed",
    "copies-drill:watcher-passes-damage",
    "files-drill:given-up",
    "files-drill:merge-resumed",
    "files-drill:rebuilt-past-damage",
    "files-drill:segment-lost",
    "files-drill:snapshot-file-damaged",
    "leases-drill:checkpointed",
    "leases-drill:expired",
    "leases-drill:expiry-refused",
    "leases-drill:query-in-long-write",
    "maintenance-drill:alarm-lost",
    "maintenance-drill:comparison-timed-out",
    "maintenance-drill:handover",
    "maintenance-drill:hash-overtaken",
    "membership-drill:learner-not-ready",
    "membership-drill:read-by-lease",
    "membership-drill:told-of-earlier-start",
    "membership-drill:unhealthy",
    "raft-drill:leader-resigns",
    "raft-drill:learner-stands",
    "raft-drill:loss-reported",
    "raft-drill:replaced-within-batch",
    "raft-drill:snapshot-installed",
    "reads-drill:hash-after-compaction",
    "reads-drill:pin-broken",
    "reads-drill:scan-after-compaction",
    "reads-drill:sparse-read",
    "reads-drill:write-repeated",
    "recovery-drill:older-snapshot",
    "recovery-drill:record-lost",
    "recovery-drill:started-over",
    "repair-drill:offer-overtaken",
    "repair-drill:segment-lost",
    "repair-drill:snapshot-sent-again",
    "repair-drill:store-replaced",
    "requests-drill:client-met-rot",
    "requests-drill:queue-full",
    "requests-drill:stream-flooded",
    "requests-drill:timed-out",
    "requests-drill:written-without-answer",
    "server-drill:restored",
    "store-drill:merge-blocked",
    "store-drill:read-lost-its-pin",
    "store-drill:small-segments-merged",
    "store-drill:tombstone-kept",
    "store-drill:write-rolled-back",
    "store-memory-drill:chunks-joined",
    "store-memory-drill:split-by-bytes",
    "store-memory-drill:split-by-keys",
    "wal-drill:entries-lost",
    "wal-drill:nothing-promised",
    "wal-drill:refused",
    "wal-drill:repair-completed-by-next-start",
    "wal-drill:taken-over-from-etcd",
    "watches-drill:cohorts-merged",
    "watches-drill:compacted",
    "watches-drill:credit-reserved",
    "watches-drill:damage",
    "watches-drill:long-write",
];

impl<'de> Deserialize<'de> for Reachable {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Reachable, D::Error> {
        let name = String::deserialize(deserializer)?;
        let counts = Count::ALL.iter().filter(|count| count.is_fault()).map(|count| count.name());
        let known = MARKS.iter().copied().chain(counts);
        if known.clone().any(|known| known == name) {
            return Ok(Reachable(name));
        }
        let hint = match quorate_history::closest(&name, known.clone()) {
            Some(close) => format!("did you mean '{close}'?"),
            None => format!("known are {}", known.collect::<Vec<_>>().join(", ")),
        };
        let what = format!("there is no coverage point or count '{name}'");
        Err(quorate_engine::document::refusal(quorate_history::Error::with_remedy(what, hint)))
    }
}

/// `[holds]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HoldsSpec {
    /// The share of runs in which transient states of members are held open.
    #[serde(deserialize_with = "single")]
    pub(crate) share: Ppm,
}

table! {
    /// `[cluster]`
    ClusterSpec {
        members: Choices<u32> = Choices::new(vec![5]),
        spares: Choices<u32> = Choices::new(vec![0]),
        clients: Within<u32> = Within::exactly(5),
        election_timeout: Within<Nanos> = Within::exactly(ms(150)),
        heartbeat: Nanos = ms(30) => "single",
        request_timeout: Nanos = ms(300) => "single",
        read_retry: Nanos = ms(60) => "single",
        client_timeout: Nanos = ms(400) => "single",
        wal_segment: Within<Bytes> = Within::exactly(Bytes(64 << 10)),
    }
}

table! {
    /// `[phases]`
    PhasesSpec {
        fault_time: Nanos = ms(8_000) => "single",
        live_within: Nanos = ms(10_000) => "single",
        event_budget: u64 = 1_000_000,
        /// The maximum number of drills in a run.
        drills: u32 = 0,
        /// The share of runs in which a quorum has to be live before all members are there.
        absent: Ppm = Ppm(250_000) => "single",
        /// The share of runs in which the cluster has to come to rest while nobody writes.
        quiet: Ppm = Ppm(500_000) => "single",
        /// The share of runs in which members have to notice that one of them differs.
        altered: Ppm = Ppm(50_000) => "single",
        /// The share of quiet runs in which faults strike again once the cluster is at rest.
        at_rest: Ppm = Ppm(500_000) => "single",
    }
}

table! {
    /// `[snapshots]`
    SnapshotsSpec {
        /// How many applied entries lie between two snapshots.
        every: Within<u32> = Within::new(5, 200),
        /// How many entries before a snapshot stay in the log.
        keep: Within<u32> = Within::new(0, 50),
    }
}

table! {
    /// `[limits]`
    LimitsSpec {
        entries_per_message: Choices<Within<u32>> =
            ranges(|it| it, &[(1, 3), (4, 64), (1_024, 1_024)]),
        bytes_per_message: Choices<Within<Bytes>> =
            ranges(Bytes, &[(1, 64), (100, 4_096), (1 << 20, 1 << 20)]),
        inflight_messages: Choices<Within<u32>> = ranges(|it| it, &[(1, 4), (8, 64), (256, 256)]),
        inflight_bytes: Choices<Within<Bytes>> = ranges(Bytes, &[(1, 4_096), (64 << 20, 64 << 20)]),
        uncommitted_bytes: Choices<Within<Bytes>> =
            ranges(Bytes, &[(1, 150), (100, 2_000), (1 << 30, 1 << 30)]),
        /// The share of runs whose members have different priorities.
        priorities: Ppm = Ppm(300_000) => "single",
    }
}

fn ranges<N: Copy, T: Quantity>(unit: fn(N) -> T, ends: &[(N, N)]) -> Choices<Within<T>> {
    Choices::new(ends.iter().map(|&(min, max)| Within::new(unit(min), unit(max))).collect())
}

/// `[leases]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeasesSpec {
    /// The share of runs with lease reads.
    #[serde(deserialize_with = "single")]
    pub(crate) share: Ppm,
    /// The drift that leases assume, whatever the clocks do. If left out, they assume the clocks'
    /// real drift, and a run whose clocks jump has no lease reads.
    #[serde(default, deserialize_with = "one_share")]
    pub(crate) bound: Option<Ppm>,
}

/// `[quota]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct QuotaSpec {
    /// The share of runs with a quota.
    #[serde(deserialize_with = "single")]
    pub(crate) share: Ppm,
    /// The quota of a member's store, as a multiple of the size of its files.
    pub(crate) files: Within<u32>,
}

fn one_share<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Ppm>, D::Error> {
    single(deserializer).map(Some)
}
