//! What the drill's checks know besides a member's step, and how they fail.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::breach;
use quorate_member::{Input, PeerMessage};
use quorate_oracle::etcd_model::Members;
use quorate_raft::{Body, LogIndex, Message};

pub(super) type MembershipDrillStep<'a> = crate::harness::DrillStep<'a, Facts<'a>>;

pub(super) struct Facts<'a> {
    /// The time that has passed, without the steps of the clock backwards.
    pub(super) elapsed: u64,
    /// The model's members at each committed index.
    pub(super) history: &'a BTreeMap<LogIndex, Arc<Members>>,
}

impl MembershipDrillStep<'_> {
    /// `mistake` says what the member does if the condition does not hold, and names the case.
    pub(super) fn require(&self, holds: bool, mistake: &str) -> Checked {
        holds.then_some(()).ok_or_else(|| {
            let case = mistake.replace(',', "").replace(' ', "-");
            breach(&case, format!("member {} {mistake}", self.config.id))
        })
    }

    pub(super) fn members_at(&self, index: LogIndex) -> &Arc<Members> {
        self.facts.history.range(..=index).next_back().expect("the history begins at zero").1
    }

    pub(super) fn received_by_raft(&self) -> Option<&Message> {
        match self.input? {
            Input::Peer(PeerMessage::Raft { message, .. }) => Some(message),
            _ => None,
        }
    }

    /// The messages of Raft that it has sent in its present term.
    pub(super) fn sent_bodies(&self) -> impl Iterator<Item = &Body> {
        self.record.sent().filter_map(|sent| match sent {
            PeerMessage::Raft { message, .. } if message.term == self.after.term => {
                Some(&message.body)
            }
            _ => None,
        })
    }
}
