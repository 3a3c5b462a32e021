//! The messages of the ReadIndex protocol, as the invariants see them.

use quorate_raft::{Body, ReadId};

/// A message of the protocol, with its read id or heartbeat round.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Confirmation {
    ReadIndex(ReadId),
    Heartbeat(u64),
    HeartbeatReply(u64),
    ReadIndexReply(ReadId),
}

impl Confirmation {
    /// The message as one that a leader receives, if it is one.
    pub(super) fn received(body: &Body) -> Option<Confirmation> {
        match *body {
            Body::ReadIndex { id } => Some(Confirmation::ReadIndex(id)),
            Body::HeartbeatReply { round } => Some(Confirmation::HeartbeatReply(round)),
            _ => None,
        }
    }

    /// The message as one that a leader sends, if it is one.
    pub(super) fn sent(body: &Body) -> Option<Confirmation> {
        match *body {
            Body::Heartbeat { round, .. } => Some(Confirmation::Heartbeat(round)),
            Body::ReadIndexReply { id, .. } => Some(Confirmation::ReadIndexReply(id)),
            _ => None,
        }
    }
}
