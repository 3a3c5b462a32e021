//! The tables `[membership]`, `[transfers]` and `[false_alarms]` of a scenario.

use serde::Deserialize;

use crate::engine::Nanos;
use crate::engine::quantity::{Choices, Ppm, Within, single};
use crate::schedule::syntax::named_enum;

named_enum! {
    /// A sequence of membership changes with one aim; scenario files call it a project.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    #[cfg_attr(test, derive(schemars::JsonSchema))]
    #[serde(rename_all = "kebab-case")]
    pub(crate) enum Reconfiguration {
        /// Adds a voter, either directly or first as a learner.
        Grow => "grow",
        /// Removes a voter.
        Shrink => "shrink",
        /// Replaces one voter.
        ReplaceOne => "replace-one",
        /// Replaces a majority of the voters, one at a time.
        ReplaceMajority => "replace-majority",
        /// Replaces a majority of the voters in one joint change.
        ReplaceMajorityAtOnce => "replace-majority-at-once",
        /// Enters a joint configuration that lasts until the operator leaves it.
        ExplicitJoint => "explicit-joint",
        /// Turns a voter into a learner, and back.
        DemotePromote => "demote-promote",
        /// Makes a voter the leader, and removes it.
        RemoveLeader => "remove-leader",
        /// A voter leaves and returns with its old disk.
        Rejoin => "rejoin",
        /// A voter leaves and returns on another machine, with an empty disk.
        ReplaceDisk => "replace-disk",
    }
}

/// `[membership]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct MembershipSpec {
    /// The number of reconfigurations in a run.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub(crate) count: Within<u32>,
    /// The reconfigurations to choose from.
    ///
    /// Default: all of them.
    #[serde(default = "all_projects")]
    pub(crate) projects: Choices<Reconfiguration>,
    /// The time between the steps of a reconfiguration.
    ///
    /// Default: `"0s..400ms"`.
    #[serde(default = "short_gap")]
    pub(crate) gap: Within<Nanos>,
    /// The share of the projects `shrink` that may leave fewer than three voters. The others add one
    /// instead.
    ///
    /// Default: `"10%"`.
    #[serde(default = "seldom", deserialize_with = "single")]
    pub(crate) below_three: Ppm,
}

fn seldom() -> Ppm {
    Ppm(100_000)
}

fn all_projects() -> Choices<Reconfiguration> {
    Choices::new(Reconfiguration::ALL.into())
}

fn short_gap() -> Within<Nanos> {
    Within::new(Nanos::ZERO, Nanos::from_millis(400))
}

/// `[transfers]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct TransfersSpec {
    /// How many bursts of transfers a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub(crate) count: Within<u32>,
    /// How many transfers follow each other in one burst.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub(crate) burst: Within<u32>,
}

fn few() -> Within<u32> {
    Within::new(1, 3)
}

/// `[false_alarms]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct FalseAlarmsSpec {
    /// How often the alarm CORRUPT is raised in a run.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    pub(crate) count: Within<u32>,
}
