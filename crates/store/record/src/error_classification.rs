//! Classifies failed requests by whether they may have had an effect.

use std::error::Error;

use tonic::{Code, Status};

/// The errors with which the store rejects a request, without changing anything.
const REFUSALS: [&str; 9] = [
    "etcdserver: mvcc: required revision has been compacted",
    "etcdserver: mvcc: required revision is a future revision",
    "etcdserver: key not found",
    "etcdserver: requested lease not found",
    "etcdserver: lease already exists",
    "etcdserver: duplicate key given in txn request",
    "etcdserver: too many operations in txn request",
    "etcdserver: request is too large",
    "etcdserver: authentication is not enabled",
];

/// The errors that a member returns before it proposes a request. "database space exceeded" is not
/// among them: etcd applies the write that exceeds the quota, and answers it with that error.
const NOT_PROPOSED: [&str; 6] = [
    "etcdserver: no leader",
    "etcdserver: too many requests",
    "etcdserver: not capable",
    "etcdserver: rpc not supported for learner",
    "raft proposal dropped",
    "grpc: received message larger than max",
];

/// The errors for a client that lacks a permission, or has to log in again.
const DENIALS: [&str; 5] = [
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
    "etcdserver: user name is empty",
    "etcdserver: permission denied",
    "etcdserver: authentication failed",
];

/// A request without an answer.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) kind: FailureKind,
    /// The error message; verbatim, if it comes from the store.
    pub(crate) message: String,
}

/// What a failure says about the request and the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// The store works, and refused the request.
    Refused,
    /// The user lacks the permission, or has to log in again.
    Denied,
    /// The request was not sent, or the member did not propose it.
    Unavailable,
    /// The member gave up waiting; the request may still take effect.
    Undecided,
    /// The connection broke or stayed silent; the request may still take effect.
    Disconnected,
}

impl Failure {
    pub(crate) fn disconnected(message: impl Into<String>) -> Self {
        Self { kind: FailureKind::Disconnected, message: message.into() }
    }

    /// Reclassifies a failure that happened before the request was sent.
    pub(crate) fn before_sending(self) -> Self {
        match self.kind {
            FailureKind::Denied => self,
            _ => Self {
                kind: FailureKind::Unavailable,
                message: format!("not connected: {}", self.message),
            },
        }
    }

    pub(crate) fn may_take_effect(&self) -> bool {
        matches!(self.kind, FailureKind::Undecided | FailureKind::Disconnected)
    }

    /// A connection failure, with the message of its innermost cause.
    pub(crate) fn of_transport(mut error: &dyn Error) -> Self {
        while let Some(source) = error.source() {
            error = source;
        }
        Self::disconnected(error.to_string())
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let message = status.message();
        let is_among = |texts: &[&str]| texts.iter().any(|text| message.starts_with(text));
        let kind = match status.code() {
            Code::Unimplemented => FailureKind::Refused,
            _ if is_among(&REFUSALS) => FailureKind::Refused,
            _ if is_among(&DENIALS) => FailureKind::Denied,
            _ if is_among(&NOT_PROPOSED) => FailureKind::Unavailable,
            _ if message.starts_with("etcdserver: ") => FailureKind::Undecided,
            _ => FailureKind::Disconnected,
        };
        Self { kind, message: message.to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_errors_that_exclude_an_effect_are_definite() {
        for (status, may_take_effect) in [
            (Status::unavailable("etcdserver: no leader"), false),
            (Status::unknown("raft proposal dropped"), false),
            (Status::not_found("etcdserver: requested lease not found"), false),
            (Status::unauthenticated("etcdserver: invalid auth token"), false),
            (Status::unimplemented("unknown method Txn"), false),
            (Status::resource_exhausted("etcdserver: mvcc: database space exceeded"), true),
            (Status::unavailable("etcdserver: request timed out"), true),
            (Status::unavailable("etcdserver: leader changed"), true),
            (Status::unavailable("etcdserver: server stopped"), true),
            (Status::invalid_argument("what a later release says"), true),
        ] {
            assert_eq!(
                Failure::from(status.clone()).may_take_effect(),
                may_take_effect,
                "{status}"
            );
        }
    }
}
