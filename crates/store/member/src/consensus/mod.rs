//! A member's part in consensus: the state machine of Raft, its log, and the queue of committed
//! entries.
//!
//! Guarantees that a message is sent only after the write that it depends on is durable.

pub(crate) mod apply_queue;
pub(crate) mod log_journal;
pub(crate) mod read_lease;

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_raft::{
    Body, EntryRange, HardState, IoId, LogIndex, Message, NodeId, Raft, Role, Snapshot, Term,
};

use crate::api::inputs_and_outputs::PeerMessage;
use crate::consensus::apply_queue::ApplyQueue;
use crate::consensus::log_journal::{Entry, EntryKind, Journal};
use crate::consensus::read_lease::ReadLease;
use crate::peers;

/// If more messages wait for a disk that hangs, the oldest count as lost.
const MAX_HELD_MESSAGES: usize = 1 << 16;

#[derive(Debug)]
pub(crate) struct Consensus {
    pub(crate) raft: Raft,
    pub(crate) journal: Journal,
    pub(crate) read_lease: ReadLease,
    /// Entries and snapshots that are committed and not applied yet.
    pub(crate) apply_queue: ApplyQueue,
    /// Messages that wait for a write to be durable.
    held: VecDeque<(IoId, PeerMessage)>,
}

impl Consensus {
    pub(crate) fn new(raft: Raft, journal: Journal, read_lease: ReadLease) -> Consensus {
        let (apply_queue, held) = (ApplyQueue::default(), VecDeque::new());
        Consensus { raft, journal, read_lease, apply_queue, held }
    }

    pub(crate) fn leads(&self) -> bool {
        self.raft.role() == Role::Leader
    }

    /// Whether the member is in doubt, and cannot tell up to which entry.
    pub(crate) fn has_lost_end(&self) -> bool {
        self.raft.doubt().is_some_and(|(_, index)| index.0 == quorate_wal::UNKNOWN_LAST_INDEX)
    }

    pub(crate) fn leads_in(&self, term: Term) -> bool {
        self.leads() && self.raft.term() == term
    }

    /// The ids of this member's peers in the latest configuration.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        let view = self.raft.view();
        let mut members = view.configuration.members();
        members.retain(|member| *member != view.id);
        members
    }

    /// The [peers](crate::peers) that a repair can ask.
    pub(crate) fn repair_peers(&self) -> BTreeSet<NodeId> {
        let view = self.raft.view();
        let mut members = peers::members_in(&view);
        members.remove(&view.id);
        members
    }

    /// Writes entries to the log. `payloads` are those of the entries from `first` on.
    pub(crate) fn write_entries(
        &mut self,
        id: IoId,
        hard_state: Option<HardState>,
        range: EntryRange,
        first: LogIndex,
        payloads: &[Bytes],
    ) {
        let log = self.raft.log();
        let mut changes = self.raft.membership().changes(range.first, range.last).peekable();
        let new = (range.first.0..=range.last.0).map(|index| {
            let meta = log.meta(LogIndex(index)).expect("Raft persists only entries of its log");
            let brought = index.checked_sub(first.0).filter(|_| meta.size > 0);
            let payload =
                brought.map_or(Bytes::new(), |position| payloads[position as usize].clone());
            assert_eq!(payload.len(), meta.size as usize, "payload of entry {index}");
            let change = changes.next_if(|(at, _)| at.0 == index);
            let kind = if change.is_some() { EntryKind::Change } else { EntryKind::Request };
            Entry { term: meta.term, kind, payload }
        });
        self.journal.append(id, hard_state, range.first, new);
    }

    /// The payloads of the entries that a message announces.
    pub(crate) fn payloads(&self, message: &Message) -> Vec<Bytes> {
        match &message.body {
            Body::Append { previous_index, entries, .. } => {
                self.journal.payloads(previous_index.next(), entries.len())
            }
            _ => Vec::new(),
        }
    }

    /// Holds a message back until `write` is durable.
    pub(crate) fn hold(&mut self, write: IoId, message: PeerMessage) {
        if self.held.len() == MAX_HELD_MESSAGES {
            self.held.pop_front();
        }
        self.held.push_back((write, message));
    }

    /// Takes the next message that may be sent now that `written` is durable.
    pub(crate) fn release(&mut self, written: IoId) -> Option<PeerMessage> {
        let (write, _) = self.held.front()?;
        if write.sequence > written.sequence {
            return None;
        }
        self.held.pop_front().map(|(_, message)| message)
    }
}

/// The snapshot in a message, if it has one.
pub(crate) fn snapshot_of(message: &Message) -> Option<&Snapshot> {
    match &message.body {
        Body::Snapshot(snapshot) => Some(snapshot),
        _ => None,
    }
}
