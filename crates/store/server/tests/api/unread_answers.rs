//! The answers that clients have not read share one budget, and keep no other client from its own.

use bytes::Bytes;
use futures_util::future::join_all;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_proto::etcdserverpb::request_op::Request as Operation;
use quorate_proto::etcdserverpb::response_op::Response as Answer;
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RequestOp, TxnRequest, WatchCreateRequest, WatchRequest,
};
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tonic::Code;

use crate::gateway::start;
use crate::grpc_framing::framed;
use crate::http_client::{connect, request};
use crate::support::{Running, TEST_TIMEOUT, get, put, range, until_ok};
use crate::watches::prefix;

const BUDGET_BYTES: u64 = 1 << 20;
const VALUE_BYTES: usize = 1_000_000;

/// A server with large values under the first keys from `k0` on.
async fn filled(keys: usize) -> (TempDir, Running) {
    let (folder, server, _) = start(|settings| settings.unread_memory_bytes = BUDGET_BYTES).await;
    for number in 0..keys {
        let large = put(&format!("k{number}"), vec![7; VALUE_BYTES]);
        server.client().put(large).await.expect("it is written");
    }
    (folder, server)
}

/// A write whose answer has twice the size of the budget.
fn large_write() -> TxnRequest {
    let operations =
        [Operation::RequestPut(put("count", "")), Operation::RequestRange(range("k0", "k2"))];
    let success = operations.map(|operation| RequestOp { request: Some(operation) }).into();
    TxnRequest { success, ..TxnRequest::default() }
}

/// Calls of a connection that reads only the heads of their responses.
struct Stalled {
    _responses: Vec<Response<Incoming>>,
    _client: http2::SendRequest<Full<Bytes>>,
    connection: JoinHandle<hyper::Result<()>>,
}

impl Stalled {
    async fn begin(server: &Running, method: &str, message: Vec<u8>, calls: usize) -> Stalled {
        let socket = TokioIo::new(connect(&server.client_url).await);
        let mut builder = http2::Builder::new(TokioExecutor::new());
        let handshake = builder.initial_stream_window_size(1_000).handshake(socket);
        let (mut client, connection) = handshake.await.expect("it speaks HTTP/2");
        let connection = tokio::spawn(connection);
        let mut responses = Vec::new();
        for _ in 0..calls {
            let request = Request::post(format!("http://test/etcdserverpb.{method}"))
                .header("content-type", "application/grpc")
                .body(Full::new(Bytes::from(message.clone())));
            responses.push(client.send_request(request.expect("it is valid")));
        }
        let responses = join_all(responses).await.into_iter().flatten().collect();
        Stalled { _responses: responses, _client: client, connection }
    }

    async fn evicted(self) {
        let _ = timeout(TEST_TIMEOUT, self.connection).await.expect("the server closes it");
    }
}

#[tokio::test]
async fn an_unread_answer_of_a_write_makes_way_for_a_client_that_reads() {
    let (_folder, server) = filled(2).await;
    let stalled = Stalled::begin(&server, "KV/Txn", framed(&large_write()), 1).await;
    server.client().put(put("small", "")).await.expect("it needs no memory");
    let answer = until_ok(async || server.client().txn(large_write()).await).await;
    assert!(prost::Message::encoded_len(&answer) > 2 * VALUE_BYTES);
    stalled.evicted().await;
    server.stop().await;
}

#[tokio::test]
async fn an_unread_answer_in_json_makes_way_too() {
    // The sockets take a few of these.
    const KEYS: usize = 9;
    let (_folder, server) = filled(KEYS).await;
    let body = r#"{"key":"aw==","range_end":"bA==","prev_kv":true}"#;
    let head = format!("host: test\r\ncontent-length: {}", body.len());
    let request = format!("POST /v3/kv/deleterange HTTP/1.1\r\n{head}\r\n\r\n{body}");
    let mut stalled = connect(&server.client_url).await;
    stalled.write_all(request.as_bytes()).await.expect("the server reads");
    stalled.read_u8().await.expect("the answer begins");

    server.client().put(put("k0", vec![7; VALUE_BYTES])).await.expect("it is written");
    until_ok(async || server.client().txn(large_write()).await).await;
    let mut rest = Vec::new();
    let _ = timeout(TEST_TIMEOUT, stalled.read_to_end(&mut rest)).await.expect("it is closed");
    assert!(rest.len() < KEYS * VALUE_BYTES);
    server.stop().await;
}

