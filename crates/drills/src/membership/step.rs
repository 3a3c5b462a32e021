//! One step of a member as the drill's checks see it, and how they fail.

use std::fmt::Debug;
use std::sync::Arc;

use quorate_drill::Checked;
use quorate_member::{Config, Error, Input, Member, Output, PeerMessage, RequestToken, Response};
use quorate_oracle::etcd_model::Members;
use quorate_raft::{Body, Configuration, LogIndex, Message, NodeId, Term};

use quorate_drill::verdict::require;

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
    pub(super) is_caught_up: bool,
    pub(super) is_disk_stalled: bool,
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
            is_caught_up: member.is_caught_up(),
            is_disk_stalled: member.is_disk_stalled(),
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
    pub(super) history: &'a [Arc<Members>],
}

impl Step<'_> {
    pub(super) fn same<T: PartialEq + Debug>(&self, case: &str, found: T, due: T) -> Checked {
        require(found == due, case, || {
            let Step { config: Config { id, .. }, input, .. } = self;
            format!("{case} of member {id}: found {found:?}, expected {due:?}\n  after {input:?}")
        })
    }

    pub(super) fn members_at(&self, index: LogIndex) -> &Arc<Members> {
        &self.history[index.0 as usize]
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

    pub(super) fn sends_heartbeats(&self) -> bool {
        self.sent_bodies().any(|body| matches!(body, Body::Heartbeat { .. }))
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
