//! Tests gzip: every method takes it and answers in it, within the limits of size and memory.

use std::io::{Read as _, Write as _};

use bytes::{Buf as _, Bytes};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use http_body_util::{BodyExt as _, Full};
use hyper::{HeaderMap, Request};
use prost::Message as _;
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{RangeResponse, WatchCreateRequest, WatchRequest};
use quorate_proto::v3electionpb::LeaderRequest;
use quorate_proto::v3lockpb::LockRequest;
use quorate_server::{Settings, client};
use tempfile::TempDir;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::http_client::Connection;
use crate::permissions::described_methods;
use crate::support::{Running, TEST_TIMEOUT, all, alone, put};

const GZIP: [(&str, &str); 2] = [("grpc-encoding", "gzip"), ("grpc-accept-encoding", "br, gzip")];

async fn start(change: impl FnOnce(&mut Settings)) -> (TempDir, Running, Channel) {
    let folder = TempDir::new().expect("a folder");
    let mut settings = Settings::new(alone(folder.path()));
    change(&mut settings);
    let mut server = Running::start_with(&settings).await;
    server.is_ready().await;
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    (folder, server, channel)
}

fn framed(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag][..], &(message.len() as u32).to_be_bytes(), message].concat()
}

fn compressed(message: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(message).expect("memory takes it");
    framed(1, &encoder.finish().expect("memory takes it"))
}

fn unpack(packed: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    GzDecoder::new(packed).read_to_end(&mut plain).expect("it is gzip");
    plain
}

/// The first response, and whether it was compressed; or else the call's status.
type FirstResponse = Result<(Vec<u8>, bool), (Code, String)>;

async fn call(
    channel: &Channel,
    method: &str,
    headers: &[(&str, &str)],
    body: Vec<u8>,
) -> FirstResponse {
    let mut request =
        Request::post(format!("/{method}")).header("content-type", "application/grpc");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let request = request.body(Body::new(Full::new(Bytes::from(body)))).expect("it is a request");
    let mut channel = channel.clone();
    std::future::poll_fn(|context| channel.poll_ready(context)).await.expect("it is connected");
    let (head, mut body) = channel.call(request).await.expect("it is answered").into_parts();
    let status = |headers: &HeaderMap| {
        let status = Status::from_header_map(headers).expect("a call ends with a status");
        Err((status.code(), status.message().to_owned()))
    };
    let mut received = Vec::new();
    while received.len() < 5 || received.len() < 5 + (&received[1..]).get_u32() as usize {
        let frame = tokio::time::timeout(TEST_TIMEOUT, body.frame()).await.expect("in time");
        match frame.map(|frame| frame.expect("it is sound").into_data()) {
            Some(Ok(data)) => received.extend_from_slice(&data),
            Some(Err(trailers)) => return status(trailers.trailers_ref().expect("they are")),
            None => return status(&head.headers),
        }
    }
    let message = &received[5..][..(&received[1..]).get_u32() as usize];
    if received[0] == 0 {
        return Ok((message.to_vec(), false));
    }
    assert_eq!(head.headers["grpc-encoding"], "gzip");
    Ok((unpack(message), true))
}

/// A request that the method answers at once. The election `e` has a leader.
fn request_for(method: &str) -> Vec<u8> {
    let create = RequestUnion::CreateRequest(WatchCreateRequest::default());
    match method.rsplit_once('/').expect("it is a path") {
        ("etcdserverpb.Watch", _) => WatchRequest { request_union: Some(create) }.encode_to_vec(),
        (_, "Observe" | "Leader") => LeaderRequest { name: "e".into() }.encode_to_vec(),
        (_, "Lock" | "Campaign") => LockRequest { name: "e".into(), lease: 404 }.encode_to_vec(),
        _ => Vec::new(),
    }
}

