//! Tests the options and refusals of `quorate restore` and `quorate migrate`.
#![expect(clippy::disallowed_methods, reason = "a backup is a file")]

use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::{fs, io};

use insta::assert_snapshot;
use quorate_backup::Checksum;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use rustix::process::Signal;
use serde_json::Value;

use crate::common::{Workdir, quorate};
use crate::serve::{Serving, kv_client, serve};
use crate::transcript::{refusals, transcript};
use crate::wal::segments;

/// A data directory that etcd wrote.
fn of_etcd(name: &str) -> String {
    format!("{}/../store/server/testdata/etcd-3.7/{name}", env!("CARGO_MANIFEST_DIR"))
}

/// Copies a data directory that etcd wrote into `data_dir`, and its log into `wal_dir`.
pub(crate) fn copy_of_etcd(name: &str, folder: &Workdir, data_dir: &str, wal_dir: &str) {
    let snap_dir = folder.join(data_dir).join("member/snap");
    for (from, to) in [("snap", snap_dir), ("wal", folder.join(wal_dir))] {
        fs::create_dir_all(&to).expect("there is room");
        for file in fs::read_dir(of_etcd(&format!("{name}/member/{from}"))).expect("it is there") {
            let file = file.expect("it can be listed");
            fs::copy(file.path(), to.join(file.file_name())).expect("there is room");
        }
    }
}

/// A folder with a link `etcd` to the data directories that etcd wrote.
fn with_data_of_etcd() -> Workdir {
    let folder = Workdir::new();
    symlink(of_etcd(""), folder.join("etcd")).expect("there is room for a link");
    folder
}

#[test]
fn a_file_that_is_no_backup_is_refused_and_creates_nothing() {
    let folder = Workdir::with("text", "key = value\n");
    folder.write("empty", "");
    let commands = [
        "restore text --data-dir made",
        "restore empty --data-dir made",
        "restore absent.db --data-dir made",
        "migrate . --data-dir made",
    ];
    assert_snapshot!(refusals(&folder, &commands));
    assert!(!folder.join("made").exists());
}

