//! Reads that wait for a read index, or for that index to be applied.
//!
//! One ReadIndex request is sent at a time, and reads that arrive meanwhile share the next one. An
//! unanswered request is repeated under a new id. A late answer still confirms the reads that
//! arrived before its request, since on a slow network every answer is late. It never confirms
//! later reads, for which it may be stale (etcd's issue 20418).

use quorate_mvcc::PrevKvSizing;
use quorate_raft::{LogIndex, ReadId};

use crate::api::leases::LeaseState;
use crate::api::request::{Request, RequestToken};
use crate::requests::lease_queries::LeaseQuery;
use crate::time::Time;

/// A request that waits for a read index.
#[derive(Debug)]
pub(crate) enum Read {
    /// A client's read, or a write whose token this member does not know yet, or whose answer it sizes.
    Client(ClientRequest),
    /// A lease query of a client or a peer.
    Lease(LeaseQuery),
    /// A client's lease query, with the leader's answer.
    LeaseAnswered(LeaseQuery, Option<LeaseState>),
    /// The member itself, at its start and [from time to time](super::token_freshness). Its read index
    /// covers all that was committed before this time.
    CatchUp(Time),
}

impl Read {
    fn is_bulk_renewal(&self) -> bool {
        matches!(self, Read::Lease(query) | Read::LeaseAnswered(query, _) if query.is_bulk_renewal())
    }
}

/// A client's request.
#[derive(Clone, Debug)]
pub(crate) struct ClientRequest {
    pub(crate) token: RequestToken,
    /// The client's auth token.
    pub(crate) credential: Option<String>,
    pub(crate) request: Request,
    pub(crate) deadline: Time,
    /// How far the answer to a large delete has been sized.
    pub(crate) sizing: Option<Box<PrevKvSizing>>,
}

/// Beyond this many unanswered requests the oldest is dropped, and its reads move to the next.
const MAX_READ_INDEX_REQUESTS: usize = 64;

/// The index of the reads that wait for the member to catch up. No log reaches it.
const HELD: LogIndex = LogIndex(u64::MAX);

#[derive(Debug)]
struct ReadIndexRequest {
    id: ReadId,
    at: Time,
    /// The reads that arrived between the previous request and this one.
    reads: Vec<Read>,
}

#[derive(Debug)]
pub(crate) struct Reads {
    next_id: u64,
    /// The unanswered requests, oldest first.
    sent: Vec<ReadIndexRequest>,
    /// Raft has dropped the last request, because there was no leader, or that has changed.
    dropped: bool,
    /// Reads for the next read-index request.
    unsent: Vec<Read>,
    /// Confirmed; to be answered once the index is applied.
    confirmed: Vec<(LogIndex, Vec<Read>)>,
    /// How many of all these reads are bulk renewals.
    bulk_renewals: usize,
}

impl Reads {
    pub(crate) fn new(first_id: u64) -> Reads {
        Reads {
            next_id: first_id,
            sent: Vec::new(),
            dropped: false,
            unsent: Vec::new(),
            confirmed: Vec::new(),
            bulk_renewals: 0,
        }
    }

    /// The number of reads, without the bulk renewals.
    pub(crate) fn len(&self) -> usize {
        let sent = self.sent.iter().map(|sent| sent.reads.len());
        let confirmed = self.confirmed.iter().map(|(_, reads)| reads.len());
        let all = self.unsent.len() + sent.chain(confirmed).sum::<usize>();
        all.saturating_sub(self.bulk_renewals)
    }

    pub(crate) fn bulk_renewals(&self) -> usize {
        self.bulk_renewals
    }

    pub(crate) fn push(&mut self, read: Read) {
        self.bulk_renewals += usize::from(read.is_bulk_renewal());
        self.unsent.push(read);
    }

    /// Queues a read that needs no further confirmation, until `index` is applied.
    pub(crate) fn push_confirmed(&mut self, index: LogIndex, read: Read) {
        self.bulk_renewals += usize::from(read.is_bulk_renewal());
        // Each step looks at all groups, so thousands of renewals must not have one each.
        match self.confirmed.last_mut() {
            Some((last, reads)) if *last == index => reads.push(read),
            _ => self.confirmed.push((index, vec![read])),
        }
    }

