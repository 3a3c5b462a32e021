//! A client that watches all keys, and continues at another member where it was.

use std::sync::Arc;
use std::time::Duration;

use quorate_history as history;
use quorate_history::{ClientId, EtcdOp, OperationId};
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use quorate_proto::mvccpb::Event;
use quorate_proto::mvccpb::event::EventType;
use quorate_server::client::{self, WatchClient};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;

use crate::client::{key_value, revision};
use crate::recorder::{Outcome, SharedRecorder};

/// How long a member may take to confirm a watch.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a watcher listens before it checks whether the test has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
const BACKOFF: Duration = Duration::from_millis(50);

/// Watches until the record is stopped.
pub(crate) async fn run(number: u64, urls: Vec<String>, record: Arc<SharedRecorder>) {
    let id = ClientId(number);
    let mut next = None;
    for url in urls.iter().cycle().skip(number as usize % urls.len()) {
        if record.is_stopped() {
            return;
        }
        let op = EtcdOp::Watch(history::Watch {
            key: "k".into(),
            range_end: Some("l".into()),
            start: next.map(revision),
            prev_kv: true,
            progress: true,
            ..history::Watch::default()
        });
        let operation = record.invoke(id, op);
        let why = follow(url, &mut next, operation, &record).await;
        record.complete(operation, Outcome::Unknown(why));
        sleep(BACKOFF).await;
    }
}

/// Watches at one member until the watch ends, and returns the reason.
async fn follow(
    url: &str,
    next: &mut Option<i64>,
    operation: OperationId,
    record: &SharedRecorder,
) -> String {
    let channel = client::connect(url, Duration::from_secs(3_600)).expect("the URL is fine");
    let create = WatchCreateRequest {
        key: "k".into(),
        range_end: "l".into(),
        start_revision: next.unwrap_or(0),
        prev_kv: true,
        progress_notify: true,
        ..WatchCreateRequest::default()
    };
    let (asks, asked) = mpsc::channel(1);
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    asks.try_send(create).expect("there is room");
    let mut client = WatchClient::new(channel);
    let answered = timeout(TIMEOUT, client.watch(ReceiverStream::new(asked))).await;
    let mut told = match answered {
        Err(_) => return "nobody answers".to_owned(),
        Ok(Err(status)) => return status.message().to_owned(),
        Ok(Ok(told)) => told.into_inner(),
    };
    loop {
        let response = match timeout(POLL_INTERVAL, told.message()).await {
            Err(_) if record.is_stopped() => return "it was stopped".to_owned(),
            Err(_) => continue,
            Ok(Err(status)) => return status.message().to_owned(),
            Ok(Ok(None)) => return "the stream has ended".to_owned(),
            Ok(Ok(Some(response))) => response,
        };
        let at = response.header.as_ref().expect("each answer has a header").revision;
        record.watch(operation, from_response(&response, at));
        if response.canceled {
            *next = Some(response.compact_revision.max(1));
            return "it was canceled".to_owned();
        }
        if let Some(last) = response.events.last().and_then(|event| event.kv.as_ref()) {
            *next = Some(last.mod_revision + 1);
        } else if !response.created || next.is_none() {
            *next = (*next).max(Some(at + 1));
        }
    }
}

fn from_response(response: &WatchResponse, at: i64) -> history::WatchResponse {
    let is_compacted = response.canceled && response.compact_revision > 0;
    history::WatchResponse {
        revision: Some(revision(at)),
        events: response.events.iter().map(from_event).collect(),
        progress: response.events.is_empty() && !response.created && !response.canceled,
        compact_revision: is_compacted.then(|| revision(response.compact_revision)),
        ..history::WatchResponse::default()
    }
}

fn from_event(event: &Event) -> history::WatchEvent {
    let kv = event.kv.as_ref().expect("each event is of a key");
    let (kind, kv) = match event.r#type() {
        EventType::Put => (history::WatchEventKind::Put, key_value(kv)),
        // A deleted key has no further fields.
        EventType::Delete => (
            history::WatchEventKind::Delete,
            history::KeyValue {
                value: None,
                create: None,
                version: None,
                lease: None,
                ..key_value(kv)
            },
        ),
    };
    history::WatchEvent { kind, kv, prev_kv: Some(event.prev_kv.as_ref().map(key_value)) }
}
