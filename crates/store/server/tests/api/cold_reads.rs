//! Tests requests whose records are in no cache, and so are read by other threads than the member's.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a test that drops real files from the page cache"
)]

use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use quorate_backup::{Backup, BackupError};
use quorate_proto::etcdserverpb::{PutRequest, SnapshotRequest};
use tempfile::TempDir;

use crate::support::{Running, all, alone, get, put};

/// Drops the store's files from the page cache, as a reboot does.
fn evict(data_dir: &Path) {
    for file in std::fs::read_dir(data_dir.join("member/store")).expect("it has a store") {
        let file = File::open(file.expect("it is listed").path()).expect("it is there");
        file.sync_all().expect("a healthy disk");
        #[cfg(target_os = "linux")]
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).expect("it is a file");
    }
}

#[tokio::test]
async fn a_list_a_backup_a_get_and_a_previous_value_are_read_from_a_cold_disk() {
    let folder = TempDir::new().expect("a folder");
    let options = alone(folder.path());
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let mut client = server.client();
    let values = Vec::from_iter((0..30).map(|number| vec![number; 100_000]));
    for (number, value) in values.iter().enumerate() {
        client.put(put(&format!("k{number:02}"), value.clone())).await.expect("it is written");
    }

    evict(&options.data_dir);
    let listed = client.range(all()).await.expect("it is read");
    assert!(listed.kvs.iter().map(|kv| &kv.value).eq(&values));

    evict(&options.data_dir);
    let stream = client.maintenance.snapshot(SnapshotRequest {}).await.expect("it is sent");
    let mut stream = stream.into_inner();
    let mut file = tempfile::tempfile().expect("a file");
    while let Some(part) = stream.message().await.expect("it goes on") {
        file.write_all(&part.blob).expect("it is written");
    }
    let mut saved = Vec::new();
    let read = Backup::open(file).expect("it is a backup").each_change(|change| {
        saved.push(change.kv.value);
        Ok::<_, BackupError>(())
    });
    read.expect("it is sound");
    assert!(saved == values);

    evict(&options.data_dir);
    assert!(client.range(get("k03")).await.expect("it is read").kvs[0].value == values[3]);

    evict(&options.data_dir);
    let replace = PutRequest { prev_kv: true, ..put("k07", "new") };
    let previous = client.put(replace).await.expect("it is written").prev_kv;
    assert!(previous.expect("it was there").value == values[7]);
    server.stop().await;
}
