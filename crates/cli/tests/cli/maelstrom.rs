//! Tests `quorate maelstrom` as a whole. Its workloads have tests of their own, in `crates/linux`.

use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;
use quorate_testing::{NotRun, require};

use crate::common::Workdir;
use crate::prerequisites::need_ptrace;
use crate::transcript::{outline, transcript};

/// Answers each request with its own body, in which it applies its argument as a command of `sed`.
const ECHO: &str = r#"#!/bin/sh
echo 'the node is up' >&2
exec sed -u -E -e 's/"src":("\w+"),"dest":("\w+")/"src":\2,"dest":\1/' \
  -e 's/"msg_id"/"in_reply_to"/; s/"type":"(\w+)"/"type":"\1_ok"/' -e "$1"
"#;

fn folder() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    let folder = Workdir::with("node", ECHO);
    let executable = PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(folder.join("node"), executable).expect("the file is ours");
    Ok(folder)
}

const TEST: &str = "maelstrom test -w echo --bin node --time-limit 2";

#[test]
fn a_pass_has_figures_logs_and_a_command_for_its_page() {
    let folder = require!(folder());
    let flags = "--nodes n1,n2 --concurrency 2n --test-count 2 --from 1 --availability total \
                 --nemesis partition,pause --nemesis-interval 0.1 --log-stderr --log-net-recv --no-ssh";
    let run = folder.run(&format!("{TEST} {flags}")).expect_code(0);
    for logged in ["n1  the node is up", "c3  recv {"] {
        assert!(run.stderr.contains(logged), "{logged}: {run:#?}");
    }
    let (_, command) = run.stdout.split_once("for a page   quorate ").expect("it is printed");
    folder.run(command.lines().next().expect("it has a line")).expect_code(0);
    assert!(folder.join("out/maelstrom-echo-1/index.html").is_file());

    let unlogged = flags.replace(" --log-stderr --log-net-recv", "");
    assert_snapshot!(outline([folder.run(&format!("{TEST} {unlogged}"))]));

    let run = folder.run(&format!("{TEST} --seed 1 --format json")).expect_code(0);
    let figures = &run.json_lines()[0]["figures"];
    assert_eq!(figures["client_messages"], 2 * figures["ok"].as_u64().expect("a number") + 10);
}

#[test]
fn a_failure_replays_in_a_moved_folder_and_its_history_can_be_checked() {
    let folder = require!(folder());
    folder.run(&format!("{TEST} --seed 7 --node-count 1 -- s/echo.3/wrong/")).expect_code(1);
    let moved = Workdir::new();
    std::fs::rename(folder.path(), moved.path()).expect("an empty folder can be replaced");
    let replayed = moved.run("replay out/maelstrom-echo-7").expect_code(1);
    moved.run("check out/maelstrom-echo-7/history.edn").expect_code(1);
    assert!(moved.read("out/maelstrom-echo-7/trace.jsonl").contains("init_ok"));

    // In `quorate run`, a node that never gets ready has the code 4.
    let mute = moved.run(&format!("{TEST} --seed 1 --no-shrink --node-count 1 d")).expect_code(1);
    assert_snapshot!(outline([replayed, mute]));
}

#[test]
fn bad_flags_are_refused_with_their_remedy() {
    let folder = require!(folder());
    folder.write("text", "");
    let flags = [
        "-w brodcast",
        "--bin missing",
        "--bin text",
        "--concurrency 2x",
        "–-nemesis partition",
        "--rate NaN",
        "--availability 2",
        "-w txn-rw-register --consistency-models causal,snapshot-isolation",
    ];
    let runs = flags.map(|flags| folder.run(&format!("{TEST} {flags}")).expect_refusal());
    assert_snapshot!(transcript(runs));
}
