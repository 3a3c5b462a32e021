//! What differs between real machines and between their runs, beside the order of threads.

use std::collections::BTreeSet;

use quorate_world::{Nanos, WorldTime};
use serde::{Deserialize, Serialize};

use crate::listing_order::ListingOrder;

/// The seed that reverses the JDK's order. That swaps each pair, and a shuffle only half of them.
pub const REVERSED_HASH_ORDER: u32 = 0;
/// Where the host has a file for each time zone.
pub const ZONES_DIRECTORY: &str = "/usr/share/zoneinfo";
/// Only so much of a run's work is slow. Four times that is still far from the shortest default
/// timeout of a test framework, which is Mocha's two seconds.
pub const MAX_SLOW_WORK: Nanos = Nanos::from_millis(125);

/// By default nothing varies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Conditions {
    /// A directory keeps the order of its first listing, also in a later branch.
    #[serde(skip_serializing_if = "ListingOrder::is_sorted")]
    pub listing_order: ListingOrder,
    /// Without this, the times of files are exact.
    #[serde(rename = "file_tick_ns", skip_serializing_if = "Option::is_none")]
    pub file_tick: Option<Nanos>,
    /// Only a probe has this, since its run depends on the host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub long_steps: Option<LongSteps>,
    /// Whether the temporary folders are [file systems of their own](crate::temporary_disk).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_temporary_disk: bool,
    /// Without this, they count upwards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub free_ports: Option<FreePorts>,
    /// The name of the machine's time zone, if that is not UTC.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Whether the readings of the real-time clock get numbers. That takes further instructions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub counts_date_readings: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub late_readings: Option<LateReadings>,
    /// For so long all threads stand still before a branch at the plan's time zero.
    #[serde(rename = "wait_ns", skip_serializing_if = "Option::is_none")]
    pub wait: Option<Nanos>,
    /// System calls and instructions take this many times as long as on an ordinary machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub slowdown: Option<u8>,
    /// The seed of the order in which Java's hash collections are iterated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash_order: Option<u32>,
    /// If there is this list, all other iterations keep the JDK's order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash_order_of: Option<BTreeSet<String>>,
    /// Without these, random bytes follow from the seed that also orders the threads.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub random: Option<RandomSeeds>,
    /// Whether a reader can come between the segments of a large write, even on one machine.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub short_reads: bool,
}

/// What follows from a step that really computes for a whole tick of the files' clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LongSteps {
    AreObserved,
    /// That clock ticks too.
    Tick,
}

/// How free ports are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FreePorts {
    pub seed: u32,
    /// Whether a program that takes and releases many in a row soon gets one of them again.
    pub repeats: bool,
}

/// A seed for each use of random bytes, so that an experiment can change one and keep the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RandomSeeds {
    /// For `AT_RANDOM`, which each program gets at its start.
    pub auxiliary: u32,
    /// For the calls of `getrandom` by which Python and Rust seed their hash tables.
    pub hash_keys: u32,
    /// For all else.
    pub numbers: u32,
}

/// Readings of the real-time clock before each of which all threads briefly stand still.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LateReadings {
    /// The number of the run's readings before them.
    pub first: u64,
    pub count: u64,
    /// A reading waits for this time if that is near, and otherwise for the next millisecond.
    #[serde(rename = "until_ns")]
    pub until: WorldTime,
}

impl LateReadings {
    /// Two of Linux's time slices, which any thread may have to wait for.
    pub const MAX_DELAY: Nanos = Nanos::from_millis(8);
}

impl Conditions {
    pub fn is_default(&self) -> bool {
        *self == Conditions::default()
    }
}
