//! Tests the options and refusals of `quorate restore` and `quorate migrate`.
#![expect(clippy::disallowed_methods, reason = "a backup is a file")]

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use quorate_backup::Checksum;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use serde_json::Value;
use tempfile::TempDir;

use crate::common::{Run, finish, quorate, run, write};
use crate::serve::{Serving, kv_client, serve};

/// A data directory that etcd wrote.
fn of_etcd(name: &str) -> String {
    format!("{}/../server/testdata/etcd-3.7/{name}", env!("CARGO_MANIFEST_DIR"))
}

fn run_in(folder: &Path, words: &[&str]) -> Run {
    finish(quorate().current_dir(folder).args(words).args(["--format", "json"]), "")
}

#[test]
fn a_file_that_is_no_backup_is_refused_and_creates_nothing() {
    let folder = TempDir::new().expect("a folder");
    let file = |name, text: &str| write(folder.path(), name, text).display().to_string();
    let text = file("text", "key = value\n");
    let empty = file("empty", "");
    let target = folder.path().join("made");
    let made = target.display().to_string();
    for (words, expected) in [
        (["restore", &text, "--data-dir", &made], "not an etcd snapshot"),
        (["restore", &empty, "--data-dir", &made], "not an etcd snapshot"),
        (["restore", "absent.db", "--data-dir", &made], "absent.db"),
        (["migrate", ".", "--data-dir", &made], "no etcd has its data here"),
    ] {
        let output = run(words);
        assert_eq!(output.code, 2, "{words:?}: {}", output.stderr);
        assert!(output.stderr.contains(expected), "{words:?}: {}", output.stderr);
        assert!(!target.exists(), "{words:?}");
    }
}

#[test]
fn a_missing_or_wrong_checksum_needs_skip_hash_check() {
    let folder = TempDir::new().expect("a folder");
    let database = fs::read(of_etcd("stopped/member/snap/db")).expect("it is there");
    let mut checksum = Checksum::default();
    checksum.update(&database);
    for (name, end, refusal) in [
        ("right", &checksum.finish()[..], None),
        ("missing", &[], Some("has no checksum")),
        ("wrong", &[7; 32], Some("its checksum does not match")),
    ] {
        fs::write(folder.path().join("file"), [&database, end].concat()).expect("there is room");
        let mut words = vec!["restore", "file", "--data-dir", name];
        if let Some(refusal) = refusal {
            let refused = run_in(folder.path(), &words).expect_code(2);
            assert!(refused.stderr.contains(refusal), "{refused:?}");
            assert!(!folder.path().join(name).exists());
            words.push("--skip-hash-check");
        }
        let restored = run_in(folder.path(), &words).expect_code(0);
        assert_eq!(restored.json_lines()[0]["revision"], 3, "{name}");
    }
}

#[test]
fn the_command_that_starts_a_restored_member_listens_where_the_others_look_for_it() {
    let folder = TempDir::new().expect("a folder");
    let members = "one=http://127.0.0.1:1,two=http://127.0.0.2:2";
    let words = ["migrate", &of_etcd("stopped"), "--name", "two", "--initial-cluster", members];
    let said = finish(quorate().current_dir(folder.path()).args(words), "").expect_code(0).stdout;
    assert!(said.ends_with(" --listen-peer-urls http://127.0.0.2:2\n"), "{said}");
}

#[test]
fn what_would_lose_writes_or_lower_the_revision_is_refused_with_a_remedy() {
    let folder = TempDir::new().expect("a folder");
    let (stopped, killed) = (of_etcd("stopped"), of_etcd("killed"));
    let too_much = "--bump-revision=9223372036854775807";
    for (words, expected) in [
        (&["migrate", &killed][..], "help:  start etcd once more"),
        (&["restore", &stopped], "help:  it is etcd's: use 'quorate migrate'"),
        (&["migrate", &stopped, "--bump-revision=5"], "need each other"),
        (&["migrate", &stopped, "--mark-compacted"], "need each other"),
        (&["migrate", &stopped, "--mark-compacted", too_much], "3 cannot be raised by"),
    ] {
        let refused = run_in(folder.path(), words).expect_code(2);
        assert!(refused.stderr.contains(expected), "{refused:?}");
        assert_eq!(fs::read_dir(folder.path()).expect("it is there").count(), 0, "{words:?}");
    }
}

#[tokio::test]
async fn a_store_that_etcdutl_has_bumped_is_bumped_again_and_serves_from_there() {
    let folder = TempDir::new().expect("a folder");
    let bump = ["--bump-revision", "1000000000", "--mark-compacted", "--skip-hash-check"];
    let from = of_etcd("restored");
    let words = [&["migrate", &from, "--data-dir", "new/"][..], &bump].concat();
    let made = run_in(folder.path(), &words).expect_code(0).json_lines().remove(0);
    let bumped = 1_000_001_003_i64;
    assert_eq!([&made["revision"], &made["compact_revision"]], [bumped, bumped]);
    for revision in [bumped + 1, bumped + 2] {
        let serving = Serving::start(serve(&folder.path().join("new")).args(["--format", "json"]));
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
    let folder = TempDir::new().expect("a folder");
    for dir in ["member/snap", "member/wal"] {
        let to = folder.path().join("default.etcd").join(dir);
        fs::create_dir_all(&to).expect("there is room");
        for file in fs::read_dir(of_etcd(&format!("restored/{dir}"))).expect("it is there") {
            let file = file.expect("it can be listed");
            fs::copy(file.path(), to.join(file.file_name())).expect("there is room");
        }
    }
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
