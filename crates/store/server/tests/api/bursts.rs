//! A burst of small messages on one stream gets all its answers, over each protocol. Streams
//! whose client reads no answers cost neither the connection nor unbounded memory.

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{SinkExt as _, StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::Request;
use hyper::body::Frame;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, WatchRequest};
use quorate_server::Url;
use tokio::sync::oneshot;
use tokio::time::timeout;
use tonic::Status;

use crate::gateway::{CHUNKED, open, start};
use crate::grpc_framing::framed;
use crate::http_client::{Connection, connect};
use crate::support::TEST_TIMEOUT;
use crate::watches::prefix;

/// With its default windows, h2 ends a connection at about 2,100 unread small frames.
const BURST: usize = 6_000;
const RENEWAL: &str = r#"{"ID":9}"#;
const WATCH: &str = r#"{"create_request":{"key":"aw=="}}"#;

/// Sends a message [`BURST`] times over HTTP/2, each in a frame of its own, and reads until the
/// answers have `mark` as often.
async fn burst(url: &Url, path: &str, kind: &str, message: Vec<u8>, mark: &[u8]) {
    let socket = TokioIo::new(connect(url).await);
    let connected = http2::handshake(TokioExecutor::new(), socket).await;
    let (mut client, connection) = connected.expect("it speaks HTTP/2");
    tokio::spawn(connection);
    let frames = stream::repeat(Bytes::from(message)).take(BURST).map(Frame::data);
    let body = StreamBody::new(frames.map(Ok::<_, Status>).chain(stream::pending()));
    let request = Request::post(format!("http://test{path}")).header("content-type", kind);
    let response = client.send_request(request.body(body).expect("it is a request")).await;
    let mut answers = response.expect("it is answered").into_body();
    let mut received = Vec::new();
    let mut count = 0;
    while count < BURST {
        let frame = timeout(TEST_TIMEOUT, answers.frame()).await.expect("it comes in time");
        let frame = frame.expect("the stream goes on").expect("the connection stays");
        received.extend_from_slice(frame.data_ref().expect("no status ends the stream"));
        count += received.windows(mark.len()).filter(|bytes| *bytes == mark).count();
        // The rest may be the beginning of a mark.
        received.drain(..received.len().saturating_sub(mark.len() - 1));
    }
}

