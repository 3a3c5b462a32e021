//! Refuses to run on an empty disk under an id that has run before.
//!
//! Such a member has forgotten its votes and the entries that it acknowledged, so it could help a
//! candidate win that lacks committed entries. It cannot tell a lost disk from its first start, but
//! the others can: a member publishes its name only after its disk has entries. So if a member's
//! log is empty, and another member has its announcement, it has lost its disk.
//!
//! While its log is empty, a member therefore asks each peer before it votes for it or follows it.
//! It need not ask a candidate whose log is empty as well, so founders that start together exchange
//! no further message.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_raft::{Body, LogIndex, Message, NodeId, RaftEvent, Term, TimerKind};

use crate::action_queue::{Action, Actions};
use crate::api::inputs_and_outputs::{HaltReason, Output, PeerMessage, Ticket};
use crate::api::members::MembersRequest;
use crate::api::request::Request;
use crate::codec;
use crate::consensus::log_journal::EntryKind;
use crate::core::Core;

/// The index of the entry that founds a cluster, which each founder writes by itself.
const FOUNDING_ENTRY: LogIndex = LogIndex(1);

/// The messages by which a member with an empty log learns whether it has run before.
///
/// They travel as a [`PeerMessage::Ask`] of term 0. That term has no leader, so members of an older
/// release ignore them; their drivers answer instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FirstStartMessage {
    /// The sender's log is empty. It asks whether it has run before.
    Question = 1,
    /// The sender has no announcement of the receiver.
    NeverStarted = 2,
    /// The sender has an announcement of the receiver.
    HasStarted = 3,
}

impl FirstStartMessage {
    /// The answer to [`FirstStartMessage::Question`].
    #[must_use]
    pub const fn answer(has_started: bool) -> FirstStartMessage {
        if has_started { Self::HasStarted } else { Self::NeverStarted }
    }

    /// Wraps this message for sending.
    #[must_use]
    pub fn between(self, from: NodeId, to: NodeId) -> PeerMessage {
        let ticket = Ticket { process: 0, number: self as u64 };
        PeerMessage::Ask { from, to, term: Term(0), ticket, payload: Bytes::new() }
    }

    /// Unwraps the first-start message in `message`, if there is one.
    #[must_use]
    pub fn of(message: &PeerMessage) -> Option<FirstStartMessage> {
        let PeerMessage::Ask { term: Term(0), ticket, .. } = message else { return None };
        let all = [Self::Question, Self::NeverStarted, Self::HasStarted];
        all.into_iter().find(|kind| *kind as u64 == ticket.number)
    }
}

#[derive(Debug, Default)]
pub(crate) struct FirstStart {
    /// The peers that have said that this member never started.
    answered: BTreeSet<NodeId>,
    /// For each peer, the last term in which its question made this member send a heartbeat early.
    early_heartbeats: BTreeMap<NodeId, Term>,
}

impl FirstStart {
    /// Whether Raft may see a message now. If not, the member queries the sender, which later
    /// repeats the message as if it had been lost.
    pub(crate) fn admits(&self, message: &Message, core: &Core, actions: &mut Actions) -> bool {
        if !has_empty_log(core) || self.answered.contains(&message.from) {
            return true;
        }
        let view = core.consensus.raft.view();
        let is_harmless = match message.body {
            Body::PreVote { last_index, .. } | Body::RequestVote { last_index, .. } => {
                last_index <= FOUNDING_ENTRY
            }
            // Only members whose logs are empty grant this one a vote.
            Body::PreVoteReply { granted, .. } | Body::RequestVoteReply { granted } => granted,
            _ => view.vote == Some(message.from) && view.term == message.term,
        };
        if !is_harmless {
            let question = FirstStartMessage::Question.between(view.id, message.from);
            actions.push(Action::Output(Output::Send(question)));
        }
        is_harmless
    }

    fn is_new_to_leader(&self, core: &Core) -> bool {
        core.consensus.raft.view().leader.is_some_and(|leader| self.answered.contains(&leader))
    }

    pub(crate) fn handle(
        &mut self,
        from: NodeId,
        message: FirstStartMessage,
        core: &Core,
        actions: &mut Actions,
    ) {
        match message {
            FirstStartMessage::Question => {
                let answer = FirstStartMessage::answer(has_started(from, core));
                actions.push(Action::Output(Output::Send(answer.between(core.config.id, from))));
                // The reply to a heartbeat makes the leader resend what the member has dropped.
                // Only one is sent early in a term: while answers are lost, each heartbeat causes
                // another query.
                let term = core.consensus.raft.view().term;
                if answer == FirstStartMessage::NeverStarted
                    && core.consensus.leads()
                    && self.early_heartbeats.insert(from, term) != Some(term)
                {
                    actions.push(Action::Step(RaftEvent::Timer(TimerKind::Heartbeat)));
                }
            }
            // The answer is late, and may refer to an announcement made since this start.
            _ if !has_empty_log(core) => {}
            FirstStartMessage::NeverStarted => drop(self.answered.insert(from)),
            // An id may be added again after its removal, and a peer that has missed both changes
            // still has the old announcement. The leader's answer wins, and this member keeps
            // ignoring that peer.
            FirstStartMessage::HasStarted if self.is_new_to_leader(core) => {}
            FirstStartMessage::HasStarted => actions.halt(HaltReason::AlreadyStarted(from)),
        }
    }
}

/// Whether the member holds nothing that another one has sent. A member whose log was damaged knows
/// that it has run before, has kept its vote, and abstains.
fn has_empty_log(core: &Core) -> bool {
    let raft = &core.consensus.raft;
    raft.log().last_index() <= FOUNDING_ENTRY && !raft.view().abstains
}

/// Whether this member has an announcement of another one, since that one last joined. Entries that
/// are not applied count too: after a restart a member may apply nothing until there is a leader.
fn has_started(id: NodeId, core: &Core) -> bool {
    let raft = &core.consensus.raft;
    let known = core.state.cluster.members.get(id);
    let mut has_started = known.is_some_and(|known| !known.attributes.name.is_empty());
    for (index, entry) in core.unapplied_entries() {
        if entry.kind == EntryKind::Change {
            has_started &= raft.membership().at(index).1.contains(id);
        } else if let Ok((_, Request::Members(MembersRequest::Publish { id: publisher, .. }))) =
            codec::decode(&entry.payload)
        {
            has_started |= publisher == id;
        }
    }
    has_started
}
