//! The messages by which members without a leader fill the holes in their logs.
//!
//! Like a [`LogMessage`](crate::LogMessage) they travel as a [`PeerMessage::Ask`] of term 0, which
//! members of an older release ignore.

use bytes::Bytes;
use prost::Message as _;
use quorate_raft::{NodeId, Term};

use crate::api::inputs_and_outputs::{PeerMessage, Ticket};
use crate::api::log_comparison::EntryId;

/// The numbers of the tickets. Those below are of the comparison of logs.
const WANTED: u64 = 6;
const FOUND: u64 = 7;

/// A request for the entries that a member lacks, or its answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RepairMessage {
    /// The sender says which entries it has, and asks for all others.
    Wanted(WantedEntries),
    /// Some of those. Only a member without a leader answers.
    Found(FoundEntries),
}

/// See [`RepairMessage::Wanted`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct WantedEntries {
    /// The sender's commit index. It needs no entry up to there.
    #[prost(uint64, tag = "1")]
    pub(crate) commit: u64,
    /// The later entries that it has, by ascending terms and then indexes.
    #[prost(message, repeated, tag = "2")]
    pub(crate) known: Vec<EntryRun>,
}

/// Consecutive entries of one term.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct EntryRun {
    #[prost(uint64, tag = "1")]
    pub(crate) term: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) first: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) last: u64,
    /// Whether the term of the entry before the first is known.
    #[prost(bool, tag = "4")]
    pub(crate) is_linked: bool,
}

/// See [`RepairMessage::Found`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct FoundEntries {
    /// The end of the least log that the sender would vote for.
    #[prost(message, required, tag = "1")]
    pub(crate) least_log: EntryId,
    /// As many as fit into a message. None if the sender has no more.
    #[prost(message, repeated, tag = "2")]
    pub(crate) entries: Vec<LooseEntry>,
}

/// An entry outside a log. It may never have been committed.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct LooseEntry {
    #[prost(message, required, tag = "1")]
    pub(crate) id: EntryId,
    /// The term of the entry before it, if that is known.
    #[prost(uint64, optional, tag = "2")]
    pub(crate) previous_term: Option<u64>,
    /// Whether it changes the membership.
    #[prost(bool, tag = "3")]
    pub(crate) is_change: bool,
    #[prost(bytes = "bytes", tag = "4")]
    pub(crate) payload: Bytes,
}

impl RepairMessage {
    /// Wraps this message for sending.
    #[must_use]
    pub fn between(&self, from: NodeId, to: NodeId) -> PeerMessage {
        let (number, payload) = match self {
            RepairMessage::Wanted(wanted) => (WANTED, wanted.encode_to_vec()),
            RepairMessage::Found(found) => (FOUND, found.encode_to_vec()),
        };
        let ticket = Ticket { process: 0, number };
        PeerMessage::Ask { from, to, term: Term(0), ticket, payload: payload.into() }
    }

    /// Unwraps the message about lost entries in `message`, if there is one.
    #[must_use]
    pub fn of(message: &PeerMessage) -> Option<RepairMessage> {
        let PeerMessage::Ask { term: Term(0), ticket, payload, .. } = message else { return None };
        match ticket.number {
            WANTED => WantedEntries::decode(payload.clone()).ok().map(RepairMessage::Wanted),
            FOUND => FoundEntries::decode(payload.clone()).ok().map(RepairMessage::Found),
            _ => None,
        }
    }
}

impl FoundEntries {
    /// How many entries the answer has.
    #[must_use]
    pub fn count(&self) -> usize {
        self.entries.len()
    }
}
