//! Tests an operator's routine work: it has no outage, loses nothing, and works at the first try.

use std::cell::Cell;

use quorate_member::HaltReason;
use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, DefragmentRequest, MemberAddRequest, MemberListRequest, StatusRequest,
    WatchRequest,
};
use quorate_server::{InitialState, Options, RunError, Server, Settings, Timing};
use tempfile::TempDir;
use tokio::time::timeout;
use tonic::{Code, Request};

use crate::membership::{members_of, options};
use crate::support::{Running, TEST_TIMEOUT, alone, free_urls, get, put, refusal, until_ok};

async fn start_all(options: &[Options]) -> Vec<Running> {
    let mut servers = Vec::new();
    for options in options {
        servers.push(Running::start(options).await);
    }
    for server in &mut servers {
        server.is_ready().await;
    }
    servers
}

fn founders(folder: &TempDir) -> [Options; 3] {
    let urls = free_urls(3);
    [0, 1, 2].map(|own| options(folder, own, &urls, InitialState::New))
}

async fn leader_at(server: &Running) -> u64 {
    let status = server.client().maintenance.status(StatusRequest {}).await;
    status.expect("it answers").into_inner().leader
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_stops_has_handed_over_and_no_write_fails_meanwhile() {
    let folder = TempDir::new().expect("a folder");
    // With etcd's times, a busy machine neither causes an election nor delays the hand-over beyond
    // one.
    let options = founders(&folder).map(|it| Options { timing: Timing::default(), ..it });
    let mut servers = start_all(&options).await;
    let leader = leader_at(&servers[0]).await;
    let position = servers.iter().position(|server| server.member_id == leader);
    let stopping = servers.remove(position.expect("a ready member knows the leader"));
    let mut client = servers[0].client();
    let first = client.put(put("k", "v")).await.expect("it is written").header;
    let first_revision = first.expect("each answer has one").revision;
    let has_stopped = Cell::new(false);
    let mut writes = 0;
    let write = async {
        while !has_stopped.get() {
            let header = client.put(put("k", "v")).await.expect("no write fails").header;
            writes += 1;
            let revision = header.expect("each answer has one").revision;
            assert_eq!(revision, first_revision + writes, "each counts once");
        }
    };
    let stop = async {
        stopping.stop().await;
        has_stopped.set(true);
    };
    // One task polls both in this order, so a write is under way when the leader is told to stop.
    tokio::join!(biased; write, stop);
    assert!(writes > 0, "no write has met the hand-over");
    let successor = leader_at(&servers[0]).await;
    assert!(servers.iter().any(|server| server.member_id == successor), "{successor:x}");
    for server in servers {
        server.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_has_run_does_not_serve_from_an_empty_directory() {
    let folder = TempDir::new().expect("a folder");
    let options = founders(&folder);
    let mut servers = start_all(&options).await;
    servers.pop().expect("there are three").stop().await;
    let emptied = Options { data_dir: folder.path().join("new volume"), ..options[2].clone() };
    let ended = timeout(TEST_TIMEOUT, Running::start(&emptied).await.ended()).await;
    let error = ended.expect("it ends by itself").expect_err("it has run before");
    assert!(
        matches!(error, RunError::Halted { reason: HaltReason::AlreadyStarted(_), .. }),
        "{error}"
    );
    assert!(error.remedy().is_some_and(|remedy| remedy.contains("member remove")));
    servers.extend(start_all(&options[2..]).await);
    for server in servers {
        server.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_a_member_lists_the_members_and_refuses_what_needs_a_leader() {
    let folder = TempDir::new().expect("a folder");
    let server = Running::start(&founders(&folder)[0]).await;
    let listed = members_of(&server).member_list(MemberListRequest { linearizable: false }).await;
    let members = listed.expect("it needs no quorum").into_inner().members;
    assert!(members.iter().all(|member| member.peer_ur_ls.len() == 1), "{members:?}");
    assert_eq!(members.len(), 3);
    let mut watch = Request::new(tokio_stream::pending::<WatchRequest>());
    watch.metadata_mut().insert("hasleader", "true".parse().expect("it is ASCII"));
    let refused = refusal(server.client().watch.watch(watch).await);
    assert_eq!(refused, (Code::Unavailable, "etcdserver: no leader".to_owned()));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ready_member_is_published_has_a_size_and_takes_another_one_at_once() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(2);
    let first = start_all(&[options(&folder, 0, &urls[..1], InitialState::New)]).await.remove(0);
    let add = MemberAddRequest { peer_ur_ls: vec![urls[1].to_string()], is_learner: false };
    let added = members_of(&first).member_add(add).await.expect("the first one has started");
    assert_eq!(added.get_ref().members.iter().filter(|it| !it.client_ur_ls.is_empty()).count(), 1);
    let status = first.client().maintenance.status(StatusRequest {}).await.expect("it answers");
    assert!(status.get_ref().db_size > 0, "etcdctl divides by it");
    let second = start_all(&[options(&folder, 1, &urls, InitialState::Existing)]).await.remove(0);
    second.stop().await;
    first.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_strict_check_a_voter_is_added_while_another_is_missing() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(4);
    let mut servers = Vec::new();
    for own in 0..2 {
        let mut settings = Settings::new(options(&folder, own, &urls[..3], InitialState::New));
        settings.strict_reconfig_check = false;
        let server = Server::start_with(&settings).await.expect("it starts");
        servers.push((server.about().client_urls[0].to_string(), server.ready()));
        tokio::spawn(server.run(std::future::pending()));
    }
    let (url, ready) = servers.remove(0);
    timeout(TEST_TIMEOUT, ready).await.expect("two of three are a quorum");
    let channel = quorate_server::client::connect(&url, TEST_TIMEOUT).expect("a URL");
    let add = MemberAddRequest { peer_ur_ls: vec![urls[3].to_string()], is_learner: false };
    // Three of four commit the change, so the answer comes only once the new member runs.
    let mut cluster = quorate_server::client::ClusterClient::new(channel);
    tokio::spawn(async move { cluster.member_add(add).await });
    let joined = start_all(&[options(&folder, 3, &urls, InitialState::Existing)]).await.remove(0);
    until_ok(|| async { joined.client().range(get("k")).await }).await;
    joined.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compact_defragment_and_disarm_end_a_full_store_at_the_first_try() {
    for (quota, value) in [(48 << 10, 4_000), (8 << 20, 100_000)] {
        let folder = TempDir::new().expect("a folder");
        let options = Options { quota_bytes: Some(quota), ..alone(folder.path()) };
        let server = start_all(&[options]).await.remove(0);
        let mut client = server.client();
        let mut revision = 0;
        while let Ok(written) = client.put(put("k", vec![7; value])).await {
            revision = written.header.expect("it has one").revision;
        }
        client.compact(revision).await.expect("it needs no space");
        client.maintenance.defragment(DefragmentRequest {}).await.expect("it frees the space");
        let (action, alarm) = (AlarmAction::Deactivate as i32, AlarmType::Nospace as i32);
        let disarm = AlarmRequest { action, alarm, member_id: server.member_id };
        let ended = client.maintenance.alarm(disarm).await.expect("it is disarmed");
        assert_eq!(ended.get_ref().alarms.len(), 1);
        client.put(put("k", "v")).await.expect("there is space");
        server.stop().await;
    }
}
