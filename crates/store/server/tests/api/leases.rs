//! Tests the Lease service at any member, and across the death of the leader.

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseLeasesRequest, LeaseRevokeRequest,
    LeaseTimeToLiveRequest, PutRequest,
};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;

use crate::support::{Running, TEST_TIMEOUT, alone, get, put, refusal, until_ok};
use crate::watches::{WatchStream, events, prefix};

#[tokio::test]
async fn leases_and_watches_go_on_when_the_leader_dies() {
    let folder = TempDir::new().expect("a folder");
    let mut members = Vec::new();
    for options in crate::cluster::members(folder.path(), 3) {
        members.push(Running::start(&options).await);
    }
    for member in &mut members {
        member.is_ready().await;
    }
    let status =
        members[0].client().maintenance.status(quorate_proto::etcdserverpb::StatusRequest {}).await;
    let leader = status.expect("it answers").into_inner().leader;
    let at = members.iter().position(|member| member.member_id == leader).expect("a member leads");
    let leader = members.remove(at);

    let mut client = members[0].client();
    let grant = LeaseGrantRequest { ttl: 60, id: 0 };
    let lease = client.lease.lease_grant(grant).await.expect("it is granted").into_inner();
    assert_eq!(lease.ttl, 60);
    let attached = PutRequest { lease: lease.id, ..put("a", "1") };
    client.put(attached).await.expect("it is written");
    let (renews, renewals) = mpsc::channel(4);
    let kept = client.lease.lease_keep_alive(ReceiverStream::new(renewals)).await;
    let mut kept = kept.expect("it is opened").into_inner();
    let mut renew = async || {
        renews.send(LeaseKeepAliveRequest { id: lease.id }).await.expect("the stream is open");
        let renewed = timeout(TEST_TIMEOUT, kept.message()).await.expect("it is renewed in time");
        renewed.expect("the stream goes on").expect("the stream goes on").ttl
    };
    assert_eq!(renew().await, 60);
    let mut watching = WatchStream::open(&mut client, &[("hasleader", "true")]).await;
    watching.create(prefix("a", "b")).await;
    assert!(watching.try_receive().await.expect("it is created").created);

    leader.stop().await;
    let other = members[1].client();
    until_ok(|| {
        let mut other = other.clone();
        async move { other.put(PutRequest { ignore_lease: true, ..put("a", "2") }).await }
    })
    .await;
    assert_eq!(events(&watching.try_receive().await.expect("it goes on")), ["put a=2"]);
    assert_eq!(renew().await, 60);

    let left = LeaseTimeToLiveRequest { id: lease.id, keys: true };
    let left = client.lease.lease_time_to_live(left).await.expect("it answers").into_inner();
    assert!(left.ttl > 50 && left.granted_ttl == 60 && left.keys == ["a"], "{left:?}");
    let all = client.lease.lease_leases(LeaseLeasesRequest {}).await.expect("it answers");
    assert_eq!(all.into_inner().leases.len(), 1);
    let revoke = LeaseRevokeRequest { id: lease.id, ..Default::default() };
    client.lease.lease_revoke(revoke).await.expect("it is revoked");
    assert_eq!(client.range(get("a")).await.expect("it answers").count, 0);
    assert_eq!(
        refusal(client.lease.lease_revoke(revoke).await).1,
        "etcdserver: requested lease not found"
    );
    // The time to live of a missing lease is an answer, not an error.
    assert_eq!(renew().await, 0);
    let gone = LeaseTimeToLiveRequest { id: lease.id, keys: false };
    let gone = client.lease.lease_time_to_live(gone).await.expect("it answers").into_inner();
    assert_eq!(gone.ttl, -1);
    for member in members {
        member.stop().await;
    }
    let ended = kept.message().await.expect_err("nobody renews it any more");
    assert_eq!(ended.message(), "etcdserver: server stopped");
}

#[tokio::test]
async fn a_stream_longer_than_its_read_ahead_is_answered_in_order_before_it_ends() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    for id in 1..=3 {
        let grant = LeaseGrantRequest { ttl: 100 * id, id };
        client.lease.lease_grant(grant).await.expect("it is granted");
    }
    let ids = || (0..10_000).map(|number| number % 5);
    let renewals = tokio_stream::iter(ids().map(|id| LeaseKeepAliveRequest { id }));
    let answers = client.lease.lease_keep_alive(renewals).await;
    let mut answers = answers.expect("it is opened").into_inner();
    for id in ids() {
        let answer = timeout(TEST_TIMEOUT, answers.message()).await.expect("it comes in time");
        let answer = answer.expect("the stream goes on").expect("each renewal is answered");
        assert_eq!((answer.id, answer.ttl), (id, if id <= 3 { 100 * id } else { 0 }));
    }
    assert_eq!(answers.message().await.expect("it ends well"), None);
    server.stop().await;
}
