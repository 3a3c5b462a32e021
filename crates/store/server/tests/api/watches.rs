//! Tests the Watch service: streams of watches at one member, and across the death of another.

use quorate_proto::etcdserverpb::watch_create_request::FilterType;
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{
    WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
};
use quorate_proto::mvccpb::event::EventType;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Streaming};

use crate::support::{Client, Running, TEST_TIMEOUT, alone, put, refusal};

/// A stream of watches, from the client's side.
pub(crate) struct WatchStream {
    requests: mpsc::Sender<WatchRequest>,
    received: Streaming<WatchResponse>,
}

impl WatchStream {
    pub(crate) async fn open(
        client: &mut Client,
        metadata: &[(&'static str, &str)],
    ) -> WatchStream {
        let (requests, asked) = mpsc::channel(16);
        let mut request = Request::new(ReceiverStream::new(asked));
        for (name, value) in metadata {
            request.metadata_mut().insert(*name, value.parse().expect("it is ASCII"));
        }
        let received = client.watch.watch(request).await.expect("it is opened").into_inner();
        WatchStream { requests, received }
    }

    async fn ask(&self, request: RequestUnion) {
        let request = WatchRequest { request_union: Some(request) };
        self.requests.send(request).await.expect("the stream is open");
    }

    pub(crate) async fn create(&self, watch: WatchCreateRequest) {
        self.ask(RequestUnion::CreateRequest(watch)).await;
    }

    pub(crate) async fn try_receive(&mut self) -> Result<WatchResponse, tonic::Status> {
        let received =
            timeout(TEST_TIMEOUT, self.received.message()).await.expect("it is notified in time");
        received.map(|received| received.expect("the stream goes on"))
    }

    async fn receive(&mut self) -> WatchResponse {
        self.try_receive().await.expect("the stream goes on")
    }
}

pub(crate) fn prefix(key: &str, end: &str) -> WatchCreateRequest {
    WatchCreateRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..WatchCreateRequest::default()
    }
}

/// `put a=1` for each event.
pub(crate) fn events(response: &WatchResponse) -> Vec<String> {
    let event = |event: &quorate_proto::mvccpb::Event| {
        let kind = if event.r#type == EventType::Put as i32 { "put" } else { "delete" };
        let kv = event.kv.as_ref().expect("an event is of a key");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let before = event.prev_kv.as_ref().map(|kv| format!(" after {}", text(&kv.value)));
        format!("{kind} {}={}{}", text(&kv.key), text(&kv.value), before.unwrap_or_default())
    };
    response.events.iter().map(event).collect()
}

#[tokio::test]
async fn each_watch_of_a_stream_receives_its_own_events() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    let first = client.put(put("a", "1")).await.expect("it is written");
    let revision = first.header.expect("there is one").revision;

    let mut watching = WatchStream::open(&mut client, &[]).await;
    // The client chooses the watch's id. A second watch with that id is refused.
    let all = WatchCreateRequest {
        watch_id: 7,
        prev_kv: true,
        start_revision: revision,
        ..prefix("a", "c")
    };
    watching.create(all.clone()).await;
    assert!(matches!(watching.receive().await, WatchResponse { watch_id: 7, created: true, .. }));
    assert_eq!(events(&watching.receive().await), ["put a=1"]);
    watching.create(all).await;
    let refused = watching.receive().await;
    assert!(refused.created && refused.canceled && refused.watch_id == -1, "{refused:?}");
    assert!(refused.cancel_reason.contains("duplicate watch ID"), "{refused:?}");
    let deletes =
        WatchCreateRequest { filters: vec![FilterType::Noput as i32], ..prefix("a", "c") };
    watching.create(deletes).await;
    let other = watching.receive().await.watch_id;
    assert_ne!(other, 7);

    client.put(put("a", "2")).await.expect("it is written");
    let received = watching.receive().await;
    assert_eq!((received.watch_id, events(&received)), (7, vec!["put a=2 after 1".to_owned()]));
    watching.ask(RequestUnion::ProgressRequest(WatchProgressRequest {})).await;
    let progress = watching.receive().await;
    assert_eq!((progress.watch_id, progress.events.len()), (-1, 0));
    assert_eq!(progress.header.expect("there is one").revision, revision + 1);
    watching.ask(RequestUnion::CancelRequest(WatchCancelRequest { watch_id: 7 })).await;
    assert!(matches!(watching.receive().await, WatchResponse { watch_id: 7, canceled: true, .. }));

    let delete =
        quorate_proto::etcdserverpb::DeleteRangeRequest { key: "a".into(), ..Default::default() };
    client.delete(delete).await.expect("it is deleted");
    let received = watching.receive().await;
    assert_eq!((received.watch_id, events(&received)), (other, vec!["delete a=".to_owned()]));

    client.compact(revision + 2).await.expect("it is compacted");
    watching.create(WatchCreateRequest { start_revision: revision, ..prefix("a", "c") }).await;
    assert!(watching.receive().await.created);
    let compacted = watching.receive().await;
    assert!(compacted.canceled && compacted.compact_revision == revision + 2, "{compacted:?}");
    server.stop().await;
}

#[tokio::test]
async fn a_slow_watcher_delays_no_other_client_and_loses_no_event() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    let mut idle = WatchStream::open(&mut client, &[]).await;
    idle.create(prefix("a", "b")).await;
    assert!(idle.receive().await.created);
    let mut other = WatchStream::open(&mut server.client(), &[]).await;
    other.create(prefix("a", "b")).await;
    assert!(other.receive().await.created);
    // Together the puts are several times as large as a stream's flow-control credit.
    const PUTS: usize = 100;
    let mut heard = 0;
    for number in 0..PUTS {
        let value = [format!("{number} ").into_bytes(), vec![b'x'; 100_000]].concat();
        client.put(put("a", value)).await.expect("it is written");
    }
    while heard < PUTS {
        heard += other.receive().await.events.len();
    }
    let mut numbers = Vec::new();
    while numbers.len() < PUTS {
        for event in idle.receive().await.events {
            let value = event.kv.expect("an event is of a key").value;
            let number = value.split(|byte| *byte == b' ').next().expect("it begins with one");
            numbers.push(String::from_utf8_lossy(number).parse::<usize>().expect("a number"));
        }
    }
    assert_eq!(numbers, (0..PUTS).collect::<Vec<_>>());
    server.stop().await;
}

#[tokio::test]
async fn requests_that_require_a_leader_fail_without_one() {
    let folder = TempDir::new().expect("a folder");
    let mut options = crate::cluster::members(folder.path(), 2);
    let (second, first) = (options.pop().expect("two"), options.pop().expect("two"));
    let (mut first, mut second) = (Running::start(&first).await, Running::start(&second).await);
    first.is_ready().await;
    second.is_ready().await;
    let mut client = first.client();
    let mut watching = WatchStream::open(&mut client, &[("hasleader", "true")]).await;
    watching.create(prefix("a", "b")).await;
    assert!(watching.receive().await.created);
    second.stop().await;
    let ended = loop {
        if let Err(status) = watching.try_receive().await {
            break status;
        }
    };
    assert_eq!(ended.message(), "etcdserver: no leader");
    let mut request = Request::new(crate::support::get("a"));
    request.metadata_mut().insert("hasleader", "true".parse().expect("it is ASCII"));
    let refused = client.range_with(request).await;
    assert_eq!(refusal(refused).1, "etcdserver: no leader");
    first.stop().await;
}
