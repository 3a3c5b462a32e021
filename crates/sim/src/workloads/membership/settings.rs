//! The tables `[membership]`, `[transfers]` and `[false_alarms]` of a scenario.

use serde::Deserialize;

use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::engine::nemesis::MAX_DRIFT;
use crate::engine::quantity::{Bytes, Choices, Ppm, Within, single};
use crate::scenario::spec::Spec;

/// No swarm needs more nodes than these.
const MAX_MEMBER_NODES: u32 = 15;
/// A run has no time for more changes than these.
const MAX_CHANGES: u32 = 100;

/// A sequence of membership changes with one aim; scenario files call it a project.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reconfiguration {
    /// One more voter: at once, or first as a learner.
    Grow,
    /// One voter less.
    Shrink,
    /// Replaces one voter.
    ReplaceOne,
    /// Replaces a majority of the voters, one at a time.
    ReplaceMajority,
    /// Replaces a majority of the voters in one joint change.
    ReplaceMajorityAtOnce,
    /// A joint configuration that lasts until the operator leaves it.
    ExplicitJoint,
    /// A voter that becomes a learner for a while.
    DemotePromote,
    /// A voter is made the leader, and removed.
    RemoveLeader,
    /// A voter leaves and returns with its old disk.
    Rejoin,
    /// A voter leaves and returns on another machine, with an empty disk.
    ReplaceDisk,
}

/// `[membership]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MembershipSpec {
    /// The number of reconfigurations in a run.
    pub(crate) count: Within<u32>,
    /// The reconfigurations to choose from.
    #[serde(default = "all_projects")]
    pub(crate) projects: Choices<Reconfiguration>,
    /// The time between the steps of a reconfiguration.
    #[serde(default = "short_gap")]
    pub(crate) gap: Within<Nanos>,
}

fn all_projects() -> Choices<Reconfiguration> {
    use Reconfiguration::{
        DemotePromote, ExplicitJoint, Grow, Rejoin, RemoveLeader, ReplaceDisk, ReplaceMajority,
        ReplaceMajorityAtOnce, ReplaceOne, Shrink,
    };
    Choices::new(vec![
        Grow,
        Shrink,
        ReplaceOne,
        ReplaceMajority,
        ReplaceMajorityAtOnce,
        ExplicitJoint,
        DemotePromote,
        RemoveLeader,
        Rejoin,
        ReplaceDisk,
    ])
}

fn short_gap() -> Within<Nanos> {
    Within::new(Nanos::ZERO, Nanos::from_millis(400))
}

/// `[transfers]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TransfersSpec {
    /// How often leadership is handed over in a run.
    pub(crate) count: Within<u32>,
    /// How often leadership is handed over in quick succession each time.
    #[serde(default = "once_or_more")]
    pub(crate) burst: Within<u32>,
}

fn once_or_more() -> Within<u32> {
    Within::new(1, 3)
}

/// `[false_alarms]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FalseAlarmsSpec {
    /// How often the alarm CORRUPT is raised in a run.
    pub(crate) count: Within<u32>,
}

/// `[snapshots]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct SnapshotsSpec {
    /// How many applied entries lie between two snapshots.
    pub(crate) every: Within<u32>,
    /// How many entries before a snapshot stay in the log.
    pub(crate) keep: Within<u32>,
}

impl Default for SnapshotsSpec {
    fn default() -> SnapshotsSpec {
        SnapshotsSpec { every: Within::new(5, 200), keep: Within::new(0, 50) }
    }
}

/// `[limits]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LimitsSpec {
    pub(crate) entries_per_message: Choices<Within<u32>>,
    pub(crate) bytes_per_message: Choices<Within<Bytes>>,
    pub(crate) inflight_messages: Choices<Within<u32>>,
    pub(crate) inflight_bytes: Choices<Within<Bytes>>,
    pub(crate) uncommitted_bytes: Choices<Within<Bytes>>,
    /// The share of runs whose members have different priorities.
    #[serde(deserialize_with = "single")]
    pub(crate) priorities: Ppm,
}

impl Default for LimitsSpec {
    fn default() -> LimitsSpec {
        let counts = |ranges: &[(u32, u32)]| {
            Choices::new(ranges.iter().map(|range| Within::new(range.0, range.1)).collect())
        };
        let bytes = |ranges: &[(u64, u64)]| {
            let within = |range: &(u64, u64)| Within::new(Bytes(range.0), Bytes(range.1));
            Choices::new(ranges.iter().map(within).collect())
        };
        LimitsSpec {
            entries_per_message: counts(&[(1, 3), (4, 64), (1_024, 1_024)]),
            bytes_per_message: bytes(&[(1, 64), (100, 4_096), (1 << 20, 1 << 20)]),
            inflight_messages: counts(&[(1, 4), (8, 64), (256, 256)]),
            inflight_bytes: bytes(&[(1, 4_096), (64 << 20, 64 << 20)]),
            uncommitted_bytes: bytes(&[(1, 150), (100, 2_000), (1 << 30, 1 << 30)]),
            priorities: Ppm(300_000),
        }
    }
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

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let most_members = spec.cluster.members.all().iter().max().copied().unwrap_or(0);
    let most_spares = spec.cluster.spares.all().iter().max().copied().unwrap_or(0);
    if most_members + most_spares > MAX_MEMBER_NODES {
        return mismatch(
            "cluster.spares",
            &["cluster.members"],
            format!("{most_members} members and {most_spares} spares are too many nodes"),
            format!("give at most {MAX_MEMBER_NODES} together"),
        );
    }
    let counts = [
        ("membership.count", spec.membership.as_ref().map(|membership| membership.count)),
        ("transfers.count", spec.transfers.as_ref().map(|transfers| transfers.count)),
        ("false_alarms.count", spec.false_alarms.as_ref().map(|alarms| alarms.count)),
        ("transfers.burst", spec.transfers.as_ref().map(|transfers| transfers.burst)),
    ];
    for (path, count) in counts {
        if count.is_some_and(|count| count.most > MAX_CHANGES) {
            return misfit(
                path,
                "no run has time for so many",
                format!("give at most {MAX_CHANGES}"),
            );
        }
    }
    let longest_gap = Nanos::from_secs(60);
    if spec.membership.as_ref().is_some_and(|membership| membership.gap.most > longest_gap) {
        return misfit("membership.gap", "no run lasts that long", "give at most 60s");
    }
    if spec.snapshots.as_ref().is_some_and(|snapshots| snapshots.every.least == 0) {
        return misfit("snapshots.every", "a snapshot after no entry at all", "give at least 1");
    }
    if spec.quota.as_ref().is_some_and(|quota| quota.files.least < 2) {
        return misfit("quota.files", "no store gets along with so little", "give at least 2");
    }
    if let Some(limits) = &spec.limits {
        for (name, choices) in [
            ("entries_per_message", &limits.entries_per_message),
            ("inflight_messages", &limits.inflight_messages),
        ] {
            if choices.all().iter().any(|within| within.least == 0) {
                return misfit(
                    &format!("limits.{name}"),
                    "a limit of 0 lets nothing through",
                    "give at least 1",
                );
            }
        }
    }
    match &spec.leases {
        Some(leases) if leases.bound.is_some_and(|bound| bound > MAX_DRIFT) => {
            misfit("leases.bound", "no clock drifts by so much", "give at most 50%")
        }
        _ => Ok(()),
    }
}