#[tokio::test]
async fn unread_events_are_dropped_although_no_request_waits() {
    let (_folder, server) = filled(3).await;
    let watch = WatchCreateRequest { start_revision: 1, ..prefix("k", "l") };
    let watch = WatchRequest { request_union: Some(RequestUnion::CreateRequest(watch)) };
    Stalled::begin(&server, "Watch/Watch", framed(&watch), 8).await.evicted().await;
    server.stop().await;
}

#[tokio::test]
async fn large_writes_take_turns_and_one_that_is_refused_has_no_effect() {
    let (_folder, server) = filled(2).await;
    let client = server.client();
    let answers = join_all((0..8).map(async |_| client.clone().txn(large_write()).await)).await;
    for refusal in answers.iter().filter_map(|answer| answer.as_ref().err()) {
        assert_eq!(refusal.code(), Code::ResourceExhausted, "{refusal}");
    }
    let count = server.client().range(get("count")).await.expect("it is read").kvs[0].version;
    assert_eq!(count as usize, answers.iter().flatten().count());
    assert!(count > 1);
    server.stop().await;
}

#[tokio::test]
async fn a_large_answer_of_a_write_comes_in_chunks_with_each_key_in_its_place() {
    let (_folder, server) = filled(3).await;
    let mut client = server.client();
    let mut kvs = Vec::new();
    for key in ["s0", "s1", "s2"] {
        client.put(put(key, key)).await.expect("it is written");
        kvs.extend(client.range(get(key)).await.expect("it is read").kvs);
    }
    let large = client.range(get("k0")).await.expect("it is read").kvs.remove(0);
    let txn = |operations: Vec<Operation>| TxnRequest {
        success: operations.into_iter().map(|it| RequestOp { request: Some(it) }).collect(),
        ..TxnRequest::default()
    };
    let delete = DeleteRangeRequest { key: "s0".into(), range_end: "s2".into(), prev_kv: true };
    let answer = client.txn(txn(vec![
        Operation::RequestPut(PutRequest { prev_kv: true, ..put("k0", "") }),
        Operation::RequestPut(PutRequest { prev_kv: true, ..put("new", "") }),
        Operation::RequestTxn(txn(vec![Operation::RequestDeleteRange(delete)])),
        Operation::RequestRange(range("s", "t")),
    ]));
    let answers = answer.await.expect("it is applied").responses;
    let answers = Vec::from_iter(answers.into_iter().filter_map(|it| it.response));
    let [
        Answer::ResponsePut(old),
        Answer::ResponsePut(new),
        Answer::ResponseTxn(nested),
        Answer::ResponseRange(rest),
    ] = &answers[..]
    else {
        panic!("each operation has its answer")
    };
    let Some(Answer::ResponseDeleteRange(deleted)) = &nested.responses[0].response else {
        panic!("the delete has its answer")
    };
    assert!(old.prev_kv == Some(large) && new.prev_kv.is_none());
    assert_eq!((deleted.deleted, &deleted.prev_kvs[..]), (2, &kvs[..2]));
    assert_eq!((rest.count, &rest.kvs[..]), (1, &kvs[2..]));

    let post = async |method: &str, body: serde_json::Value| {
        let line = format!("POST /v3/kv/{method}");
        request(&server.client_url, &line, &[], &body.to_string()).await
    };
    let before = post("range", json!({ "key": "azE=", "range_end": "dA==" })).await.json();
    let operations = json!([
        { "request_put": { "key": "azE=", "prev_kv": true } },
        { "request_delete_range": { "key": "azI=", "range_end": "dA==", "prev_kv": true } },
    ]);
    let answer = post("txn", json!({ "success": operations })).await;
    assert_eq!(answer.header("transfer-encoding"), Some("chunked"));
    let (answers, before) = (&answer.json()["responses"], before["kvs"].as_array().expect("keys"));
    assert!(answers[0]["response_put"]["prev_kv"] == before[0]);
    assert!(answers[1]["response_delete_range"]["prev_kvs"] == json!(before[1..]));
    server.stop().await;
}
