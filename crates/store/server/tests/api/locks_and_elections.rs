//! Tests the locks and elections that the server carries out for its clients.

use std::time::Duration;

use quorate_proto::etcdserverpb::LeaseGrantRequest;
use quorate_proto::v3electionpb::{CampaignRequest, LeaderRequest, ProclaimRequest, ResignRequest};
use quorate_proto::v3lockpb::{LockRequest, UnlockRequest};
use quorate_server::client::{self, ElectionClient, LockClient};
use tempfile::TempDir;
use tokio::time::timeout;
use tonic::Code;

use crate::support::{Running, TEST_TIMEOUT, alone, get, range, refusal};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_has_one_holder_and_a_client_that_leaves_loses_its_place() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    let locks = LockClient::new(channel);
    let lock = || {
        let mut locks = locks.clone();
        async move { locks.lock(LockRequest { name: "name".into(), lease: 0 }).await }
    };
    let held = lock().await.expect("nobody else wants it").into_inner();
    assert!(held.key.starts_with(b"name/"), "{held:?}");
    assert_eq!(
        server.client().range(get(&String::from_utf8_lossy(&held.key))).await.expect("read").count,
        1
    );

    let queue_has = async |count: i64| {
        let mut client = server.client();
        while client.range(range("name/", "name0")).await.expect("read").count != count {
            tokio::task::yield_now().await;
        }
    };

    // The second client gives up, and the third one gets the lock all the same.
    assert!(timeout(Duration::from_millis(300), lock()).await.is_err(), "it is held");
    timeout(TEST_TIMEOUT, queue_has(1)).await.expect("its place is given up");
    let third = tokio::spawn(lock());
    timeout(TEST_TIMEOUT, queue_has(2)).await.expect("it stands in the queue");
    assert!(!third.is_finished(), "it is still held");
    let mut unlocks = locks.clone();
    unlocks.unlock(UnlockRequest { key: held.key }).await.expect("it was held");
    let next = timeout(TEST_TIMEOUT, third).await.expect("in time").expect("it does not panic");
    unlocks
        .unlock(UnlockRequest { key: next.expect("it is free").into_inner().key })
        .await
        .expect("held");
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observers_receive_what_an_elected_leader_proclaims() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    let mut elections = ElectionClient::new(channel);
    let name = || LeaderRequest { name: "office".into() };
    let nobody = (Code::Unknown, "election: no leader".to_owned());
    assert_eq!(refusal(elections.leader(name()).await), nobody);

    let campaign = CampaignRequest { name: "office".into(), lease: 0, value: "ann".into() };
    let leader =
        elections.campaign(campaign).await.expect("nobody else stands").into_inner().leader;
    let mut heard = elections.observe(name()).await.expect("a stream").into_inner();
    let value = |received: Option<quorate_proto::v3electionpb::LeaderResponse>| {
        received.and_then(|received| received.kv).expect("a word").value
    };
    assert_eq!(value(heard.message().await.expect("it goes on")), "ann");
    let proclaim = ProclaimRequest { leader: leader.clone(), value: "ann, still".into() };
    elections.proclaim(proclaim.clone()).await.expect("she leads");
    assert_eq!(value(heard.message().await.expect("it goes on")), "ann, still");
    elections.resign(ResignRequest { leader }).await.expect("she led");
    let not_leader = (Code::Unknown, "election: not leader".to_owned());
    assert_eq!(refusal(elections.proclaim(proclaim).await), not_leader);
    assert_eq!(refusal(elections.leader(name()).await), nobody);
    drop(heard);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn guarantee_35_a_repeated_call_keeps_the_place_of_one_that_its_client_abandons() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    for id in 1..=3 {
        let grant = LeaseGrantRequest { ttl: 600, id };
        server.client().lease.lease_grant(grant).await.expect("it is granted");
    }
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    let mut locks = LockClient::new(channel);
    let lock = |lease| {
        let mut locks = locks.clone();
        tokio::spawn(async move { locks.lock(LockRequest { name: "name".into(), lease }).await })
    };
    let has_version = async |key: &str, version: Option<i64>| {
        let mut client = server.client();
        let reached = async {
            while client.range(get(key)).await.expect("read").kvs.first().map(|kv| kv.version)
                != version
            {
                tokio::task::yield_now().await;
            }
        };
        timeout(TEST_TIMEOUT, reached).await.expect("the key gets there");
    };
    let first = lock(1).await.expect("it does not panic").expect("it is free").into_inner();
    let abandoned = lock(2);
    has_version("name/2", Some(1)).await;
    let repeated = lock(2);
    has_version("name/2", Some(2)).await;
    abandoned.abort();
    // This later clean-up has an effect that can be awaited.
    let rival = lock(3);
    has_version("name/3", Some(1)).await;
    rival.abort();
    has_version("name/3", None).await;

    locks.unlock(UnlockRequest { key: first.key }).await.expect("it was held");
    let held = timeout(TEST_TIMEOUT, repeated).await.expect("in time").expect("it does not panic");
    assert_eq!(held.expect("it has kept its place").into_inner().key, "name/2");
    server.stop().await;
}
