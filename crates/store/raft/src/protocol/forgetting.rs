//! Members that have forgotten without knowing it, since they started from an old copy of their disk
//! or from an empty one.
//!
//! Raft assumes that this never happens, and such a member cannot notice it alone. Its driver asks
//! the peers, and passes on what they know. If that comes too late, two histories exist, and the
//! driver has to keep them apart.

use crate::events_effects_messages::{AppendOutcome, Body, Message};
use crate::newtypes::{LogIndex, Term};
use crate::raft::{Raft, RoleState};

impl Raft {
    /// From now on the member votes only for a log that ends here or later, its own too. For a
    /// committed entry that refuses no rightful leader (`refuses_no_winner` in the proof). For any
    /// other, the driver has to lower it again unless the peer that has the entry wins.
    pub fn expect_log(&mut self, end: (Term, LogIndex)) {
        self.expected_log = end;
        let stands =
            matches!(self.role, RoleState::PreCandidate { .. } | RoleState::Candidate { .. });
        if stands && !self.own_log_covers_doubt() {
            self.become_follower(None);
        }
    }

    /// The end of the least log that the member votes for, by its doubt and by what it expects.
    #[must_use]
    pub fn least_electable_log(&self) -> (Term, LogIndex) {
        self.doubt().unwrap_or_default().max(self.expected_log)
    }

    /// Tells the member that it has acknowledged this entry to the leader of its term. If its log has
    /// another in that place, it is in doubt, and so gets its entries again.
    pub fn note_acknowledged(&mut self, (term, index): (Term, LogIndex)) {
        if !self.abstains() && self.log.term(index).is_some_and(|own| own != term) {
            self.doubtful = (index, self.term);
        }
    }

    /// The term and the index of the last committed entry.
    #[must_use]
    pub fn committed(&self) -> (Term, LogIndex) {
        (
            self.log.term(self.commit).expect("the log begins at the commit index or before"),
            self.commit,
        )
    }

    /// Whether no log with all entries that are committed here can have this entry.
    #[must_use]
    pub fn excludes(&self, (term, index): (Term, LogIndex)) -> bool {
        let (committed_term, commit) = self.committed();
        match self.log.term(index).filter(|_| index <= commit) {
            Some(own) => term != own,
            // Terms never decrease along a log.
            None if index <= commit => term > committed_term,
            None => term < committed_term,
        }
    }

    /// The entry about which a leader's message contradicts this member, as only happens after
    /// members have forgotten. The message must not be [handled](Raft::handle).
    #[must_use]
    pub fn contradiction(&self, message: &Message) -> Option<LogIndex> {
        if message.term < self.term {
            return None;
        }
        let excluded = |(term, index)| self.excludes((term, index)).then_some(index);
        match &message.body {
            Body::Append { .. }
            | Body::Snapshot(_)
            | Body::Heartbeat { .. }
            | Body::Commit { .. }
                if self.leads_in(message.term) =>
            {
                Some(self.log.last_index())
            }
            Body::Append { previous_index, previous_term, entries, .. } => {
                let terms = [*previous_term].into_iter().chain(entries.iter().map(|it| it.term));
                // The first entry after the commit index has the least term of those that follow.
                let indexes =
                    (previous_index.0..=self.commit.next().0.max(previous_index.0)).map(LogIndex);
                terms.zip(indexes).find_map(excluded)
            }
            Body::Snapshot(snapshot) => excluded((snapshot.term, snapshot.index)),
            _ => None,
        }
    }

    /// Whether a follower acknowledges entries that this leader never had, because it has committed
    /// another history. The message must not be [handled](Raft::handle).
    #[must_use]
    pub fn acknowledges_too_much(&self, message: &Message) -> bool {
        matches!(message.body, Body::AppendReply(AppendOutcome::Accepted { matched }) if matched > self.log.last_index())
            && self.leads_in(message.term)
    }

    fn leads_in(&self, term: Term) -> bool {
        term == self.term && matches!(self.role, RoleState::Leader(_))
    }
}
