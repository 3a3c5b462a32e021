//! Tests the KV service at a single member.

use quorate_proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use quorate_proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use quorate_proto::etcdserverpb::request_op::Request;
use quorate_proto::etcdserverpb::response_op::Response;
use quorate_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RangeResponse, RequestOp, TxnRequest,
    TxnResponse,
};
use tempfile::TempDir;
use tonic::Code;

use crate::support::{Client, Running, all, alone, get, put, range, refusal};

/// A server that leads, and a client. The store is at revision 1.
async fn leading(folder: &TempDir) -> (Running, Client) {
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let client = server.client();
    (server, client)
}

async fn put_all(client: &mut Client, pairs: &[(&str, &str)]) {
    for (key, value) in pairs {
        client.put(put(key, *value)).await.expect("it is written");
    }
}

fn keys(response: &RangeResponse) -> Vec<&str> {
    response.kvs.iter().map(|kv| str::from_utf8(&kv.key).expect("text")).collect()
}

fn delete(key: &str) -> DeleteRangeRequest {
    DeleteRangeRequest { key: key.to_owned().into(), ..DeleteRangeRequest::default() }
}

fn compare(target: CompareTarget, result: CompareResult, target_union: TargetUnion) -> Compare {
    Compare {
        result: result.into(),
        target: target.into(),
        key: "key".into(),
        target_union: Some(target_union),
        ..Compare::default()
    }
}

fn branch(operations: impl IntoIterator<Item = Request>) -> Vec<RequestOp> {
    operations.into_iter().map(|request| RequestOp { request: Some(request) }).collect()
}

fn responses(response: &TxnResponse) -> Vec<&Response> {
    response.responses.iter().map(|op| op.response.as_ref().expect("an answer")).collect()
}

#[tokio::test]
async fn puts_and_gets_answer_as_etcd_does() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;

    let first = client.put(put("greeting", "hello")).await.expect("it is written");
    let header = first.header.expect("a header");
    assert_eq!(header.cluster_id, server.cluster_id);
    assert_eq!(header.member_id, server.member_id);
    assert_eq!(header.revision, 2, "the first write");
    assert!(header.raft_term > 0);
    assert!(first.prev_kv.is_none());

    let second = PutRequest { prev_kv: true, ..put("greeting", "good day") };
    let second = client.put(second).await.expect("it is written");
    let before = second.prev_kv.expect("it was asked for");
    assert_eq!((&before.value[..], before.version), (&b"hello"[..], 1));

    let read = client.range(get("greeting")).await.expect("it is read");
    assert_eq!((read.count, read.more), (1, false));
    let pair = &read.kvs[0];
    assert_eq!(pair.value, "good day");
    let revisions = (pair.create_revision, pair.mod_revision, pair.version, pair.lease);
    assert_eq!(revisions, (2, 3, 2, 0));

    let old = RangeRequest { revision: 2, ..get("greeting") };
    let read = client.range(old).await.expect("it is read");
    assert_eq!(read.kvs[0].value, "hello");
    assert_eq!(read.header.expect("a header").revision, 3);

    let serializable = RangeRequest { serializable: true, ..get("greeting") };
    let read = client.range(serializable).await.expect("it is read");
    assert_eq!(read.kvs[0].value, "good day");
    server.stop().await;
}

#[tokio::test]
async fn ranges_are_limited_sorted_counted() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;
    put_all(&mut client, &[("a/1", "z"), ("a/2", "y"), ("a/3", "x"), ("b", "w")]).await;

    let prefix = client.range(range("a/", "a0")).await.expect("it is read");
    assert_eq!(keys(&prefix), ["a/1", "a/2", "a/3"]);

    let limited = RangeRequest { limit: 2, ..range("a/", "a0") };
    let limited = client.range(limited).await.expect("it is read");
    assert_eq!(keys(&limited), ["a/1", "a/2"]);
    assert_eq!((limited.count, limited.more), (3, true));

    let sorted = RangeRequest {
        sort_target: SortTarget::Value.into(),
        sort_order: SortOrder::Ascend.into(),
        limit: 3,
        ..all()
    };
    let sorted = client.range(sorted).await.expect("it is read");
    assert_eq!(keys(&sorted), ["b", "a/3", "a/2"]);

    let counted = RangeRequest { count_only: true, ..range("a/2", "\0") };
    let counted = client.range(counted).await.expect("it is read");
    assert_eq!((counted.count, counted.kvs.len()), (3, 0));

    let bare = RangeRequest { keys_only: true, ..range("a/1", "a/3") };
    let bare = client.range(bare).await.expect("it is read");
    assert_eq!(keys(&bare), ["a/1", "a/2"]);
    assert!(bare.kvs.iter().all(|kv| kv.value.is_empty()));

    let filtered = RangeRequest { min_mod_revision: 3, ..range("a/", "a0") };
    let filtered = client.range(filtered).await.expect("it is read");
    assert_eq!(keys(&filtered), ["a/2", "a/3"]);
    server.stop().await;
}

