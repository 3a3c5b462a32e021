//! The errors of requests, with etcd's messages.

use std::fmt;

use quorate_raft::{ChangeError, DropReason};

/// Why a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Error {
    /// The store refuses the request.
    Store(quorate_mvcc::Error),
    /// The user is unknown or lacks permission, or the change of users and roles is invalid.
    Auth(quorate_auth::Error),
    /// The encoded request exceeds the size limit.
    TooLarge,
    /// The request needs space, and some member's store exceeds its quota.
    NoSpace,
    /// The alarm `CORRUPT` is active: the members' states differ.
    Corrupt,
    /// Too many requests are pending, or too many bytes wait for the disk.
    TooManyRequests,
    /// The response would take too much memory.
    AnswerTooLarge {
        /// Whether the request's writes were applied all the same.
        took_effect: bool,
    },
    /// The member knows no leader.
    NoLeader,
    /// The member has not caught up since its start, so its state may be of any age.
    NotCaughtUp,
    /// Only the leader can serve the request.
    NotLeader,
    /// Raft refuses the membership change.
    Change(ChangeError),
    /// A member has this id already.
    MemberExists,
    /// There is no such member.
    MemberNotFound,
    /// The peer URLs are invalid.
    BadUrls,
    /// Another member has one of these peer URLs.
    PeerUrlsExist,
    /// There would be no quorum of members that have ever started.
    NotEnoughStarted,
    /// Too many voters are unreachable, or were until recently.
    Unhealthy,
    /// No more learners may be added before one is promoted or removed.
    TooManyLearners,
    /// The member to promote is a voter already.
    NotLearner,
    /// The learner lags too far behind the leader to be promoted.
    LearnerNotReady,
    /// Leadership cannot go to a member that does not vote.
    BadTransferee,
    /// The transferee did not become the leader in time.
    TransferTimedOut,
    /// The request timed out. A write may still take effect, now or later.
    TimedOut,
    /// The member is a learner, and admits only serializable reads.
    Learner,
}

impl Error {
    /// Whether the request certainly had no effect and never will.
    #[must_use]
    pub fn is_definite(self) -> bool {
        match self {
            Error::Store(_)
            | Error::Auth(_)
            | Error::TooLarge
            | Error::NoSpace
            | Error::Corrupt
            | Error::TooManyRequests
            | Error::NoLeader
            | Error::NotCaughtUp
            | Error::NotLeader
            | Error::Change(_)
            | Error::MemberExists
            | Error::MemberNotFound
            | Error::BadUrls
            | Error::PeerUrlsExist
            | Error::NotEnoughStarted
            | Error::Unhealthy
            | Error::TooManyLearners
            | Error::NotLearner
            | Error::LearnerNotReady
            | Error::Learner
            | Error::BadTransferee => true,
            Error::AnswerTooLarge { took_effect } => !took_effect,
            Error::TimedOut | Error::TransferTimedOut => false,
        }
    }
}

impl From<quorate_mvcc::Error> for Error {
    fn from(error: quorate_mvcc::Error) -> Error {
        Error::Store(error)
    }
}

impl From<quorate_auth::Error> for Error {
    fn from(error: quorate_auth::Error) -> Error {
        Error::Auth(error)
    }
}

impl From<DropReason> for Error {
    /// Raft has dropped the proposal, so it has no effect.
    fn from(reason: DropReason) -> Error {
        match reason {
            DropReason::NotLeader => Error::NotLeader,
            DropReason::Transferring => Error::NoLeader,
            DropReason::TooMuchUncommitted => Error::TooManyRequests,
            DropReason::Change(error) => Error::Change(error),
        }
    }
}

impl fmt::Display for Error {
    /// etcd's texts, on which clients match.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Store(error) => error.fmt(f),
            Error::Auth(error) => error.fmt(f),
            Error::TooLarge => f.write_str("etcdserver: request is too large"),
            Error::NoSpace => f.write_str("etcdserver: mvcc: database space exceeded"),
            Error::Corrupt => f.write_str("etcdserver: corrupt cluster"),
            Error::TooManyRequests => f.write_str("etcdserver: too many requests"),
            Error::AnswerTooLarge { took_effect } => {
                f.write_str(
                    "etcdserver: answer is too large; ask for fewer keys at once, with a limit",
                )?;
                f.write_str(if *took_effect { " (what the request writes is written)" } else { "" })
            }
            Error::NoLeader => f.write_str("etcdserver: no leader"),
            Error::NotCaughtUp => f.write_str(
                "etcdserver: the member has not caught up since its start; ask another, or start \
                 those that are down",
            ),
            Error::NotLeader => f.write_str("etcdserver: not leader"),
            Error::Change(error) => write!(f, "etcdserver: unhealthy cluster: {error}"),
            Error::MemberExists => f.write_str("etcdserver: member ID already exist"),
            Error::MemberNotFound => f.write_str("etcdserver: member not found"),
            Error::BadUrls => f.write_str("etcdserver: given member URLs are invalid"),
            Error::PeerUrlsExist => f.write_str("etcdserver: Peer URLs already exists"),
            Error::Unhealthy => f.write_str("etcdserver: unhealthy cluster"),
            Error::NotEnoughStarted => {
                f.write_str("etcdserver: re-configuration failed due to not enough started members")
            }
            Error::TooManyLearners => {
                f.write_str("etcdserver: too many learner members in cluster")
            }
            Error::NotLearner => f.write_str("etcdserver: can only promote a learner member"),
            Error::LearnerNotReady => f.write_str(
                "etcdserver: can only promote a learner member which is in sync with leader",
            ),
            Error::BadTransferee => f.write_str("etcdserver: bad leader transferee"),
            Error::TransferTimedOut => {
                f.write_str("etcdserver: request timed out, leader transfer took too long")
            }
            Error::TimedOut => f.write_str("etcdserver: request timed out"),
            Error::Learner => f.write_str("etcdserver: rpc not supported for learner"),
        }
    }
}

impl std::error::Error for Error {}
