//! The faults of a [`Cluster`](crate::Cluster).
//!
//! By default each run gets another mixture of all kinds, which is the best place to start.
//! [`without`](crate::Cluster::without) takes a [`Kind`] out of it. To aim at one situation, list the
//! faults yourself, and the runs get no others:
//!
//! ```
//! use std::time::Duration;
//!
//! use quorate_harness::Cluster;
//! use quorate_harness::faults::{Event, Kind, Partition, PowerLoss, Shape, Triggered, Victims};
//!
//! let seconds = Duration::from_secs;
//! let cluster = Cluster::new()
//!     .fault(Partition::new().shapes([Shape::One]).lasting(seconds(1)..=seconds(4)))
//!     .fault(PowerLoss::new().victims(Victims::All).count(1))
//!     .fault(Triggered::new(Kind::Crash, Event::Output("became leader")).occurrence(1..=3));
//! ```
//!
//! Faults are temporary: quorate restarts whatever it has stopped. After the last one, the cluster has
//! to recover.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::{Value, json};

/// What [`Cluster::fault`](crate::Cluster::fault) takes. Each builder of this module converts to it.
#[derive(Clone, Debug)]
pub struct Fault {
    /// `None` for one that is triggered, which has its kind among its fields.
    pub(crate) kind: Option<Kind>,
    pub(crate) fields: BTreeMap<&'static str, Value>,
}

/// A value, or a range with both ends from which quorate draws one each time.
///
/// You never name this type: write `2` or `1..=3`.
#[derive(Clone, Debug)]
pub struct Between<T>(RangeInclusive<T>);

impl<T: Copy> From<T> for Between<T> {
    fn from(value: T) -> Between<T> {
        Between(value..=value)
    }
}

impl<T> From<RangeInclusive<T>> for Between<T> {
    fn from(range: RangeInclusive<T>) -> Between<T> {
        Between(range)
    }
}

fn numbers(numbers: impl Into<Between<u32>>) -> Value {
    let Between(range) = numbers.into();
    format!("{}..{}", range.start(), range.end()).into()
}

fn percents(percents: impl Into<Between<u32>>) -> Value {
    let Between(range) = percents.into();
    format!("{}%..{}%", range.start(), range.end()).into()
}

fn durations(durations: impl Into<Between<Duration>>) -> Value {
    let Between(range) = durations.into();
    format!("{}..{}", duration_text(*range.start()), duration_text(*range.end())).into()
}

pub(crate) fn duration_text(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    let units = [("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000)];
    let (unit, size) =
        units.into_iter().find(|(_, size)| nanos.is_multiple_of(*size)).unwrap_or(("ns", 1));
    format!("{}{unit}", nanos / size)
}

/// Declares the kinds, and a builder for each with the methods that it lists.
macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident $key:literal [$($method:ident)*])*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Kind {
            $($(#[$doc])* $name,)*
            /// A thread is held back between two instructions. Threads stall under any list of
            /// faults, unless this kind is left out.
            Stall,
        }

        impl Kind {
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Kind::$name => $key,)*
                    Kind::Stall => "stall",
                }
            }
        }

        $(
            $(#[$doc])*
            #[derive(Clone, Debug, Default)]
            #[must_use]
            pub struct $name(BTreeMap<&'static str, Value>);

            impl $name {
                /// One to three of these faults in each run.
                pub fn new() -> Self {
                    Self::default()
                }

                method!(count);
                $(method!($method);)*
            }

            impl From<$name> for Fault {
                fn from(fault: $name) -> Fault {
                    Fault { kind: Some(Kind::$name), fields: fault.0 }
                }
            }
        )*
    };
}

