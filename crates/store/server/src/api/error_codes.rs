//! Turns refusals into gRPC statuses, with etcd's codes and its texts, on which clients match.

use quorate_auth::Error as AuthError;
use quorate_member::Error;
use quorate_member::calls::{CallError, Progress};
use quorate_member::wire::Malformed;
use quorate_mvcc::Error as StoreError;
use tonic::{Code, Status};

use crate::member_channel::Refusal;

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Status {
        from_refusal(refusal)
    }
}

fn from_refusal(refusal: Refusal) -> Status {
    match refusal {
        Refusal::Member(error) => Status::new(code(error), error.to_string()),
        Refusal::Overloaded => from_refusal(Refusal::Member(Error::TooManyRequests)),
        Refusal::Stopped => Status::unavailable("etcdserver: server stopped"),
    }
}

pub(super) fn from_call(error: CallError) -> Status {
    match error {
        CallError::Refused(error) => from_refusal(Refusal::Member(error)),
        CallError::Interrupted => from_refusal(Refusal::Stopped),
        CallError::Recipe(error) => Status::unknown(error.to_string()),
        CallError::Starting(progress) => not_caught_up(progress),
    }
}

/// What an operator wants to know of a starting member is in its refusal.
fn not_caught_up(progress: Progress) -> Status {
    let Progress { term, leader, last_index, commit, applied } = progress;
    let leader = leader.map_or("no leader".to_owned(), |id| format!("the leader {:x}", id.0));
    // etcdctl would retry `Unavailable` until its deadline, and show only that.
    Status::failed_precondition(format!(
        "{}. It has {leader} in term {term}, and entries up to {last_index}, of which {commit} are \
         known to be committed and {applied} are applied",
        Error::NotCaughtUp
    ))
}

pub(super) fn from_malformed(malformed: Malformed) -> Status {
    match malformed {
        Malformed::Store(error) => from_refusal(Refusal::Member(Error::Store(error))),
        other => Status::invalid_argument(other.to_string()),
    }
}

fn code(error: Error) -> Code {
    match error {
        Error::Store(error) => store_code(error),
        Error::Auth(error) => auth_code(error),
        Error::TooLarge => Code::InvalidArgument,
        Error::TooManyRequests | Error::NoSpace | Error::AnswerTooLarge { .. } => {
            Code::ResourceExhausted
        }
        Error::Corrupt => Code::DataLoss,
        Error::NoLeader
        | Error::NotCaughtUp
        | Error::Change(_)
        | Error::Unhealthy
        | Error::TransferTimedOut
        | Error::TimedOut => Code::Unavailable,
        Error::MemberNotFound => Code::NotFound,
        Error::BadUrls => Code::InvalidArgument,
        Error::NotLeader
        | Error::BadTransferee
        | Error::MemberExists
        | Error::PeerUrlsExist
        | Error::NotEnoughStarted
        | Error::TooManyLearners
        | Error::NotLearner
        | Error::Learner
        | Error::LearnerNotReady => Code::FailedPrecondition,
        // `Error` is non-exhaustive.
        _ => Code::Unknown,
    }
}

fn store_code(error: StoreError) -> Code {
    match error {
        StoreError::EmptyKey
        | StoreError::KeyNotFound
        | StoreError::ValueProvided
        | StoreError::LeaseProvided
        | StoreError::TooManyOperations
        | StoreError::DuplicateKey
        | StoreError::InvalidSortOption => Code::InvalidArgument,
        StoreError::Compacted | StoreError::FutureRevision | StoreError::TtlTooLarge => {
            Code::OutOfRange
        }
        StoreError::LeaseNotFound => Code::NotFound,
        StoreError::LeaseExists => Code::FailedPrecondition,
        _ => Code::Unknown,
    }
}

fn auth_code(error: AuthError) -> Code {
    match error {
        AuthError::UserEmpty
        | AuthError::RoleEmpty
        | AuthError::AuthenticationFailed
        | AuthError::PermissionNotGiven
        | AuthError::InvalidManagement
        | AuthError::OldRevision => Code::InvalidArgument,
        AuthError::PermissionDenied => Code::PermissionDenied,
        AuthError::InvalidToken => Code::Unauthenticated,
        AuthError::RootUserMissing
        | AuthError::RootRoleMissing
        | AuthError::UserExists
        | AuthError::UserNotFound
        | AuthError::RoleExists
        | AuthError::RoleNotFound
        | AuthError::RoleNotGranted
        | AuthError::PermissionNotGranted
        | AuthError::NotEnabled => Code::FailedPrecondition,
        _ => Code::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Refusal, code and text as in etcd.
    #[test]
    fn each_refusal_has_etcds_code_and_text() {
        for (error, code, text) in [
            (
                Error::Store(StoreError::EmptyKey),
                Code::InvalidArgument,
                "etcdserver: key is not provided",
            ),
            (
                Error::Store(StoreError::Compacted),
                Code::OutOfRange,
                "etcdserver: mvcc: required revision has been compacted",
            ),
            (
                Error::Store(StoreError::FutureRevision),
                Code::OutOfRange,
                "etcdserver: mvcc: required revision is a future revision",
            ),
            (
                Error::Store(StoreError::LeaseNotFound),
                Code::NotFound,
                "etcdserver: requested lease not found",
            ),
            (
                Error::Store(StoreError::LeaseExists),
                Code::FailedPrecondition,
                "etcdserver: lease already exists",
            ),
            (
                Error::Store(StoreError::TtlTooLarge),
                Code::OutOfRange,
                "etcdserver: too large lease TTL",
            ),
            (Error::TooLarge, Code::InvalidArgument, "etcdserver: request is too large"),
            (Error::TooManyRequests, Code::ResourceExhausted, "etcdserver: too many requests"),
            (Error::NoSpace, Code::ResourceExhausted, "etcdserver: mvcc: database space exceeded"),
            (Error::Corrupt, Code::DataLoss, "etcdserver: corrupt cluster"),
            (
                Error::AnswerTooLarge { took_effect: false },
                Code::ResourceExhausted,
                "etcdserver: answer is too large; ask for fewer keys at once, with a limit",
            ),
            (Error::NoLeader, Code::Unavailable, "etcdserver: no leader"),
            (Error::TimedOut, Code::Unavailable, "etcdserver: request timed out"),
            (Error::Unhealthy, Code::Unavailable, "etcdserver: unhealthy cluster"),
            (
                Error::Auth(AuthError::PermissionDenied),
                Code::PermissionDenied,
                "etcdserver: permission denied",
            ),
            (
                Error::Auth(AuthError::InvalidToken),
                Code::Unauthenticated,
                "etcdserver: invalid auth token",
            ),
            (
                Error::Auth(AuthError::OldRevision),
                Code::InvalidArgument,
                "etcdserver: revision of auth store is old",
            ),
            (Error::NotLeader, Code::FailedPrecondition, "etcdserver: not leader"),
        ] {
            let status = from_refusal(Refusal::Member(error));
            assert_eq!((status.code(), status.message()), (code, text), "{error:?}");
        }
        let overloaded = from_refusal(Refusal::Overloaded);
        assert_eq!(overloaded.code(), Code::ResourceExhausted);
        assert_eq!(overloaded.message(), "etcdserver: too many requests");
        let stopped = from_refusal(Refusal::Stopped);
        assert_eq!(stopped.code(), Code::Unavailable);
        assert_eq!(stopped.message(), "etcdserver: server stopped");
    }
}
