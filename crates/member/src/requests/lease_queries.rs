//! Lease renewals and TTL queries, which only the leader can answer.

use quorate_mvcc::LeaseId;
use quorate_raft::NodeId;

use crate::api::leases::{LeaseMessage, LeaseRequest};
use crate::api::request::{Request, RequestToken};
use crate::config::Time;

/// A renewal, or a query of a lease's remaining TTL.
#[derive(Debug)]
pub(crate) struct Question {
    pub(crate) asker: Asker,
    pub(crate) id: LeaseId,
    pub(crate) about: About,
    pub(crate) deadline: Time,
}

/// The client or member that waits for the answer to a [`Question`].
#[derive(Debug)]
pub(crate) enum Asker {
    /// A client of this member, with the token that it was given when it logged in.
    Client(RequestToken, Option<String>),
    /// A peer, and the number that it gave the query.
    Member(NodeId, u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum About {
    Renewal,
    TimeLeft { keys: bool },
}

impl Asker {
    pub(crate) fn client(&self) -> Option<RequestToken> {
        match self {
            Asker::Client(token, _) => Some(*token),
            Asker::Member(..) => None,
        }
    }
}

impl Question {
    /// The client's request.
    pub(crate) fn request(&self) -> Request {
        Request::Lease(match self.about {
            About::Renewal => LeaseRequest::KeepAlive(self.id),
            About::TimeLeft { keys } => LeaseRequest::TimeToLive { id: self.id, keys },
        })
    }

    pub(crate) fn message(&self) -> LeaseMessage {
        LeaseMessage::Ask { id: self.id, renews: self.about == About::Renewal }
    }
}

/// The queries that this member has forwarded to the leader, and that have no answer yet.
#[derive(Debug, Default)]
pub(crate) struct Questions {
    next: u64,
    waiting: Vec<Asked>,
}

#[derive(Debug)]
struct Asked {
    number: u64,
    question: Question,
    last: Time,
}

impl Questions {
    pub(crate) fn new(first: u64) -> Questions {
        Questions { next: first, waiting: Vec::new() }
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
    pub(crate) fn wait(&mut self, number: u64, question: Question, now: Time) {
        self.waiting.push(Asked { number, question, last: now });
    }

    /// Takes the query with this number, if it is still pending.
    pub(crate) fn take(&mut self, number: u64) -> Option<Question> {
        let at = self.waiting.iter().position(|asked| asked.number == number)?;
        Some(self.waiting.swap_remove(at).question)
    }

    /// Takes the queries that were last sent at `before` or earlier.
    pub(crate) fn take_late(&mut self, before: Time) -> Vec<(u64, Question)> {
        let late = self.waiting.extract_if(.., |asked| asked.last <= before);
        late.map(|asked| (asked.number, asked.question)).collect()
    }

    /// Removes the queries whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        let expired = self.waiting.extract_if(.., |asked| asked.question.deadline <= now);
        expired.filter_map(|asked| asked.question.asker.client()).collect()
    }
}
