//! Tells the checker what the committed log has changed, as one more watch in the history.
//!
//! Many writes of unknown outcome may exhaust the checker's search. A watch of all keys shows what
//! each revision changed, so a wrong choice fails at once. The checker does not trust the watch: an
//! order that explains the longer history also explains the clients' part of it.

use quorate_engine::Nanos;
use quorate_history::{
    ClientId, Event, EventKind, History, OperationId, Step, Time, WatchResponse,
};
use quorate_mvcc::{self as mvcc, Revision, WatchRequest};

use crate::nodes::{to_watch, to_watch_event};

/// The client id under which the history lists the watch.
pub(super) const CLIENT: ClientId = ClientId(1_000_001);

/// Appends a watch of all keys that receives `changes` at the end of the run.
pub(super) fn append(history: &History, changes: &[mvcc::ChangeEvent], end: Nanos) -> History {
    let request = WatchRequest {
        key: "\0".into(),
        range_end: "\0".into(),
        start: Some(Revision::INITIAL),
        ..WatchRequest::default()
    };
    let events = changes.iter().map(|change| to_watch_event(&request, change)).collect();
    let steps = [
        Step::Invoke(to_watch(&request).into()),
        Step::Watch(WatchResponse { events, ..WatchResponse::default() }),
        Step::Info("the simulator took these events from the committed log".into()),
    ];
    let (time, id) = (Time(end.as_nanos()), OperationId(history.operations() as u64 + 1));
    let watch =
        steps.map(|step| Event { time, kind: EventKind::Operation { client: CLIENT, id, step } });
    History::new(history.header().clone(), [history.events(), &watch].concat())
        .expect("the watch has a new id, and follows all other events")
}
