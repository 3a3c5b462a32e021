//! The messages by which two members compare their logs.
//!
//! Like a [`FirstStartMessage`](crate::FirstStartMessage) they travel as a [`PeerMessage::Ask`] of
//! term 0, which members of an older release ignore.

use prost::Message as _;
use quorate_raft::{LogIndex, NodeId, Term};

use crate::api::inputs_and_outputs::{PeerMessage, Ticket};

/// The numbers of the tickets. Those below are of the first start.
const QUESTION: u64 = 4;
const ANSWER: u64 = 5;

/// A question about a peer's log, or its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogMessage {
    /// The sender describes its own log, and asks for the receiver's.
    Question(LogQuestion),
    /// The answer.
    Answer(LogAnswer),
}

/// See [`LogMessage::Question`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct LogQuestion {
    /// The sender's term.
    #[prost(uint64, tag = "1")]
    pub(crate) term: u64,
    /// Its last committed entry.
    #[prost(message, required, tag = "2")]
    pub(crate) committed: EntryId,
    /// Its last entry.
    #[prost(message, required, tag = "3")]
    pub(crate) last: EntryId,
    /// The first request of the last term in which it has applied one.
    #[prost(message, optional, tag = "4")]
    pub(crate) sample: Option<Sample>,
    #[prost(bool, tag = "5")]
    pub(crate) has_leader: bool,
}

/// See [`LogMessage::Answer`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct LogAnswer {
    /// The sender's term.
    #[prost(uint64, tag = "1")]
    pub(crate) term: u64,
    /// Its last committed entry.
    #[prost(message, required, tag = "2")]
    pub(crate) committed: EntryId,
    /// Its last entry, if it may stand for election.
    #[prost(message, optional, tag = "3")]
    pub(crate) stands_with: Option<EntryId>,
    #[prost(uint64, tag = "4")]
    pub(crate) election_timeout_ns: u64,
    /// Its last request at a place where the terms of both logs may agree.
    #[prost(message, optional, tag = "5")]
    pub(crate) sample: Option<Sample>,
    /// If it leads: the last entry that the receiver has acknowledged.
    #[prost(message, optional, tag = "6")]
    pub(crate) acknowledged: Option<EntryId>,
    /// If it leads: the receiver's last committed entry, should it lack that.
    #[prost(message, optional, tag = "7")]
    pub(crate) lacks: Option<EntryId>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct EntryId {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    index: u64,
}

/// An entry, and the id of its request. Members that have forgotten can use a term twice, so only
/// that id tells their entries apart.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct Sample {
    #[prost(message, required, tag = "1")]
    pub(crate) entry: EntryId,
    #[prost(uint64, tag = "2")]
    pub(crate) request: u64,
}

impl EntryId {
    pub(crate) const fn new((term, index): (Term, LogIndex)) -> EntryId {
        EntryId { term: term.0, index: index.0 }
    }

    pub(crate) const fn get(self) -> (Term, LogIndex) {
        (Term(self.term), LogIndex(self.index))
    }
}

impl LogMessage {
    /// Wraps this message for sending.
    #[must_use]
    pub fn between(self, from: NodeId, to: NodeId) -> PeerMessage {
        let (number, payload) = match self {
            LogMessage::Question(question) => (QUESTION, question.encode_to_vec()),
            LogMessage::Answer(answer) => (ANSWER, answer.encode_to_vec()),
        };
        let ticket = Ticket { process: 0, number };
        PeerMessage::Ask { from, to, term: Term(0), ticket, payload: payload.into() }
    }

    /// Unwraps the message about logs in `message`, if there is one.
    #[must_use]
    pub fn of(message: &PeerMessage) -> Option<LogMessage> {
        let PeerMessage::Ask { term: Term(0), ticket, payload, .. } = message else { return None };
        match ticket.number {
            QUESTION => LogQuestion::decode(&payload[..]).ok().map(LogMessage::Question),
            ANSWER => LogAnswer::decode(&payload[..]).ok().map(LogMessage::Answer),
            _ => None,
        }
    }
}
