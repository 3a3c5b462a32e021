//! What a story's client has learnt of its request.

use quorate_history::{EtcdResponse, EtcdResult, OpResult, Step};

/// How a request has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The store has answered.
    Ok(Box<EtcdResult>),
    /// The request had no effect, and this is the store's error.
    Refused(String),
    /// The request may take effect at any time, or never. This is the error or the timeout.
    Unknown(String),
}

impl Answer {
    pub(super) fn of(last: &Step) -> Answer {
        match last {
            Step::Ok(OpResult::Etcd(result)) => Answer::Ok(Box::new(result.clone())),
            Step::Fail(error) => Answer::Refused(error.to_string()),
            Step::Info(error) => Answer::Unknown(error.to_string()),
            other => unreachable!("{other:?} ends no request of a client of the store"),
        }
    }

    /// Whether the store has answered.
    pub fn is_ok(&self) -> bool {
        matches!(self, Answer::Ok(_))
    }

    /// The first value that a read has returned, if it was answered and has found a key.
    pub fn value(&self) -> Option<&str> {
        let Answer::Ok(result) = self else { return None };
        let EtcdResponse::Range(range) = &result.response else { return None };
        str::from_utf8(range.kvs.as_ref()?.first()?.value.as_ref()?.as_ref()).ok()
    }
}