#[tokio::test]
async fn every_method_takes_gzip_and_answers_in_it_and_refuses_other_encodings() {
    let (_folder, server, channel) = start(|_| {}).await;
    server.client().put(put("e/1", "leader")).await.expect("it is written");
    let mut compressed_answers = 0;
    for method in described_methods().keys() {
        let message = request_for(method);
        let plain = call(&channel, method, &GZIP[1..], framed(0, &message)).await;
        let packed = call(&channel, method, &GZIP, compressed(&message)).await;
        match (plain, packed) {
            (Ok((_, false)), Ok((response, is_compressed))) => {
                assert_eq!(is_compressed, !response.is_empty(), "{method}");
                compressed_answers += 1;
            }
            // The second compaction at a revision is refused.
            _ if method.ends_with("/Compact") => {}
            (plain, packed) => assert!(plain.is_err() && plain == packed, "{method}: {packed:?}"),
        }
        let unknown = "grpc: Decompressor is not installed for grpc-encoding \"snappy\"";
        let unannounced = "grpc: compressed flag set with identity or empty encoding";
        for (headers, body, code, text) in [
            (&[("grpc-encoding", "snappy")][..], framed(0, &message), Code::Unimplemented, unknown),
            (&[], compressed(&message), Code::Internal, unannounced),
            (&GZIP, framed(2, &message), Code::Internal, "grpc: received unexpected payload"),
            (&GZIP, framed(1, b"this is no gzip"), Code::Internal, "grpc: failed to decompress"),
        ] {
            let refusal = call(&channel, method, headers, body).await.expect_err(method);
            assert!(refusal.0 == code && refusal.1.starts_with(text), "{method}: {refusal:?}");
        }
    }
    assert!(compressed_answers >= 20, "{compressed_answers}");
    server.stop().await;
}

#[tokio::test]
async fn every_service_has_the_size_limit_of_the_flag_also_after_decompression() {
    const MAX_MESSAGE_BYTES: usize = (4 << 20) + (512 << 10);
    let (_folder, server, channel) =
        start(|settings| settings.options.limits.max_request_bytes = 4 << 20).await;
    // One field that no message has, whose tag and length take six bytes.
    let of_size = |bytes: usize| {
        let mut message = Vec::new();
        prost::encoding::bytes::encode(1999, &vec![0; bytes - 6], &mut message);
        assert_eq!(message.len(), bytes);
        message
    };
    let largest = framed(0, &of_size(MAX_MESSAGE_BYTES));
    for method in [
        "etcdserverpb.KV/Txn",
        "etcdserverpb.Lease/LeaseKeepAlive",
        "etcdserverpb.Cluster/MemberList",
        "etcdserverpb.Maintenance/Status",
        "etcdserverpb.Auth/AuthStatus",
        "grpc.health.v1.Health/List",
    ] {
        call(&channel, method, &[], largest.clone()).await.expect(method);
    }
    let too_large = compressed(&of_size(MAX_MESSAGE_BYTES + 1));
    let text = "grpc: received message after decompression larger than max 4718592";
    let refusal = call(&channel, "v3lockpb.Lock/Lock", &GZIP, too_large).await;
    assert_eq!(refusal, Err((Code::ResourceExhausted, text.to_owned())));
    server.stop().await;
}

#[tokio::test]
async fn a_list_is_compressed_if_the_client_can_read_that_and_the_memory_is_free() {
    for (memory, headers, is_compressed) in
        [(8 << 20, &GZIP[..], true), (8 << 20, &GZIP[..1], false), (4 << 20, &GZIP[..], false)]
    {
        let (_folder, server, channel) =
            start(|settings| settings.list_memory_bytes = memory).await;
        for key in ["a", "b", "c"] {
            server.client().put(put(key, key.repeat(500_000))).await.expect("it is written");
        }
        let expected = server.client().range(all()).await.expect("it is read");
        // The second list needs the memory of the first.
        for _ in 0..2 {
            let request = compressed(&all().encode_to_vec());
            let (list, was_compressed) = call(&channel, "etcdserverpb.KV/Range", headers, request)
                .await
                .expect("it is read");
            assert_eq!(was_compressed, is_compressed, "{memory} bytes, {headers:?}");
            assert!(RangeResponse::decode(&list[..]).expect("it is a list") == expected);
        }
        server.stop().await;
    }
}

#[tokio::test]
async fn metrics_are_compressed_for_a_scraper_that_prefers_gzip() {
    let (_folder, server, channel) = start(|_| {}).await;
    for (accepted, encoding) in [
        ("br, gzip", Some("gzip")),
        ("identity;q=0.5, gzip", Some("gzip")),
        ("identity, gzip", None),
        ("gzip;q=0", None),
        ("*", None),
    ] {
        let header = format!("accept-encoding: {accepted}");
        let mut connection =
            Connection::begin(&server.client_url, "GET /metrics", &[&header]).await;
        assert_eq!(connection.head().await.header("content-encoding"), encoding, "{accepted}");
    }
    let request = Request::get("/metrics").header("accept-encoding", "gzip").body(Body::empty());
    let mut channel = channel;
    std::future::poll_fn(|context| channel.poll_ready(context)).await.expect("it is connected");
    let response = channel.call(request.expect("it is a request")).await.expect("it is answered");
    let text = unpack(&response.into_body().collect().await.expect("it is whole").to_bytes());
    assert!(String::from_utf8_lossy(&text).contains("etcd_server_has_leader 1"));
    server.stop().await;
}
