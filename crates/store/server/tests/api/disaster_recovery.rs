//! Tests disaster recovery: restored members, and a forced new cluster.

use std::path::Path;
use std::time::Duration;

use quorate_backup::Backup;
use quorate_member::HaltReason;
use quorate_proto::etcdserverpb::{
    MemberListRequest, MemberRemoveRequest, SnapshotRequest, StatusRequest,
};
use quorate_server::client::{self, ClusterClient, MaintenanceClient};
use quorate_server::{InitialState, Options, RunError, Settings};
use tempfile::TempDir;
use tonic::Code;

use crate::cluster::{at, members};
use crate::membership::{add, members_of};
use crate::support::{Running, TEST_TIMEOUT, all, alone, free_urls, put, refusal, until_ok};

/// The backup of a store with one key.
async fn backup_with(folder: &Path, value: &str) -> Backup {
    let options = alone(&folder.join(value));
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    server.client().put(put("key", value)).await.expect("it is written");
    server.stop().await;
    quorate_server::backup_of(&options.data_dir).expect("it has stopped")
}

async fn start_ready(all: &[Options]) -> Vec<Running> {
    let mut servers = Vec::new();
    for options in all {
        servers.push(Running::start(options).await);
    }
    for server in &mut servers {
        server.is_ready().await;
    }
    servers
}

async fn write(server: &Running, key: &str, value: &str) {
    until_ok(|| async { server.client().put(put(key, value)).await }).await;
}

async fn values(server: &Running) -> Vec<String> {
    let found = until_ok(|| async { server.client().range(all()).await }).await;
    found.kvs.iter().map(|kv| kv.value.escape_ascii().to_string()).collect()
}

#[tokio::test]
async fn founders_form_a_cluster_only_with_those_that_have_the_same_data() {
    let folder = TempDir::new().expect("a folder");
    // Both are at the same revision.
    let ours = backup_with(folder.path(), "ours").await;
    let other = backup_with(folder.path(), "other").await;
    for (name, third) in [("differs", Some(&other)), ("empty", None)] {
        let options = members(&folder.path().join(name), 3);
        for (options, backup) in options.iter().zip([Some(&ours), Some(&ours), third]) {
            if let Some(backup) = backup {
                quorate_server::restore(options, backup).expect("it is restored");
            }
        }
        let outsider = Running::start(&options[2]).await;
        let servers = start_ready(&options[..2]).await;
        write(&servers[0], "later", "written").await;
        assert_eq!(values(&servers[1]).await, ["ours", "written"]);
        assert_ne!(outsider.cluster_id, servers[0].cluster_id);
        for server in servers.into_iter().chain([outsider]) {
            server.stop().await;
        }
    }
}

#[tokio::test]
async fn a_forced_member_goes_on_alone_with_its_data_and_ids_and_expels_the_others() {
    let folder = TempDir::new().expect("a folder");
    let options = members(folder.path(), 3);
    let servers = start_ready(&options).await;
    let ids = (servers[1].member_id, servers[1].cluster_id);
    write(&servers[1], "0", "0").await;
    for server in servers {
        server.stop().await;
    }
    let mut expected = vec!["0".to_owned()];
    for (number, is_set) in [("1", true), ("2", true), ("3", false)] {
        let mut settings = Settings::new(options[1].clone());
        settings.force_new_cluster = is_set;
        let mut server = Running::start_with(&settings).await;
        server.is_ready().await;
        assert_eq!((server.member_id, server.cluster_id), ids);
        write(&server, number, number).await;
        expected.push(number.to_owned());
        assert_eq!(values(&server).await, expected);
        let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
        let listed = ClusterClient::new(channel).member_list(MemberListRequest::default()).await;
        let listed = listed.expect("it answers").into_inner().members;
        assert_eq!(listed.iter().map(|member| member.id).collect::<Vec<_>>(), [ids.0]);

        let old = Running::start(&options[0]).await;
        let ended =
            tokio::time::timeout(TEST_TIMEOUT, old.ended()).await.expect("it learns it in time");
        assert!(matches!(ended, Err(RunError::Removed)), "{ended:?}");
        server.stop().await;
    }
}

