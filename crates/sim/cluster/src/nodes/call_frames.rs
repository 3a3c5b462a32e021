//! What a client and a member exchange about a call.

use bytes::Bytes;
use quorate_auth::AuthRevision;
use quorate_engine::Nanos;
use quorate_member::KnownMember;
use quorate_member::calls::{CallError, CallResult, Header, Status};
use quorate_member::recipes::LockKey;
use quorate_mvcc::{KeyValue, LeaseId, Revision};

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum CallFrame {
    Begin(Invocation),
    Answer(CallResult<Outcome>),
    /// A member has started, and so a client's connection to it is up again.
    Listening,
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Invocation {
    pub(crate) method: Method,
    pub(crate) credential: Option<String>,
    pub(crate) needs_leader: bool,
    /// When the member notices that the client has given the call up, counted from its arrival.
    pub(crate) noticed_after: Nanos,
}

#[derive(Clone, Debug)]
pub(crate) enum Method {
    /// Lock or Campaign.
    Acquire {
        name: Bytes,
        lease: LeaseId,
        value: Bytes,
    },
    Unlock(Bytes),
    Resign(LockKey),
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
    /// A range of all keys, whose answer stays unread for so long.
    List(Nanos),
}

#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum Outcome {
    Acquired(Header, LockKey),
    Released(Header),
    Leader(Header, KeyValue),
    Token(Header, String),
    Status(Header, Status),
    Members(Header, Vec<KnownMember>),
    Backup(Header, BackupSummary),
    Defragmented,
    Listed(Header),
}

/// What a backup has beside the history of the keys.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupSummary {
    pub(crate) through: Revision,
    pub(crate) compacted: Revision,
    pub(crate) leases: Vec<LeaseId>,
    pub(crate) auth_revision: AuthRevision,
}

impl Method {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Method::Acquire { value, .. } if value.is_empty() => "Lock",
            Method::Acquire { .. } => "Campaign",
            Method::Unlock(_) => "Unlock",
            Method::Resign(_) => "Resign",
            Method::Leader(_) => "Leader",
            Method::Observe(_) => "Observe",
            Method::LogIn { .. } => "Authenticate",
            Method::Status => "Status",
            Method::Members => "MemberList",
            Method::Backup => "Snapshot",
            Method::Defragment => "Defragment",
            Method::List(_) => "Range",
        }
    }

    /// The key that the call gives up.
    pub(crate) fn released_key(&self) -> Option<&Bytes> {
        match self {
            Method::Unlock(key) | Method::Resign(LockKey { key, .. }) => Some(key),
            _ => None,
        }
    }
}

impl Outcome {
    pub(crate) fn header(&self) -> Option<Header> {
        match *self {
            Outcome::Acquired(header, _)
            | Outcome::Released(header)
            | Outcome::Leader(header, _)
            | Outcome::Token(header, _)
            | Outcome::Status(header, _)
            | Outcome::Members(header, _)
            | Outcome::Backup(header, _)
            | Outcome::Listed(header) => Some(header),
            Outcome::Defragmented => None,
        }
    }
}

impl CallFrame {
    pub(crate) fn in_words(&self) -> String {
        match self {
            CallFrame::Begin(invocation) => format!("call {}", invocation.method.name()),
            CallFrame::Answer(Ok(outcome)) => match outcome.header() {
                Some(header) => format!("ok at revision {}", header.revision),
                None => "ok".to_owned(),
            },
            CallFrame::Answer(Err(CallError::Refused(error))) => format!("error: {error}"),
            CallFrame::Answer(Err(CallError::Recipe(error))) => format!("error: {error}"),
            CallFrame::Answer(Err(CallError::Starting(_))) => "error: not caught up".to_owned(),
            CallFrame::Answer(Err(CallError::Interrupted)) => "error: interrupted".to_owned(),
            CallFrame::Listening => "has started".to_owned(),
        }
    }
}
