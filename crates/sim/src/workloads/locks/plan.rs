//! The plans of lockers, as entries of a schedule.

use serde::{Deserialize, Serialize};

use crate::engine::{Nanos, NodeId};

/// A client that tries to hold a name, over and over, whatever happens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockerPlan {
    /// When the locker begins.
    #[serde(rename = "begin_at_ns")]
    pub begin_at: Nanos,
    /// The member that the locker asks first; then it asks the next one, and so on.
    pub member: NodeId,
    /// The name that it wants to hold.
    pub name: u32,
    /// The time for which its leases are granted, in seconds.
    pub ttl: u32,
    /// Whether the locker campaigns again with the lease of its last term, as clients with a session
    /// do.
    #[serde(default, skip_serializing_if = "is_false")]
    pub session: bool,
    /// How long the locker waits for an answer while there are faults, before it asks another member;
    /// left out: as long as other clients. A request whose answer it did not wait for may still take
    /// effect, later than all its requests since.
    #[serde(rename = "haste_ns", default, skip_serializing_if = "Option::is_none")]
    pub haste: Option<Nanos>,
    /// The turns of the locker. After the last one it begins again with the first.
    #[serde(rename = "turn")]
    pub turns: Vec<Turn>,
}

/// One turn of a locker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Turn {
    /// The aim of the turn.
    pub wants: Wants,
    /// How long the locker waits for the name, or how long it observes. 0: for as long as it takes.
    #[serde(rename = "patience_ns")]
    pub patience: Nanos,
    /// How many writes the locker does that only the holder may do.
    pub writes: u32,
    /// How long the locker thinks before each write, and before it gives the name back.
    #[serde(rename = "pace_ns")]
    pub pace: Nanos,
    /// How the turn ends.
    pub ends: Ending,
}

/// The aim of a locker's turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Wants {
    /// The lock.
    Lock,
    /// To be elected.
    Lead,
    /// To learn which client is elected.
    Observe,
}

/// How a locker's turn ends. Once the faults are over, all lockers give back the names that they hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// The locker gives the name back.
    Release,
    /// The locker hears and says nothing until its lease is over, and goes on as if it still held the
    /// name.
    Sleep,
    /// The locker dies, and a new client takes its next turn.
    Die,
    /// The locker asks for the name once more with the same lease, as a leader does that campaigns with a
    /// new value. It does its writes again, and then gives the name back.
    AskAgain,
}

fn is_false(value: &bool) -> bool {
    !value
}
