//! A client's operations with leases, as part of an operation's text: `lease-grant l7 2`.

use std::fmt;

use crate::schedule::syntax::{Word, action_syntax, number};
use crate::schedule::{Action, Key, Value};

/// One of the workload's leases, unique within its schedule. From [`Lease::ODD`] on their ids are
/// drawn from the whole range, as members and clients of a real cluster draw them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lease(pub u32);

/// The kinds of operations with leases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseAction {
    /// Grant a lease that lives for this many seconds.
    Grant(Lease, u32),
    /// Write a key and attach it to the lease.
    Put(Key, Value, Lease),
    /// Renew the lease for its full TTL.
    KeepAlive(Lease),
    /// Ask how much time the lease has left.
    TimeToLive(Lease),
    /// Revoke the lease.
    Revoke(Lease),
    /// Ask how much time the lease has left, and for its keys.
    Keys(Lease),
}

impl Lease {
    /// The first lease whose id is drawn from the whole range.
    pub const ODD: u32 = 2_000_000_000;

    /// The lease's id in the store.
    #[must_use]
    pub fn id(self) -> i64 {
        match self.0.checked_sub(Lease::ODD) {
            // Each number gives another id, of either sign, and none is 0.
            Some(odd) => (i64::from(odd) + 1).wrapping_mul(-0x61c8_8646_80b5_83eb),
            None => i64::from(self.0) + 1,
        }
    }
}

impl LeaseAction {
    /// The lease that the operation concerns.
    #[doc(hidden)]
    pub fn lease_mut(&mut self) -> &mut Lease {
        match self {
            LeaseAction::Grant(lease, _)
            | LeaseAction::Put(.., lease)
            | LeaseAction::KeepAlive(lease)
            | LeaseAction::TimeToLive(lease)
            | LeaseAction::Keys(lease)
            | LeaseAction::Revoke(lease) => lease,
        }
    }

    /// An operation that reads the same key or lease and changes nothing.
    pub(super) fn reading(&self) -> Action {
        match self {
            LeaseAction::Put(key, ..) => Action::Get(*key),
            other => Action::Lease(LeaseAction::TimeToLive(*other.clone().lease_mut())),
        }
    }
}

impl fmt::Display for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "l{}", self.0)
    }
}

action_syntax! {
    LeaseAction;
    table:
    "lease-grant" => Grant(lease, seconds),
    "put-leased" => Put(key, value, lease),
    "lease-keep-alive" => KeepAlive(lease),
    "lease-time-to-live" => TimeToLive(lease),
    "lease-keys" => Keys(lease),
    "lease-revoke" => Revoke(lease),
}

impl Word for Lease {
    fn parse(word: &str) -> Option<Lease> {
        number(word.strip_prefix('l')?).map(Lease)
    }
}