#[tokio::test]
async fn deletes_answer_with_the_deleted_keys() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;
    put_all(&mut client, &[("k1", "one"), ("k2", "two"), ("l", "three")]).await;

    let both = DeleteRangeRequest { range_end: "l".into(), prev_kv: true, ..delete("k") };
    let deleted = client.delete(both).await.expect("it is deleted");
    assert_eq!(deleted.deleted, 2);
    let values: Vec<_> = deleted.prev_kvs.iter().map(|kv| &kv.value[..]).collect();
    assert_eq!(values, [b"one", b"two"]);
    assert_eq!(deleted.header.expect("a header").revision, 5);

    let nothing = client.delete(delete("k1")).await.expect("it is answered");
    assert_eq!(nothing.deleted, 0);
    assert_eq!(nothing.header.expect("a header").revision, 5, "nothing has changed");
    server.stop().await;
}

#[tokio::test]
async fn transactions_take_the_branch_that_their_comparisons_say() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;

    // As Kubernetes creates a key, and finds that it exists.
    let create = |value: &str| TxnRequest {
        compare: vec![compare(
            CompareTarget::Mod,
            CompareResult::Equal,
            TargetUnion::ModRevision(0),
        )],
        success: branch([Request::RequestPut(put("key", value))]),
        failure: branch([Request::RequestRange(get("key"))]),
    };
    let created = client.txn(create("one")).await.expect("it is answered");
    assert!(created.succeeded);
    assert!(matches!(responses(&created)[..], [Response::ResponsePut(_)]));

    let exists = client.txn(create("two")).await.expect("it is answered");
    assert!(!exists.succeeded);
    let [Response::ResponseRange(found)] = responses(&exists)[..] else { panic!("{exists:?}") };
    assert_eq!(found.kvs[0].value, "one");
    assert_eq!(exists.header.expect("a header").revision, 2, "nothing has changed");

    let inner = TxnRequest {
        success: branch([Request::RequestDeleteRange(delete("key"))]),
        ..TxnRequest::default()
    };
    let nested = TxnRequest {
        compare: vec![
            compare(CompareTarget::Value, CompareResult::Equal, TargetUnion::Value("one".into())),
            compare(CompareTarget::Version, CompareResult::Greater, TargetUnion::Version(0)),
            compare(CompareTarget::Create, CompareResult::Less, TargetUnion::CreateRevision(3)),
            compare(CompareTarget::Lease, CompareResult::NotEqual, TargetUnion::Lease(1)),
        ],
        success: branch([
            Request::RequestPut(put("other", "three")),
            Request::RequestTxn(inner),
            Request::RequestRange(all()),
        ]),
        failure: Vec::new(),
    };
    let done = client.txn(nested).await.expect("it is answered");
    assert!(done.succeeded);
    let [Response::ResponsePut(_), Response::ResponseTxn(inner), Response::ResponseRange(left)] =
        responses(&done)[..]
    else {
        panic!("{done:?}")
    };
    assert!(matches!(responses(inner)[..], [Response::ResponseDeleteRange(_)]));
    assert_eq!(keys(left), ["other"], "a range sees what was done before it");
    assert_eq!(left.kvs[0].mod_revision, 3);
    server.stop().await;
}

