//! What a member has to store and to answer when a leader addresses it (§5.3, §7).

use quorate_raft::{AppendOutcome, Body, LogIndex, NodeId, Role, Snapshot, Term};

use super::Duties;
use crate::group_rules::votes;
use crate::plain_log::PlainLog;

impl Duties {
    pub(super) fn receive_as_follower(&mut self, from: NodeId, body: &Body) {
        match *body {
            Body::Append { previous_index, .. } if previous_index.0 < self.commit => {
                self.acknowledge(from, self.commit);
            }
            Body::Append { previous_index, previous_term, .. }
                if !self.log.has(previous_index.0, previous_term) =>
            {
                self.refuse_append(from, previous_index, previous_term);
            }
            Body::Append { previous_index, ref entries, ref changes, commit, .. } => {
                for (index, meta) in (previous_index.0 + 1..).zip(entries) {
                    if !self.log.has(index, meta.term) {
                        let change = changes.iter().find(|(at, _)| at.0 == index);
                        self.put(index, *meta, change.map(|(_, change)| change));
                    }
                }
                let last = previous_index.0 + entries.len() as u64;
                self.commit = self.commit.max(commit.0.min(last));
                self.acknowledge(from, last);
            }
            Body::Snapshot(ref snapshot) => self.take_snapshot(from, snapshot),
            Body::Commit { commit } => self.take_commit(from, commit.0),
            Body::Heartbeat { commit, round } => {
                self.take_commit(from, commit.0);
                self.send(from, Body::HeartbeatReply { round });
            }
            Body::TimeoutNow if votes(self.log.group(), self.id) && !self.abstains() => {
                return self.ask_for_votes(true);
            }
            _ => return,
        }
        self.role = Role::Follower;
        self.leader = Some(from);
        self.is_loyal = true;
        self.has_stood = false;
        self.blocks_candidate = false;
        self.restart_election_timer();
    }

    fn acknowledge(&mut self, leader: NodeId, last: u64) {
        self.send(leader, Body::AppendReply(AppendOutcome::Accepted { matched: LogIndex(last) }));
    }

    fn refuse_append(&mut self, leader: NodeId, previous: LogIndex, term: Term) {
        if self.abstains() && previous.0 <= self.loss.0 {
            return self.report_loss(leader);
        }
        let hint = self.log.possible_agreement(previous.0, term);
        self.send(leader, refusal(previous, hint, self.log.term(hint)));
    }

    fn take_snapshot(&mut self, leader: NodeId, snapshot: &Snapshot) {
        let index = snapshot.index.0;
        if index > self.commit && !self.log.has(index, snapshot.term) {
            self.log = PlainLog::after(snapshot);
            self.snapshot = snapshot.clone();
            self.owed.new_snapshot = true;
            self.owed.mark = Some("raft-drill:snapshot-installed");
        }
        self.commit = self.commit.max(index);
        self.acknowledge(leader, self.commit);
    }

    /// A leader names only acknowledged entries, so a member that lacks one has lost it.
    fn take_commit(&mut self, leader: NodeId, commit: u64) {
        if commit > self.log.last() {
            self.loss = (self.loss.0.max(commit), self.term);
        }
        match commit > self.commit {
            true if self.abstains() => self.report_loss(leader),
            true => self.commit = commit,
            false => {}
        }
    }

    fn report_loss(&mut self, leader: NodeId) {
        let committed = LogIndex(self.commit);
        let doubtful = LogIndex(self.loss.0);
        self.send(leader, Body::AppendReply(AppendOutcome::Lost { committed, doubtful }));
        self.owed.mark = Some("raft-drill:loss-reported");
    }

    /// A request of an earlier term gets an answer that grants nothing.
    pub(super) fn tell_later_term(&mut self, to: NodeId, request: &Body) {
        let answer = match request {
            Body::RequestVote { .. } => Body::RequestVoteReply { granted: false },
            Body::Append { previous_index, .. } => refusal(*previous_index, 0, Term(0)),
            Body::Snapshot(snapshot) => refusal(snapshot.index, 0, Term(0)),
            Body::Heartbeat { .. } => Body::HeartbeatReply { round: 0 },
            _ => return,
        };
        self.send(to, answer);
    }
}

fn refusal(previous_index: LogIndex, hint: u64, hint_term: Term) -> Body {
    let hint_index = LogIndex(hint);
    Body::AppendReply(AppendOutcome::Rejected { previous_index, hint_index, hint_term })
}