    /// Queues a read that needs no further confirmation, until the member has caught up.
    pub(crate) fn hold(&mut self, read: Read) {
        self.push_confirmed(HELD, read);
    }

    /// Makes the held reads ready.
    pub(crate) fn release_held(&mut self) {
        let held = self.confirmed.iter_mut().filter(|(index, _)| *index == HELD);
        held.for_each(|(index, _)| *index = LogIndex::ZERO);
    }

    /// Begins a ReadIndex request if reads wait and none is in flight.
    pub(crate) fn next_request(&mut self, now: Time) -> Option<ReadId> {
        if !self.sent.is_empty() || self.unsent.is_empty() {
            return None;
        }
        Some(self.begin_request(now))
    }

    /// Notes that Raft has dropped a request, because there was no leader.
    pub(crate) fn dropped(&mut self, id: ReadId) {
        self.dropped |= self.sent.last().is_some_and(|last| last.id == id);
    }

    /// Notes that the leader which has got the requests so far will answer none.
    pub(crate) fn lost_with_leader(&mut self) {
        self.dropped = !self.sent.is_empty();
    }

    /// Asks again, under a new id, if the last request was dropped and there is a leader now.
    pub(crate) fn retry_dropped(&mut self, now: Time) -> Option<ReadId> {
        if self.dropped { self.retry(now, now) } else { None }
    }

    /// Asks again, under a new id, if the last request was made at `before` or earlier.
    pub(crate) fn retry(&mut self, now: Time, before: Time) -> Option<ReadId> {
        if self.sent.last().is_none_or(|last| last.at > before) {
            return None;
        }
        Some(self.begin_request(now))
    }

    fn begin_request(&mut self, now: Time) -> ReadId {
        self.dropped = false;
        let id = ReadId(self.next_id);
        self.next_id += 1;
        self.sent.push(ReadIndexRequest { id, at: now, reads: std::mem::take(&mut self.unsent) });
        if self.sent.len() > MAX_READ_INDEX_REQUESTS {
            let given_up = self.sent.remove(0);
            self.sent[0].reads.extend(given_up.reads);
        }
        id
    }

    /// Confirms all reads that arrived before the request `id`.
    pub(crate) fn confirm(&mut self, id: ReadId, index: LogIndex) {
        let Some(position) = self.sent.iter().position(|sent| sent.id == id) else { return };
        let asked_at = self.sent[position].at;
        let served =
            self.sent.drain(..=position).flat_map(|sent| sent.reads).map(|read| match read {
                Read::CatchUp(_) => Read::CatchUp(asked_at),
                other => other,
            });
        let served = served.collect();
        self.confirmed.push((index, served));
        self.forget_answered();
        self.release_bulk_renewals();
    }

    /// Makes the bulk renewals that were just confirmed ready at once. Each takes its read index
    /// along, and waits again if an entry before that concerns it.
    fn release_bulk_renewals(&mut self) {
        let (index, served) = self.confirmed.last_mut().expect("a request was just confirmed");
        let mut renewals = Vec::from_iter(served.extract_if(.., |read| read.is_bulk_renewal()));
        for renewal in &mut renewals {
            if let Read::Lease(query) = renewal {
                query.read_index = *index;
            }
        }
        if !renewals.is_empty() {
            self.confirmed.push((LogIndex::ZERO, renewals));
        }
    }

    /// Forgets the requests in flight if no read waits for them.
    fn forget_answered(&mut self) {
        if self.sent.iter().all(|sent| sent.reads.is_empty()) {
            self.sent.clear();
        }
    }

    /// The reads that may be answered once `applied` is applied.
    pub(crate) fn ready(&mut self, applied: LogIndex) -> Vec<Read> {
        if self.confirmed.iter().all(|(index, _)| *index > applied) {
            return Vec::new();
        }
        let ready = self.confirmed.extract_if(.., |(index, _)| *index <= applied);
        let ready = Vec::from_iter(ready.flat_map(|(_, reads)| reads));
        self.bulk_renewals -= ready.iter().filter(|read| read.is_bulk_renewal()).count();
        ready
    }

