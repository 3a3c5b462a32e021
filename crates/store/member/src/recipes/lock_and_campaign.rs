//! Acquires a lock or a leadership: etcd's Lock and Campaign.
//!
//! A client that has waited reads the keys again, so that no lock depends on an event that a watch
//! missed.

use bytes::Bytes;
use quorate_mvcc::{
    KeyValue, LeaseId, PutRequest, RangeRequest, RequestOp, Revision, SortOrder, SortTarget,
    TxnRequest, TxnResponse, WatchRequest,
};

use super::{
    Departure, LockKey, RecipeError, RecipeStep, definite_result, first_keys, keys_under, read,
    unchanged_since,
};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// One call that acquires a name for a client: it asks and waits until the client holds the name, or
/// never can.
#[derive(Clone, Debug)]
pub struct Acquisition {
    /// `place.revision` is 0 until the key exists.
    place: LockKey,
    value: Bytes,
    /// The revision of this call's last write of the key, if no call can have succeeded with that key
    /// before it.
    undoable_write: Option<Revision>,
    state: State,
}

#[derive(Clone, Debug)]
enum State {
    /// Creates the key, unless it exists.
    Entering,
    /// Takes the key over from the call that wrote it at this revision, and reads the preceding key.
    Claiming(Revision),
    /// Reads the preceding key in the queue.
    Looking,
    /// Waits for the deletion of the preceding key.
    Waiting(WatchRequest),
    Over(Result<(), RecipeError>),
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
        Acquisition { place, value, undoable_write: None, state: State::Entering }
    }

    /// The next step.
    #[must_use]
    pub fn next(&self) -> RecipeStep<Result<LockKey, RecipeError>> {
        match &self.state {
            State::Entering => RecipeStep::Ask(self.write(Revision(0), None)),
            State::Claiming(seen) => RecipeStep::Ask(self.write(*seen, Some(self.preceding()))),
            State::Looking => RecipeStep::Ask(self.look()),
            State::Waiting(watch) => RecipeStep::Wait(watch.clone()),
            State::Over(result) => RecipeStep::Done(result.map(|()| self.place.clone())),
        }
    }

    /// The client's key in the queue, which may not exist yet.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        &self.place.key
    }

    /// What has to be undone if the call ends, for any reason, without telling its client that it
    /// holds the name. The driver first passes on the answer to a pending request, which may be a
    /// write. `None`: the call knows of no key that only it stands for.
    #[must_use]
    pub fn clean_up(&self) -> Option<Departure> {
        self.undoable_write.map(|write| Departure::undo(&self.place, write))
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
            State::Entering if answer.succeeded => self.entered(&answer),
            State::Claiming(_) if answer.succeeded => self.claimed(&answer),
            State::Entering | State::Claiming(_) => {
                self.found(first_keys(&answer).next().flatten())
            }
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

    /// Writes the key if its mod revision is `seen`, and otherwise reads it.
    fn write(&self, seen: Revision, then: Option<RequestOp>) -> Request {
        let put = PutRequest {
            key: self.place.key.clone(),
            value: self.value.clone(),
            lease: Some(self.place.lease),
            ..PutRequest::default()
        };
        Request::Txn(TxnRequest {
            compare: vec![unchanged_since(&self.place.key, seen)],
            success: [RequestOp::Put(put)].into_iter().chain(then).collect(),
            failure: vec![RequestOp::Range(read(&self.place.key))],
        })
    }

    fn entered(&mut self, answer: &TxnResponse) -> State {
        self.place.revision = answer.revision;
        self.undoable_write = Some(answer.revision);
        State::Looking
    }

    fn claimed(&mut self, answer: &TxnResponse) -> State {
        let before = first_keys(answer).next().flatten();
        // If the key is the first, an earlier call may have told the client that it holds the name.
        self.undoable_write = before.map(|_| answer.revision);
        before.map_or(State::Over(Ok(())), |before| wait_for(before, answer))
    }

    /// Goes on with a key that is not as this call has left it.
    fn found(&mut self, own: Option<&KeyValue>) -> State {
        let has_waited = self.undoable_write.is_some();
        match own {
            Some(own) if !has_waited => {
                self.place.revision = own.create_revision;
                State::Claiming(own.mod_revision)
            }
            // The clean-up of an earlier call has come first.
            None if !has_waited => State::Entering,
            Some(own) if own.create_revision == self.place.revision => {
                // This value is newer than the call's own.
                self.value = own.value.clone();
                State::Claiming(own.mod_revision)
            }
            _ => State::Over(Err(RecipeError::SessionExpired)),
        }
    }

    /// Reads the preceding key and the client's own key at one revision.
    fn look(&self) -> Request {
        let success = vec![self.preceding(), RequestOp::Range(read(&self.place.key))];
        Request::Txn(TxnRequest { success, ..TxnRequest::default() })
    }

    fn preceding(&self) -> RequestOp {
        let (key, range_end) = keys_under(&self.place.name);
        RequestOp::Range(RangeRequest {
            key,
            range_end,
            limit: 1,
            sort_target: SortTarget::CreateRevision,
            sort_order: SortOrder::Descend,
            max_create_revision: Some(Revision(self.place.revision.0 - 1)),
            ..RangeRequest::default()
        })
    }

    fn looked(&mut self, answer: &TxnResponse) -> State {
        let mut found = first_keys(answer);
        let before = found.next().flatten();
        let own = found.next().flatten().filter(|own| own.create_revision == self.place.revision);
        match (before, own) {
            (_, None) => State::Over(Err(RecipeError::SessionExpired)),
            (Some(before), _) => wait_for(before, answer),
            (None, Some(own)) if Some(own.mod_revision) == self.undoable_write => {
                State::Over(Ok(()))
            }
            // Another call has written the key, and its clean-up could still delete it.
            (None, own) => self.found(own),
        }
    }
}

fn wait_for(before: &KeyValue, answer: &TxnResponse) -> State {
    State::Waiting(WatchRequest {
        key: before.key.clone(),
        start: Some(answer.revision.next()),
        no_put: true,
        ..WatchRequest::default()
    })
}
