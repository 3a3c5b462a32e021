//! Tests the Maintenance service.
#![expect(clippy::disallowed_types, reason = "a backup is a file")]

use std::fs::File;
use std::io::Write as _;

use quorate_backup::Backup;
use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use quorate_proto::etcdserverpb::{
    AlarmRequest, AlarmType, CompactionRequest, DeleteRangeRequest, SnapshotRequest, StatusRequest,
};
use quorate_server::{OfflineError, RestoreError};
use tempfile::TempDir;
use tonic::Code;

use crate::cluster::members;
use crate::support::{Running, all, alone, get, put, refusal, until_ok};

#[tokio::test]
async fn a_full_store_is_emptied_and_takes_writes_again() {
    let folder = TempDir::new().expect("a folder");
    let options = quorate_server::Options { quota_bytes: Some(1 << 20), ..alone(folder.path()) };
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let mut client = server.client();
    let value = vec![7; 100 << 10];
    let mut written = 0;
    let refused = loop {
        match client.put(put(&format!("key {written}"), value.clone())).await {
            Ok(_) => written += 1,
            refused => break refusal(refused),
        }
    };
    assert!(written >= 5, "{written}");
    let text = "etcdserver: mvcc: database space exceeded".to_owned();
    assert_eq!(refused, (Code::ResourceExhausted, text));

    // The other members, and restarted ones, know the alarm too. Reads and deletes still work.
    let nospace = |action: AlarmAction, member_id| AlarmRequest {
        action: action.into(),
        member_id,
        alarm: AlarmType::Nospace.into(),
    };
    let listed = client.maintenance.alarm(nospace(AlarmAction::Get, 0)).await;
    let alarms = listed.expect("it answers").into_inner().alarms;
    assert_eq!(alarms.len(), 1);
    assert_eq!((alarms[0].member_id, alarms[0].alarm()), (server.member_id, AlarmType::Nospace));
    let all = DeleteRangeRequest { key: "key".into(), range_end: "kez".into(), prev_kv: false };
    let deleted = client.delete(all).await.expect("it is deleted");
    client.compact(deleted.header.expect("a header").revision).await.expect("it is compacted");

    // The space becomes free soon after. An alarm that is disarmed too early comes back.
    let end = nospace(AlarmAction::Deactivate, server.member_id);
    until_ok(|| {
        let (mut client, value) = (client.clone(), value.clone());
        async move {
            client.maintenance.alarm(end).await?;
            client.put(put("key", value)).await
        }
    })
    .await;
    server.stop().await;
}

#[tokio::test]
async fn a_snapshot_is_a_backup_from_which_another_cluster_begins() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(&folder.path().join("old"))).await;
    server.is_ready().await;
    let mut client = server.client();
    for number in 0..2_000 {
        let value = vec![number as u8; 300];
        client.put(put(&format!("key {}", number % 700), value)).await.expect("it is written");
    }
    client.compact(1_500).await.expect("it is compacted");
    let old = client.range(all()).await.expect("it answers");

    let path = folder.path().join("backup.db");
    let mut file = File::create(&path).expect("a file");
    let stream = client.maintenance.snapshot(SnapshotRequest {}).await.expect("it is sent");
    let (mut stream, mut last) = (stream.into_inner(), u64::MAX);
    while let Some(part) = stream.message().await.expect("it goes on") {
        assert!(part.remaining_bytes < last || part.remaining_bytes == 0);
        last = part.remaining_bytes;
        file.write_all(&part.blob).expect("it is written");
    }
    server.stop().await;

    let backup = Backup::open(File::open(&path).expect("it is there")).expect("it is a backup");
    let options = alone(&folder.path().join("new"));
    let restored = quorate_server::restore(&options, &backup).expect("it is restored");
    assert_eq!((restored.revision.0, restored.compacted.0), (2_001, 1_500));
    let again = quorate_server::restore(&options, &backup);
    assert!(matches!(again, Err(RestoreError::Exists(_))), "{again:?}");
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let mut client = server.client();
    let new = client.range(all()).await.expect("it answers");
    assert_eq!((new.count, &new.kvs), (700, &old.kvs));
    let written = client.put(put("key", "new")).await.expect("it is written");
    assert_eq!(written.header.expect("a header").revision, 2_002);
    server.stop().await;
}

