//! Runs the commands that the store's refusals name, as an operator would paste them.

#![expect(clippy::disallowed_methods, reason = "a test that damages a file")]

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use quorate_testing::{need_programs, require};
use serde_json::Value;

use crate::common::{Run, Workdir, finish, quorate};
use crate::operators_guide::free_ports;
use crate::restore_and_migrate::copy_of_etcd;
use crate::serve::{Serving, kv_client, serve};

/// The command at the end of a text, for a shell. More arguments can be added.
fn command_in(text: &str, folder: &Workdir) -> Command {
    let (_, words) = text.trim_end().rsplit_once(": quorate ").expect(text);
    let mut shell = Command::new("sh");
    shell.arg("-c").arg(format!(r#"exec "$0" {words} "$@""#)).arg(quorate().get_program());
    shell.current_dir(folder.path());
    shell
}

fn client_url(serving: &Serving) -> String {
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    ready["client_urls"][0].as_str().expect("a URL").to_owned()
}

/// Follows a remedy, and then the command that starts the member. It has to have the key `a`.
async fn follow(refused: Run, flags: &[&str], folder: &Workdir) {
    let mut remedy = command_in(&refused.expect_refusal().stderr, folder);
    let made = finish(remedy.args(flags), "").expect_code(0);
    let mut start = command_in(&made.stdout, folder);
    start
        .args(["--listen-client-urls=http://127.0.0.1:0", "--listen-peer-urls=http://127.0.0.1:0"]);
    let serving = Serving::start(start.arg("--format=json"));
    let mut client = kv_client(&client_url(&serving));
    let found = client.range(RangeRequest { key: "a".into(), ..RangeRequest::default() }).await;
    assert_eq!(found.expect("it answers").into_inner().count, 1);
}

#[tokio::test]
async fn each_refusal_of_a_directory_of_etcd_names_a_command_that_works() {
    const OLD: &str = "etcd's data";
    let inside = format!("{OLD}/member/wal");
    for (source, wal_dir, flags) in [
        ("stopped", &inside[..], &[][..]),
        ("killed", &inside, &[]),
        ("stopped", "its log", &["--wal-dir", "its log"]),
        ("killed", "its log", &["--wal-dir", "its log"]),
        ("restored", "a lost log", &[]),
    ] {
        let folder = Workdir::new();
        copy_of_etcd(source, &folder, OLD, wal_dir);
        let run =
            |command: &mut Command| finish(command.args(flags).current_dir(folder.path()), "");
        follow(run(&mut serve(Path::new(OLD))), &[], &folder).await;
        follow(run(quorate().args(["restore", OLD])), flags, &folder).await;
        if source != "stopped" {
            follow(run(quorate().args(["migrate", OLD])), &[], &folder).await;
        }
    }
}

/// Writes `a` and other keys, kills the member, damages a later entry, and asks for a new cluster.
async fn force_after_damage(serving: Serving, data_dir: &Path) -> Run {
    const LOST: &str = "the key whose entry is damaged";
    let mut client = kv_client(&client_url(&serving));
    for key in ["a", "b", LOST, "c", "d"] {
        let put = PutRequest { key: key.into(), ..PutRequest::default() };
        client.put(put).await.expect("it is written");
    }
    drop(serving);

    let log = data_dir.join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&log).expect("it has a log");
    let start = bytes.windows(LOST.len()).position(|it| it == LOST.as_bytes()).expect("the entry");
    bytes[start..start + LOST.len()].fill(b'?');
    fs::write(&log, bytes).expect("there is room");
    finish(serve(data_dir).args(["--force-new-cluster", "--log-level=error"]), "")
}

#[tokio::test]
async fn a_lone_member_that_cannot_be_forced_is_not_sent_to_others() {
    let folder = Workdir::new();
    let serving = Serving::start(serve(folder.path()).arg("--format=json"));
    let refused = force_after_damage(serving, folder.path()).await.expect_refusal();
    assert!(refused.stderr.trim_end().ends_with("restore a backup"), "{refused}");
}

#[tokio::test]
async fn a_member_that_was_not_added_or_cannot_be_forced_names_a_command_that_works() {
    require!(need_programs(&["etcdctl"]));
    let folder = Workdir::new();
    let urls = Vec::from_iter(free_ports().take(2).map(|port| format!("http://127.0.0.1:{port}")));
    let member = |name: &str, url: &str| {
        let mut command = quorate();
        command.current_dir(folder.path()).args(["serve", "--format=json", "--name", name]);
        command.args(["--listen-peer-urls", url, "--initial-advertise-peer-urls", url]);
        command.arg("--listen-client-urls=http://127.0.0.1:0");
        command
    };
    let founder = Serving::start(&mut member("one", &urls[0]));
    let mut join = member("two", &urls[1]);
    join.arg("--initial-cluster-state=existing");
    join.arg(format!("--initial-cluster=one={},two={}", urls[0], urls[1]));

    let refusal = finish(&mut join, "").expect_code(2).stderr;
    let (_, words) = refusal.trim_end().rsplit_once(": etcdctl ").expect(&refusal);
    let remedy = format!("etcdctl --endpoints={} {words}", client_url(&founder));
    finish(Command::new("sh").args(["-c", &remedy]), "").expect_code(0);
    let joined = Serving::start(&mut join);

    follow(force_after_damage(joined, &folder.join("two.quorate")).await, &[], &folder).await;
}
