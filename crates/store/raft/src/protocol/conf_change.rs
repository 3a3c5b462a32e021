//! How a leader changes the membership (§6).
//!
//! A leader takes one change at a time: the change before has to be committed, and so has an entry
//! of the leader's own term. A joint configuration with `auto_leave` is left by the leader that
//! commits it, which need not be the leader that entered it.

use crate::configuration::{ChangeError, MembershipChange};
use crate::events_effects_messages::{Body, DropReason, EntryMeta};
use crate::newtypes::NodeId;
use crate::pending_writes::Need;
use crate::progress::Progress;
use crate::raft::{Raft, RoleState};

impl Raft {
    pub(crate) fn handle_propose_change(&mut self, change: MembershipChange, size: u32) {
        let possible = self.may_change(&change).map_err(DropReason::Change);
        let leads = matches!(self.role, RoleState::Leader(_));
        // A member that does not lead reports that, and not what is wrong with the change by its
        // own, possibly outdated configuration.
        let admitted = match possible {
            Err(reason) if leads => Err(reason),
            _ => self.admit(u64::from(size)),
        };
        match admitted {
            Ok(()) => self.append_change(change, size),
            Err(reason) => self.drop_proposal(reason),
        }
    }

    fn may_change(&self, change: &MembershipChange) -> Result<(), ChangeError> {
        let pending = self.membership.current_index();
        if pending > self.commit {
            return Err(ChangeError::Pending(pending));
        }
        if !self.log.matches(self.commit, self.term) {
            return Err(ChangeError::NothingCommittedInTerm(self.term));
        }
        self.configuration().changed_by(change).map(|_| ())
    }

    /// Appends a change, which is in force as soon as the log has it.
    fn append_change(&mut self, change: MembershipChange, size: u32) {
        self.append_entries([EntryMeta { term: self.term, size }].into_iter());
        self.membership
            .append(self.log.last_index(), change)
            .expect("the leader has checked the change");
        self.follow_configuration();
        self.inform_followers();
    }

    /// Keeps the progress of the remaining members, and adds that of new ones. A member that was
    /// removed and returns starts with new progress: its disk may be another one.
    fn follow_configuration(&mut self) {
        let mut members = self.configuration().members();
        members.retain(|&member| member != self.id);
        // New members are assumed to lack only the change itself, so that it is sent to them at
        // once.
        let before_change = self.log.last_index().previous();
        let RoleState::Leader(leadership) = &mut self.role else {
            unreachable!("only a leader changes the membership")
        };
        let before = std::mem::take(&mut leadership.progress);
        let mut before = before.into_iter().peekable();
        leadership.progress = members
            .into_iter()
            .map(|id| {
                while before.next_if(|peer| peer.id < id).is_some() {}
                let kept = before.next_if(|peer| peer.id == id);
                kept.unwrap_or_else(|| Progress::new(id, before_change))
            })
            .collect();
        let configuration = self.membership.current();
        if leadership.transfer.to().is_some_and(|to| !configuration.is_voter(to)) {
            leadership.transfer.abort();
        }
    }

    /// Once the configuration in force is committed, the leader leaves a joint configuration with
    /// `auto_leave`, or steps down if it is no longer a voter.
    pub(crate) fn finish_change(&mut self) {
        if self.membership.current_index() > self.commit {
            return;
        }
        let configuration = self.configuration();
        if configuration.is_joint() && configuration.auto_leave {
            self.append_change(MembershipChange::leave(), 0);
        } else if !configuration.is_voter(self.id) {
            self.resign();
        }
    }

    /// A leader that is no longer a voter leads until its removal is committed (§6). Then it steps
    /// down, and asks a voter with the whole log to stand for election.
    fn resign(&mut self) {
        self.update_followers();
        let last_index = self.log.last_index();
        let RoleState::Leader(leadership) = &self.role else {
            return;
        };
        let has_all = |peer: &&Progress| peer.matched == last_index;
        let voters = leadership.progress.iter().filter(|peer| self.votes(peer.id));
        // The leader prefers a voter that has answered since the last quorum check.
        let successor = voters.filter(has_all).min_by_key(|peer| !peer.active);
        if let Some(successor) = successor.map(|peer| peer.id) {
            self.send(successor, Need::Term, Body::TimeoutNow);
        }
        self.become_follower(None);
    }

    fn votes(&self, id: NodeId) -> bool {
        self.configuration().is_voter(id)
    }
}
