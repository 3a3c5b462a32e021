//! Acquires a lock or a leadership: etcd's Lock and Campaign.

use std::fmt;

use bytes::Bytes;
use quorate_mvcc::{
    LeaseId, PutRequest, RangeRequest, RequestOp, Revision, SortOrder, SortTarget, TxnRequest,
    TxnResponse, WatchRequest,
};

use super::{
    LockKey, RecipeError, Step, definite_result, exists_since, keys_under, proclaim, proclaimed,
    ranges,
};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// Acquires a name for a client: it asks and waits until the client holds the name, or never can.
#[derive(Clone)]
pub struct Acquisition {
    /// `place.revision` is 0 until the key exists.
    place: LockKey,
    value: Bytes,
    state: State,
}

#[derive(Clone, Debug)]
enum State {
    /// Creates the key, unless it exists.
    Entering,
    /// Updates the value of a key that an earlier acquisition has created.
    Proclaiming,
    /// Reads the preceding key in the queue.
    Looking,
    /// Waits for the deletion of the preceding key.
    Waiting(WatchRequest),
    Over(Result<(), RecipeError>),
}

/// Traces print it under its old name.
impl fmt::Debug for Acquisition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Acquisition { place, value, state } = self;
        let mut contest = f.debug_struct("Contest");
        contest.field("place", place).field("value", value).field("state", state).finish()
    }
}

impl Acquisition {
    /// Acquires a lock. A lease has one key in the queue, however often its holder tries.
    #[must_use]
    pub fn lock(name: Bytes, lease: LeaseId) -> Acquisition {
        Acquisition::campaign(name, lease, Bytes::new())
    }

    /// Campaigns for leadership, with the value to proclaim.
    #[must_use]
    pub fn campaign(name: Bytes, lease: LeaseId, value: Bytes) -> Acquisition {
        let key = format!("{:x}", LeaseId::to_wire(Some(lease)));
        let key = Bytes::from([&keys_under(&name).0[..], key.as_bytes()].concat());
        let place = LockKey { name, key, revision: Revision(0), lease };
        Acquisition { place, value, state: State::Entering }
    }

    /// The next step. Giving up is a [`Departure`](super::Departure) from the
    /// [`key`](Acquisition::key).
    #[must_use]
    pub fn next(&self) -> Step<Result<LockKey, RecipeError>> {
        match &self.state {
            State::Entering => Step::Ask(self.enter()),
            State::Proclaiming => Step::Ask(proclaim(&self.place, self.value.clone())),
            State::Looking => Step::Ask(self.look()),
            State::Waiting(watch) => Step::Wait(watch.clone()),
            State::Over(result) => Step::Done(result.map(|()| self.place.clone())),
        }
    }

    /// The client's key in the queue, which may not exist yet.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        &self.place.key
    }

    /// Takes the answer to the last request.
    ///
    /// # Panics
    /// If no request is pending, or the answer is of another kind.
    pub fn answered(&mut self, result: Result<Response, Error>) {
        let answer = match definite_result(result) {
            None => return,
            Some(Err(error)) => {
                self.state = State::Over(Err(error));
                return;
            }
            Some(Ok(ResponseBody::Txn(answer))) => answer,
            Some(Ok(other)) => {
                panic!("an acquisition expects a transaction's response, not {other:?}")
            }
        };
        self.state = match self.state {
            State::Entering => self.entered(&answer),
            State::Proclaiming => match proclaimed(&answer) {
                Ok(()) => State::Looking,
                Err(_) => State::Over(Err(RecipeError::SessionExpired)),
            },
            State::Looking => self.looked(&answer),
            State::Waiting(_) | State::Over(_) => panic!("no request is pending"),
        };
    }

    /// Reports that the watch has an event or has ended. The queue is read again: the deleted key
    /// may not have been the holder's, and a watch can break without any deletion.
    pub fn woken(&mut self) {
        if matches!(self.state, State::Waiting(_)) {
            self.state = State::Looking;
        }
    }

    /// Writes the key, unless it is there.
    fn enter(&self) -> Request {
        let put = PutRequest {
            key: self.place.key.clone(),
            value: self.value.clone(),
            lease: Some(self.place.lease),
            ..PutRequest::default()
        };
        Request::Txn(TxnRequest {
            compare: vec![exists_since(&self.place.key, Revision(0))],
            success: vec![RequestOp::Put(put)],
            failure: vec![RequestOp::Range(self.own())],
        })
    }

    fn own(&self) -> RangeRequest {
        RangeRequest { key: self.place.key.clone(), ..RangeRequest::default() }
    }

    fn entered(&mut self, answer: &TxnResponse) -> State {
        if answer.succeeded {
            self.place.revision = answer.revision;
            return State::Looking;
        }
        let own = ranges(&answer.responses).flat_map(|range| &range.kvs).next();
        let own = own.expect("the key is there, or it would have been written");
        self.place.revision = own.create_revision;
        if own.value == self.value { State::Looking } else { State::Proclaiming }
    }

    /// Reads the preceding key and the client's own key at one revision.
    fn look(&self) -> Request {
        let (key, range_end) = keys_under(&self.place.name);
        let before = RangeRequest {
            key,
            range_end,
            limit: 1,
            sort_target: SortTarget::CreateRevision,
            sort_order: SortOrder::Descend,
            max_create_revision: Some(Revision(self.place.revision.0 - 1)),
            ..RangeRequest::default()
        };
        let success = vec![RequestOp::Range(before), RequestOp::Range(self.own())];
        Request::Txn(TxnRequest { success, ..TxnRequest::default() })
    }

    fn looked(&self, answer: &TxnResponse) -> State {
        let mut found = ranges(&answer.responses).map(|range| range.kvs.first());
        let (before, own) = (found.next().flatten(), found.next().flatten());
        if own.is_none_or(|own| own.create_revision != self.place.revision) {
            return State::Over(Err(RecipeError::SessionExpired));
        }
        match before {
            None => State::Over(Ok(())),
            Some(before) => State::Waiting(WatchRequest {
                key: before.key.clone(),
                start: Some(answer.revision.next()),
                no_put: true,
                ..WatchRequest::default()
            }),
        }
    }
}
