//! Proclaims and observes the value of an election's leader.

use bytes::Bytes;
use quorate_mvcc::{
    KeyValue, PutRequest, RangeRequest, RequestOp, Revision, SortOrder, SortTarget, TxnRequest,
    TxnResponse, WatchRequest,
};

use super::{LockKey, RecipeError, RecipeStep, definite_result, keys_under};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// The request by which a leader proclaims another value. It may be repeated.
#[must_use]
pub fn proclaim(place: &LockKey, value: Bytes) -> Request {
    let put = PutRequest {
        key: place.key.clone(),
        value,
        lease: Some(place.lease),
        ..PutRequest::default()
    };
    Request::Txn(TxnRequest {
        compare: vec![place.is_held()],
        success: vec![RequestOp::Put(put)],
        failure: Vec::new(),
    })
}

/// Reads the answer to [`proclaim`].
///
/// # Errors
/// [`RecipeError::NotLeader`]; the value is unchanged then.
pub fn proclaimed(answer: &TxnResponse) -> Result<(), RecipeError> {
    if answer.succeeded { Ok(()) } else { Err(RecipeError::NotLeader) }
}

/// The request that finds out who holds a name.
#[must_use]
pub fn leader(name: &Bytes) -> Request {
    let (key, range_end) = keys_under(name);
    Request::Range(RangeRequest {
        key,
        range_end,
        limit: 1,
        sort_target: SortTarget::CreateRevision,
        sort_order: SortOrder::Ascend,
        ..RangeRequest::default()
    })
}

/// Reads the answer to [`leader`]: the leader's key, with the value that it has proclaimed.
///
/// # Errors
/// [`RecipeError::NoLeader`].
pub fn led_by(answer: &quorate_mvcc::RangeResponse) -> Result<&KeyValue, RecipeError> {
    answer.kvs.first().ok_or(RecipeError::NoLeader)
}

/// Observes an election: reports the current leader's latest value, and may skip earlier ones.
#[derive(Clone, Debug)]
pub struct Observation {
    name: Bytes,
    /// The create revision and mod revision of the last reported value. Leaders succeed each other
    /// in the order of their create revisions.
    told: (Revision, Revision),
    state: State,
}

#[derive(Clone, Debug)]
enum State {
    Looking,
    Waiting(WatchRequest),
    Over(RecipeError),
}

impl Observation {
    /// Observes the election `name`, beginning with its current leader.
    #[must_use]
    pub fn of(name: Bytes) -> Observation {
        Observation { name, told: (Revision(0), Revision(0)), state: State::Looking }
    }

    /// The next step. It ends only if it cannot continue.
    #[must_use]
    pub fn next(&self) -> RecipeStep<RecipeError> {
        match &self.state {
            State::Looking => RecipeStep::Ask(leader(&self.name)),
            State::Waiting(watch) => RecipeStep::Wait(watch.clone()),
            State::Over(error) => RecipeStep::Done(*error),
        }
    }

    /// Takes the answer to the last request. Returns the leader's value if it is new.
    ///
    /// # Panics
    /// If the answer is not a range.
    pub fn answered(&mut self, result: Result<Response, Error>) -> Option<KeyValue> {
        let answer = match definite_result(result)? {
            Ok(ResponseBody::Range(answer)) => answer,
            Ok(other) => panic!("an observation expects a range's response, not {other:?}"),
            Err(error) => {
                self.state = State::Over(error);
                return None;
            }
        };
        let start = Some(answer.revision.next());
        let Ok(word) = led_by(&answer) else {
            let (key, range_end) = keys_under(&self.name);
            let no_delete = true;
            let watch =
                WatchRequest { key, range_end, start, no_delete, ..WatchRequest::default() };
            self.state = State::Waiting(watch);
            return None;
        };
        let key = word.key.clone();
        self.state = State::Waiting(WatchRequest { key, start, ..WatchRequest::default() });
        let said = (word.create_revision, word.mod_revision);
        let is_news = said > self.told;
        self.told = self.told.max(said);
        is_news.then(|| word.clone())
    }

    /// Reports that the watch has an event or has ended.
    pub fn woken(&mut self) {
        if matches!(self.state, State::Waiting(_)) {
            self.state = State::Looking;
        }
    }
}
