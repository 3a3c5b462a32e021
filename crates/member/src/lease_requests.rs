//! Clients' requests about leases, and the messages about them between members.

use bytes::Bytes;
use quorate_mvcc::{
    Error as StoreError, GrantNumber, LeaseCheckpoint, LeaseGrantResponse, LeaseId,
    LeaseRevokeRequest, LeaseRevokeResponse, Revision, Ttl,
};
use quorate_raft::LogIndex;

/// A client's request about leases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseRequest {
    /// A new lease.
    Grant {
        /// Its id; `None`: the member chooses one.
        id: Option<LeaseId>,
        /// How long it lives. Less than [`Config::least_lease_ttl`](crate::Config::least_lease_ttl) counts as that.
        ttl: Ttl,
    },
    /// Ends a lease and deletes its keys.
    Revoke(LeaseRevokeRequest),
    /// Gives a lease all of its time again.
    KeepAlive(LeaseId),
    /// How long a lease has left.
    TimeToLive {
        /// Which one.
        id: LeaseId,
        /// Also which keys are attached to it.
        keys: bool,
    },
    /// Which leases there are.
    List,
    /// The leader tells all members how long leases have left. Clients cannot say it.
    Checkpoint(Checkpoint),
}

/// Remaining times, by the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint(pub(crate) Vec<LeaseCheckpoint>);

impl Checkpoint {
    /// The leases, each with the time that it has left.
    #[must_use]
    pub fn leases(&self) -> &[LeaseCheckpoint] {
        &self.0
    }
}

/// The answer to each kind of [`LeaseRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseResponse {
    /// To [`LeaseRequest::Grant`].
    Granted(LeaseGrantResponse),
    /// To [`LeaseRequest::Revoke`].
    Revoked(LeaseRevokeResponse),
    /// To [`LeaseRequest::KeepAlive`]: the lease has all of its time again.
    KeptAlive {
        /// The store's revision. The lease is there at it.
        revision: Revision,
        /// The lease.
        id: LeaseId,
        /// How long it lives from now on.
        ttl: Ttl,
    },
    /// To [`LeaseRequest::TimeToLive`].
    TimeToLive {
        /// The store's revision. The lease is there at it.
        revision: Revision,
        /// The lease.
        id: LeaseId,
        /// How long it lives after its grant and after each renewal.
        granted: Ttl,
        /// How long it has left.
        remaining: Ttl,
        /// The keys that are attached to it, if they were asked for.
        keys: Vec<Bytes>,
    },
    /// To [`LeaseRequest::List`], in the order of the ids.
    Leases {
        /// The store's revision.
        revision: Revision,
        /// All leases.
        ids: Vec<LeaseId>,
    },
    /// To [`LeaseRequest::Checkpoint`].
    Checkpointed {
        /// The store's revision.
        revision: Revision,
    },
}

impl LeaseRequest {
    /// Whether it changes nothing that is in the log: a renewal changes what only the leader knows.
    pub(crate) fn is_read_only(&self) -> bool {
        match self {
            LeaseRequest::KeepAlive(_) | LeaseRequest::TimeToLive { .. } | LeaseRequest::List => {
                true
            }
            LeaseRequest::Grant { .. } | LeaseRequest::Revoke(_) | LeaseRequest::Checkpoint(_) => {
                false
            }
        }
    }

    /// Refuses a request that is invalid whatever the store holds.
    pub(crate) fn validate(&self) -> Result<(), StoreError> {
        match self {
            LeaseRequest::Grant { ttl, .. } if *ttl > Ttl::MAX => Err(StoreError::TtlTooLarge),
            _ => Ok(()),
        }
    }
}

impl LeaseResponse {
    /// The store's revision when it answered.
    pub(crate) fn revision(&self) -> Revision {
        match self {
            LeaseResponse::Granted(LeaseGrantResponse { revision, .. })
            | LeaseResponse::Revoked(LeaseRevokeResponse { revision, .. })
            | LeaseResponse::KeptAlive { revision, .. }
            | LeaseResponse::TimeToLive { revision, .. }
            | LeaseResponse::Leases { revision, .. }
            | LeaseResponse::Checkpointed { revision } => *revision,
        }
    }
}

/// A message about a lease between members. It may be lost, come late or twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LeaseMessage {
    /// A follower asks for its client.
    Ask {
        /// Which lease.
        id: LeaseId,
        /// It is to have all of its time again.
        renews: bool,
    },
    /// The leader's answer to [`LeaseMessage::Ask`].
    Tell {
        /// The last entry that its store reflected when it looked.
        applied: LogIndex,
        /// The lease, `None` if there was none.
        state: Option<LeaseState>,
    },
}

/// A lease as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LeaseState {
    /// Which grant it came from.
    pub grant: GrantNumber,
    /// The time that it has left.
    pub remaining: Ttl,
}
