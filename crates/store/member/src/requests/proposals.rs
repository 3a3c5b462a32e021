//! Proposed writes whose clients wait at this member.
//!
//! A write goes to the leader of one term, and no other leader appends it. So once a member has
//! applied an entry of a later term and not the write, the write is lost for certain, and the
//! member proposes it again. A change of leader then costs a client no timeout.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_raft::Term;

use crate::api::request::{RequestId, RequestToken};
use crate::time::Time;

#[derive(Debug)]
pub(crate) struct Proposals {
    first_id: u64,
    next_id: u64,
    waiting: BTreeMap<RequestId, PendingWrite>,
}

/// A write whose client waits.
#[derive(Debug)]
pub(crate) struct PendingWrite {
    pub(crate) token: RequestToken,
    pub(crate) deadline: Time,
    /// The encoded write.
    pub(crate) payload: Bytes,
    attempt: Attempt,
    is_own_removal: bool,
}

/// The outcome of the last attempt to get a write into the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The write went to the leader of this term.
    Sent(Term),
    /// The leader refused the write during a leadership transfer.
    Refused,
    /// The write may have taken effect unseen, or is of a kind that is not repeated.
    Final,
}

impl Proposals {
    pub(crate) fn new(first_id: u64) -> Proposals {
        Proposals { first_id, next_id: first_id, waiting: BTreeMap::new() }
    }

    pub(crate) fn next_id(&mut self) -> RequestId {
        let id = RequestId(self.next_id);
        self.next_id += 1;
        id
    }

    /// Whether this process has given out an id, and not one before the member's last start.
    pub(crate) fn has_issued(&self, id: RequestId) -> bool {
        (self.first_id..self.next_id).contains(&id.0)
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn wait(&mut self, id: RequestId, token: RequestToken, deadline: Time) {
        let waiting = PendingWrite {
            token,
            deadline,
            payload: Bytes::new(),
            attempt: Attempt::Final,
            is_own_removal: false,
        };
        self.waiting.insert(id, waiting);
    }

    /// Notes that a request removes this member, which therefore may never get its entry.
    pub(crate) fn mark_as_own_removal(&mut self, id: RequestId) {
        self.waiting.entry(id).and_modify(|waiting| waiting.is_own_removal = true);
    }

    /// Removes those requests, and returns their tokens.
    pub(crate) fn take_own_removals(&mut self) -> Vec<RequestToken> {
        self.take_all(|waiting| waiting.is_own_removal).iter().map(|it| it.token).collect()
    }

    /// Notes that a write goes to the leader of this term, so that it can be repeated if it is
    /// lost.
    pub(crate) fn sent(&mut self, id: RequestId, term: Term, payload: Bytes) {
        if let Some(waiting) = self.waiting.get_mut(&id) {
            (waiting.attempt, waiting.payload) = (Attempt::Sent(term), payload);
        }
    }

    /// Notes that the leader has not taken a write. Returns whether the write will be repeated.
    pub(crate) fn refused(&mut self, id: RequestId) -> bool {
        let waiting = self.waiting.get_mut(&id).filter(|waiting| waiting.attempt != Attempt::Final);
        waiting.map(|waiting| waiting.attempt = Attempt::Refused).is_some()
    }

    /// Stops repeating the writes that were sent: a snapshot has replaced entries that may include
    /// them.
    pub(crate) fn skipped_entries(&mut self) {
        for waiting in self.waiting.values_mut().filter(|it| it.attempt != Attempt::Refused) {
            waiting.attempt = Attempt::Final;
        }
    }

    /// Takes out the writes that will never be applied, now that an entry of this term was.
    pub(crate) fn take_lost(&mut self, applied: Term) -> Vec<PendingWrite> {
        self.take_all(|waiting| match waiting.attempt {
            Attempt::Sent(term) => term < applied,
            Attempt::Refused => true,
            Attempt::Final => false,
        })
    }

    /// Whether a client waits for this request here.
    pub(crate) fn is_awaited(&self, id: RequestId) -> bool {
        self.waiting.contains_key(&id)
    }

    /// Removes a pending request, and returns its token.
    pub(crate) fn take(&mut self, id: RequestId) -> Option<RequestToken> {
        self.waiting.remove(&id).map(|waiting| waiting.token)
    }

    /// Removes the writes whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        let expired = self.take_all(|waiting| waiting.deadline <= now);
        expired.into_iter().map(|waiting| waiting.token).collect()
    }

    fn take_all(&mut self, is_taken: impl Fn(&PendingWrite) -> bool) -> Vec<PendingWrite> {
        let taken = self.waiting.iter().filter(|(_, waiting)| is_taken(waiting));
        let ids: Vec<RequestId> = taken.map(|(id, _)| *id).collect();
        ids.iter().filter_map(|id| self.waiting.remove(id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_snapshot_only_the_writes_that_were_refused_are_repeated() {
        let mut proposals = Proposals::new(0);
        let [sent, refused, change] = [0, 1, 2].map(|token| {
            let id = proposals.next_id();
            proposals.wait(id, RequestToken(token), Time(9));
            id
        });
        proposals.sent(sent, Term(1), Bytes::new());
        proposals.sent(refused, Term(1), Bytes::new());
        assert!(proposals.take_lost(Term(1)).is_empty());
        assert!(proposals.refused(refused));
        assert!(!proposals.refused(change), "a change of the members is never repeated");
        proposals.skipped_entries();
        let lost: Vec<_> = proposals.take_lost(Term(2)).iter().map(|it| it.token).collect();
        assert_eq!(lost, [RequestToken(1)]);
        assert!(proposals.is_awaited(sent) && !proposals.is_awaited(refused));
        assert!(proposals.take_own_removals().is_empty());
    }
}