async fn start_forced(options: &Options) -> Running {
    let mut settings = Settings::new(options.clone());
    settings.force_new_cluster = true;
    Running::start_with(&settings).await
}

async fn member_count(server: &Running) -> usize {
    let listed = members_of(server).member_list(MemberListRequest::default()).await;
    listed.expect("it answers").into_inner().members.len()
}

#[tokio::test]
async fn a_flag_that_stays_set_acts_at_each_loss_of_the_only_peer_and_not_while_that_listens() {
    let folder = TempDir::new().expect("a folder");
    let options = members(folder.path(), 2);
    for server in start_ready(&options).await {
        server.stop().await;
    }
    let peer_url = &options[1].listen_peer_urls[0];
    for loss in ["1", "2"] {
        let mut survivor = start_forced(&options[0]).await;
        survivor.is_ready().await;
        write(&survivor, loss, loss).await;
        assert_eq!(member_count(&survivor).await, 1);

        add(&survivor, peer_url, false).await;
        let data_dir = folder.path().join(loss);
        let joins =
            Options { data_dir, initial_state: InitialState::Existing, ..options[1].clone() };
        let mut peer = Running::start(&joins).await;
        peer.is_ready().await;
        survivor.stop().await;
        let mut survivor = start_forced(&options[0]).await;
        survivor.is_ready().await;
        write(&peer, loss, loss).await;
        assert_eq!(member_count(&survivor).await, 2);
        peer.stop().await;
        survivor.stop().await;
    }
    // A peer that is still recovering listens, and answers nothing.
    let address = peer_url.to_string().replace("http://", "");
    let recovering = std::net::TcpListener::bind(address).expect("the peer has stopped");
    let survivor = start_forced(&options[0]).await;
    assert_eq!(member_count(&survivor).await, 2);
    survivor.stop().await;
    drop(recovering);
    let survivor = start_forced(&options[0]).await;
    assert_eq!(values(&survivor).await, ["1", "2"]);
    survivor.stop().await;
}

#[tokio::test]
async fn a_member_that_starts_without_a_quorum_shows_itself_but_no_data() {
    let folder = TempDir::new().expect("a folder");
    let options = members(folder.path(), 3);
    let servers = start_ready(&options).await;
    write(&servers[0], "key", "value").await;
    for server in servers {
        server.stop().await;
    }
    let alone = Running::start(&options[0]).await;
    let channel =
        client::connect(&alone.client_url.to_string(), TEST_TIMEOUT).expect("a valid URL");
    let mut maintenance = MaintenanceClient::new(channel.clone());
    let (code, status) = refusal(maintenance.status(StatusRequest {}).await);
    assert_eq!(code, Code::FailedPrecondition);
    assert!(
        status.contains("has not caught up") && status.contains("no leader in term"),
        "{status}"
    );
    let (code, backup) = refusal(maintenance.snapshot(SnapshotRequest {}).await);
    assert!(code == Code::Unavailable && backup.contains("has not caught up"), "{backup}");
    let mut cluster = ClusterClient::new(channel);
    let listed = cluster.member_list(MemberListRequest::default()).await.expect("it knows them");
    assert_eq!(listed.into_inner().members.len(), 3);

    let second = Running::start(&options[1]).await;
    until_ok(|| async { maintenance.clone().snapshot(SnapshotRequest {}).await }).await;
    second.stop().await;
    alone.stop().await;
}

fn copy_folder(from: &Path, to: &Path) {
    let copied = std::process::Command::new("cp").arg("-r").args([from, to]).status();
    assert!(copied.expect("cp starts").success());
}

/// Adds a member to a running cluster, and starts it.
async fn grow(server: &Running, options: &[Options]) -> (Running, Options) {
    let new = options.last().expect("the new member's options are the last");
    add(server, &new.listen_peer_urls[0], false).await;
    let joins = Options { initial_state: InitialState::Existing, ..new.clone() };
    let mut joined = Running::start(&joins).await;
    joined.is_ready().await;
    (joined, joins)
}

