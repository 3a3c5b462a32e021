//! Tests answers that are streamed: larger than the server's memory for them, and to slow clients.

use futures_util::SinkExt as _;
use http_body_util::BodyExt as _;
use hyper::Request;
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use quorate_proto::etcdserverpb::request_op::Request as Operation;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, TxnRequest,
};
use quorate_proto::mvccpb::KeyValue;
use quorate_server::Settings;
use serde_json::json;
use tempfile::TempDir;
use tokio::time::timeout;
use tonic::codec::CompressionEncoding;
use tonic::{Code, Status};

use crate::gateway;
use crate::grpc_framing::framed;
use crate::http_client;
use crate::metrics::until_metric;
use crate::support::{Running, TEST_TIMEOUT, all, alone, get, put, range, refusal};

/// Memory for the steps of two lists, and for one large key.
const SMALL_BUDGET_BYTES: u64 = 2 << 20;

/// A server with 2.6 MB in values of many sizes, and its keys as single reads return them.
async fn filled(change: impl FnOnce(&mut Settings)) -> (TempDir, Running, Vec<KeyValue>) {
    let folder = TempDir::new().expect("a folder");
    let mut settings = Settings::new(alone(folder.path()));
    change(&mut settings);
    let mut server = Running::start_with(&settings).await;
    server.is_ready().await;
    let (mut client, mut kvs) = (server.client(), Vec::new());
    client.lease.lease_grant(LeaseGrantRequest { id: -7, ttl: 600 }).await.expect("it is granted");
    for number in 0..40_u8 {
        let size = [0, 100, 16_380, 50_000, 260_000][usize::from(number % 5)];
        let (key, lease) = (format!("k{number:02}"), if number % 3 == 0 { -7 } else { 0 });
        let value = vec![number.wrapping_mul(37); size];
        client.put(PutRequest { lease, ..put(&key, value.clone()) }).await.expect("it is written");
        kvs.extend(client.range(get(&key)).await.expect("it is read").kvs);
        assert!(kvs[usize::from(number)].value == value);
    }
    (folder, server, kvs)
}

/// Begins a list on a connection of its own, and reads none of it.
async fn stalled(server: &Running, list: &RangeRequest, deadline: &str) -> Incoming {
    let socket = TokioIo::new(http_client::connect(&server.client_url).await);
    let mut builder = http2::Builder::new(TokioExecutor::new());
    let handshake = builder.initial_stream_window_size(65_535).handshake(socket);
    let (mut client, connection) = handshake.await.expect("it speaks HTTP/2");
    tokio::spawn(connection);
    let request = Request::post("http://test/etcdserverpb.KV/Range")
        .header("content-type", "application/grpc")
        .header("grpc-timeout", deadline)
        .body(http_body_util::Full::new(bytes::Bytes::from(framed(list))));
    let mut body =
        client.send_request(request.expect("it is valid")).await.expect("it begins").into_body();
    body.frame().await.expect("keys come").expect("they are sound");
    body
}

/// The status of a stalled list, and the bytes behind its first frame.
async fn read_on(body: Incoming) -> (Code, bytes::Bytes) {
    let rest = timeout(TEST_TIMEOUT, body.collect()).await.expect("it ends").expect("it is sound");
    let status = rest.trailers().and_then(Status::from_header_map).expect("it has a status");
    (status.code(), rest.to_bytes())
}

async fn until_counted(server: &Running, method: &str, code: &str, calls: f64) {
    let series =
        format!("grpc_server_handled_total{{grpc_code=\"{code}\",grpc_method=\"{method}\"");
    until_metric(server, &series, calls).await;
}

fn txn(operations: impl IntoIterator<Item = Operation>) -> TxnRequest {
    let success = operations.into_iter().map(|request| RequestOp { request: Some(request) });
    TxnRequest { success: success.collect(), ..TxnRequest::default() }
}

fn ranges_of(response: Response) -> Vec<(Vec<KeyValue>, i64, bool)> {
    match response {
        Response::ResponseRange(range) => vec![(range.kvs, range.count, range.more)],
        Response::ResponseTxn(txn) => {
            txn.responses.into_iter().filter_map(|op| op.response).flat_map(ranges_of).collect()
        }
        other => panic!("nobody asked for {other:?}"),
    }
}

#[tokio::test]
async fn lists_are_answered_whether_or_not_they_fit_into_the_memory() {
    for memory in [SMALL_BUDGET_BYTES, 256 << 20] {
        let (_folder, server, kvs) = filled(|settings| settings.list_memory_bytes = memory).await;
        let mut client = server.client();
        let mut zipped = client.kv.clone().send_compressed(CompressionEncoding::Gzip);
        let (plain, zipped) = tokio::join!(client.range(all()), zipped.range(all()));
        let plain = plain.expect("it is read");
        assert!(plain.kvs == kvs && plain == zipped.expect("it is read").into_inner());
        assert_eq!(
            plain.header.map(|header| (header.member_id, header.revision)),
            Some((server.member_id, 41))
        );

        let mut sorted = kvs.clone();
        sorted.sort_by_key(|kv| kv.value.clone());
        sorted.truncate(18);
        let by_value = RangeRequest { sort_target: 4, sort_order: 1, limit: 18, ..all() };
        let nested = txn([get("none"), by_value].map(Operation::RequestRange));
        let both = txn([Operation::RequestTxn(nested), Operation::RequestRange(range("k30", "l"))]);
        let answer = Response::ResponseTxn(client.txn(both).await.expect("it is read"));
        assert!(
            ranges_of(answer)
                == [(vec![], 0, false), (sorted, 40, true), (kvs[30..].to_vec(), 10, false)]
        );
        server.stop().await;
    }
}