#[tokio::test]
async fn the_data_of_a_surviving_member_founds_a_new_cluster() {
    let folder = TempDir::new().expect("a folder");
    let options = members(folder.path(), 3);
    let mut servers = Vec::new();
    for options in &options {
        servers.push(Running::start(options).await);
    }
    for server in &mut servers {
        server.is_ready().await;
    }
    servers[1].client().put(put("a", "1")).await.expect("all are well");
    let running = quorate_server::backup_of(&options[1].data_dir).expect_err("it runs");
    assert!(matches!(running, OfflineError::DataDir(_)), "{running}");
    for server in servers {
        server.stop().await;
    }
    let backup = quorate_server::backup_of(&options[1].data_dir).expect("it has stopped");
    let options = alone(&folder.path().join("new"));
    quorate_server::restore(&options, &backup).expect("it is restored");
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    assert_eq!(server.client().range(get("a")).await.expect("it answers").count, 1);
    server.stop().await;
}

#[tokio::test]
async fn a_physical_compaction_is_answered_when_the_store_has_shrunk() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    for _ in 0..12 {
        client.put(put("key", vec![7; 500_000])).await.expect("it is written");
    }
    let compaction = CompactionRequest { revision: 13, physical: true };
    client.kv.compact(compaction).await.expect("it is compacted");
    let status = client.maintenance.status(StatusRequest {}).await.expect("it answers");
    assert!((490_000..510_000).contains(&status.get_ref().db_size), "{status:?}");
    let metrics = crate::metrics::scrape(&server).await;
    assert!(metrics["quorate_store_files_bytes"] < 600_000.0, "{metrics:?}");
    for name in ["quorate_quota_used_bytes", "etcd_mvcc_db_total_size_in_bytes"] {
        assert_eq!(metrics[name] as i64, status.get_ref().db_size, "{name}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_snapshot_outlasts_a_compaction_and_delays_it_only_while_its_client_stays() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let mut client = server.client();
    // The connections' buffers hold less than this.
    for number in 0..12 {
        client.put(put("key", vec![number; 1 << 20])).await.expect("it is written");
    }
    let begin = || async {
        let stream = server.client().maintenance.snapshot(SnapshotRequest {}).await;
        stream.expect("it begins").into_inner()
    };
    let (mut stream, unread) = (begin().await, begin().await);
    let compaction = CompactionRequest { revision: 13, physical: true };
    let compaction = tokio::spawn(async move { client.kv.compact(compaction).await });
    let first = quorate_proto::etcdserverpb::RangeRequest { revision: 2, ..get("other") };
    let mut client = server.client();
    while client.range(first.clone()).await.is_ok() {}

    let mut file = tempfile::tempfile().expect("a file");
    while let Some(part) = stream.message().await.expect("it goes on") {
        file.write_all(&part.blob).expect("it is written");
    }
    let backup = Backup::open(file).expect("it is a backup");
    assert!(backup.has_checksum());
    let mut values = Vec::new();
    let read = backup.each_change(|change| {
        values.push(change.kv.value[0]);
        Ok::<_, quorate_backup::BackupError>(())
    });
    read.expect("it is sound");
    assert_eq!(values, Vec::from_iter(0..12));

    assert!(!compaction.is_finished());
    drop(unread);
    let compacted = tokio::time::timeout(crate::support::TEST_TIMEOUT, compaction).await;
    compacted.expect("nothing delays it").expect("it ends").expect("it is compacted");
    server.stop().await;
}
