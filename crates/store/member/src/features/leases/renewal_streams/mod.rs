//! Serves clients' streams of renewals, on which one client may keep thousands of leases.
//!
//! A renewal takes a round trip to a quorum, so a stream cannot wait for one before it begins the
//! next. Many are under way at once, and share a confirmation as reads do. Their answers leave in
//! the order of the requests.
//!
//! etcd's Go client repeats a renewal twice a second until it has an answer, so a backlog would
//! feed itself. A request therefore joins an earlier renewal of its lease that has not begun. It
//! never joins one that has, since the TTL has to count from after the request.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_mvcc::{Error as StoreError, GrantNumber, LeaseId, StreamId};

use crate::api::error::Error;
use crate::api::renewals::{RenewalId, RenewalRequest, RenewalResponse};
use crate::core::Core;
use crate::requests::lease_queries::{LeaseQuery, QueryKind, Requester};
use crate::time::Time;

/// How many renewals of all streams may be under way. A follower sends its leader a message for
/// each, so this is half of what the server queues for a peer. Answering them all takes about a step.
const MAX_ACTIVE: usize = 2_048;

#[derive(Debug, Default)]
pub(crate) struct RenewalStreams {
    streams: BTreeMap<StreamId, Stream>,
    /// The streams with renewals that have not begun. They take turns, so that none starves.
    turns: VecDeque<StreamId>,
    /// The renewals under way, with their deadlines. Those of a closed stream stay until they end.
    active: BTreeMap<RenewalId, Time>,
    /// The streams that may have an answer to hand out.
    answerable: BTreeSet<StreamId>,
}

#[derive(Debug, Default)]
struct Stream {
    credential: Option<String>,
    /// For each request without an answer, in order, the number of its renewal.
    requests: VecDeque<u64>,
    renewals: BTreeMap<u64, Renewal>,
    next_number: u64,
    /// The leases whose renewals have not begun, in order, and the numbers of those.
    queue: VecDeque<LeaseId>,
    queued: BTreeMap<LeaseId, u64>,
    /// An error has ended the stream. Requests that were on their way must not open it again.
    has_ended: bool,
}

#[derive(Debug)]
struct Renewal {
    lease: Option<LeaseId>,
    deadline: Time,
    /// How many requests still wait for it.
    requests: usize,
    outcome: Outcome,
}

#[derive(Clone, Copy, Debug)]
enum Outcome {
    Pending,
    Renewed(GrantNumber),
    NotFound,
    Failed(Error),
}

impl RenewalStreams {
    pub(crate) fn handle(&mut self, id: StreamId, request: RenewalRequest, core: &Core) {
        let (credential, leases) = match request {
            RenewalRequest::Renew { credential, leases } => (credential, leases),
            RenewalRequest::Extend { .. } => return,
            RenewalRequest::Close => {
                self.streams.remove(&id);
                return self.turns.retain(|stream| *stream != id);
            }
        };
        let stream = self.streams.entry(id).or_default();
        if stream.has_ended {
            return;
        }
        stream.credential = credential;
        let had_turn = !stream.queue.is_empty();
        let deadline = core.now.after(core.config.request_timeout_ns);
        for lease in leases {
            stream.add(lease, deadline);
        }
        if !had_turn && !stream.queue.is_empty() {
            self.turns.push_back(id);
        }
        self.answerable.insert(id);
    }

    /// Whether a renewal waits, and may begin.
    pub(crate) fn can_begin(&self) -> bool {
        !self.turns.is_empty() && self.active.len() < MAX_ACTIVE
    }

    /// Whether this many further renewals could begin at once.
    pub(crate) fn has_room_for(&self, count: usize) -> bool {
        self.turns.is_empty() && self.active.len() + count <= MAX_ACTIVE
    }

    /// The client's token, the lease and the deadline of each renewal whose answer has not left.
    pub(crate) fn unanswered(&self) -> impl Iterator<Item = (Option<&str>, LeaseId, Time)> {
        self.streams.values().flat_map(|stream| {
            let credential = stream.credential.as_deref();
            let renewals = stream.renewals.values();
            renewals.filter_map(move |renewal| Some((credential, renewal.lease?, renewal.deadline)))
        })
    }

    /// Begins the next renewal. The caller hands its result to [`RenewalStreams::settle`].
    pub(crate) fn begin_next(&mut self) -> Option<LeaseQuery> {
        if !self.can_begin() {
            return None;
        }
        let id = self.turns.pop_front()?;
        let stream = self.streams.get_mut(&id).expect("a stream with a turn is open");
        let lease = stream.queue.pop_front().expect("a stream with a turn has a renewal");
        let number = stream.queued.remove(&lease).expect("a queued lease has a number");
        if !stream.queue.is_empty() {
            self.turns.push_back(id);
        }
        let renewal = RenewalId { stream: id, number };
        let deadline = stream.renewals[&number].deadline;
        self.active.insert(renewal, deadline);
        let requester = Requester::Stream(renewal, stream.credential.clone());
        Some(LeaseQuery::new(requester, lease, QueryKind::Renewal, deadline))
    }

