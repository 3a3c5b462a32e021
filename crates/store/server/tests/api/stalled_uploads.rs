//! Stalled uploads of all protocols share one budget, and keep no other request out.

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::LocalBoxFuture;
use http_body_util::StreamBody;
use hyper::Request;
use hyper::body::Frame;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_server::Url;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Status;

use crate::gateway::{open, receive, start};
use crate::grpc_framing::framed;
use crate::http_client::{Connection, connect};
use crate::metrics::scrape;
use crate::support::{Running, TEST_TIMEOUT, get, put};

const UPLOAD_BYTES: usize = 200_000;
const BUDGET_BYTES: usize = 4 << 20;
const REFUSAL: &str = "others needed its memory";

/// Sends the rest of an upload, and yields the text of the answer.
type Stalled = LocalBoxFuture<'static, String>;

/// A read in JSON, which white space makes as long as an upload.
fn padded_json() -> String {
    format!(r#"{{"key":"aw=="{}}}"#, " ".repeat(UPLOAD_BYTES))
}

async fn over_http(url: &Url, body: String, unsent: usize) -> Stalled {
    let length = format!("content-length: {}", body.len());
    let mut connection = Connection::begin(url, "POST /v3/kv/range", &[&length]).await;
    connection.send(&body[..body.len() - unsent]).await;
    Box::pin(async move {
        connection.send(&body[body.len() - unsent..]).await;
        connection.answer().await.body
    })
}

async fn over_websocket(url: &Url) -> Stalled {
    let mut socket = open(url, "kv/range", ("cookie", "a=b")).await;
    let text = padded_json();
    // A whole text, with a length of 64 bits and a mask of zeros.
    let header = [&[0x81, 0xff][..], &(text.len() as u64).to_be_bytes(), &[0; 4]].concat();
    let begun = [&header, &text.as_bytes()[..text.len() - 1]].concat();
    socket.get_mut().write_all(&begun).await.expect("the server reads");
    Box::pin(async move {
        socket.get_mut().write_all(b"}").await.expect("the server reads");
        receive(&mut socket).await.to_string()
    })
}

async fn over_grpc(url: &Url) -> Stalled {
    let socket = TokioIo::new(connect(url).await);
    let connected = hyper::client::conn::http2::handshake(TokioExecutor::new(), socket).await;
    let (mut client, connection) = connected.expect("it speaks HTTP/2");
    tokio::spawn(connection);
    let mut message = Bytes::from(framed(&get(&"k".repeat(UPLOAD_BYTES))));
    let last = message.split_off(message.len() - 1);
    let (pieces, body) = mpsc::unbounded_channel();
    pieces.send(message).expect("it is open");
    let frames = UnboundedReceiverStream::new(body).map(Frame::data).map(Ok::<_, Status>);
    let request = Request::post("http://test/etcdserverpb.KV/Range")
        .header("content-type", "application/grpc")
        .body(StreamBody::new(frames));
    let response = client.send_request(request.expect("it is a request"));
    Box::pin(async move {
        pieces.send(last).expect("it is open");
        let response = timeout(TEST_TIMEOUT, response).await.expect("it comes in time");
        let refusal = Status::from_header_map(response.expect("it is answered").headers());
        drop(client);
        refusal.map_or_else(|| "a header".to_owned(), |status| status.message().to_owned())
    })
}

/// Waits until the server has read so many uploads.
async fn until_read(server: &Running, uploads: usize) {
    let begun = Instant::now();
    let expected = (uploads * UPLOAD_BYTES) as f64;
    while scrape(server).await["etcd_network_client_grpc_received_bytes_total"] < expected {
        assert!(begun.elapsed() < TEST_TIMEOUT, "the server does not read all uploads");
    }
}

#[tokio::test]
async fn the_uploads_that_have_stalled_longest_make_room_for_all_others() {
    let (_folder, server, url) = start(|settings| {
        settings.upload_memory_bytes = BUDGET_BYTES;
        settings.options.limits.max_request_bytes = UPLOAD_BYTES;
    })
    .await;
    let small = over_http(&url, r#"{"key":"aw=="}"#.to_owned(), 3).await;
    let oldest = [
        over_http(&url, padded_json(), 1).await,
        // This one stalls after its object.
        over_http(&url, padded_json() + " ", 1).await,
        over_websocket(&url).await,
        over_grpc(&url).await,
    ];
    until_read(&server, oldest.len()).await;
    // The uploads of no single protocol fill the budget.
    let mut later = Vec::new();
    while later.len() * UPLOAD_BYTES < 3 * BUDGET_BYTES / 2 {
        later.push(over_http(&url, padded_json(), 1).await);
        later.push(over_websocket(&url).await);
        later.push(over_grpc(&url).await);
    }
    until_read(&server, oldest.len() + later.len()).await;

    let large = put("large", vec![0; UPLOAD_BYTES / 2]);
    server.client().put(large).await.expect("an upload that moves finds room");
    for upload in oldest {
        let answer = upload.await;
        assert!(answer.contains(REFUSAL), "{answer}");
    }
    let newest = [over_http(&url, padded_json(), 1).await, over_websocket(&url).await];
    for upload in newest.into_iter().chain([over_grpc(&url).await, small]) {
        let answer = upload.await;
        assert!(answer.contains("header"), "{answer}");
    }
    drop(later);
    server.stop().await;
}
