//! One step of a member, as the monitors see it.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{Health, Input, Member, PeerMessage, StoreMessage, Timer};
use quorate_raft::{Body, LogIndex, NodeId, ProgressState};

use crate::member_harness::{Node, is_in_state};
use quorate_drill::verdict::require;

/// Each byte of a garbled chunk or record.
pub(crate) const GARBLED: u8 = 0xa5;

pub(super) struct Step<'a> {
    pub(super) now: u64,
    pub(super) node: usize,
    pub(super) machine: &'a Node,
    pub(super) member: &'a Member,
    pub(super) input: Option<&'a Input>,
    /// Its messages about records and snapshots.
    pub(super) sent: &'a [PeerMessage],
    pub(super) before: &'a State,
    pub(super) after: &'a State,
}

pub(super) struct State {
    pub(super) applied: LogIndex,
    pub(super) commit: LogIndex,
    pub(super) snapshot: LogIndex,
    pub(super) base: LogIndex,
    pub(super) health: Health,
    pub(super) work: u64,
    pub(super) is_fetching: bool,
    /// The followers that wait for a snapshot, each with its index.
    pub(super) receivers: Vec<(NodeId, LogIndex)>,
}

impl State {
    pub(super) fn of(member: &Member) -> State {
        let view = member.view();
        let receivers = view.progress.iter().filter_map(|progress| match progress.state {
            ProgressState::Snapshot { index } => Some((progress.id, index)),
            _ => None,
        });
        State {
            applied: member.applied(),
            commit: view.commit,
            snapshot: view.snapshot.index,
            base: view.log.base(),
            health: member.health(),
            work: member.work_done(),
            is_fetching: member.is_receiving_snapshot() && is_in_state(member, "snapshot-fetching"),
            receivers: receivers.collect(),
        }
    }

    pub(super) fn is_behind(&self) -> bool {
        self.applied < self.commit
    }

    pub(super) fn is_installing(&self) -> bool {
        self.applied < self.snapshot
    }
}

impl Step<'_> {
    pub(super) fn is_upkeep(&self) -> bool {
        matches!(self.input, Some(Input::Timer(Timer::Upkeep)))
    }

    pub(super) fn received(&self) -> Option<&PeerMessage> {
        match self.input {
            Some(Input::Peer(message)) => Some(message),
            _ => None,
        }
    }

    pub(super) fn received_by_store(&self) -> Option<&StoreMessage> {
        store_message(self.received()?)
    }

    /// The messages of the store, each with its receiver.
    pub(super) fn sent_by_store(&self) -> impl Iterator<Item = (NodeId, &StoreMessage)> {
        self.sent.iter().filter_map(|message| Some((message.to(), store_message(message)?)))
    }

    /// `mistake` says what the member does if the condition does not hold.
    pub(super) fn require(&self, holds: bool, case: &str, mistake: &str) -> Checked {
        require(holds, case, || format!("n{} {mistake}, at {} ms", self.node, self.now / 1_000_000))
    }
}

pub(crate) fn store_message(message: &PeerMessage) -> Option<&StoreMessage> {
    match message {
        PeerMessage::Store { message, .. } => Some(message),
        _ => None,
    }
}

/// The index and the manifest of the snapshot that a leader sends, or that a peer offers.
pub(crate) fn snapshot_in(message: &PeerMessage) -> Option<(LogIndex, &Bytes)> {
    match message {
        PeerMessage::Raft { message, payloads } => match &message.body {
            Body::Snapshot(snapshot) => Some((snapshot.index, payloads.first()?)),
            _ => None,
        },
        PeerMessage::Store { message: StoreMessage::Offer { index, manifest, .. }, .. } => {
            Some((*index, manifest))
        }
        _ => None,
    }
}

pub(crate) fn is_about_files(message: &PeerMessage) -> bool {
    store_message(message).is_some() || snapshot_in(message).is_some()
}