    /// The lease queries among the reads.
    pub(crate) fn lease_queries(&self) -> impl Iterator<Item = &LeaseQuery> {
        let sent = self.sent.iter().flat_map(|sent| &sent.reads);
        let confirmed = self.confirmed.iter().flat_map(|(_, reads)| reads);
        self.unsent.iter().chain(sent).chain(confirmed).filter_map(|read| match read {
            Read::Lease(query) | Read::LeaseAnswered(query, _) => Some(query),
            Read::Client(_) | Read::CatchUp(_) => None,
        })
    }

    /// Removes the reads whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        let mut expired = Vec::new();
        let lists = self.sent.iter_mut().map(|sent| &mut sent.reads);
        let lists = lists.chain(self.confirmed.iter_mut().map(|(_, reads)| reads));
        for list in lists.chain([&mut self.unsent]) {
            list.retain(|read| match read {
                Read::Client(client) if client.deadline <= now => {
                    expired.push(client.token);
                    false
                }
                Read::Lease(query) | Read::LeaseAnswered(query, _) if query.deadline <= now => {
                    expired.extend(query.requester.client());
                    self.bulk_renewals -= usize::from(query.is_bulk_renewal());
                    false
                }
                _ => true,
            });
        }
        self.forget_answered();
        expired
    }

    /// Whether the only read is the one that the member makes from time to time.
    pub(crate) fn has_only_periodic(&self) -> bool {
        let sent = self.sent.iter().flat_map(|sent| &sent.reads);
        let confirmed = self.confirmed.iter().flat_map(|(_, reads)| reads);
        let mut all = self.unsent.iter().chain(sent).chain(confirmed);
        matches!((all.next(), all.next()), (Some(Read::CatchUp(_)), None))
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> [(&'static str, usize); 4] {
        let Reads { next_id: _, sent, dropped: _, unsent, confirmed, bulk_renewals } = self;
        let unless_periodic = |count| if self.has_only_periodic() { 0 } else { count };
        [
            ("requests for a read index", unless_periodic(sent.len())),
            ("unsent reads", unless_periodic(unsent.len())),
            ("confirmed reads", unless_periodic(confirmed.iter().map(|it| it.1.len()).sum())),
            ("bulk renewals", *bulk_renewals),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_answer_confirms_the_earlier_reads_while_its_request_is_remembered() {
        for retries in [MAX_READ_INDEX_REQUESTS - 1, MAX_READ_INDEX_REQUESTS] {
            let mut reads = Reads::new(0);
            reads.push(Read::CatchUp(Time(0)));
            let first = reads.next_request(Time(0)).expect("a read waits");
            let retry = |_| {
                reads.push(Read::CatchUp(Time(0)));
                reads.retry(Time(0), Time(0)).expect("there is no answer")
            };
            let later: Vec<_> = (0..retries).map(retry).collect();
            reads.confirm(first, LogIndex(1));
            reads.confirm(later[0], LogIndex(2));
            let by_first = usize::from(retries < MAX_READ_INDEX_REQUESTS);
            assert_eq!(reads.ready(LogIndex(1)).len(), by_first);
            assert_eq!(reads.ready(LogIndex(2)).len(), 2 - by_first);
            assert_eq!(reads.len(), retries - 1);
        }
    }

    #[test]
    fn a_burst_of_reads_that_wait_for_one_index_adds_one_group_to_each_step() {
        let mut reads = Reads::new(0);
        (0..100).for_each(|_| reads.push_confirmed(LogIndex(1), Read::CatchUp(Time(0))));
        assert_eq!((reads.len(), reads.confirmed.len()), (100, 1));
    }

    #[test]
    fn only_the_last_request_is_repeated_when_it_is_dropped() {
        let mut reads = Reads::new(0);
        reads.push(Read::CatchUp(Time(0)));
        let first = reads.next_request(Time(0)).expect("a read waits");
        let second = reads.retry(Time(5), Time(0)).expect("there is no answer");
        reads.dropped(first);
        assert_eq!(reads.retry_dropped(Time(5)), None);
        reads.dropped(second);
        assert!(reads.retry_dropped(Time(5)).is_some());
        assert_eq!(reads.retry_dropped(Time(5)), None);
    }
}
