//! The kinds of messages that faults may intercept.

use quorate_member::{LeaseMessage, PeerMessage, StoreMessage};
use quorate_raft::Body;

use super::syntax::named_enum;

named_enum! {
    /// A kind of message between members, or between a client and a member.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    #[doc(hidden)]
    pub enum MessageKind {
        PreVote => "pre-vote",
        PreVoteReply => "pre-vote-reply",
        RequestVote => "request-vote",
        Vote => "vote",
        Append => "append",
        AppendReply => "append-reply",
        Commit => "commit",
        Heartbeat => "heartbeat",
        HeartbeatReply => "heartbeat-reply",
        ReadIndex => "read-index",
        ReadIndexReply => "read-index-reply",
        TimeoutNow => "timeout-now",
        Snapshot => "snapshot",
        Fetch => "fetch",
        Chunk => "chunk",
        WantRecord => "want-record",
        Record => "record",
        WantSnapshot => "want-snapshot",
        Offer => "offer",
        WantHash => "want-hash",
        Hash => "hash",
        Propose => "propose",
        Ask => "ask",
        Refuse => "refuse",
        LeaseQuestion => "lease-question",
        LeaseAnswer => "lease-answer",
        Request => "request",
        Reply => "reply",
        Frame => "frame",
    }
}

impl MessageKind {
    pub(crate) fn of(message: &PeerMessage) -> MessageKind {
        match message {
            PeerMessage::Raft { message, .. } => match message.body {
                Body::PreVote { .. } => MessageKind::PreVote,
                Body::PreVoteReply { .. } => MessageKind::PreVoteReply,
                Body::RequestVote { .. } => MessageKind::RequestVote,
                Body::Append { .. } => MessageKind::Append,
                Body::Commit { .. } => MessageKind::Commit,
                Body::Heartbeat { .. } => MessageKind::Heartbeat,
                Body::HeartbeatReply { .. } => MessageKind::HeartbeatReply,
                Body::ReadIndex { .. } => MessageKind::ReadIndex,
                Body::ReadIndexReply { .. } => MessageKind::ReadIndexReply,
                Body::RequestVoteReply { .. } => MessageKind::Vote,
                Body::AppendReply(_) => MessageKind::AppendReply,
                Body::Snapshot(_) => MessageKind::Snapshot,
                Body::TimeoutNow => MessageKind::TimeoutNow,
            },
            PeerMessage::Store { message, .. } => match message {
                StoreMessage::Fetch { .. } => MessageKind::Fetch,
                StoreMessage::Chunk { .. } => MessageKind::Chunk,
                StoreMessage::WantRecord { .. } => MessageKind::WantRecord,
                StoreMessage::Record { .. } => MessageKind::Record,
                StoreMessage::WantSnapshot { .. } => MessageKind::WantSnapshot,
                StoreMessage::Offer { .. } => MessageKind::Offer,
                StoreMessage::WantHash { .. } => MessageKind::WantHash,
                StoreMessage::Hash { .. } => MessageKind::Hash,
            },
            PeerMessage::Lease { message, .. } => match message {
                LeaseMessage::Ask { .. } | LeaseMessage::Extend { .. } => {
                    MessageKind::LeaseQuestion
                }
                LeaseMessage::Tell { .. } => MessageKind::LeaseAnswer,
            },
            PeerMessage::Propose { .. } => MessageKind::Propose,
            PeerMessage::Ask { .. } => MessageKind::Ask,
            PeerMessage::Refuse { .. } => MessageKind::Refuse,
        }
    }
}
