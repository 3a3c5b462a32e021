//! One step of a member as the drill's checks see it, and how they fail.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_drill::Checked;
use quorate_drill::verdict::breach;
use quorate_member::{Config, Error, Input, Member, Output, PeerMessage, RequestToken, Response};
use quorate_oracle::etcd_model::Members;
use quorate_raft::{Body, Configuration, LogIndex, Message, NodeId, Term};

/// The state of Raft comes from its view, which the drill of Raft judges.
#[derive(Clone, Default)]
pub(super) struct State {
    pub(super) term: Term,
    pub(super) vote: Option<NodeId>,
    pub(super) leader: Option<NodeId>,
    pub(super) leads: bool,
    pub(super) group: Configuration,
    pub(super) group_index: LogIndex,
    pub(super) last: LogIndex,
    pub(super) commit: LogIndex,
    pub(super) has_committed_in_term: bool,
    pub(super) applied: LogIndex,
    pub(super) transfer: Option<NodeId>,
}

impl State {
    pub(super) fn of(member: &Member) -> State {
        let view = member.view();
        State {
            term: view.term,
            vote: view.vote,
            leader: view.leader,
            leads: view.leader == Some(view.id),
            group: view.configuration.clone(),
            group_index: view.membership.current_index(),
            last: view.log.last_index(),
            commit: view.commit,
            has_committed_in_term: view.log.term(view.commit) == Some(view.term),
            applied: member.applied(),
            transfer: view.transfer,
        }
    }
}

pub(super) struct Step<'a> {
    pub(super) config: &'a Config,
    pub(super) member: &'a Member,
    /// `None` for a start.
    pub(super) input: Option<&'a Input>,
    pub(super) outputs: &'a [Output],
    pub(super) before: &'a State,
    pub(super) after: &'a State,
    /// The reading of the clock.
    pub(super) now: u64,
    /// The time that has passed, without the steps of the clock backwards.
    pub(super) elapsed: u64,
    /// The model's members at each committed index.
    pub(super) history: &'a BTreeMap<LogIndex, Arc<Members>>,
}

impl Step<'_> {
    /// `mistake` says what the member does if the condition does not hold, and names the case.
    pub(super) fn require(&self, holds: bool, mistake: &str) -> Checked {
        holds.then_some(()).ok_or_else(|| {
            let case = mistake.replace(',', "").replace(' ', "-");
            breach(&case, format!("member {} {mistake}", self.config.id))
        })
    }

    pub(super) fn members_at(&self, index: LogIndex) -> &Arc<Members> {
        self.history.range(..=index).next_back().expect("the history begins at zero").1
    }

    pub(super) fn received(&self) -> Option<&Message> {
        match self.input? {
            Input::Peer(PeerMessage::Raft { message, .. }) => Some(message),
            _ => None,
        }
    }

    pub(super) fn sent(&self) -> impl Iterator<Item = &PeerMessage> {
        self.outputs.iter().filter_map(|output| match output {
            Output::Send(message) => Some(message),
            _ => None,
        })
    }

    /// The messages of Raft that it has sent in its present term.
    pub(super) fn sent_bodies(&self) -> impl Iterator<Item = &Body> {
        self.sent().filter_map(|sent| match sent {
            PeerMessage::Raft { message, .. } if message.term == self.after.term => {
                Some(&message.body)
            }
            _ => None,
        })
    }

    pub(super) fn reply(&self, asked: RequestToken) -> Option<Result<&Response, Error>> {
        self.outputs.iter().find_map(|output| match output {
            Output::Reply { token, result } if *token == asked => {
                Some(result.as_ref().map_err(|error| *error))
            }
            _ => None,
        })
    }
}
