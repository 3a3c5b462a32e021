//! Client requests and their responses.

use quorate_mvcc::{
    CompactRequest, CompactResponse, DeleteRangeRequest, DeleteRangeResponse, KvHash, PutRequest,
    PutResponse, RangeRequest, RangeResponse, RequestOp, Revision, TxnRequest, TxnResponse,
};
use quorate_raft::{Configuration, MembershipChange, NodeId, Term};

use crate::api::alarms::{Alarm, AlarmRequest};
use crate::api::leases::{LeaseRequest, LeaseResponse};
use crate::api::members::{KnownMember, MembersRequest};

/// The driver's id of a request, which the reply carries. Unique among a member's pending requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestToken(pub u64);

/// A request's id within the cluster. The entry carries it, so the member that proposed the entry
/// finds the waiting client when it applies it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RequestId(pub(crate) u64);

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Reads a key or a range of keys.
    Range(RangeRequest),
    /// Writes one key.
    Put(PutRequest),
    /// Deletes keys.
    DeleteRange(DeleteRangeRequest),
    /// Compares, then reads and writes, atomically.
    Txn(TxnRequest),
    /// Forgets old revisions.
    Compact(CompactRequest),
    /// Lists, raises or ends alarms.
    Alarm(AlarmRequest),
    /// Manages users, roles and permissions, or logs in.
    Auth(quorate_auth::Request),
    /// Grants, renews, revokes or queries leases.
    Lease(LeaseRequest),
    /// Hashes the history of the keys up to a revision, the current one if not given (etcd's
    /// `HashKV`).
    HashKv(Option<Revision>),
    /// Hashes all that is replicated.
    Hash,
    /// Lists members, or changes one (etcd's `Cluster` service).
    Members(MembersRequest),
    /// Adds, promotes, demotes or removes several members in one Raft change.
    ChangeMembers(MembershipChange),
    /// Makes another voter the leader.
    TransferLeadership(NodeId),
}

/// What a request that a driver answers itself needs of its caller, if authentication is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Privilege {
    /// A login, for what describes the member and its peers: it is shown before the member has caught
    /// up, too.
    Diagnosis,
    /// A login.
    Login,
    /// The role root.
    Root,
}

/// A member's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    /// The member that answers.
    pub member: NodeId,
    /// The member's durable term, which never decreases.
    pub term: Term,
    /// The answer itself, which has the store's revision.
    pub body: ResponseBody,
}

/// The answer to each kind of request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResponseBody {
    /// To [`Request::Range`].
    Range(RangeResponse),
    /// To [`Request::Put`].
    Put(PutResponse),
    /// To [`Request::DeleteRange`].
    DeleteRange(DeleteRangeResponse),
    /// To [`Request::Txn`].
    Txn(TxnResponse),
    /// To [`Request::Compact`].
    Compact(CompactResponse),
    /// To [`Request::Alarm`].
    Alarm {
        /// The store's revision.
        revision: Revision,
        /// See [`AlarmRequest`].
        alarms: Vec<Alarm>,
    },
    /// To [`Request::Auth`].
    Auth {
        /// The store's revision.
        revision: Revision,
        /// The answer itself.
        response: quorate_auth::Response,
    },
    /// To [`Request::Lease`].
    Lease(LeaseResponse),
    /// To [`Request::HashKv`].
    HashKv(KvHash),
    /// To [`Request::Hash`].
    Hash {
        /// The revision of the state that was hashed.
        revision: Revision,
        /// The hash of the keys' history and of the cluster state.
        hash: u64,
    },
    /// To [`Request::Members`] and [`Request::ChangeMembers`]. The leader leaves a joint
    /// configuration later, unless the change asked for an explicit transition.
    Members {
        /// The store's revision.
        revision: Revision,
        /// The configuration after the change.
        configuration: Configuration,
        /// The members' names and URLs.
        members: Vec<KnownMember>,
    },
    /// To [`Request::TransferLeadership`]: the other member leads.
    Transferred {
        /// The store's revision.
        revision: Revision,
    },
}

