//! A call gets the same answer however its bytes arrive. The server answers those that come in one
//! piece by itself, and leaves the others to tonic.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper::{HeaderMap, Request};
use prost::Message;
use tempfile::TempDir;
use tokio_stream::StreamExt;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint};

use crate::support::{Running, alone, get, put};
use crate::tls_and_http::ask;

pub(crate) fn framed(message: &impl Message) -> Vec<u8> {
    let length = message.encoded_len() as u32;
    [&[0][..], &length.to_be_bytes(), &message.encode_to_vec()].concat()
}

/// The headers, the body and the trailers of the answer to a range whose pieces are sent with a
/// pause before each.
async fn answer(
    channel: &mut Channel,
    pieces: &[&[u8]],
    pause: Duration,
) -> (HeaderMap, Bytes, Option<HeaderMap>) {
    let pieces: Vec<Bytes> = pieces.iter().map(|piece| Bytes::copy_from_slice(piece)).collect();
    let frames = tokio_stream::iter(pieces).then(move |piece| async move {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        Ok::<_, Status>(Frame::data(piece))
    });
    let request =
        Request::post("/etcdserverpb.KV/Range").header("content-type", "application/grpc");
    let request = request.body(Body::new(StreamBody::new(frames))).expect("it is a request");
    std::future::poll_fn(|context| channel.poll_ready(context)).await.expect("it is connected");
    let (head, body) = channel.call(request).await.expect("it is answered").into_parts();
    let body = body.collect().await.expect("the answer is whole");
    let trailers = body.trailers().cloned();
    (head.headers, body.to_bytes(), trailers)
}

#[tokio::test]
async fn calls_are_answered_and_counted_alike_whether_they_come_at_once_or_in_pieces() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    server.client().put(put("a", "the value")).await.expect("it is written");
    let endpoint = Endpoint::from_shared(server.client_url.to_string()).expect("it is a URL");
    let channel = &mut endpoint.connect().await.expect("it listens");

    let sound = framed(&get("a"));
    let (_, body, trailers) = answer(channel, &[&sound], Duration::ZERO).await;
    assert!(body.windows(9).any(|bytes| bytes == b"the value"), "{body:?}");
    assert_eq!(trailers.expect("it has a status")["grpc-status"], "0");

    let calls = [
        ("sound", sound.clone()),
        ("without a key", framed(&get(""))),
        ("no protobuf", vec![0, 0, 0, 0, 2, 0xff, 0xff]),
        ("compressed without saying how", [&[1], &sound[1..]].concat()),
        ("cut short", sound[..sound.len() - 1].to_vec()),
        ("two messages", sound.repeat(2)),
    ];
    for (what, bytes) in calls {
        let (head, rest) = bytes.split_at(3);
        let late = answer(channel, &[head, rest], Duration::from_millis(20)).await;
        for pieces in [&[&bytes[..]][..], &[&bytes, &[]], &[head, rest]] {
            assert_eq!(answer(channel, pieces, Duration::ZERO).await, late, "{what}: {pieces:?}");
        }
    }
    let metrics = ask(&server.client_url, "/metrics").await;
    let count = |name: &str| -> u64 {
        let is_of_ranges = |line: &&str| line.starts_with(name) && line.contains("\"Range\"");
        let counts =
            metrics.lines().filter(is_of_ranges).filter_map(|line| line.rsplit(' ').next());
        counts.map(|count| count.parse::<u64>().expect("it is a count")).sum()
    };
    assert_eq!([count("grpc_server_started_total"), count("grpc_server_handled_total")], [25, 25]);
    server.stop().await;
}
