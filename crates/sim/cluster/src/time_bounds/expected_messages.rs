//! The Raft messages that a member has to send at once, or when its disk has finished writing.

use quorate_member::{Member, PeerMessage};
use quorate_oracle::symptom::Symptom;
use quorate_raft::{Body, Configuration, LogIndex, Message, NodeId};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};
use crate::schedule::MessageKind as Kind;

/// A message's receiver and kind, and whether it grants a vote or a pre-vote.
type Summary = (NodeId, Kind, bool);

#[derive(Debug, Default)]
pub(super) struct Messages {
    /// Whether the log waits for the disk.
    pub(super) is_writing: bool,
    /// Since when the member has waited for anything of its disk.
    pub(super) writing_since: Instant,
    /// Since when it has applied none of the committed entries, or has been sending a snapshot.
    pub(super) owing_since: Instant,
    /// Since when it has both committed nothing and owed a snapshot.
    pub(super) stuck_since: Instant,
    expected: Vec<Summary>,
    /// The messages of this step.
    sent: Vec<Summary>,
}

impl Messages {
    pub(super) fn expect(&mut self, to: NodeId, kind: Kind) {
        self.expect_vote(to, kind, false);
    }

    /// Expects the answer to a candidate. Unless it `has_to_grant`, the member may also refuse.
    pub(super) fn expect_vote(&mut self, to: NodeId, kind: Kind, has_to_grant: bool) {
        self.expected.push((to, kind, has_to_grant));
    }

    pub(super) fn note_sent(&mut self, sent: &PeerMessage) {
        let PeerMessage::Raft { message: Message { to, body, .. }, .. } = sent else { return };
        let grants = matches!(
            body,
            Body::PreVoteReply { granted: true, .. } | Body::RequestVoteReply { granted: true }
        );
        // A snapshot stands in for entries.
        let kind = if let Body::Snapshot(_) = body { Kind::Append } else { Kind::of(sent) };
        self.sent.push((*to, kind, grants));
    }

    pub(super) fn check(&mut self, clock: &mut Clock) {
        let Messages { is_writing, expected, sent, .. } = self;
        for (to, kind, grants) in sent.drain(..) {
            // Entries carry the commit index too.
            let counts_as = |due| due == kind || (kind, due) == (Kind::Append, Kind::Commit);
            expected.retain(|due| !(due.0 == to && counts_as(due.1) && (grants || !due.2)));
        }
        if let Some((to, kind, grants)) = expected.first().filter(|_| !*is_writing) {
            let granted = if *grants { "a granted " } else { "" };
            let text = format!("late with {granted}{kind:?} to n{}", to.0 - 1);
            clock.report_in_detail(Promise::Send, Symptom::new(&format!("{kind:?}"), text));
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
