//! Tests the gateway: the same services as JSON over plain HTTP and WebSockets.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::{SinkExt as _, StreamExt as _};
use quorate_server::{Settings, Url};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest as _;

use crate::http_client::{Answer, Connection, connect, request};
use crate::metrics::until_metric;
use crate::support::{Running, TEST_TIMEOUT, alone, put};

pub(crate) const CHUNKED: &str = "transfer-encoding: chunked";
const KEY: &str = r#"{"key":"aw=="}"#;
const WATCH: &str = r#"{"create_request":{"key":"aw=="}}"#;
const CANCELLED_WATCHES: &str = "grpc_server_handled_total{grpc_code=\"Canceled\",grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\"";

pub(crate) async fn start(change: impl FnOnce(&mut Settings)) -> (TempDir, Running, Url) {
    let folder = TempDir::new().expect("a folder");
    let mut settings = Settings::new(alone(folder.path()));
    settings.bcrypt_cost = 4;
    change(&mut settings);
    let mut server = Running::start_with(&settings).await;
    server.is_ready().await;
    let url = server.client_url.clone();
    (folder, server, url)
}

async fn post(url: &Url, path: &str, body: &str) -> Answer {
    request(url, &format!("POST /v3/{path}"), &[], body).await
}

/// Enables authentication, and returns a token of root.
async fn log_in(url: &Url) -> String {
    let root = r#"{"name":"root","password":"secret"}"#;
    post(url, "auth/user/add", root).await;
    post(url, "auth/user/grant", r#"{"user":"root","role":"root"}"#).await;
    post(url, "auth/enable", "").await;
    post(url, "auth/authenticate", root).await.json()["token"].as_str().expect("a token").to_owned()
}

async fn next_line(connection: &mut Connection) -> Value {
    let line = connection.chunk().await.expect("the stream goes on");
    serde_json::from_str(line.strip_suffix('\n').expect("a line")).expect(&line)
}

#[tokio::test]
async fn answers_have_etcds_fields_in_etcds_order() {
    let (_folder, server, url) = start(|_| {}).await;
    let written =
        request(&url, "POST /v3beta/kv/put", &[], r#"{"key":"aw==","value":"dg=="}"#).await;
    let term = &written.json()["header"]["raft_term"];
    let (cluster, member) = (server.cluster_id, server.member_id);
    let header = format!(
        r#""header":{{"cluster_id":"{cluster}","member_id":"{member}","revision":"2","raft_term":{term}}}"#
    );
    let kv =
        r#"{"key":"aw==","create_revision":"2","mod_revision":"2","version":"1","value":"dg=="}"#;
    let read = post(&url, "kv/range", KEY).await;
    assert_eq!(read.body, format!(r#"{{{header},"kvs":[{kv}],"count":"1"}}"#));
    assert_eq!(read.header("content-type"), Some("application/json"));

    let txn = json!({
        "compare": [{ "key": "aw==", "target": "VALUE", "value": "dg==" }],
        "success": [{ "request_delete_range": { "key": "aw==" } }],
    });
    let answer = post(&url, "kv/txn", &format!("{txn} and text behind it")).await.json();
    assert_eq!(answer["responses"][0]["response_delete_range"]["deleted"], "1", "{answer}");
    let members = post(&url, "cluster/member/list", "").await.json();
    assert_eq!(members["members"][0]["ID"], member.to_string());
    assert_eq!(post(&url, "maintenance/defragment", "").await.body, "{}");
    assert!(post(&url, "maintenance/snapshot", "").await.body.starts_with(r#"{"result":{"blob":"#));
    server.stop().await;
}

#[tokio::test]
async fn refusals_have_etcds_status_and_form() {
    let (_folder, server, url) = start(|_| {}).await;
    for (line, body, status, code, message) in [
        ("POST /v3/kv/range", "{}", 400, 3, "etcdserver: key is not provided"),
        ("POST /v3/kv/range", "{\"key\":", 400, 3, "unexpected EOF"),
        ("POST /v3/lease/revoke", "{\"ID\":1}", 404, 5, "etcdserver: requested lease not found"),
        ("POST /v3/kv/nothing", "{}", 404, 5, "Not Found"),
        ("GET /v3/kv/put", KEY, 501, 12, "Method Not Allowed"),
        ("POST /v3/maintenance/downgrade", "{}", 501, 12, "quorate cannot downgrade a cluster"),
    ] {
        let answer = request(&url, line, &[], body).await;
        let expected = format!(r#"{{"code":{code},"message":"{message}"}}"#);
        assert_eq!((answer.code, answer.body), (status, expected), "{line}");
    }
    for (path, body, what) in [("kv/put", r#"{"key":"!"}"#, "base64"), ("watch", "[]", "object")] {
        let answer = post(&url, path, body).await;
        assert!(answer.code == 400 && answer.body.contains(what), "{answer:?}");
    }
    let answer = request(&url, "POST /v3/kv/put", &["grpc-timeout: soon"], KEY).await;
    assert_eq!(
        (answer.code, &answer.json()["message"]),
        (400, &json!("invalid grpc-timeout: soon"))
    );
    assert_eq!(post(&url, "kv/range", KEY).await.json()["header"]["revision"], "1");
    server.stop().await;
}

#[tokio::test]
async fn a_token_is_taken_from_each_header_that_etcd_reads() {
    let (_folder, server, url) = start(|_| {}).await;
    let token = log_in(&url).await;
    for header in ["authorization: ", "authorization: Bearer ", "Grpc-Metadata-Token: "] {
        let answer = request(&url, "POST /v3/kv/put", &[&format!("{header}{token}")], KEY).await;
        assert_eq!(answer.code, 200, "{header}");
        let answer = request(&url, "POST /v3/kv/put", &[&format!("{header}wrong")], KEY).await;
        let challenge = Some("etcdserver: invalid auth token");
        assert_eq!((answer.code, answer.header("www-authenticate")), (401, challenge), "{header}");
    }
    // A stream that is refused before its first answer has the status of the refusal.
    let refusal = json!({ "error": { "code": 3, "message": "etcdserver: user name is empty" } });
    for path in ["maintenance/snapshot", "lease/keepalive"] {
        let answer = post(&url, path, r#"{"ID":1}"#).await;
        assert_eq!((answer.code, answer.json()), (400, refusal.clone()), "{path}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_body_may_be_as_large_as_the_limit_of_requests_allows_and_no_larger() {
    let (_folder, server, url) = start(|it| it.options.limits.max_request_bytes = 3 << 20).await;
    let put = |bytes| format!(r#"{{"key":"aw==","value":"{}"}}"#, STANDARD.encode(vec![0; bytes]));
    assert_eq!(post(&url, "kv/put", &put(2 << 20)).await.code, 200);
    let answer = post(&url, "kv/put", &put(4 << 20)).await;
    assert!(answer.code == 429 && answer.body.contains("larger than max"), "{answer:?}");

    // The refusal comes before the body, and reaches a client that sends it all the same.
    let head = ["content-length: 9999999999", "expect: 100-continue"];
    let announced = Connection::begin(&url, "POST /v3/kv/put", &head).await.answer().await;
    let sent = post(&url, "kv/put", &" ".repeat(16 << 20)).await;
    let mut endless = Connection::begin(&url, "POST /v3/watch", &[CHUNKED]).await;
    endless.send_chunk(&format!(r#"{{"x":"{}"#, "a".repeat(8 << 20))).await;
    for answer in [announced, sent, endless.answer().await] {
        assert!(answer.code == 429 && answer.body.contains("--max-request-bytes"), "{answer:?}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_stream_answers_each_request_while_the_body_stays_open() {
    let (_folder, server, url) = start(|_| {}).await;
    post(&url, "lease/grant", r#"{"ID":7,"TTL":"1e2"}"#).await;
    let mut renewals = Connection::begin(&url, "POST /v3/lease/keepalive", &[CHUNKED]).await;
    renewals.send_chunk(r#"{"ID":7}{"I"#).await;
    assert_eq!(renewals.head().await.code, 200);
    assert_eq!(next_line(&mut renewals).await["result"]["TTL"], "100");
    renewals.send_chunk(r#"D":8}"#).await;
    assert_eq!(next_line(&mut renewals).await["result"]["ID"], "8");
    renewals.send_chunk(r#"{"ID":true}"#).await;
    assert_eq!(next_line(&mut renewals).await["error"]["code"], 3);
    assert_eq!(renewals.chunk().await, None);

    // A watch outlives its request's body, and ends with its connection.
    let mut watch = Connection::begin(&url, "POST /v3/watch", &[CHUNKED]).await;
    watch.send_chunk(WATCH).await;
    watch.send_chunk("").await;
    assert_eq!(watch.head().await.code, 200);
    assert_eq!(next_line(&mut watch).await["result"]["created"], true);
    server.client().put(put("k", "v")).await.expect("it is written");
    assert_eq!(next_line(&mut watch).await["result"]["events"][0]["kv"]["value"], "dg==");
    drop(watch);
    until_metric(&server, CANCELLED_WATCHES, 1.0).await;

    let ended = request(&url, "POST /v3/watch", &["grpc-timeout: 100m"], WATCH).await;
    let last = r#"{"error":{"code":4,"message":"context deadline exceeded"}}"#;
    assert_eq!(ended.body.lines().last(), Some(last));
    server.stop().await;
}

#[tokio::test]
async fn a_call_beyond_the_limit_of_streams_waits_until_another_one_ends() {
    let (_folder, server, url) = start(|it| it.connections.max_concurrent_streams = 1).await;
    let mut watch = Connection::begin(&url, "POST /v3/watch", &[CHUNKED]).await;
    watch.send_chunk(WATCH).await;
    assert_eq!(watch.head().await.code, 200);
    assert_eq!(request(&url, "POST /v3/kv/put", &["grpc-timeout: 300m"], KEY).await.code, 504);
    drop(watch);
    assert_eq!(post(&url, "kv/put", KEY).await.json()["header"]["revision"], "2");
    server.stop().await;
}

pub(crate) async fn open(
    url: &Url,
    path: &str,
    header: (&'static str, &str),
) -> WebSocketStream<TcpStream> {
    let mut request = format!("ws://test/v3/{path}").into_client_request().expect("it is a URL");
    request.headers_mut().insert(header.0, header.1.parse().expect("it is ASCII"));
    tokio_tungstenite::client_async(request, connect(url).await).await.expect("it upgrades").0
}

pub(crate) async fn receive(socket: &mut WebSocketStream<TcpStream>) -> Message {
    let message = timeout(TEST_TIMEOUT, socket.next()).await.expect("it comes in time");
    message.expect("it is open").expect("it is sound")
}

async fn exchange(socket: &mut WebSocketStream<TcpStream>, request: &str) -> Value {
    socket.send(request.into()).await.expect("it is open");
    serde_json::from_slice(&receive(socket).await.into_data()).expect("it is JSON")
}

#[tokio::test]
async fn a_websocket_carries_a_call_and_a_browsers_token() {
    let (_folder, server, url) = start(|_| {}).await;
    let token = log_in(&url).await;
    let (protocols, cookies) = (format!("Bearer, {token}"), format!("a=b; token={token}"));
    let mut watch = open(&url, "watch", ("sec-websocket-protocol", &protocols)).await;
    let created = exchange(&mut watch, WATCH).await["result"].take();
    assert_eq!((&created["created"], &created["canceled"]), (&json!(true), &Value::Null));
    let mut put = open(&url, "kv/put", ("cookie", &cookies)).await;
    assert_eq!(exchange(&mut put, KEY).await["header"]["revision"], "2");
    assert!(receive(&mut put).await.is_close());
    assert!(receive(&mut watch).await.to_string().contains(r#""events":[{"kv":{"key":"aw==""#));
    watch.send(Message::Ping("there?".into())).await.expect("it is open");
    assert!(receive(&mut watch).await.is_pong());
    let cancelled = exchange(&mut watch, r#"{"cancel_request":{}}"#).await;
    assert_eq!(cancelled["result"]["canceled"], true);
    watch.close(None).await.expect("it is open");
    until_metric(&server, CANCELLED_WATCHES, 1.0).await;

    let mut nobody = open(&url, "kv/put", ("cookie", "a=b")).await;
    assert_eq!(exchange(&mut nobody, KEY).await["message"], "etcdserver: user name is empty");
    let mut large = open(&url, "watch", ("cookie", &cookies)).await;
    assert_eq!(exchange(&mut large, &" ".repeat(5 << 20)).await["error"]["code"], 8);
    drop((watch, put, nobody, large));
    server.stop().await;
}

#[tokio::test]
async fn pages_of_any_site_may_ask_unless_the_sites_are_listed() {
    const ALLOWED: &str = "access-control-allow-origin";
    let (_folder, server, url) = start(|_| {}).await;
    for (line, code) in
        [("OPTIONS /v3/kv/put", 200), ("POST /v3/kv/put", 400), ("GET /version", 200)]
    {
        let answer = request(&url, line, &["origin: https://a.test"], "").await;
        assert_eq!((answer.code, answer.header(ALLOWED)), (code, Some("*")), "{line}");
    }
    server.stop().await;

    let (_folder, server, url) = start(|it| it.cors = vec!["https://a.test".to_owned()]).await;
    for (origin, allowed, upgrade) in [
        ("https://a.test", Some("https://a.test"), 101),
        ("https://b.test", None, 403),
        ("http://test", None, 101),
    ] {
        let origin = format!("origin: {origin}");
        let answer = request(&url, "OPTIONS /v3/kv/put", &[&origin], "").await;
        assert_eq!(answer.header(ALLOWED), allowed, "{origin}");
        let key = "sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==";
        let head = [
            "connection: upgrade",
            "upgrade: websocket",
            "sec-websocket-version: 13",
            key,
            &origin,
        ];
        let answer = Connection::begin(&url, "GET /v3/watch", &head).await.head().await;
        assert_eq!(answer.code, upgrade, "{origin}");
    }
    server.stop().await;
}
