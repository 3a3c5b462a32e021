//! The contents of a scenario file: one struct per table, with the defaults.
//!
//! Parsing checks single values, and `validation` checks that they fit together.
//! The comments on the fields are for users: `schema_tests` makes the reference page of them.

use serde::Deserialize;

use super::auth::AuthSpec;
use super::callers::CallersSpec;
use super::checks::ChecksSpec;
use super::kv::WorkloadSpec;
use super::leases::HoldersSpec;
use super::locks::LockersSpec;
use super::membership::{FalseAlarmsSpec, MembershipSpec, TransfersSpec};
use super::questions::{CostsSpec, RegionsSpec, TargetsSpec};
use super::table_macro::{ms, table};
use super::variations::{
    AimSpec, DelaysSpec, HungDiskSpec, RollbackSpec, StepsSpec, TuningSpec, UpgradesSpec,
};
use super::watches::WatchersSpec;
use crate::engine::nemesis::{
    ClocksSpec, DiskSpec, FaultsSpec, Nemesis, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use crate::engine::quantity::{Bytes, Choices, Ppm, Quantity, Within, single};
use crate::engine::{Count, Nanos};
use crate::schedule::{MessageKind, Moment};

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Spec {
    /// What the scenario tests, in one sentence.
    pub(crate) about: String,
    /// The coverage points and kinds of faults that a [campaign](../guides/campaigns.md) has to
    /// reach. List what the scenario was written for, so that you notice if it stops testing that.
    /// `quorate sim --verbose` prints the names that a campaign has reached.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<String>"))]
    pub(crate) must_reach: Vec<Reachable>,
    /// The scenario's share of a campaign of several, in proportion to their weights. It counts with
    /// `--runs` and `--for`, and not with `--runs-per-scenario`.
    #[serde(default = "default_weight")]
    pub(crate) weight: u32,
    /// [Leaves checks out](../guides/change-the-protocol.md). The history, liveness and panics are
    /// always judged. A scenario that leaves any out has no `must_reach`.
    #[serde(default)]
    pub(crate) checks: ChecksSpec,
    /// The size of the cluster, and the timeouts of its members and clients.
    #[serde(default)]
    pub(crate) cluster: ClusterSpec,
    /// The [phases of a run](../internals/simulator.md): first faults are injected, and then the
    /// cluster has to recover.
    #[serde(default)]
    pub(crate) phases: PhasesSpec,
    /// Makes most runs short. They keep the number of faults, which are then denser, and catch most
    /// bugs in a fraction of the time. Their `floors` are lower.
    pub(crate) short: Option<ShortSpec>,
    /// The least work that a run has to do. A run below any of these floors is vacuous. Set
    /// them so that you notice if the faults keep the cluster from doing anything.
    #[serde(default)]
    pub(crate) floors: crate::schedule::Floors,
    /// What the key-value clients do.
    #[serde(default)]
    pub(crate) workload: WorkloadSpec,
    /// How the network behaves between faults.
    #[serde(default)]
    pub(crate) network: NetworkSpec,
    /// How fast the disks are between faults.
    #[serde(default)]
    pub(crate) disk: DiskSpec,
    /// Places the members in regions. A client is beside the member that it asks.
    pub(crate) regions: Option<RegionsSpec>,
    /// Lets messages and writes take time by their number and their size. Without this table a
    /// leader serves six followers as quickly as two. With it, no disk is replaced, since a message
    /// for the old one could come at any time.
    pub(crate) costs: Option<CostsSpec>,
    /// How wrong the members' clocks are between faults.
    #[serde(default)]
    pub(crate) clocks: ClocksSpec,
    /// Limits the work that a member does in one step. A small store then splits its work into many
    /// steps, as a large one does in a real cluster.
    #[serde(default)]
    pub(crate) steps: StepsSpec,
    /// Varies the members' buffers, caches and queues, so that any of them may fill first.
    #[serde(default)]
    pub(crate) tuning: TuningSpec,
    /// Adds an operator who changes the cluster's membership. New members come from
    /// `cluster.spares`.
    pub(crate) membership: Option<MembershipSpec>,
    /// Adds an operator who transfers the leadership.
    pub(crate) transfers: Option<TransfersSpec>,
    /// Adds an operator who raises the alarm CORRUPT although nothing is corrupt.
    pub(crate) false_alarms: Option<FalseAlarmsSpec>,
    /// Makes snapshots frequent. Without this table they are as rare as in etcd, and most runs have
    /// none.
    pub(crate) snapshots: Option<SnapshotsSpec>,
    /// Varies a leader's flow-control limits, from tiny to realistic, so that a small workload
    /// reaches them. Without this table they are those of a real cluster.
    pub(crate) limits: Option<LimitsSpec>,
    /// Adds clients that watch keys.
    pub(crate) watchers: Option<WatchersSpec>,
    /// Adds clients that take locks and stand in elections.
    pub(crate) lockers: Option<LockersSpec>,
    /// Adds clients that ask members for their status, backups, tokens and long answers, also just
    /// after a start.
    pub(crate) callers: Option<CallersSpec>,
    /// Lets leaders answer reads without asking a quorum while their leader lease lasts. For the
    /// leases of etcd's API, see `holders`.
    pub(crate) leases: Option<LeasesSpec>,
    /// Adds users, roles and permissions, and an administrator who changes them. Without this
    /// table, every client may do everything.
    pub(crate) auth: Option<AuthSpec>,
    /// Adds clients that obtain leases and keep them alive.
    pub(crate) holders: Option<HoldersSpec>,
    /// Limits the size of each member's store, so that it fills up.
    pub(crate) quota: Option<QuotaSpec>,
    /// The faults to inject, with one table for each kind. Beyond these, the end of a run can stop
    /// members, cut the power, and damage logs and stores. To get only your own faults, set
    /// `phases.absent`, `phases.altered` and `phases.at_rest` to `"0%"`.
    ///
    /// A member whose disk fails stops, and is restarted 100 ms later. Outside the runs of
    /// `phases.unlimited_damage`, bit rot and misdirected writes are injected only if
    /// [the other members can repair the damage](../internals/simulator.md#the-fault-model).
    #[serde(default)]
    pub(crate) faults: FaultsSpec,
    /// Aims the faults of a kind at the leader or at a follower. Each waits from its time on for the
    /// next step of such a member.
    #[serde(default)]
    pub(crate) targets: TargetsSpec,
    /// Delays [the parts of each member's disk](../internals/simulator.md#slow-disks), and its
    /// background work, while faults are injected.
    pub(crate) delays: Option<DelaysSpec>,
    /// Lets one member's disk hang when the other faults end, if the others are a quorum. They have
    /// to recover beside it. A summary counts that not among the faults, but among the coverage
    /// points, as `leaders-disk-hung` if it hits the leader.
    pub(crate) hung_disk: Option<HungDiskSpec>,
    /// [Ends the faults early](../internals/simulator.md#aimed-endings), when a member is in a rare
    /// pair of states. Its disk then hangs in the runs of `hung_disk.share`. In the other runs of
    /// `phases.absent`, it stays down or half connected.
    pub(crate) aim: Option<AimSpec>,
    /// Ends some runs with followers that [start from old copies](../internals/simulator.md#old-files)
    /// of their disks, or from empty ones. No committed entry may be lost.
    pub(crate) rollback: Option<RollbackSpec>,
    /// Lets members restart from [files as an earlier release left them](../internals/simulator.md#old-files).
    pub(crate) upgrades: Option<UpgradesSpec>,
    /// Makes some faults wait for a trigger point, and injects them into the member that reaches
    /// it. Use it to hit windows that are too short for random timing.
    pub(crate) triggers: Option<TriggersSpec>,
    /// Adds [holds](../internals/simulator.md#holds), which keep a member in a transient state, so
    /// that requests and faults are likelier to meet it there.
    pub(crate) holds: Option<HoldsSpec>,
    /// Enables only a random subset of the kinds of faults, and of most optional tables, in each
    /// run. Use it in a broad scenario, where one feature can mask the bugs of another.
    pub(crate) swarm: Option<SwarmSpec>,
    /// Lets some runs draw their length, density of faults and speeds over several orders of
    /// magnitude. Short, dense runs make it likelier that faults overlap. With this table, faults
    /// may also come in series that hit one member again and again.
    pub(crate) worlds: Option<WorldsSpec>,
}

/// Leaves room for lighter scenarios.
fn default_weight() -> u32 {
    10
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
pub(super) const MARKS: &[&str] = &[
    "absent-needed",
    "aim-met",
    "answer-refused-by-budget",
    "backup-served",
    "call-given-up",
    "client-evicted",
    "lock-call-failed-over",
    "lock-served",
    "login-refused-by-budget",
    "login-served",
    "refused-as-not-caught-up",
    "starting-member-called",
    "status-served",
    "started-from-earlier-release",
    "started-from-empty-disk",
    "started-from-old-copy",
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
    "last-copy-left",
    "leader-removed",
    "learner-promoted",
    "deleted-in-steps",
    "entry-waited-for-read",
    "range-waited-for-read",
    "watch-waited-for-read",
    "log-overtook-store",
    "lease-ended",
    "lease-found-gone",
    "lease-read",
    "lease-renewed",
    "lease-renewed-at-follower",
    "linearizable-read",
    "linearizable-read-at-follower",
    "leader-observed",
    "live-beside-outsiders",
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
    "log-pieced-together",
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
    "removed-member-stopped",
    "renewal-streamed",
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
    "budgets-drill:evicted",
    "calls-drill:waited-for-leader",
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
    "leases-drill:thousands-survived",
    "locks-drill:cleaned-up",
    "maintenance-drill:alarm-lost",
    "maintenance-drill:comparison-timed-out",
    "maintenance-drill:handover",
    "maintenance-drill:hash-overtaken",
    "maintenance-drill:laggard-leads",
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

impl Reachable {
    pub(super) fn names() -> impl Iterator<Item = &'static str> + Clone {
        let counts = Count::ALL.iter().filter(|count| count.is_fault() && !count.is_of_programs());
        MARKS.iter().copied().chain(counts.map(|count| count.name()))
    }
}

impl<'de> Deserialize<'de> for Reachable {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Reachable, D::Error> {
        let name = String::deserialize(deserializer)?;
        let known = Reachable::names();
        if let Some(name) = quorate_base::spelling::meant(&name, known.clone()) {
            return Ok(Reachable(name.to_owned()));
        }
        let hint = match quorate_base::spelling::closest(&name, known.clone()) {
            Some(close) => format!("did you mean '{close}'?"),
            None => format!("known are {}", known.collect::<Vec<_>>().join(", ")),
        };
        let what = format!("there is no coverage point or count '{name}'");
        Err(quorate_engine::document::refusal(quorate_base::Error::with_remedy(what, hint)))
    }
}

table! {
    /// `[holds]`
    HoldsSpec {
        /// The share of runs with holds.
        ///
        /// Default: `"75%"`.
        share: Ppm = Ppm(750_000) => "single",
    }
}

table! {
    /// `[cluster]`
    ClusterSpec {
        /// The number of members at the start, from 1 to 9.
        ///
        /// Default: `5`.
        members: Choices<u32> = Choices::new(vec![5]),
        /// The number of extra nodes that can join the cluster. Set it together with `membership`.
        ///
        /// Default: `0`.
        spares: Choices<u32> = Choices::new(vec![0]),
        /// The number of key-value clients.
        ///
        /// Default: `5`.
        clients: Within<u32> = Within::exactly(5),
        /// How long a follower waits for its leader before it may start an election. It has to be
        /// at least twice `heartbeat`.
        ///
        /// Default: `"150ms"`.
        election_timeout: Within<Nanos> = Within::exactly(ms(150)),
        /// The time between a leader's heartbeats, at least 1 ms.
        ///
        /// Default: `"30ms"`.
        heartbeat: Nanos = ms(30) => "single",
        /// How long a member works on a request before it gives up.
        ///
        /// Default: `"300ms"`.
        request_timeout: Nanos = ms(300) => "single",
        /// How long a member waits for a read index before it asks again.
        ///
        /// Default: `"60ms"`.
        read_retry: Nanos = ms(60) => "single",
        /// How long a client waits for an answer before it gives up.
        ///
        /// Default: `"400ms"`.
        client_timeout: Nanos = ms(400) => "single",
        /// The size of a log file. The sizes of the other files follow from it. Lower it to make
        /// members start new files more often.
        ///
        /// Default: `"64KiB"`.
        wal_segment: Within<Bytes> = Within::exactly(Bytes(64 << 10)),
    }
}

table! {
    /// `[phases]`
    PhasesSpec {
        /// How long faults are injected, up to an hour.
        ///
        /// Default: `"8s"`.
        fault_time: Nanos = ms(8_000) => "single",
        /// How long the cluster may take to recover, up to an hour.
        ///
        /// Default: `"10s"`.
        live_within: Nanos = ms(10_000) => "single",
        /// The number of steps after which a run fails as a runaway run. Raise it for long runs or
        /// large clusters.
        event_budget: u64 = 1_000_000,
        /// How many [drills](../internals/simulator.md#drills) of a single component a run has,
        /// and at most how many drills of recovery. Drills reach states that a whole cluster rarely
        /// does.
        drills: u32 = 0,
        /// The component that the drills are of, such as `"wal"`. If left out, the components take
        /// turns from seed to seed.
        component: Option<String> = None,
        /// The share of runs in which some members stay down or half connected at first after the
        /// faults, so that a quorum has to recover without them.
        ///
        /// Default: `"25%"`.
        absent: Ppm = Ppm(250_000) => "single",
        /// The share of `absent` members that are half connected, and not down.
        ///
        /// Default: `"60%"`.
        half_connected: Ppm = Ppm(600_000) => "single",
        /// The share of runs in which faults may damage the disks of any number of members.
        ///
        /// Default: `"40%"`.
        unlimited_damage: Ppm = Ppm(400_000) => "single",
        /// The share of runs in which removed members stop, as servers do. In the others they keep
        /// sending.
        ///
        /// Default: `"50%"`.
        removed_members_stop: Ppm = Ppm(500_000) => "single",
        /// The share of runs in which the cluster has to come to rest while no client writes. This
        /// finds a stuck member that the next write would have freed.
        ///
        /// Default: `"50%"`.
        quiet: Ppm = Ppm(500_000) => "single",
        /// The share of runs in which a follower's store is altered at the end. The cluster has to
        /// notice that.
        ///
        /// Default: `"5%"`.
        altered: Ppm = Ppm(50_000) => "single",
        /// The share of `quiet` runs in which faults are injected again once the cluster is at
        /// rest.
        ///
        /// Default: `"50%"`.
        at_rest: Ppm = Ppm(500_000) => "single",
        /// The share of `at_rest` runs in which all members lose power, and each log gets holes. One
        /// log is spared unless the run has `unlimited_damage`.
        ///
        /// Default: `"10%"`.
        holes: Ppm = Ppm(100_000) => "single",
    }
}

table! {
    /// `[short]`
    ShortSpec {
        /// The share of runs that are short.
        ///
        /// Default: `"95%"`.
        share: Ppm = Ppm(950_000) => "single",
        /// How long faults are injected in a short run, unless `phases.fault_time` is less.
        ///
        /// Default: `"2s"`.
        fault_time: Nanos = ms(2_000) => "single",
    }
}

table! {
    /// `[snapshots]`
    SnapshotsSpec {
        /// How many entries a member applies between two snapshots.
        ///
        /// Default: `"5..200"`.
        every: Within<u32> = Within::new(5, 200),
        /// How many entries before a snapshot stay in the log. With fewer, a follower that lags
        /// needs a snapshot sooner.
        ///
        /// Default: `"0..50"`.
        keep: Within<u32> = Within::new(0, 50),
    }
}

table! {
    /// `[limits]`
    LimitsSpec {
        /// The largest number of entries in one message to a follower.
        ///
        /// Default: `["1..3", "4..64", 1024]`.
        entries_per_message: Choices<Within<u32>> =
            ranges(|it| it, &[(1, 3), (4, 64), (1_024, 1_024)]),
        /// The limit on the size of the entries in one message to a follower.
        ///
        /// Default: `["1B..64B", "100B..4KiB", "1MiB"]`.
        bytes_per_message: Choices<Within<Bytes>> =
            ranges(Bytes, &[(1, 64), (100, 4_096), (1 << 20, 1 << 20)]),
        /// The largest number of unacknowledged messages to one follower. Each answer to a heartbeat
        /// lets one more through, since they may all be lost.
        ///
        /// Default: `["1..4", "8..64", 256]`.
        inflight_messages: Choices<Within<u32>> = ranges(|it| it, &[(1, 4), (8, 64), (256, 256)]),
        /// The limit on the size of unacknowledged entries to one follower. Each answer to a heartbeat
        /// lets one more message through.
        ///
        /// Default: `["1B..4KiB", "64MiB"]`.
        inflight_bytes: Choices<Within<Bytes>> = ranges(Bytes, &[(1, 4_096), (64 << 20, 64 << 20)]),
        /// The size of uncommitted entries beyond which a leader refuses proposals.
        ///
        /// Default: `["1B..150B", "100B..2000B", "1GiB"]`.
        uncommitted_bytes: Choices<Within<Bytes>> =
            ranges(Bytes, &[(1, 150), (100, 2_000), (1 << 30, 1 << 30)]),
        /// The share of runs whose members have different priorities in elections.
        ///
        /// Default: `"30%"`.
        priorities: Ppm = Ppm(300_000) => "single",
    }
}

fn ranges<N: Copy, T: Quantity>(unit: fn(N) -> T, ends: &[(N, N)]) -> Choices<Within<T>> {
    Choices::new(ends.iter().map(|&(min, max)| Within::new(unit(min), unit(max))).collect())
}

/// `[leases]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct LeasesSpec {
    /// The share of runs with lease reads.
    #[serde(deserialize_with = "single")]
    pub(crate) share: Ppm,
    /// The clock drift that members assume, whatever their clocks really do. Set it too low to see
    /// what lease reads risk.
    ///
    /// Default: the run's real drift, and a run whose clocks jump has no lease reads.
    #[serde(default, deserialize_with = "one_share")]
    pub(crate) bound: Option<Ppm>,
}

/// `[quota]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct QuotaSpec {
    /// The share of runs with a quota.
    #[serde(deserialize_with = "single")]
    pub(crate) share: Ppm,
    /// The quota, as a multiple of the size of one of the store's files.
    pub(crate) files: Within<u32>,
}

fn one_share<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Ppm>, D::Error> {
    single(deserializer).map(Some)
}