#[tokio::test]
async fn the_gateway_streams_the_text_of_a_whole_answer() {
    let (_folder, server, _) =
        filled(|settings| settings.list_memory_bytes = SMALL_BUDGET_BYTES).await;
    let post = async |path: &str, body: serde_json::Value| {
        http_client::request(
            &server.client_url,
            &format!("POST /v3/kv/{path}"),
            &[],
            &body.to_string(),
        )
        .await
    };
    let page = json!({ "key": "aw==", "range_end": "bA==", "limit": 21 });
    let reads = json!([{ "request_range": page }, { "request_range": { "key": "aw==" } }]);
    let streamed = post("txn", json!({ "success": reads })).await;
    // A write in the other branch makes the member answer at once.
    let write = json!([{ "request_put": { "key": "aw==" } }]);
    let whole = post("txn", json!({ "success": reads, "failure": write })).await;
    assert_eq!(streamed.header("transfer-encoding"), Some("chunked"));
    assert!(streamed.body == whole.body);
    until_counted(&server, "Txn", "OK", 2.0).await;
    // Only over a WebSocket is the answer encoded at once too.
    let mut socket = gateway::open(&server.client_url, "kv/txn", ("cookie", "a=b")).await;
    socket.send(json!({ "success": reads }).to_string().into()).await.expect("it is open");
    assert!(gateway::receive(&mut socket).await.to_string() == streamed.body);
    assert!(
        post("range", page).await.json()["kvs"]
            == whole.json()["responses"][0]["response_range"]["kvs"]
    );
    server.stop().await;
}

#[tokio::test]
async fn a_slow_client_gets_its_revision_while_writes_and_a_compaction_pass() {
    let (_folder, server, kvs) =
        filled(|settings| settings.list_memory_bytes = SMALL_BUDGET_BYTES).await;
    let (slow, mut client) = (stalled(&server, &all(), "1H").await, server.client());
    client.put(put("k39", "new")).await.expect("it is written");
    client.compact(42).await.expect("it is compacted");
    assert_eq!(client.range(get("k39")).await.expect("it is read").kvs[0].value, "new");
    tokio::time::sleep(std::time::Duration::from_millis(500)).await;
    let (code, rest) = read_on(slow).await;
    let end = RangeResponse { kvs: kvs[5..].to_vec(), count: 40, ..RangeResponse::default() };
    assert!(code == Code::Ok && rest.ends_with(&end.encode_to_vec()), "{code}");
    server.stop().await;
}

#[tokio::test]
async fn pages_are_answered_while_stalled_lists_hold_all_memory() {
    let (_folder, server, kvs) =
        filled(|settings| settings.list_memory_bytes = SMALL_BUDGET_BYTES).await;
    let by_creation = |list| RangeRequest { sort_target: 2, sort_order: 1, ..list };
    server.client().put(put("j", vec![1; 1 << 20])).await.expect("it is written");
    // All three sort. The first one holds the large key, and the others a step each.
    let large_key_first = RangeRequest { sort_order: 2, ..by_creation(all()) };
    let mut slow = Vec::new();
    for list in [large_key_first, by_creation(range("k", "l")), by_creation(range("k", "l"))] {
        slow.push(stalled(&server, &list, "1H").await);
    }
    let page = RangeRequest { limit: 4, ..range("k05", "l") };
    for page in [page.clone(), by_creation(page)] {
        let answer = server.client().range(page).await.expect("it is read");
        assert!(answer.kvs == kvs[5..9] && (answer.count, answer.more) == (35, true));
    }
    for slow in slow {
        assert_eq!(read_on(slow).await.0, Code::Ok, "no list was ended for the pages");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_list_at_an_old_revision_has_the_lengths_of_the_old_values() {
    let (_folder, server, kvs) = filled(|_| {}).await;
    let mut client = server.client();
    for key in ["k00", "k20", "k21", "k39", "k40"] {
        client.put(put(key, "new")).await.expect("it is written");
    }
    let old = client.range(RangeRequest { revision: 41, ..all() }).await.expect("it is read");
    assert!(old.kvs == kvs);
    server.stop().await;
}

#[tokio::test]
async fn a_stalled_list_frees_its_memory_with_its_client_at_its_deadline_or_for_others() {
    let (_folder, server, kvs) =
        filled(|settings| settings.list_memory_bytes = SMALL_BUDGET_BYTES).await;
    // The first key takes all memory for large keys, and is more than a connection buffers.
    server.client().put(put("j", vec![1; 1 << 20])).await.expect("it is written");
    drop(stalled(&server, &all(), "1H").await);
    for (deadline, code) in [("3S", Code::DeadlineExceeded), ("1H", Code::ResourceExhausted)] {
        let slow = stalled(&server, &all(), deadline).await;
        // The second one waits for longer than other requests may.
        assert!(server.client().range(all()).await.expect("it gets its turn").kvs[1..] == kvs);
        assert_eq!(read_on(slow).await.0, code);
    }
    for code in ["Canceled", "DeadlineExceeded", "ResourceExhausted"] {
        until_counted(&server, "Range", code, 1.0).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn an_operators_limit_refuses_larger_lists() {
    let (_folder, server, _) = filled(|settings| settings.max_list_bytes = Some(2 << 20)).await;
    let (code, text) = refusal(server.client().range(all()).await);
    assert!(code == Code::ResourceExhausted && text.contains("answer is too large"), "{text}");
    server.client().range(range("k", "k20")).await.expect("half of it is read");
    server.stop().await;
}