#[tokio::test]
async fn revisions_below_the_compaction_and_above_the_store_are_refused() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;
    put_all(&mut client, &[("k", "1"), ("k", "2"), ("k", "3")]).await;
    client.compact(3).await.expect("it is compacted");

    let at = |revision| RangeRequest { revision, ..get("k") };
    let read = client.range(at(3)).await.expect("the boundary stays readable");
    assert_eq!(read.kvs[0].value, "2");
    let compacted = "etcdserver: mvcc: required revision has been compacted".to_owned();
    let future = "etcdserver: mvcc: required revision is a future revision".to_owned();
    assert_eq!(refusal(client.range(at(2)).await), (Code::OutOfRange, compacted.clone()));
    assert_eq!(refusal(client.range(at(5)).await), (Code::OutOfRange, future.clone()));
    assert_eq!(refusal(client.compact(3).await), (Code::OutOfRange, compacted));
    assert_eq!(refusal(client.compact(5).await), (Code::OutOfRange, future));
    server.stop().await;
}

#[tokio::test]
async fn invalid_requests_are_refused_with_etcds_texts() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;
    let invalid = |text: &str| (Code::InvalidArgument, format!("etcdserver: {text}"));

    assert_eq!(refusal(client.put(put("", "v")).await), invalid("key is not provided"));
    assert_eq!(refusal(client.range(get("")).await), invalid("key is not provided"));
    assert_eq!(refusal(client.delete(delete("")).await), invalid("key is not provided"));
    let keep = |value: &str| PutRequest { ignore_value: true, ..put("k", value) };
    assert_eq!(refusal(client.put(keep("v")).await), invalid("value is provided"));
    assert_eq!(refusal(client.put(keep("")).await), invalid("key not found"));
    let txn = |operations| TxnRequest { success: branch(operations), ..TxnRequest::default() };
    let twice = vec![Request::RequestPut(put("k", "1")), Request::RequestPut(put("k", "2"))];
    assert_eq!(
        refusal(client.txn(txn(twice)).await),
        invalid("duplicate key given in txn request")
    );
    let many = (0..129).map(|n| Request::RequestRange(get(&format!("{n}")))).collect();
    assert_eq!(refusal(client.txn(txn(many)).await), invalid("too many operations in txn request"));
    let large = vec![0; 1_600_000];
    assert_eq!(refusal(client.put(put("k", large)).await), invalid("request is too large"));
    let read = client.range(all()).await.expect("it is read");
    assert_eq!((read.count, read.header.expect("a header").revision), (0, 1));
    server.stop().await;
}

#[tokio::test]
async fn a_restarted_server_keeps_its_data() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut client) = leading(&folder).await;
    put_all(&mut client, &[("k", "1"), ("k", "2"), ("l", "3")]).await;
    client.compact(2).await.expect("it is compacted");
    server.stop().await;

    let (server, mut client) = leading(&folder).await;
    let read = client.range(all()).await.expect("it is read");
    assert_eq!(keys(&read), ["k", "l"]);
    assert_eq!(read.header.expect("a header").revision, 4);
    let below = RangeRequest { revision: 1, ..get("k") };
    assert_eq!(refusal(client.range(below).await).0, Code::OutOfRange);
    server.stop().await;
}

#[tokio::test]
async fn a_streamed_range_equals_the_whole_range() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    for number in 0..2_000 {
        client.put(put(&format!("k{number:04}"), vec![b'v'; 1_000])).await.expect("it is written");
    }
    for (range, parts) in [
        (all(), 20..=50),
        (RangeRequest { limit: 100, ..all() }, 2..=3),
        (RangeRequest { sort_order: 2, ..all() }, 20..=50),
        (RangeRequest { count_only: true, ..all() }, 1..=1),
    ] {
        let whole = client.range(range.clone()).await.expect("it is read");
        let mut stream = client.kv.range_stream(range).await.expect("it begins").into_inner();
        let (mut joined, mut count) = (RangeResponse::default(), 0);
        while let Some(part) = stream.message().await.expect("it goes on") {
            let part = part.range_response.expect("each part has one");
            assert!(joined.header.is_none(), "the last part has the header");
            joined.kvs.extend(part.kvs);
            (joined.header, joined.more, joined.count) = (part.header, part.more, part.count);
            count += 1;
        }
        assert!(joined == whole && parts.contains(&count), "{count} parts");
    }
    server.stop().await;
}
