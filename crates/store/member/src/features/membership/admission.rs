//! Decides which peers may connect, and which were removed for good.
//!
//! A member must never refuse the one peer that can bring it up to date. Its log may hold a removal
//! that a later leader has dropped, so only a committed removal counts. Its log may also lack the
//! addition of today's leader, so a member that hears no leader admits peers that it does not know.

use std::collections::BTreeSet;

use quorate_raft::{LogIndex, NodeId, Term};

use crate::core::Core;
use crate::peers;

/// What a member does with a peer's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It takes the peer's messages, and answers them.
    Admitted,
    /// It refuses the peer for now.
    Unknown,
    /// It refuses the peer, and tells it to stop: its removal is committed.
    Removed,
}

/// The standing of all peers at one member. The driver enforces it, since it owns the connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Admission {
    /// The members of the committed configuration, and of all later ones.
    members: BTreeSet<NodeId>,
    /// All that are known to have belonged to a committed configuration.
    ever_committed: BTreeSet<NodeId>,
    leader: Option<NodeId>,
    /// Whether the log has yet to add this member.
    is_joining: bool,
    /// The entries of the committed and the latest configuration, from which the sets follow.
    derived_from: Option<(LogIndex, LogIndex, Option<Term>)>,
}

impl Admission {
    /// The standing of a peer.
    #[must_use]
    pub fn of(&self, peer: NodeId) -> Standing {
        // A leader that has removed itself still names its successor.
        if self.members.contains(&peer) || self.leader == Some(peer) {
            Standing::Admitted
        } else if self.ever_committed.contains(&peer) {
            Standing::Removed
        } else if self.leader.is_none() || self.is_joining {
            Standing::Admitted
        } else {
            Standing::Unknown
        }
    }

    /// The members whose removal is known to be committed. This member may be one of them.
    pub fn removed(&self) -> impl Iterator<Item = NodeId> {
        self.ever_committed.difference(&self.members).copied()
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().copied()
    }

    pub(crate) fn is_joining(&self) -> bool {
        self.is_joining
    }

    /// Follows the leader and the configurations in the log.
    pub(crate) fn update(&mut self, core: &Core) {
        let view = core.consensus.raft.view();
        let (membership, latest) = (view.membership, view.membership.current_index());
        self.leader = view.leader;
        let (decided, committed) = membership.at(view.commit);
        let entries = Some((decided, latest, view.log.term(latest)));
        if std::mem::replace(&mut self.derived_from, entries) == entries {
            return;
        }
        self.members = peers::members_in(&view);
        // A member that has lost its log knows no configuration, which proves no removal.
        if !committed.is_empty() {
            let first = view.snapshot.index;
            let changes = membership.changes(first.next(), decided).map(|(index, _)| index);
            let past = changes.chain([first]).flat_map(|index| membership.at(index).1.members());
            self.ever_committed.extend(past.chain(core.config.founders.iter().flatten().copied()));
        }
        self.is_joining =
            !self.members.contains(&view.id) && !self.ever_committed.contains(&view.id);
    }
}
