//! The Raft messages that a member has to send at once, or when its disk has finished writing.

use quorate_member::{Member, PeerMessage};
use quorate_raft::{Body, Configuration, LogIndex, NodeId};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    PreVote,
    PreVoteReply,
    GrantedPreVote,
    RequestVote,
    VoteReply,
    GrantedVote,
    Append,
    AppendReply,
    Commit,
    Heartbeat,
    HeartbeatReply,
    TimeoutNow,
}

#[derive(Debug, Default)]
pub(super) struct Messages {
    /// Whether the disk has a batch that it has not completed.
    pub(super) is_writing: bool,
    /// When the member last had no such batch.
    pub(super) writing_since: Instant,
    expected: Vec<(NodeId, Kind)>,
    /// The messages of this step, each with the two kinds that it counts as.
    sent: Vec<(NodeId, [Kind; 2])>,
}

impl Messages {
    pub(super) fn expect(&mut self, to: NodeId, kind: Kind) {
        self.expected.push((to, kind));
    }

    pub(super) fn note_sent(&mut self, message: &PeerMessage) {
        let PeerMessage::Raft { message, .. } = message else { return };
        let kinds = match message.body {
            Body::PreVote { .. } => [Kind::PreVote; 2],
            Body::PreVoteReply { granted: true, .. } => [Kind::PreVoteReply, Kind::GrantedPreVote],
            Body::PreVoteReply { .. } => [Kind::PreVoteReply; 2],
            Body::RequestVote { .. } => [Kind::RequestVote; 2],
            Body::RequestVoteReply { granted: true } => [Kind::VoteReply, Kind::GrantedVote],
            Body::RequestVoteReply { .. } => [Kind::VoteReply; 2],
            Body::Append { .. } | Body::Snapshot(_) => [Kind::Append, Kind::Commit],
            Body::AppendReply(_) => [Kind::AppendReply; 2],
            Body::Commit { .. } => [Kind::Commit; 2],
            Body::Heartbeat { .. } => [Kind::Heartbeat; 2],
            Body::HeartbeatReply { .. } => [Kind::HeartbeatReply; 2],
            Body::TimeoutNow => [Kind::TimeoutNow; 2],
            Body::ReadIndex { .. } | Body::ReadIndexReply { .. } => return,
        };
        self.sent.push((message.to, kinds));
    }

    pub(super) fn check(&mut self, clock: &mut Clock) {
        let Messages { is_writing, expected, sent, .. } = self;
        expected.retain(|(to, kind)| !sent.iter().any(|it| it.0 == *to && it.1.contains(kind)));
        sent.clear();
        if let Some((to, kind)) = expected.first().filter(|_| !*is_writing) {
            clock.report(Promise::Send, &format!("late with {kind:?} to n{}", to.0 - 1));
        }
    }
}

/// Whether a member has to handle Raft messages. With an empty log, it first checks with its peers
/// that it has not run before.
pub(super) fn takes_messages(member: &Member) -> bool {
    member.view().log.last_index() > LogIndex(1)
}

pub(super) fn voters(configuration: &Configuration) -> impl Iterator<Item = NodeId> {
    configuration.voters.iter().chain(&configuration.outgoing).copied()
}
