//! Encodes the requests that only the leader can carry out, and its refusals: changes of the
//! membership, and transfers of leadership.
//!
//! A follower forwards such a request like a write: it addresses the request to the leader of one
//! term and numbers it, and the leader takes it at most once. The follower finds the outcome of a
//! change in the log. If the leader refuses the request, it answers with the reason; if that answer
//! is lost, the client gets a time-out.

use bytes::Bytes;
use prost::Message;
use quorate_proto::quoratepb as pb;
use quorate_proto::quoratepb::leader_request::Request as Encoded;
use quorate_raft::{ChangeError, LogIndex, MembershipChange, NodeId, Term};

use crate::api::error::Error;
use crate::api::members::MembersRequest;
use crate::api::request::Request;
use crate::codec::conf_change;

/// # Panics
/// If the request is neither a membership change nor a leadership transfer.
pub(crate) fn encode(request: &Request) -> Bytes {
    let request = match request {
        Request::ChangeMembers(change) => Encoded::Change(conf_change::encode(None, change, None)),
        Request::TransferLeadership(to) => Encoded::Transfer(to.0),
        Request::Members(MembersRequest::Add { id, peer_urls, is_learner }) => {
            let (id, peer_urls, is_learner) = (id.0, peer_urls.clone(), *is_learner);
            Encoded::Add(pb::Joining { id, peer_urls, is_learner })
        }
        Request::Members(MembersRequest::Remove(id)) => Encoded::Remove(id.0),
        Request::Members(MembersRequest::Promote(id)) => Encoded::Promote(id.0),
        other => unreachable!("{other:?} is not for the leader alone"),
    };
    Bytes::from(pb::LeaderRequest { request: Some(request) }.encode_to_vec())
}

pub(crate) fn decode(payload: &Bytes) -> Option<Request> {
    let change = |payload| -> Option<MembershipChange> { conf_change::decode(payload).ok() };
    Some(match pb::LeaderRequest::decode(payload.clone()).ok()?.request? {
        Encoded::Change(payload) => Request::ChangeMembers(change(&payload)?),
        Encoded::Transfer(to) => Request::TransferLeadership(NodeId(to)),
        Encoded::Add(pb::Joining { id, peer_urls, is_learner }) => {
            Request::Members(MembersRequest::Add { id: NodeId(id), peer_urls, is_learner })
        }
        Encoded::Remove(id) => Request::Members(MembersRequest::Remove(NodeId(id))),
        Encoded::Promote(id) => Request::Members(MembersRequest::Promote(NodeId(id))),
    })
}

/// The wire codes of the refusals that carry no detail.
const REFUSALS: [(u32, Error); 14] = [
    (1, Error::NotLeader),
    (2, Error::NoLeader),
    (3, Error::TooManyRequests),
    (4, Error::MemberExists),
    (5, Error::MemberNotFound),
    (6, Error::PeerUrlsExist),
    (7, Error::NotEnoughStarted),
    (8, Error::TooManyLearners),
    (9, Error::NotLearner),
    (10, Error::LearnerNotReady),
    (11, Error::Change(ChangeError::Joint)),
    (12, Error::Change(ChangeError::NotJoint)),
    (13, Error::Change(ChangeError::NoVoters)),
    (18, Error::Unhealthy),
];
const UNCHANGED: u32 = 14;
const PENDING: u32 = 15;
const NOTHING_COMMITTED: u32 = 16;
const NAMED_TWICE: u32 = 17;

/// Encodes a leader's refusal as a code and a detail.
#[must_use]
pub fn from_refusal(error: Error) -> (u32, u64) {
    match error {
        Error::Change(ChangeError::Pending(index)) => (PENDING, index.0),
        Error::Change(ChangeError::NothingCommittedInTerm(term)) => (NOTHING_COMMITTED, term.0),
        Error::Change(ChangeError::NamedTwice(member)) => (NAMED_TWICE, member.0),
        other => {
            let known = REFUSALS.iter().find(|(_, error)| *error == other);
            (known.map_or(UNCHANGED, |(number, _)| *number), 0)
        }
    }
}

/// Decodes a refusal; `None` if this version does not know the code.
#[must_use]
pub fn to_refusal((number, detail): (u32, u64)) -> Option<Error> {
    Some(match number {
        UNCHANGED => Error::Change(ChangeError::Unchanged),
        PENDING => Error::Change(ChangeError::Pending(LogIndex(detail))),
        NOTHING_COMMITTED => Error::Change(ChangeError::NothingCommittedInTerm(Term(detail))),
        NAMED_TWICE => Error::Change(ChangeError::NamedTwice(NodeId(detail))),
        _ => REFUSALS.iter().find(|(known, _)| *known == number)?.1,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_for_the_leader_survive_their_encoding() {
        let urls = vec!["http://one:2380".to_owned()];
        for request in [
            Request::ChangeMembers(MembershipChange::found([NodeId(3), NodeId(4)])),
            Request::ChangeMembers(MembershipChange::leave()),
            Request::TransferLeadership(NodeId(4)),
            Request::Members(MembersRequest::Add {
                id: NodeId(4),
                peer_urls: urls,
                is_learner: true,
            }),
            Request::Members(MembersRequest::Remove(NodeId(4))),
            Request::Members(MembersRequest::Promote(NodeId(4))),
        ] {
            assert_eq!(decode(&encode(&request)), Some(request));
        }
        assert_eq!(decode(&Bytes::from_static(b"no request")), None);
    }

    #[test]
    fn every_refusal_has_a_code_of_its_own() {
        let more = [
            Error::Change(ChangeError::Unchanged),
            Error::Change(ChangeError::Pending(LogIndex(7))),
            Error::Change(ChangeError::NothingCommittedInTerm(Term(7))),
            Error::Change(ChangeError::NamedTwice(NodeId(7))),
        ];
        for error in REFUSALS.iter().map(|(_, error)| *error).chain(more) {
            assert_eq!(to_refusal(from_refusal(error)), Some(error));
        }
        assert_eq!(to_refusal((99, 0)), None);
    }
}