    /// Notes the result of a renewal, which is judged by the applied state.
    pub(crate) fn settle(&mut self, id: RenewalId, result: Result<(), Error>, core: &Core) {
        self.active.remove(&id);
        let stream = self.streams.get_mut(&id.stream);
        let Some(renewal) = stream.and_then(|stream| stream.renewals.get_mut(&id.number)) else {
            return;
        };
        let lease = renewal.lease.and_then(|lease| core.state.store.leases().get(lease));
        renewal.outcome = match result {
            Ok(()) => Outcome::Renewed(lease.expect("a renewed lease exists").grant),
            Err(Error::Store(StoreError::LeaseNotFound)) => Outcome::NotFound,
            Err(error) => Outcome::Failed(error),
        };
        self.answerable.insert(id.stream);
    }

    /// Times out the overdue renewals. Their queries are dropped at the same time.
    pub(crate) fn expire(&mut self, core: &Core) {
        let overdue = self.active.iter().filter(|(_, deadline)| **deadline <= core.now);
        for id in Vec::from_iter(overdue.map(|(id, _)| *id)) {
            self.settle(id, Err(Error::TimedOut), core);
        }
    }

    /// The next answer of any stream. An error ends its stream.
    pub(crate) fn poll(
        &mut self,
        core: &Core,
    ) -> Option<(StreamId, Result<RenewalResponse, Error>)> {
        while let Some(&id) = self.answerable.first() {
            let stream = self.streams.get_mut(&id);
            let Some(answer) = stream.and_then(|stream| stream.next_answer(core)) else {
                self.answerable.remove(&id);
                continue;
            };
            if answer.is_err() {
                self.streams.insert(id, Stream { has_ended: true, ..Stream::default() });
                self.turns.retain(|stream| *stream != id);
            }
            return Some((id, answer));
        }
        None
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self, open: usize) -> [(&'static str, usize); 5] {
        let RenewalStreams { streams, turns, active, answerable } = self;
        let held = |stream: &Stream| {
            let Stream {
                requests,
                renewals,
                queue,
                queued,
                credential: _,
                next_number: _,
                has_ended: _,
            } = stream;
            requests.len() + renewals.len() + queue.len() + queued.len()
        };
        [
            ("closed streams of renewals", streams.len().saturating_sub(open)),
            ("items on streams of renewals", streams.values().map(held).sum()),
            ("turns of renewals", turns.len()),
            ("active renewals", active.len()),
            ("answerable streams of renewals", answerable.len()),
        ]
    }
}

impl Stream {
    fn add(&mut self, lease: Option<LeaseId>, deadline: Time) {
        let outcome = match lease {
            // One refusal ends the stream, so further requests need no place.
            _ if self.requests.len() > RenewalRequest::MAX_UNANSWERED => return,
            _ if self.requests.len() == RenewalRequest::MAX_UNANSWERED => {
                Outcome::Failed(Error::TooManyRequests)
            }
            None => Outcome::NotFound,
            Some(lease) => {
                if let Some(number) = self.queued.get(&lease) {
                    self.renewals.get_mut(number).expect("it has no answer yet").requests += 1;
                    return self.requests.push_back(*number);
                }
                self.queued.insert(lease, self.next_number);
                self.queue.push_back(lease);
                Outcome::Pending
            }
        };
        self.renewals.insert(self.next_number, Renewal { lease, deadline, requests: 1, outcome });
        self.requests.push_back(self.next_number);
        self.next_number += 1;
    }

    /// Takes the answer to the oldest request, if it has one.
    fn next_answer(&mut self, core: &Core) -> Option<Result<RenewalResponse, Error>> {
        let number = *self.requests.front()?;
        let renewal = self.renewals.get_mut(&number).expect("a request has its renewal");
        let lease = renewal.lease;
        let store = &core.state.store;
        let ttl = match renewal.outcome {
            Outcome::Pending => return None,
            Outcome::Failed(error) => return Some(Err(error)),
            Outcome::NotFound => None,
            // The header is of this moment, so that it never goes back. The lease may have been
            // revoked while its answer waited for earlier ones.
            Outcome::Renewed(grant) => {
                let found = lease.and_then(|lease| store.leases().get(lease));
                found.filter(|found| found.grant == grant).map(|found| found.ttl)
            }
        };
        self.requests.pop_front();
        renewal.requests -= 1;
        if renewal.requests == 0 {
            self.renewals.remove(&number);
        }
        let term = core.consensus.raft.view().durable.term;
        let revision = store.revision();
        Some(Ok(RenewalResponse { member: core.config.id, term, revision, lease, ttl }))
    }
}

#[cfg(test)]
mod tests;
