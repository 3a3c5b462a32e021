//! What a leader can know of its followers in one term, derived from the answers that reached it.

use std::collections::BTreeMap;

use quorate_raft::NodeId;
use quorate_spec::trace::{Body, Detail};

/// A learner that lacks more entries may be refused, however long the log is.
const MAX_LEARNER_LAG: u64 = 500;

#[derive(Clone, Debug, Default)]
pub struct Contacts(BTreeMap<NodeId, Contact>);

#[derive(Clone, Copy, Debug, Default)]
pub struct Contact {
    pub is_member: bool,
    /// The last round of heartbeats that it has answered.
    pub round: u64,
    /// The last check of the quorum before which it had not answered for a whole timeout.
    pub silent_at: Option<u64>,
    pub has_lost_entries: bool,
    acknowledged: u64,
    checks_since_answer: u32,
    /// What it had acknowledged at the last two checks, where that was less than was committed.
    lags: [Option<u64>; 2],
}

impl Contacts {
    pub fn of(&self, id: NodeId) -> Contact {
        self.0.get(&id).copied().unwrap_or_default()
    }

    /// Follows the leader's group. The answers of a removed member do not count if it returns.
    pub fn set_members(&mut self, members: &[NodeId]) {
        for (_, contact) in self.0.iter_mut().filter(|(id, _)| !members.contains(id)) {
            let Contact { silent_at, lags, has_lost_entries, .. } = *contact;
            *contact = Contact { silent_at, lags, has_lost_entries, ..Contact::default() };
        }
        for id in members {
            self.0.entry(*id).or_default().is_member = true;
        }
    }

    /// Notes a message of the leader's term.
    pub fn receive(&mut self, from: NodeId, body: &Body, detail: Detail) {
        let Some(contact) = self.0.get_mut(&from).filter(|it| it.is_member) else { return };
        match (body, detail) {
            (Body::Accepted { matched }, _) => {
                contact.acknowledged = contact.acknowledged.max(*matched);
            }
            (_, Detail::Confirms(round)) => contact.round = contact.round.max(round),
            (_, Detail::Lost { .. }) => contact.has_lost_entries = true,
            (_, Detail::Rejected { .. }) => {}
            _ => return,
        }
        contact.checks_since_answer = 0;
    }

    /// Notes that the leader's election timeout has passed.
    pub fn check_quorum(&mut self, commit: u64, now: u64) {
        for contact in self.0.values_mut() {
            let lags = contact.is_member && contact.acknowledged < commit;
            contact.lags = [contact.lags[1], lags.then_some(contact.acknowledged)];
            contact.checks_since_answer += u32::from(contact.is_member);
            if contact.is_silent() {
                contact.silent_at = Some(now);
            }
        }
    }
}

impl Contact {
    fn is_silent(self) -> bool {
        self.checks_since_answer > 1
    }

    pub fn is_reachable(self) -> bool {
        (self.acknowledged, self.round) != (0, 0) && !self.is_silent()
    }

    /// Whether it has answered throughout the interval, and is not stuck behind the commit index.
    pub fn is_healthy(self, now: u64, interval: u64) -> bool {
        self.is_reachable()
            && self.silent_at.is_none_or(|at| now - at >= interval)
            && self.lags != [Some(self.acknowledged); 2]
    }

    /// Whether a leader may refuse to promote it. A leader may be stricter than etcd, which allows
    /// a tenth, but under steady writes a learner always lacks a little.
    pub fn is_far_behind(self, last_index: u64) -> bool {
        last_index.saturating_sub(self.acknowledged) > MAX_LEARNER_LAG.min(last_index / 50)
    }
}
