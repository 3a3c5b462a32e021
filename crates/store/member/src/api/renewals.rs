//! The requests and answers of a client's stream of renewals.

use quorate_mvcc::{LeaseId, Revision, StreamId, Ttl};
use quorate_raft::{NodeId, Term};

/// A request on a stream of renewals. Streams need no opening.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RenewalRequest {
    /// Renews leases. Each gets one answer, in the order of the stream.
    Renew {
        /// The token that the client was given when it logged in, if it did.
        credential: Option<String>,
        /// The leases. `None` is the id 0, which no lease has: the driver checks its caller.
        leases: Vec<Option<LeaseId>>,
    },
    /// Keeps leases from expiring whose renewals the driver has read, but holds back because the stream
    /// is full. It has no answer.
    Extend {
        /// The token that the client was given when it logged in, if it did.
        credential: Option<String>,
        /// The leases.
        leases: Vec<LeaseId>,
    },
    /// Closes the stream, because the client is gone or an error has ended it.
    Close,
}

impl RenewalRequest {
    /// The driver holds a stream's requests back at this many without an answer. It takes about a
    /// megabyte, like the credit of a stream of watches. A client with fewer leases has all its
    /// repeated renewals merged.
    pub const MAX_UNANSWERED: usize = 8_192;
}

/// The answer to one renewal of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RenewalResponse {
    /// The member that answers.
    pub member: NodeId,
    /// The member's durable term, which never decreases.
    pub term: Term,
    /// The revision that this member has applied. As in etcd, it may lag behind the cluster's.
    pub revision: Revision,
    /// The lease that the client has named.
    pub lease: Option<LeaseId>,
    /// The lease's new remaining TTL; `None` if there is no such lease.
    pub ttl: Option<Ttl>,
}

/// Names a renewal that stands for one or more requests of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RenewalId {
    pub(crate) stream: StreamId,
    pub(crate) number: u64,
}
