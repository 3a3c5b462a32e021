//! Releases a lock or a leadership: etcd's Unlock and Resign.

use bytes::Bytes;
use quorate_mvcc::{DeleteRangeRequest, RangeRequest, RequestOp, Revision, TxnRequest};

use super::{LockKey, RecipeError, Step, definite_result, exists_since};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// Leaves the queue for a name, whether the client holds the name or waits for it.
///
/// A request of unknown outcome may take effect late, after the same lease has created the key
/// again. So the delete is conditional on the key's create revision.
#[derive(Clone, Debug)]
pub struct Departure {
    key: Bytes,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// Reads the key's create revision.
    Looking,
    Leaving(Revision),
    Over(Result<(), RecipeError>),
}

impl Departure {
    /// Releases a lock, given only its key.
    #[must_use]
    pub fn unlock(key: Bytes) -> Departure {
        Departure { key, state: State::Looking }
    }

    /// Gives leadership up.
    #[must_use]
    pub fn resign(place: &LockKey) -> Departure {
        Departure { key: place.key.clone(), state: State::Leaving(place.revision) }
    }

    /// The next step. It never waits for anything.
    #[must_use]
    pub fn next(&self) -> Step<Result<(), RecipeError>> {
        let key = self.key.clone();
        match self.state {
            State::Looking => {
                Step::Ask(Request::Range(RangeRequest { key, ..RangeRequest::default() }))
            }
            State::Leaving(revision) => {
                let delete = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
                Step::Ask(Request::Txn(TxnRequest {
                    compare: vec![exists_since(&self.key, revision)],
                    success: vec![RequestOp::DeleteRange(delete)],
                    failure: Vec::new(),
                }))
            }
            State::Over(result) => Step::Done(result),
        }
    }

    /// Takes the answer to the last request.
    ///
    /// # Panics
    /// If no request is pending, or the answer is of another kind.
    pub fn answered(&mut self, result: Result<Response, Error>) {
        let Some(answer) = definite_result(result) else { return };
        self.state = match (self.state, answer) {
            (_, Err(error)) => State::Over(Err(error)),
            (State::Looking, Ok(ResponseBody::Range(found))) => match found.kvs.first() {
                Some(own) => State::Leaving(own.create_revision),
                None => State::Over(Ok(())),
            },
            // If the comparison failed, the key was gone already.
            (State::Leaving(_), Ok(ResponseBody::Txn(_))) => State::Over(Ok(())),
            (state, Ok(answer)) => panic!("unexpected response {answer:?} in state {state:?}"),
        };
    }
}
