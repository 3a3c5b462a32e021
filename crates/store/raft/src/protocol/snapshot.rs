//! Log compaction, and snapshots for followers that need entries which are compacted (§7).

use crate::configuration::Snapshot;
use crate::events_effects_messages::{AppendOutcome, Body};
use crate::newtypes::{LogIndex, NodeId};
use crate::pending_writes::Need;
use crate::raft::{Raft, RoleState};

impl Raft {
    /// The driver has a snapshot up to `index`, and no longer needs the log up to `through`.
    pub(crate) fn handle_compact(&mut self, index: LogIndex, through: LogIndex) {
        assert!(through <= index, "the log is kept from the snapshot on");
        assert!(index <= self.applying, "a snapshot has only what was applied");
        // A snapshot that the leader sent meanwhile replaces an older one of ours.
        if index <= self.snapshot.index {
            return;
        }
        let term = self.log.term(index).expect("the log has every entry after the last snapshot");
        let (_, configuration) = self.membership.at(index);
        self.snapshot = Snapshot { index, term, configuration: configuration.clone() };
        self.log.compact(through);
        self.membership.compact(through);
    }

    pub(crate) fn handle_snapshot(&mut self, leader: NodeId, snapshot: Snapshot) {
        self.follow(leader);
        let matched = if snapshot.index <= self.commit {
            self.commit
        } else {
            let index = snapshot.index;
            if self.log.matches(index, snapshot.term) {
                // The log already has all entries that the snapshot covers.
                self.commit_to(index);
            } else {
                self.replace_log(snapshot);
            }
            index
        };
        let outcome = AppendOutcome::Accepted { matched };
        self.send(leader, Need::Log(matched), Body::AppendReply(outcome));
    }

    pub(crate) fn send_snapshot(&mut self, position: usize) {
        let snapshot = self.snapshot.clone();
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let peer = &mut leadership.progress[position];
        peer.sent_snapshot(snapshot.index);
        let to = peer.id;
        self.send(to, Need::Term, Body::Snapshot(Box::new(snapshot)));
    }

    pub(crate) fn handle_snapshot_report(&mut self, to: NodeId, delivered: bool) {
        if let Some(position) = self.position_of(to) {
            self.progress_at(position).snapshot_ended(delivered);
        }
    }

    pub(crate) fn handle_unreachable(&mut self, peer: NodeId) {
        if let Some(position) = self.position_of(peer) {
            self.progress_at(position).unreachable();
        }
    }
}
