//! Runs the commands that the store's refusals name, as an operator would paste them.

use std::path::Path;
use std::process::Command;

use quorate_proto::etcdserverpb::RangeRequest;
use serde_json::Value;

use crate::common::{Run, Workdir, finish, quorate};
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

/// Follows a remedy, and then the command that starts the member. It has to have etcd's key.
async fn follow(refused: Run, flags: &[&str], folder: &Workdir) {
    let mut remedy = command_in(&refused.expect_refusal().stderr, folder);
    let made = finish(remedy.args(flags), "").expect_code(0);
    let mut start = command_in(&made.stdout, folder);
    start
        .args(["--listen-client-urls=http://127.0.0.1:0", "--listen-peer-urls=http://127.0.0.1:0"]);
    let serving = Serving::start(start.arg("--format=json"));
    let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
    let mut client = kv_client(ready["client_urls"][0].as_str().expect("a URL"));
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
