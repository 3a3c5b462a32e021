//! Tests that only a gRPC request is executed as one, and that a call ends at its deadline.

use bytes::Bytes;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use hyper::client::conn::http2;
use hyper::http::request::Builder;
use hyper::{HeaderMap, Request};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_proto::etcdserverpb::WatchRequest;
use tempfile::TempDir;
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::body::Body;
use tonic::{Code, Status};

use crate::grpc_framing::framed;
use crate::http_client;
use crate::metrics::until_metric;
use crate::support::{Running, TEST_TIMEOUT, alone, get, put};

const PUT: &str = "/etcdserverpb.KV/Put";

fn post(path: &str) -> Builder {
    Request::post(format!("http://test{path}"))
}

fn grpc(path: &str) -> Builder {
    post(path).header("content-type", "application/grpc")
}

/// The status of HTTP and that of gRPC for a request with these bytes, which the client never ends.
async fn call(server: &Running, head: Builder, bytes: Vec<u8>) -> (u16, Code, String) {
    // tonic's client would keep the deadline itself.
    let socket = TokioIo::new(http_client::connect(&server.client_url).await);
    let (mut client, connection) =
        http2::handshake(TokioExecutor::new(), socket).await.expect("it speaks HTTP/2");
    tokio::spawn(connection);
    let frames = tokio_stream::iter([Ok::<_, Status>(Frame::data(Bytes::from(bytes)))]);
    let body = Body::new(StreamBody::new(frames.chain(tokio_stream::pending())));
    let answer = async {
        let answer = client.send_request(head.body(body).expect("it is a request")).await;
        let (head, mut body) = answer.expect("it is answered").into_parts();
        let mut last: HeaderMap = head.headers;
        while !last.contains_key("grpc-status") {
            let frame = body.frame().await.expect("a status comes").expect("it is sound");
            last = frame.into_trailers().unwrap_or_default();
        }
        let status = Status::from_header_map(&last).expect("it has one");
        (head.status.as_u16(), status.code(), status.message().to_owned())
    };
    timeout(TEST_TIMEOUT, answer).await.expect("the call ends")
}

#[tokio::test]
async fn a_request_that_is_no_grpc_call_or_is_late_writes_nothing() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let message = framed(&put("k", "v"));
    let typed = |kind| post(PUT).header("content-type", kind);
    for (head, http, code, what) in [
        (post(PUT), 415, Code::InvalidArgument, "content-type \"\""),
        (typed("text/plain"), 415, Code::InvalidArgument, "content-type \"text/plain\""),
        (typed("application/grpc-web"), 415, Code::InvalidArgument, "content-type"),
        (grpc(PUT).method("GET"), 405, Code::Internal, "POST, not GET"),
        (grpc(PUT).header("grpc-timeout", "soon"), 400, Code::Internal, "malformed grpc-timeout"),
        (grpc(PUT).header("grpc-timeout", "0n"), 200, Code::DeadlineExceeded, "deadline"),
        (grpc("/etcdserverpb.KV/Set"), 200, Code::Unimplemented, "unknown method Set for service"),
        (grpc("/other.KV/Put"), 200, Code::Unimplemented, "unknown service other.KV"),
    ] {
        let (got_http, got_code, said) = call(&server, head, message.clone()).await;
        assert!((got_http, got_code) == (http, code) && said.contains(what), "{what}: {said}");
    }
    let text = str::from_utf8(&message).expect("its bytes are ASCII");
    let (line, kind) = (format!("POST {PUT}"), "content-type: application/grpc");
    assert_eq!(http_client::request(&server.client_url, &line, &[kind], text).await.code, 404);
    assert_eq!(server.client().range(get("k")).await.expect("it answers").count, 0);

    for head in [typed("application/grpc+proto"), grpc(PUT).header("grpc-encoding", "identity")] {
        assert_eq!(call(&server, head, message.clone()).await, (200, Code::Ok, String::new()));
    }
    assert_eq!(server.client().range(get("k")).await.expect("it answers").kvs[0].version, 2);
    server.stop().await;
}

#[tokio::test]
async fn a_deadline_ends_a_stream_and_a_call_whose_message_does_not_come() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let watch = ("/etcdserverpb.Watch/Watch", framed(&WatchRequest::default()));
    for (path, bytes) in [watch, (PUT, vec![0, 0, 0, 0, 9])] {
        let (_, code, _) = call(&server, grpc(path).header("grpc-timeout", "100m"), bytes).await;
        assert_eq!(code, Code::DeadlineExceeded, "{path}");
    }
    until_metric(&server, "grpc_server_handled_total{grpc_code=\"DeadlineExceeded\"", 2.0).await;
    server.stop().await;
}

#[tokio::test]
async fn each_service_refuses_a_large_message_by_its_prefix() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    for path in [PUT, "/etcdserverpb.Watch/Watch", "/etcdserverpb.Auth/Authenticate"] {
        let (_, code, said) = call(&server, grpc(path), vec![0, 0, 0x30, 0, 0]).await;
        let etcds = "grpc: received message larger than max (3145728 vs. 2097152)";
        assert_eq!((code, said.as_str()), (Code::ResourceExhausted, etcds), "{path}");
    }
    server.stop().await;
}
