//! Releases a lock or a leadership, as etcd's Unlock and Resign do, or cleans up after a call.

use bytes::Bytes;
use quorate_mvcc::{DeleteRangeRequest, KeyValue, RequestOp, Revision, TxnRequest};

use super::{
    LockKey, RecipeError, RecipeStep, definite_result, exists_since, first_keys, read,
    unchanged_since,
};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// Leaves the queue for a name, whether the client holds the name or waits for it.
///
/// A request of unknown outcome may take effect late, after the same lease has acquired the name
/// again. So the delete is conditional on the key's revisions.
#[derive(Clone, Debug)]
pub struct Departure {
    key: Bytes,
    /// A clean-up leaves the key to a call that has written it since.
    is_clean_up: bool,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// Reads the key's revisions.
    Looking,
    /// Deletes the key if it has these revisions, and otherwise reads it.
    Leaving {
        created: Revision,
        written: Revision,
    },
    Over(Result<(), RecipeError>),
}

impl Departure {
    /// Releases a lock, given only its key.
    #[must_use]
    pub fn unlock(key: Bytes) -> Departure {
        Departure { key, is_clean_up: false, state: State::Looking }
    }

    /// Gives leadership up.
    #[must_use]
    pub fn resign(place: &LockKey) -> Departure {
        Departure { is_clean_up: false, ..Departure::undo(place, place.revision) }
    }

    /// Deletes the key unless it was written after the revision `written`.
    pub(super) fn undo(place: &LockKey, written: Revision) -> Departure {
        let state = State::Leaving { created: place.revision, written };
        Departure { key: place.key.clone(), is_clean_up: true, state }
    }

    /// The next step. It never waits for anything.
    #[must_use]
    pub fn next(&self) -> RecipeStep<Result<(), RecipeError>> {
        let key = &self.key;
        match self.state {
            State::Looking => RecipeStep::Ask(Request::Range(read(key))),
            State::Leaving { created, written } => {
                let delete = DeleteRangeRequest { key: key.clone(), ..Default::default() };
                RecipeStep::Ask(Request::Txn(TxnRequest {
                    compare: vec![exists_since(key, created), unchanged_since(key, written)],
                    success: vec![RequestOp::DeleteRange(delete)],
                    failure: vec![RequestOp::Range(read(key))],
                }))
            }
            State::Over(result) => RecipeStep::Done(result),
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
            (State::Looking, Ok(ResponseBody::Range(found))) => leave(found.kvs.first()),
            (State::Leaving { created, .. }, Ok(ResponseBody::Txn(answer))) => {
                let rewritten = first_keys(&answer).next().flatten();
                leave(rewritten.filter(|own| own.create_revision == created && !self.is_clean_up))
            }
            (state, Ok(answer)) => panic!("unexpected response {answer:?} in state {state:?}"),
        };
    }
}

fn leave(own: Option<&KeyValue>) -> State {
    own.map_or(State::Over(Ok(())), |own| State::Leaving {
        created: own.create_revision,
        written: own.mod_revision,
    })
}