#[test]
fn a_missing_or_wrong_checksum_needs_skip_hash_check() {
    let folder = Workdir::new();
    let database = fs::read(of_etcd("stopped/member/snap/db")).expect("it is there");
    let mut checksum = Checksum::default();
    checksum.update(&database);
    let mut refused = Vec::new();
    for (name, end) in [("right", &checksum.finish()[..]), ("missing", &[]), ("wrong", &[7; 32])] {
        fs::write(folder.join("file"), [&database, end].concat()).expect("there is room");
        let mut args = format!("restore file --data-dir {name} --format json");
        if name != "right" {
            refused.push(folder.run(&args).expect_refusal());
            assert!(!folder.join(name).exists());
            args += " --skip-hash-check";
        }
        assert_eq!(folder.run(&args).expect_code(0).json_lines()[0]["revision"], 3, "{name}");
    }
    assert_snapshot!(transcript(refused), @"
    $ quorate restore file --data-dir missing --format json
    --- stderr
    error: file: the file has no checksum: it is cut off, or was copied from a data directory
    help:  copy it once more, or take it as it is with --skip-hash-check
    --- exit code 2

    $ quorate restore file --data-dir wrong --format json
    --- stderr
    error: file: the file is damaged: its checksum does not match
    help:  copy it once more, or use another backup
    --- exit code 2
    ");
}

#[test]
fn the_command_that_starts_a_restored_member_listens_where_the_others_look_for_it() {
    let members = "one=http://127.0.0.1:1,two=http://127.0.0.2:2";
    let args = format!("migrate etcd/stopped --name two --initial-cluster {members}");
    assert_snapshot!(with_data_of_etcd().run(&args).expect_code(0), @"
    $ quorate migrate etcd/stopped --name two --initial-cluster one=http://127.0.0.1:1,two=http://127.0.0.2:2
    restored: two.quorate, at revision 3: 2 changes and 0 leases; member e87a999b2cd3d884 (two) of cluster 80f00550bfc492b9
    start it with: quorate serve --data-dir two.quorate --name two --initial-cluster one=http://127.0.0.1:1,two=http://127.0.0.2:2 --listen-peer-urls http://127.0.0.2:2
    --- exit code 0
    ");
}

#[test]
fn what_would_lose_writes_or_lower_the_revision_is_refused_with_a_remedy() {
    let folder = with_data_of_etcd();
    let commands = [
        "migrate etcd/killed",
        "restore etcd/stopped",
        "migrate etcd/stopped --bump-revision=5",
        "migrate etcd/stopped --mark-compacted",
        "migrate etcd/stopped --mark-compacted --bump-revision=9223372036854775807",
    ];
    assert_snapshot!(refusals(&folder, &commands));
    assert_eq!(fs::read_dir(folder.path()).expect("it is there").count(), 1, "only the link");
}

#[tokio::test]
async fn a_store_that_etcdutl_has_bumped_is_bumped_again_and_serves_from_there() {
    let folder = with_data_of_etcd();
    let bump = "--bump-revision 1000000000 --mark-compacted --skip-hash-check";
    let args = format!("migrate etcd/restored --data-dir new/ {bump} --format json");
    let made = folder.run(&args).expect_code(0).json_lines().remove(0);
    let bumped = 1_000_001_003_i64;
    assert_eq!([&made["revision"], &made["compact_revision"]], [bumped, bumped]);
    for revision in [bumped + 1, bumped + 2] {
        let serving = Serving::start(serve(&folder.join("new")).args(["--format", "json"]));
        let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
        let mut client = kv_client(ready["client_urls"][0].as_str().expect("a URL"));
        let get = |revision| RangeRequest { key: "b".into(), revision, ..RangeRequest::default() };
        let found = client.range(get(bumped)).await.expect("it answers").into_inner().kvs;
        assert_eq!((&found[0].value[..], found[0].mod_revision), (&b"2"[..], 3));
        let refused = client.range(get(bumped - 1)).await.expect_err("it is compacted");
        assert!(refused.message().ends_with("has been compacted"), "{refused}");
        let put = PutRequest { key: "c".into(), ..PutRequest::default() };
        let header = client.put(put).await.expect("it is written").into_inner().header;
        assert_eq!(header.expect("it has one").revision, revision);
    }
}

#[tokio::test]
async fn under_the_name_etcd_a_member_starts_from_the_default_directory_of_etcdutl() {
    let folder = Workdir::new();
    copy_of_etcd("restored", &folder, "default.etcd", "default.etcd/member/wal");
    for _ in 0..2 {
        let mut command = quorate();
        command.arg0("etcd").current_dir(folder.path()).args(["--format", "json"]);
        command.args([
            "--listen-client-urls=http://127.0.0.1:0",
            "--listen-peer-urls=http://127.0.0.1:0",
        ]);
        let serving = Serving::start(&mut command);
        let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
        assert_eq!(ready["member_id"], "8e9e05c52164694d");
        let mut client = kv_client(ready["client_urls"][0].as_str().expect("a URL"));
        let found = client.range(RangeRequest { key: "a".into(), ..RangeRequest::default() }).await;
        assert_eq!(found.expect("it answers").into_inner().count, 1);
    }
}

#[test]
fn a_member_that_has_lost_its_log_is_not_restored_as_an_empty_store() {
    let losses: [fn(&Path) -> io::Result<()>; 2] =
        [|file| fs::remove_file(file), |file| fs::write(file, [])];
    for lose in losses {
        let folder = Workdir::new();
        Serving::start(&mut serve(&folder.join("old"))).stop(Signal::TERM);
        segments(&folder.join("old")).iter().try_for_each(|it| lose(it)).expect("they are files");
        let refused = folder.run("restore old --data-dir new").expect_code(2);
        assert!(refused.stderr.contains("has lost its whole log"), "{refused}");
        assert!(!folder.join("new").exists());
    }
}

#[test]
fn the_flags_of_a_server_with_a_wal_dir_serve_all_three_commands() {
    let flags = "--wal-dir log --max-wals=9 -snapshot-count 5 --format json";
    for (source, command) in [
        ("restored", None),
        ("stopped", Some("migrate old --config-file etcd.yml")),
        ("stopped", Some("restore --skip-hash-check old/member/snap/db")),
    ] {
        let folder = Workdir::with("etcd.yml", "data-dir: old\n");
        copy_of_etcd(source, &folder, "old", "log");
        if let Some(command) = command {
            folder.run(&format!("{command} --data-dir new {flags}")).expect_code(0);
        }
        let mut server = serve(&folder.join(command.map_or("old", |_| "new")));
        server.current_dir(folder.path()).args(flags.split(' '));
        for _ in 0..2 {
            assert!(Serving::start(&mut server).ready.contains("member_id"), "{command:?}");
        }
    }
}
