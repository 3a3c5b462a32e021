//! Lease renewals and TTL queries, which only the leader can answer.

use std::collections::BTreeMap;

use quorate_mvcc::LeaseId;
use quorate_raft::{LogIndex, NodeId};

use crate::api::leases::{LeaseMessage, LeaseRequest, Renewer};
use crate::api::renewals::RenewalId;
use crate::api::request::{Request, RequestToken};
use crate::time::Time;

/// A renewal, or a query of a lease's remaining TTL.
#[derive(Debug)]
pub(crate) struct LeaseQuery {
    pub(crate) requester: Requester,
    pub(crate) id: LeaseId,
    pub(crate) kind: QueryKind,
    pub(crate) deadline: Time,
    /// For a bulk renewal, the index with which it was confirmed. It may be answered before that is
    /// applied.
    pub(crate) read_index: LogIndex,
    /// The leader has permitted this renewal, so the follower's older state need not judge it.
    pub(crate) is_permitted: bool,
}

/// The client or member that waits for the answer to a [`LeaseQuery`].
#[derive(Debug)]
pub(crate) enum Requester {
    /// A client of this member, with the token that it was given when it logged in.
    Client(RequestToken, Option<String>),
    /// A stream of renewals of this member, with its client's token.
    Stream(RenewalId, Option<String>),
    /// A peer, the number that it gave the query, and its client.
    Member(NodeId, u64, Renewer),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueryKind {
    Renewal,
    TimeLeft { keys: bool },
}

impl Requester {
    pub(crate) fn client(&self) -> Option<RequestToken> {
        match self {
            Requester::Client(token, _) => Some(*token),
            Requester::Stream(..) | Requester::Member(..) => None,
        }
    }
}

impl LeaseQuery {
    pub(crate) fn new(
        requester: Requester,
        id: LeaseId,
        kind: QueryKind,
        deadline: Time,
    ) -> LeaseQuery {
        LeaseQuery {
            requester,
            id,
            kind,
            deadline,
            read_index: LogIndex::ZERO,
            is_permitted: false,
        }
    }

    /// Whether this is a renewal of a stream or of a peer. Those come by the thousand, so they do not
    /// count as waiting requests, and wait only for the entries that concern them.
    pub(crate) fn is_bulk_renewal(&self) -> bool {
        self.kind == QueryKind::Renewal && self.requester.client().is_none()
    }

    /// The client's request.
    pub(crate) fn request(&self) -> Request {
        Request::Lease(match self.kind {
            QueryKind::Renewal => LeaseRequest::KeepAlive(self.id),
            QueryKind::TimeLeft { keys } => LeaseRequest::TimeToLive { id: self.id, keys },
        })
    }

    pub(crate) fn message(&self, renewer: Renewer) -> LeaseMessage {
        LeaseMessage::Ask { id: self.id, renews: self.kind == QueryKind::Renewal, renewer }
    }
}

/// The queries that this member has forwarded to the leader, and that have no answer yet.
#[derive(Debug, Default)]
pub(crate) struct ForwardedQueries {
    next: u64,
    waiting: BTreeMap<u64, SentQuery>,
    /// How many of them are bulk renewals.
    bulk_renewals: usize,
}

#[derive(Debug)]
struct SentQuery {
    query: LeaseQuery,
    sent_at: Time,
}

impl ForwardedQueries {
    pub(crate) fn new(first: u64) -> ForwardedQueries {
        ForwardedQueries { next: first, ..ForwardedQueries::default() }
    }

    /// The number of queries, without the bulk renewals.
    pub(crate) fn len(&self) -> usize {
        self.waiting.len() - self.bulk_renewals
    }

    pub(crate) fn bulk_renewals(&self) -> usize {
        self.bulk_renewals
    }

    pub(crate) fn next_number(&mut self) -> u64 {
        let number = self.next;
        self.next += 1;
        number
    }

    /// Records a query that was sent at `now`.
    pub(crate) fn wait(&mut self, number: u64, query: LeaseQuery, now: Time) {
        self.bulk_renewals += usize::from(query.is_bulk_renewal());
        self.waiting.insert(number, SentQuery { query, sent_at: now });
    }

    /// Takes the query with this number, if it is still pending.
    pub(crate) fn take(&mut self, number: u64) -> Option<LeaseQuery> {
        let query = self.waiting.remove(&number)?.query;
        self.bulk_renewals -= usize::from(query.is_bulk_renewal());
        Some(query)
    }

    /// Takes the queries that were last sent at `before` or earlier.
    pub(crate) fn take_late(&mut self, before: Time) -> Vec<(u64, LeaseQuery)> {
        self.take_if(|sent| sent.sent_at <= before)
    }

    /// Removes the queries whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        let expired = self.take_if(|sent| sent.query.deadline <= now);
        expired.iter().filter_map(|(_, query)| query.requester.client()).collect()
    }

    fn take_if(&mut self, is_due: impl Fn(&SentQuery) -> bool) -> Vec<(u64, LeaseQuery)> {
        let due = self.waiting.iter().filter(|(_, sent)| is_due(sent));
        let numbers = Vec::from_iter(due.map(|(number, _)| *number));
        numbers.into_iter().filter_map(|number| Some((number, self.take(number)?))).collect()
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> [(&'static str, usize); 2] {
        let ForwardedQueries { next: _, waiting, bulk_renewals } = self;
        [("forwarded lease queries", waiting.len()), ("forwarded renewals", *bulk_renewals)]
    }
}