macro_rules! method {
    ($(#[$doc:meta])+ $name:ident($type:ty) => $field:literal, $encode:expr) => {
        $(#[$doc])+
        pub fn $name(mut self, $name: $type) -> Self {
            self.0.insert($field, $encode($name));
            self
        }
    };
    (count) => { method! {
        /// How many of these faults a run has.
        count(impl Into<Between<u32>>) => "count", numbers
    }};
    (lasting) => { method! {
        /// How long each fault lasts.
        lasting(impl Into<Between<Duration>>) => "lasts", durations
    }};
    (down) => { method! {
        /// How long each node stays down.
        down(impl Into<Between<Duration>>) => "down", durations
    }};
    (times) => { method! {
        /// How many times in a row the node goes down, which interrupts its own recovery.
        times(impl Into<Between<u32>>) => "times", numbers
    }};
    (victims) => { method! {
        /// How many nodes each fault affects. The default is one.
        victims(Victims) => "victims", Victims::to_value
    }};
    (shapes) => { method! {
        /// The ways to divide the nodes, of which each fault takes one. The default is all.
        shapes(impl IntoIterator<Item = Shape>) => "shapes", Shape::list
    }};
    (extra) => { method! {
        /// The latency that is added to each packet.
        extra(impl Into<Between<Duration>>) => "extra", durations
    }};
    (loss_percent) => { method! {
        /// The share of packets that are lost.
        loss_percent(impl Into<Between<u32>>) => "loss", percents
    }};
    (duplicate_percent) => { method! {
        /// The share of packets that arrive twice.
        duplicate_percent(impl Into<Between<u32>>) => "duplicate", percents
    }};
    (reorder_percent) => { method! {
        /// The share of packets that later ones can overtake.
        reorder_percent(impl Into<Between<u32>>) => "reorder", percents
    }};
    (by) => { method! {
        /// How far the clock jumps, in either direction.
        by(impl Into<Between<Duration>>) => "by", durations
    }};
    (drift_percent) => { method! {
        /// How much faster or slower the clock runs.
        drift_percent(impl Into<Between<u32>>) => "drift", percents
    }};
    (factor) => { method! {
        /// How many times as long the disk takes.
        factor(impl Into<Between<u32>>) => "factor", numbers
    }};
}

kinds! {
    /// A node is killed, and started again later. What it has written survives, synced or not.
    Crash "crash" [down times victims]
    /// A node's machine stops, and its disk may lose what was not synced.
    PowerLoss "power_loss" [down times victims]
    /// A node gets SIGTERM, and is started again later.
    Restart "restart" [down]
    /// A node freezes while its clock keeps running.
    Pause "pause" [lasting victims]
    /// Some machines cannot reach each other.
    Partition "partition" [lasting shapes]
    /// Packets are lost in one direction.
    OneWay "one_way" [lasting]
    /// The packets on one link are delayed.
    SlowLink "slow_link" [lasting extra]
    /// The whole network loses, duplicates or reorders packets. Over TCP that only causes delays.
    Noise "noise" [lasting loss_percent duplicate_percent reorder_percent]
    /// All connections of a node are reset.
    Reset "reset" []
    /// A connection is reset just before a request arrives.
    LostRequest "lost_request" []
    /// A connection is reset just before an answer arrives.
    LostAnswer "lost_answer" []
    /// An answer is delayed.
    LateAnswer "late_answer" [lasting]
    /// A node's wall clock is set forward or back.
    ClockJump "clock_jump" [by]
    /// A node's clock runs at the wrong speed.
    ClockDrift "clock_drift" [lasting drift_percent]
    /// A node's disk is slow.
    SlowDisk "slow_disk" [lasting factor]
    /// A node's disk has no space.
    DiskFull "disk_full" [lasting victims]
    /// One of a node's next writes fails.
    WriteError "write_error" []
    /// A node's next sync fails, and loses part of the data.
    SyncError "sync_error" []
}

/// How many nodes a fault affects at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Victims {
    /// One node.
    One,
    /// Fewer than half of the nodes, but at least one.
    Minority,
    /// More than half of the nodes.
    Majority,
    /// All nodes.
    All,
}

impl Victims {
    fn to_value(self) -> Value {
        json!(match self {
            Victims::One => "one",
            Victims::Minority => "minority",
            Victims::Majority => "majority",
            Victims::All => "all",
        })
    }
}

/// How a [`Partition`] divides the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Shape {
    /// One node is cut off from all others.
    One,
    /// Fewer than half of the nodes are cut off from the rest.
    Minority,
    /// Each node lands on one of two sides at random.
    Halves,
    /// Every node is cut off from every other.
    All,
    /// Two nodes cannot reach each other, but both reach the rest.
    Pair,
    /// There are two sides, and one node that reaches both.
    Bridge,
    /// Each node reaches only its two neighbours.
    Ring,
}

impl Shape {
    fn list(shapes: impl IntoIterator<Item = Shape>) -> Value {
        Value::from_iter(shapes.into_iter().map(|shape| match shape {
            Shape::One => "one",
            Shape::Minority => "minority",
            Shape::Halves => "halves",
            Shape::All => "all",
            Shape::Pair => "pair",
            Shape::Bridge => "bridge",
            Shape::Ring => "ring",
        }))
    }
}

/// A fault that waits for an event, and is injected into the node that gets there. It hits windows
/// that a fault at a random time would miss.
///
/// The test fails if the event happens in no run.
#[derive(Clone, Debug)]
#[must_use]
pub struct Triggered(BTreeMap<&'static str, Value>);

impl Triggered {
    /// Injects a crash, a power loss, a pause or a fault of the disk just after an event.
    pub fn new(kind: Kind, after: Event<'_>) -> Triggered {
        Triggered(BTreeMap::from([("fault", kind.name().into()), ("on", after.name().into())]))
    }

    method! {
        /// Which occurrence of the event counts, from 1. With a range, the runs try different ones.
        occurrence(impl Into<Between<u32>>) => "times", numbers
    }

    method! {
        /// Counts only the files whose path ends like this, such as `"wal/*.log"`.
        path(&str) => "path", Value::from
    }

    method!(lasting);
}

impl From<Triggered> for Fault {
    fn from(fault: Triggered) -> Fault {
        Fault { kind: None, fields: fault.0 }
    }
}

/// What a [`Triggered`] fault waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A node creates a file.
    Create,
    /// A node writes to a file.
    Write,
    /// A node renames a file.
    Rename,
    /// A node removes a file.
    Remove,
    /// A sync has begun.
    Sync,
    /// A sync has finished, but its caller has not continued yet.
    Synced,
    /// A node sends bytes on the network.
    Send,
    /// A node reads bytes from the network.
    Receive,
    /// A node prints a line that matches this regular expression.
    Output(&'a str),
}

impl Event<'_> {
    fn name(self) -> String {
        let name = match self {
            Event::Create => "create",
            Event::Write => "write",
            Event::Rename => "rename",
            Event::Remove => "remove",
            Event::Sync => "sync",
            Event::Synced => "synced",
            Event::Send => "send",
            Event::Receive => "receive",
            Event::Output(pattern) => return format!("output:{pattern}"),
        };
        name.to_owned()
    }
}
