//! Tests a cluster in the test's own process, as its users see it.

use std::time::Duration;

use quorate_embed::Cluster;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use quorate_server::client::{self, KvClient};
use tonic::Status;
use tonic::transport::Channel;

const TEST_TIMEOUT: Duration = Duration::from_secs(20);

fn connect(endpoint: &str) -> KvClient<Channel> {
    KvClient::new(client::connect(endpoint, TEST_TIMEOUT).expect("it is a URL"))
}

async fn put(kv: &KvClient<Channel>, key: &str) -> Result<i64, Status> {
    let put = PutRequest { key: key.to_owned().into(), ..PutRequest::default() };
    Ok(kv.clone().put(put).await?.into_inner().header.expect("there is one").revision)
}

async fn has(kv: &KvClient<Channel>, key: &str) -> Result<bool, Status> {
    let range = RangeRequest { key: key.to_owned().into(), ..RangeRequest::default() };
    Ok(kv.clone().range(range).await?.into_inner().count == 1)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_catch_up_after_a_stop_a_pause_and_a_partition() {
    let mut etcd = Cluster::start(3).await.expect("it starts");
    let clients: Vec<_> = etcd.endpoints().iter().map(|url| connect(url)).collect();
    put(&clients[0], "a").await.expect("all are well");

    etcd.cut_off(0);
    assert!(put(&clients[0], "lost").await.is_err(), "nobody hears it");
    while put(&clients[1], "b").await.is_err() {}
    etcd.join_again(0);
    while !has(&clients[0], "b").await.unwrap_or(false) {}

    etcd.pause(1);
    let asked = tokio::spawn({
        let client = clients[1].clone();
        async move { has(&client, "b").await }
    });
    while put(&clients[2], "c").await.is_err() {}
    assert!(!asked.is_finished(), "a member that stands still answers nobody");
    etcd.resume(1);
    let _ = asked.await.expect("it does not panic");
    while !has(&clients[1], "c").await.unwrap_or(false) {}

    for member in 0..3 {
        etcd.stop(member).await.expect("nothing had failed");
    }
    assert!(has(&clients[2], "c").await.is_err(), "nobody is there");
}

#[tokio::test]
async fn a_member_alone_keeps_its_disk_and_its_endpoint() {
    let mut etcd = Cluster::start(1).await.expect("it starts");
    let endpoints = etcd.endpoints();
    let revision = put(&connect(&endpoints[0]), "a").await.expect("it is well");
    etcd.stop(0).await.expect("nothing had failed");
    etcd.start_again(0).await.expect("it starts from what it has");
    assert_eq!(etcd.endpoints(), endpoints);
    assert!(has(&connect(&endpoints[0]), "a").await.expect("it answers"));
    assert_eq!(put(&connect(&endpoints[0]), "a").await.expect("it is well"), revision + 1);
}
