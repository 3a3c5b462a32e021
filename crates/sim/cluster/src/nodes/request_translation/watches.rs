//! Translates watch requests and responses for the history.

use bytes::Bytes;
use quorate_history::{self as history, EtcdOp, WatchFilter};
use quorate_mvcc::{self as mvcc, CancelReason, WatchNews};

use crate::nodes::request_translation::{END_KEY, FIRST_KEY, data, key_value, range_end, revision};
use crate::schedule::WatchedKeys;

/// The keys of a watch as a request names them.
pub(crate) fn key_range(keys: WatchedKeys) -> (Bytes, Bytes) {
    match keys {
        WatchedKeys::One(key) => (key.bytes(), Bytes::new()),
        WatchedKeys::Range(from, to) if from == to => (from.bytes(), Bytes::from_static(&[0])),
        WatchedKeys::Range(from, to) => (from.bytes(), to.bytes()),
        WatchedKeys::All => (Bytes::from_static(FIRST_KEY), Bytes::from_static(END_KEY)),
    }
}

/// The operation that the history records for a watch.
pub(crate) fn to_watch(request: &mvcc::WatchRequest) -> EtcdOp {
    let no_put = request.no_put.then_some(WatchFilter::NoPut);
    let no_delete = request.no_delete.then_some(WatchFilter::NoDelete);
    EtcdOp::Watch(history::Watch {
        key: data(&request.key),
        range_end: range_end(&request.range_end),
        start: request.start.map(revision),
        prev_kv: request.prev_kv,
        progress: request.progress,
        fragment: request.fragment,
        filters: no_put.into_iter().chain(no_delete).collect(),
    })
}

/// Converts a watch response for the history.
pub(crate) fn to_watch_response(
    request: &mvcc::WatchRequest,
    response: &mvcc::WatchResponse,
) -> history::WatchResponse {
    let base = history::WatchResponse {
        revision: Some(revision(response.revision)),
        ..history::WatchResponse::default()
    };
    match &response.news {
        WatchNews::Created
        | WatchNews::Canceled(CancelReason::Asked | CancelReason::NotPermitted) => base,
        WatchNews::Events { events, is_fragment } => history::WatchResponse {
            events: events.iter().map(|event| to_watch_event(request, event)).collect(),
            fragment: *is_fragment,
            ..base
        },
        WatchNews::Progress => history::WatchResponse { progress: true, ..base },
        WatchNews::Canceled(CancelReason::Compacted(oldest)) => {
            history::WatchResponse { compact_revision: Some(revision(*oldest)), ..base }
        }
        WatchNews::Canceled(reason) => {
            unreachable!("a planned watch is possible: {reason:?}")
        }
    }
}

/// Converts an event for the history.
pub(crate) fn to_watch_event(
    request: &mvcc::WatchRequest,
    event: &mvcc::ChangeEvent,
) -> history::WatchEvent {
    let (kind, kv) = match event.kind {
        mvcc::EventKind::Put => (history::WatchEventKind::Put, key_value(&event.kv)),
        // A watch's response says nothing else about a deleted key.
        mvcc::EventKind::Delete => (
            history::WatchEventKind::Delete,
            history::KeyValue {
                key: data(&event.kv.key),
                modified: Some(revision(event.kv.mod_revision)),
                ..history::KeyValue::default()
            },
        ),
    };
    let prev_kv = request.prev_kv.then(|| event.prev_kv.as_ref().map(key_value));
    history::WatchEvent { kind, kv, prev_kv }
}