impl Request {
    /// Whether the request is answered from the applied state, without an entry. Listing alarms
    /// does need an entry, as in etcd: a client that was refused for lack of space then sees the
    /// alarm, which was proposed before the refusal.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        match self {
            Request::Range(_)
            | Request::HashKv(_)
            | Request::Hash
            | Request::Members(MembersRequest::List) => true,
            Request::Txn(txn) => is_read_only(txn),
            Request::Auth(auth) => auth.is_read_only(),
            Request::Lease(lease) => lease.is_read_only(),
            Request::Put(_)
            | Request::DeleteRange(_)
            | Request::Compact(_)
            | Request::Alarm(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => false,
        }
    }

    /// Whether the request may end a client's right to read, so that watches have to be rechecked.
    pub(crate) fn may_end_read_access(&self) -> bool {
        match self {
            Request::Auth(auth) => !matches!(auth, quorate_auth::Request::Authenticate { .. }),
            Request::Alarm(alarm) => !matches!(alarm, AlarmRequest::List(_)),
            _ => false,
        }
    }

    /// Whether the request is a step of logging in, and so needs no token.
    pub(crate) fn logs_in(&self) -> bool {
        use quorate_auth::Request::{Authenticate, Password};
        matches!(self, Request::Auth(Password { .. } | Authenticate { .. }))
    }

    /// Whether the request may be answered from any committed prefix of the log.
    #[must_use]
    pub fn is_serializable(&self) -> bool {
        match self {
            Request::Range(range) => range.serializable,
            // A hash describes this member's own state.
            Request::HashKv(_) | Request::Hash => true,
            Request::Txn(txn) => is_read_only(txn) && is_serializable(txn),
            Request::Auth(_)
            | Request::Put(_)
            | Request::DeleteRange(_)
            | Request::Compact(_)
            | Request::Alarm(_)
            | Request::Lease(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => false,
        }
    }

    /// Whether the request changes Raft's configuration.
    pub(crate) fn changes_membership(&self) -> bool {
        match self {
            Request::ChangeMembers(_) => true,
            Request::Members(members) => matches!(
                members,
                MembersRequest::Add { .. } | MembersRequest::Remove(_) | MembersRequest::Promote(_)
            ),
            _ => false,
        }
    }

    /// Whether the request reads or writes keys or leases.
    pub(crate) fn uses_store(&self) -> bool {
        match self {
            Request::Range(_)
            | Request::Put(_)
            | Request::DeleteRange(_)
            | Request::Txn(_)
            | Request::Compact(_)
            | Request::Lease(_) => true,
            Request::HashKv(_)
            | Request::Hash
            | Request::Alarm(_)
            | Request::Auth(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => false,
        }
    }

    /// Whether the request may grow the store permanently. A put in either branch of a transaction
    /// counts, since the branch is not known in advance.
    pub(crate) fn needs_space(&self) -> bool {
        match self {
            Request::Put(_) => true,
            Request::Txn(txn) => has_put(txn),
            Request::Lease(lease) => matches!(lease, LeaseRequest::Grant { .. }),
            Request::Range(_)
            | Request::DeleteRange(_)
            | Request::Compact(_)
            | Request::HashKv(_)
            | Request::Hash
            | Request::Alarm(_)
            | Request::Auth(_)
            | Request::Members(_)
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_) => false,
        }
    }
}

fn has_put(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match operation {
        RequestOp::Put(_) => true,
        RequestOp::Txn(nested) => has_put(nested),
        RequestOp::Range(_) | RequestOp::DeleteRange(_) => false,
    })
}

fn is_read_only(txn: &TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).all(|operation| match operation {
        RequestOp::Range(_) => true,
        RequestOp::Txn(nested) => is_read_only(nested),
        RequestOp::Put(_) | RequestOp::DeleteRange(_) => false,
    })
}

/// A transaction is serializable if it consists of serializable ranges. One that only compares has
/// not opted in to a stale answer, though etcd gives it one.
fn is_serializable(txn: &TxnRequest) -> bool {
    let mut operations = txn.success.iter().chain(&txn.failure).peekable();
    operations.peek().is_some()
        && operations.all(|operation| match operation {
            RequestOp::Range(range) => range.serializable,
            RequestOp::Txn(_) | RequestOp::Put(_) | RequestOp::DeleteRange(_) => false,
        })
}

impl ResponseBody {
    /// The header's revision: the store's revision when it answered, or that of the state whose
    /// hash this is.
    #[must_use]
    pub fn revision(&self) -> Revision {
        match self {
            ResponseBody::Range(response) => response.revision,
            ResponseBody::Put(response) => response.revision,
            ResponseBody::DeleteRange(response) => response.revision,
            ResponseBody::Txn(response) => response.revision,
            ResponseBody::Compact(response) => response.revision,
            ResponseBody::Lease(response) => response.revision(),
            ResponseBody::HashKv(hash) => hash.revision,
            ResponseBody::Alarm { revision, .. }
            | ResponseBody::Auth { revision, .. }
            | ResponseBody::Hash { revision, .. }
            | ResponseBody::Members { revision, .. }
            | ResponseBody::Transferred { revision } => *revision,
        }
    }
}
