//! Tests that a member which hangs, or is out of date, neither harms the others nor is stranded.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, MemberPromoteRequest, MemberRemoveRequest,
    MoveLeaderRequest, StatusRequest,
};
use quorate_server::{InitialState, Options, RunError};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tonic::Request;

use crate::http_client::get;
use crate::membership::{add, members_of, options};
use crate::metrics::until_metric;
use crate::support::{Running, TEST_TIMEOUT, alone, free_urls, put, refusal, until_ok};

/// What a status names as the leader during an election.
const NO_LEADER: u64 = 0;

async fn start_all(options: &[Options]) -> Vec<Running> {
    let mut members = Vec::new();
    for options in options {
        members.push(Running::start(options).await);
    }
    for member in &mut members {
        member.is_ready().await;
    }
    members
}

async fn leader_at(member: &Running) -> u64 {
    let status = member.client().maintenance.status(StatusRequest {}).await;
    status.expect("it answers").into_inner().leader
}

/// Makes `to` the leader of `members`.
async fn move_leader(members: &[Running], to: u64) {
    let moved = async {
        for member in members.iter().cycle() {
            if leader_at(member).await == to {
                return;
            }
            let request = MoveLeaderRequest { target_id: to };
            let _ = member.client().maintenance.move_leader(request).await;
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, moved).await.expect("it leads in time");
}

/// A probe fails during an election, and until the new leader has committed an entry.
async fn until_healthy(member: &Running, path: &str) {
    let passed = async {
        while get(&member.client_url, path).await.code != 200 {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, passed).await.expect(path);
}

async fn write_at(member: &Running) {
    until_ok(|| {
        let mut client = member.client();
        async move { client.put(put("key", "value")).await }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_hangs_hands_over_fails_its_checks_and_sends_its_clients_away() {
    let folder = TempDir::new().expect("a folder");
    let members = start_all(&crate::cluster::members(folder.path(), 3)).await;
    let [sick, healthy, _] = &members[..] else { unreachable!() };
    move_leader(&members, sick.member_id).await;
    let grant = LeaseGrantRequest { ttl: 60, id: 7 };
    healthy.client().lease.lease_grant(grant).await.expect("it is granted");

    sick.faults.set_disk_hung(true);
    write_at(healthy).await;
    let renewal = until_ok(|| async {
        let renewals = tokio_stream::once(LeaseKeepAliveRequest { id: 7 });
        healthy.client().lease.lease_keep_alive(renewals).await?.into_inner().message().await
    });
    assert_eq!(renewal.await.expect("there is an answer").ttl, 60);
    // Neither the write nor the renewal needs the leader's disk, so both may precede the handover.
    let handover = async {
        while [sick.member_id, NO_LEADER].contains(&leader_at(healthy).await) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TEST_TIMEOUT, handover).await.expect("the leader hands over");
    until_metric(sick, "quorate_disk_stalled", 1.0).await;
    for path in ["/health", "/health?serializable=true", "/livez", "/readyz"] {
        let answer = get(&sick.client_url, path).await;
        assert!(answer.body.contains("the disk does not answer"), "{path}: {}", answer.body);
        assert_eq!(answer.code, 503, "{path}");
        until_healthy(healthy, path).await;
    }
    let mut read = Request::new(crate::support::get("key"));
    read.metadata_mut().insert("hasleader", "true".parse().expect("a header"));
    assert_eq!(refusal(sick.client().range_with(read).await).1, "etcdserver: no leader");

    sick.faults.set_disk_hung(false);
    write_at(sick).await;
    for member in members {
        member.stop().await;
    }
}

#[tokio::test]
async fn a_member_whose_thread_hangs_fails_its_liveness_check() {
    let folder = TempDir::new().expect("a folder");
    let member = start_all(&[alone(folder.path())]).await.remove(0);
    member.faults.set_paused(true);
    // The member may finish the turn that it is waiting for.
    let failed = async {
        loop {
            let answer = get(&member.client_url, "/livez").await;
            if answer.body.contains("the member does not respond") {
                return answer.code;
            }
        }
    };
    assert_eq!(timeout(TEST_TIMEOUT, failed).await.expect("the check does not hang"), 503);
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_removal_of_a_peer_was_dropped_follows_that_peer() {
    let folder = TempDir::new().expect("a folder");
    let options = crate::cluster::members(folder.path(), 3);
    let mut members = start_all(&options).await;
    move_leader(&members, members[0].member_id).await;
    let (old, id) = (members.remove(0), members[0].member_id);
    old.faults.set_partitioned(true);
    // The leader appends the removal before it notices the partition.
    let mut client = members_of(&old);
    let removal = client.member_remove(MemberRemoveRequest { id });
    let _ = timeout(Duration::from_millis(200), removal).await;
    move_leader(&members, id).await;
    write_at(&members[0]).await;
    old.stop().await;

    let old = start_all(&options[..1]).await.remove(0);
    write_at(&old).await;
    for member in members.into_iter().chain([old]) {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_follows_a_leader_that_joined_while_it_was_down_and_confirms_its_own_removal() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(4);
    let founders = [0, 1, 2].map(|own| options(&folder, own, &urls[..3], InitialState::New));
    let mut members = start_all(&founders).await;
    members.remove(2).stop().await;
    let id = add(&members[0], &urls[3], true).await;
    members.extend(start_all(&[options(&folder, 3, &urls, InitialState::Existing)]).await);
    // A learner is healthy too.
    until_healthy(&members[2], "/health").await;
    until_ok(|| {
        let mut client = members_of(&members[0]);
        async move { client.member_promote(MemberPromoteRequest { id }).await }
    })
    .await;
    move_leader(&members, id).await;

    let late = start_all(&founders[2..]).await.remove(0);
    write_at(&late).await;
    let removal = until_ok(|| {
        let (mut client, id) = (members_of(&late), late.member_id);
        async move { client.member_remove(MemberRemoveRequest { id }).await }
    });
    assert_eq!(removal.await.into_inner().members.len(), 3);
    let ended = timeout(TEST_TIMEOUT, late.ended()).await.expect("it stops in time");
    assert!(matches!(ended, Err(RunError::Removed)), "{ended:?}");
    for member in members {
        member.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_member_forms_a_quorum_with_a_peer_that_does_not_know_of_the_move() {
    let folder = TempDir::new().expect("a folder");
    let mut urls = free_urls(4);
    let founders = [0, 1, 2].map(|own| options(&folder, own, &urls[..3], InitialState::New));
    let mut members = start_all(&founders).await;
    write_at(&members[1]).await;
    for member in members.split_off(1) {
        member.stop().await;
    }

    // A restart forgets a move until a leader says that it is committed, so neither knows of it.
    urls.swap(1, 3);
    members.extend(start_all(&[options(&folder, 1, &urls[..3], InitialState::New)]).await);
    write_at(&members[1]).await;
    for member in members {
        member.stop().await;
    }
}
