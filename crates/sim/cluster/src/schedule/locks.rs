//! The plans of lockers, as entries of a schedule.

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::MAX_DELAY;

/// A client that repeatedly takes a lock or campaigns in an election.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LockerPlan {
    /// When the locker begins.
    #[serde(rename = "begin_at_ns")]
    pub begin_at: Nanos,
    /// The member that the locker asks first; then it asks the next one, and so on.
    pub member: NodeId,
    /// The number of the lock or election.
    pub name: u32,
    /// The TTL of the locker's leases, in seconds.
    pub ttl: u32,
    /// Whether the locker reuses its lease for the next campaign, as clients with a session do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub session: bool,
    /// The request timeout during faults; if left out, that of other clients. An abandoned request
    /// may still take effect, after all later ones.
    #[serde(rename = "haste_ns", default, skip_serializing_if = "Option::is_none")]
    pub haste: Option<Nanos>,
    /// How it calls etcd's services. If left out, it sends each request of the recipes itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ServicePlan>,
    /// The turns of the locker. After the last one it begins again with the first.
    #[serde(rename = "turn")]
    pub turns: Vec<Turn>,
}

impl LockerPlan {
    pub(super) fn check(&self) -> Result<(), String> {
        if self.turns.is_empty() {
            return Err("it has no turns: give it one at least".to_owned());
        }
        if self.service.is_some_and(|service| service.unnoticed > MAX_DELAY) {
            return Err(format!("its unnoticed_ns is too long: give at most {MAX_DELAY}"));
        }
        Ok(())
    }
}

/// How a locker calls the Lock and Election services of the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServicePlan {
    /// How long a member takes during faults to notice that the locker has given a call up.
    #[serde(rename = "unnoticed_ns")]
    pub unnoticed: Nanos,
    /// etcd's `hasleader`: a member without a leader has to refuse the call.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_leader: bool,
}

/// One turn of a locker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Turn {
    /// The aim of the turn.
    pub wants: Wants,
    /// How long the locker waits for the lock, or observes; 0 for no limit.
    #[serde(rename = "patience_ns")]
    pub patience: Nanos,
    /// The number of guarded writes while the locker holds the lock.
    pub writes: u32,
    /// The think time before each write, and before the release.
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

/// How a locker's turn ends. After the faults, every locker releases its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// The locker releases the lock.
    Release,
    /// The locker sleeps past its lease, and continues as if it still held the lock.
    Sleep,
    /// The locker dies, and a new client takes its next turn.
    Die,
    /// The locker acquires the lock again with the same lease, like a leader that campaigns with a
    /// new value. It repeats its writes, and then releases the lock.
    AskAgain,
}