#[tokio::test]
async fn a_burst_of_small_frames_does_not_end_its_connection() {
    let (_folder, server, url) = start(|_| {}).await;
    let grant = LeaseGrantRequest { id: 9, ttl: 600 };
    server.client().lease.lease_grant(grant).await.expect("it is granted");
    // Each answer has the cluster's id once, as a varint in protobuf.
    let mut mark = Vec::new();
    prost::encoding::encode_varint(server.cluster_id, &mut mark);
    let renewal = framed(&LeaseKeepAliveRequest { id: 9 });
    burst(&url, "/etcdserverpb.Lease/LeaseKeepAlive", "application/grpc", renewal, &mark).await;
    let create = RequestUnion::CreateRequest(prefix("a", "b"));
    let watch = framed(&WatchRequest { request_union: Some(create) });
    burst(&url, "/etcdserverpb.Watch/Watch", "application/grpc", watch, &mark).await;
    let json = "application/json";
    burst(&url, "/v3/lease/keepalive", json, RENEWAL.into(), br#""TTL":"600""#).await;
    server.stop().await;
}

#[tokio::test]
async fn blocked_streams_beyond_the_budget_end_alone() {
    const STREAMS_OF_EACH_KIND: usize = 6;
    /// The server leaves this many streams to flow control, so it empties some of each kind.
    const PAUSED_STREAMS: usize = 4;
    /// Of a kilobyte each. That is more than a window, and the eighth of the budget for backlogs.
    const WATCHES: usize = 1_500;
    let (_folder, server, url) = start(|settings| settings.upload_memory_bytes = 4 << 20).await;
    let mut builder = http2::Builder::new(TokioExecutor::new());
    // An answer or two block a stream.
    let connected =
        builder.initial_stream_window_size(100).handshake(TokioIo::new(connect(&url).await)).await;
    let (mut client, connection) = connected.expect("it speaks HTTP/2");
    tokio::spawn(connection);
    let key = "a".repeat(1_000);
    let create = RequestUnion::CreateRequest(prefix(&key, "b"));
    let in_protobuf = framed(&WatchRequest { request_union: Some(create) });
    let in_json = format!(r#"{{"create_request":{{"key":"{key}"}}}}"#).into_bytes();
    let kinds = [
        ("/etcdserverpb.Watch/Watch", "application/grpc", Bytes::from(in_protobuf)),
        ("/v3/watch", "application/json", Bytes::from(in_json)),
    ];
    let sent = FuturesUnordered::new();
    let responses = FuturesUnordered::new();
    for (path, kind, message) in std::iter::repeat_n(kinds, STREAMS_OF_EACH_KIND).flatten() {
        let (ends, ended) = oneshot::channel();
        let end = stream::once(async { ends.send(()) }).flat_map(|_| stream::pending());
        let frames = stream::repeat(message).take(WATCHES).chain(end).map(Frame::data);
        let body = StreamBody::new(frames.map(Ok::<_, Status>).boxed());
        let request = Request::post(format!("http://test{path}")).header("content-type", kind);
        let response = client.send_request(request.body(body).expect("it is a request"));
        sent.push(ended);
        responses.push(async { response.await.expect("it is answered").collect().await });
    }
    let emptied = 2 * STREAMS_OF_EACH_KIND - PAUSED_STREAMS;
    // On a busy machine a service may see its refusal before its answers block it. It then drops the
    // stream's requests, and the client cannot send the rest.
    let _ = timeout(TEST_TIMEOUT, sent.take(emptied).count()).await;
    let ended = responses.take(emptied).collect::<Vec<_>>();
    for answers in timeout(TEST_TIMEOUT, ended).await.expect("the streams end") {
        let answers = answers.expect("the connection stays");
        let status = answers.trailers().and_then(Status::from_header_map);
        let said = format!("{status:?} {:?}", answers.to_bytes());
        assert!(said.contains("others needed their memory"), "{said}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_burst_over_http_1_or_a_websocket_gets_all_its_answers() {
    // These protocols have only TCP's flow control, so a smaller burst shows as much.
    const COUNT: usize = 1_000;
    let (_folder, server, url) = start(|_| {}).await;
    let grant = LeaseGrantRequest { id: 9, ttl: 600 };
    server.client().lease.lease_grant(grant).await.expect("it is granted");
    for (path, request, mark) in
        [("lease/keepalive", RENEWAL, r#""TTL":"600""#), ("watch", WATCH, r#""created":true"#)]
    {
        let mut http = Connection::begin(&url, &format!("POST /v3/{path}"), &[CHUNKED]).await;
        http.send_chunk(&request.repeat(COUNT)).await;
        assert_eq!(http.head().await.code, 200);
        let mut lines = String::new();
        while lines.matches('\n').count() < COUNT {
            lines += &http.chunk().await.expect("the stream goes on");
        }
        assert_eq!(lines.matches(mark).count(), COUNT, "{path}");

        let (mut sink, answers) = open(&url, path, ("cookie", "a=b")).await.split();
        let mut requests = stream::repeat_with(|| Ok(request.into())).take(COUNT);
        let answers = timeout(TEST_TIMEOUT, answers.take(COUNT).collect::<Vec<_>>());
        let (sent, answers) = tokio::join!(sink.send_all(&mut requests), answers);
        sent.expect("it is open");
        let answers = answers.expect("they come in time").into_iter().flatten();
        assert_eq!(answers.filter(|answer| answer.to_string().contains(mark)).count(), COUNT);
    }
    server.stop().await;
}
