//! What a client calls, and what it gets.

use bytes::Bytes;
use quorate_auth::AuthRevision;
use quorate_member::calls::{Ailment, Check, Header, Status, Token};
use quorate_member::recipes::LockKey;
use quorate_member::{KnownMember, MembersRequest, Request};
use quorate_mvcc::{KeyValue, LeaseId, Revision, Ttl};
use quorate_world::Nanos;

#[derive(Clone, Debug)]
pub enum Method {
    /// Lock or Campaign. Without a lease it gets a new one.
    Acquire {
        name: Bytes,
        lease: Option<LeaseId>,
        value: Bytes,
    },
    Unlock(Bytes),
    Resign(LockKey),
    Proclaim(LockKey, Bytes),
    Leader(Bytes),
    Observe(Bytes),
    LogIn {
        user: String,
        password: String,
    },
    Status,
    Members,
    Backup,
    Defragment,
    /// One check of a probe, or else `/health`.
    Health(Option<Check>),
    TimeToLive(Option<LeaseId>),
    /// LeaseRevoke for the id 0.
    RevokeNoLease,
    /// Alarm for the kind NONE.
    ChangeNoAlarm,
    /// A range of all keys, whose answer stays unread for so long.
    List(Nanos),
    /// Any single request.
    Single(Request),
}

#[derive(Clone, Debug)]
pub enum Outcome {
    Acquired(Header, LockKey),
    Released(Header),
    Proclaimed(Header),
    Leader(Header, KeyValue),
    Token(Header, Token),
    Status(Header, Status),
    Members(Header, Vec<KnownMember>),
    Backup(Header, BackupSummary),
    Defragmented,
    Health(Result<(), Ailment>),
    /// The full TTL of a lease that exists.
    Lease(Header, Option<Ttl>),
    Answered(Header),
}

/// What a backup has beside the history of the keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSummary {
    pub through: Revision,
    pub compacted: Revision,
    pub leases: Vec<LeaseId>,
    pub auth_revision: AuthRevision,
}

impl Method {
    pub fn name(&self) -> &'static str {
        match self {
            Method::Acquire { value, .. } if value.is_empty() => "Lock",
            Method::Acquire { .. } => "Campaign",
            Method::Unlock(_) => "Unlock",
            Method::Resign(_) => "Resign",
            Method::Proclaim(..) => "Proclaim",
            Method::Leader(_) => "Leader",
            Method::Observe(_) => "Observe",
            Method::LogIn { .. } => "Authenticate",
            Method::Status => "Status",
            Method::Members => "MemberList",
            Method::Backup => "Snapshot",
            Method::Defragment => "Defragment",
            Method::Health(_) => "a probe",
            Method::TimeToLive(_) => "LeaseTimeToLive",
            Method::RevokeNoLease => "LeaseRevoke",
            Method::ChangeNoAlarm => "Alarm",
            Method::List(_) | Method::Single(Request::Range(_)) => "Range",
            Method::Single(Request::Put(_)) => "Put",
            Method::Single(_) => "a request",
        }
    }

    /// A request that needs the same rights as a call which has none of its own.
    pub fn same_rights(&self) -> Option<Request> {
        match self {
            Method::Status | Method::Members | Method::TimeToLive(None) | Method::RevokeNoLease => {
                Some(Request::Members(MembersRequest::List))
            }
            Method::Backup | Method::Defragment | Method::ChangeNoAlarm => Some(Request::Hash),
            _ => None,
        }
    }

    /// The key that the call gives up.
    pub fn released_key(&self) -> Option<&Bytes> {
        match self {
            Method::Unlock(key) | Method::Resign(LockKey { key, .. }) => Some(key),
            _ => None,
        }
    }
}

impl Outcome {
    pub fn header(&self) -> Option<Header> {
        match *self {
            Outcome::Acquired(header, _)
            | Outcome::Released(header)
            | Outcome::Proclaimed(header)
            | Outcome::Leader(header, _)
            | Outcome::Token(header, _)
            | Outcome::Status(header, _)
            | Outcome::Members(header, _)
            | Outcome::Backup(header, _)
            | Outcome::Lease(header, _)
            | Outcome::Answered(header) => Some(header),
            Outcome::Defragmented | Outcome::Health(_) => None,
        }
    }
}
