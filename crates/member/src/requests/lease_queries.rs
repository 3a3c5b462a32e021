//! Lease renewals and TTL queries, which only the leader can answer.

use quorate_mvcc::LeaseId;
use quorate_raft::NodeId;

use crate::api::leases::{LeaseMessage, LeaseRequest};
use crate::api::request::{Request, RequestToken};
use crate::time::Time;

/// A renewal, or a query of a lease's remaining TTL.
#[derive(Debug)]
pub(crate) struct LeaseQuery {
    pub(crate) requester: Requester,
    pub(crate) id: LeaseId,
    pub(crate) kind: QueryKind,
    pub(crate) deadline: Time,
}

/// The client or member that waits for the answer to a [`LeaseQuery`].
#[derive(Debug)]
pub(crate) enum Requester {
    /// A client of this member, with the token that it was given when it logged in.
    Client(RequestToken, Option<String>),
    /// A peer, and the number that it gave the query.
    Member(NodeId, u64),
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
            Requester::Member(..) => None,
        }
    }
}

impl LeaseQuery {
    /// The client's request.
    pub(crate) fn request(&self) -> Request {
        Request::Lease(match self.kind {
            QueryKind::Renewal => LeaseRequest::KeepAlive(self.id),
            QueryKind::TimeLeft { keys } => LeaseRequest::TimeToLive { id: self.id, keys },
        })
    }

    pub(crate) fn message(&self) -> LeaseMessage {
        LeaseMessage::Ask { id: self.id, renews: self.kind == QueryKind::Renewal }
    }
}

/// The queries that this member has forwarded to the leader, and that have no answer yet.
#[derive(Debug, Default)]
pub(crate) struct ForwardedQueries {
    next: u64,
    waiting: Vec<SentQuery>,
}

#[derive(Debug)]
struct SentQuery {
    number: u64,
    query: LeaseQuery,
    sent_at: Time,
}

impl ForwardedQueries {
    pub(crate) fn new(first: u64) -> ForwardedQueries {
        ForwardedQueries { next: first, waiting: Vec::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn next_number(&mut self) -> u64 {
        let number = self.next;
        self.next += 1;
        number
    }

    /// Records a query that was sent at `now`.
    pub(crate) fn wait(&mut self, number: u64, query: LeaseQuery, now: Time) {
        self.waiting.push(SentQuery { number, query, sent_at: now });
    }

    /// Takes the query with this number, if it is still pending.
    pub(crate) fn take(&mut self, number: u64) -> Option<LeaseQuery> {
        let at = self.waiting.iter().position(|sent| sent.number == number)?;
        Some(self.waiting.swap_remove(at).query)
    }

    /// Takes the queries that were last sent at `before` or earlier.
    pub(crate) fn take_late(&mut self, before: Time) -> Vec<(u64, LeaseQuery)> {
        let late = self.waiting.extract_if(.., |sent| sent.sent_at <= before);
        late.map(|sent| (sent.number, sent.query)).collect()
    }

    /// Removes the queries whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        let expired = self.waiting.extract_if(.., |sent| sent.query.deadline <= now);
        expired.filter_map(|sent| sent.query.requester.client()).collect()
    }
}
