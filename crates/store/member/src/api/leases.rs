//! Clients' requests about leases, and the messages about them between members.

use bytes::Bytes;
use quorate_auth::Identity;
use quorate_mvcc::{
    Error as StoreError, GrantNumber, LeaseCheckpoint, LeaseGrantResponse, LeaseId,
    LeaseRevokeRequest, LeaseRevokeResponse, Revision, Ttl,
};
use quorate_raft::LogIndex;

/// A client's request about leases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaseRequest {
    /// Creates a lease.
    Grant {
        /// Its id; `None`: the member chooses one.
        id: Option<LeaseId>,
        /// The TTL, which is raised to [`Config::min_lease_ttl`](crate::Config::min_lease_ttl).
        ttl: Ttl,
    },
    /// Ends a lease and deletes its keys.
    Revoke(LeaseRevokeRequest),
    /// Renews a lease for its full TTL.
    KeepAlive(LeaseId),
    /// Queries a lease's remaining TTL.
    TimeToLive {
        /// The lease.
        id: LeaseId,
        /// Whether to list the attached keys as well.
        keys: bool,
    },
    /// Lists all leases.
    List,
    /// Replicates the remaining TTLs of leases. Only the leader proposes this.
    Checkpoint(Checkpoint),
}

/// The remaining TTLs of some leases, as the leader has counted them.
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
    /// To [`LeaseRequest::KeepAlive`]: the lease has its full TTL again.
    KeptAlive {
        /// The store's revision, at which the lease exists.
        revision: Revision,
        /// The lease.
        id: LeaseId,
        /// The new remaining TTL.
        ttl: Ttl,
    },
    /// To [`LeaseRequest::TimeToLive`].
    TimeToLive {
        /// The store's revision, at which the lease exists.
        revision: Revision,
        /// The lease.
        id: LeaseId,
        /// The full TTL.
        granted: Ttl,
        /// The remaining TTL.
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
    /// Whether the request needs no entry. A renewal changes only the leader's deadline.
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
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum LeaseMessage {
    /// A follower forwards its client's query.
    Ask {
        /// The lease.
        id: LeaseId,
        /// Whether to renew the lease.
        renews: bool,
        /// Who renews it.
        renewer: Renewer,
    },
    /// Renewals wait at a follower, and their leases must not expire meanwhile. It has no answer.
    Extend {
        /// The leases.
        ids: Vec<LeaseId>,
        /// Who renews them.
        renewer: Renewer,
    },
    /// The leader's answer to [`LeaseMessage::Ask`].
    Tell {
        /// The leader's applied index when it answered, or the query's read index if that is higher.
        applied: LogIndex,
        /// The lease, `None` if there was none.
        state: Option<LeaseState>,
        /// Whether the renewer may renew it.
        verdict: RenewalVerdict,
    },
}

/// The client behind a renewal, as its member has identified it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Renewer {
    /// The query is no renewal, or its member is of 0.7.0 and judges its clients alone.
    Unnamed,
    /// A client without a login.
    Anonymous,
    /// A user.
    User(Identity),
}

/// How a leader judges a [`Renewer`], by all that was committed when the renewal arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RenewalVerdict {
    /// The follower may answer its client at once.
    Permitted,
    /// The lease is renewed if it exists, but the follower has to judge its client.
    Undecided,
    /// The lease is not renewed, and the answer says nothing about it.
    Refused,
}

/// A lease as the leader knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LeaseState {
    /// The grant that created the lease.
    pub grant: GrantNumber,
    /// The remaining TTL.
    pub remaining: Ttl,
}