async fn assert_diverges(server: Running) {
    let ended = tokio::time::timeout(TEST_TIMEOUT, server.ended()).await.expect("it stops in time");
    let is_diverged =
        matches!(ended, Err(RunError::Halted { reason: HaltReason::Diverged { .. }, .. }));
    assert!(is_diverged, "{ended:?}");
}

#[tokio::test]
async fn a_founder_that_has_forgotten_its_peers_stops_or_rejoins_and_they_go_on() {
    for has_copy in [true, false] {
        let folder = TempDir::new().expect("a folder");
        let urls = free_urls(3);
        let founder = at(folder.path(), urls[..1].to_vec()).remove(0);
        let old = Options { data_dir: folder.path().join("old"), ..founder.clone() };
        start_ready(std::slice::from_ref(&founder)).await.remove(0).stop().await;
        if has_copy {
            copy_folder(&founder.data_dir, &old.data_dir);
        }
        let first = start_ready(&[founder]).await.remove(0);
        let (second, _) = grow(&first, &at(folder.path(), urls[..2].to_vec())).await;
        let (third, _) = grow(&first, &at(folder.path(), urls)).await;
        first.stop().await;
        write(&second, "key", "acknowledged").await;

        // It rejoins if its leader reaches it before it has begun a history of its own.
        let forgetful = Running::start(&old).await;
        let mut client = forgetful.client();
        let has_rejoined = async {
            while !client.range(all()).await.is_ok_and(|found| found.count == 1) {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::select! {
            () = assert_diverges(forgetful) => {}
            () = has_rejoined => {}
        }
        assert_eq!(values(&third).await, ["acknowledged"]);
        second.stop().await;
        third.stop().await;
    }
}

#[tokio::test]
async fn a_member_stops_if_old_copies_refuse_it_as_a_stranger() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(3);
    let founders = at(folder.path(), urls[..2].to_vec());
    for server in start_ready(&founders).await {
        server.stop().await;
    }
    let copies = Vec::from_iter(founders.iter().map(|founder| {
        let data_dir = founder.data_dir.with_extension("old");
        copy_folder(&founder.data_dir, &data_dir);
        Options { data_dir, ..founder.clone() }
    }));
    let servers = start_ready(&founders).await;
    let (joined, newcomer) = grow(&servers[0], &at(folder.path(), urls)).await;
    write(&joined, "key", "acknowledged").await;
    for server in servers.into_iter().chain([joined]) {
        server.stop().await;
    }

    let servers = start_ready(&copies).await;
    write(&servers[0], "key", "another history").await;
    assert_diverges(Running::start(&newcomer).await).await;
    assert_eq!(values(&servers[1]).await, ["another history"]);
    for server in servers {
        server.stop().await;
    }
}

#[tokio::test]
async fn a_forced_member_is_not_stopped_by_members_that_it_never_knew() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(4);
    let founders = at(folder.path(), urls[..2].to_vec());
    for server in start_ready(&founders).await {
        server.stop().await;
    }
    let survivor = Options { data_dir: folder.path().join("survivor"), ..founders[0].clone() };
    copy_folder(&founders[0].data_dir, &survivor.data_dir);
    let mut servers = start_ready(&founders).await;
    let mut newcomers = Vec::new();
    for size in [3, 4] {
        let (joined, options) = grow(&servers[0], &at(folder.path(), urls[..size].to_vec())).await;
        servers.push(joined);
        newcomers.push(options);
    }
    // The newcomers then are a quorum.
    let id = servers.remove(1).member_id;
    until_ok(|| async { members_of(&servers[0]).member_remove(MemberRemoveRequest { id }).await })
        .await;
    for server in &servers {
        write(server, "key", "abandoned").await;
    }
    for server in servers {
        server.stop().await;
    }

    let mut forced = start_forced(&survivor).await;
    forced.is_ready().await;
    // Without a leader they would stop at its answer.
    forced.faults.set_partitioned(true);
    let _abandoned = start_ready(&newcomers).await;
    forced.faults.set_partitioned(false);
    // They call it ten times a second.
    tokio::time::sleep(Duration::from_secs(1)).await;
    write(&forced, "key", "chosen").await;
    assert_eq!(values(&forced).await, ["chosen"]);
    forced.stop().await;
}
