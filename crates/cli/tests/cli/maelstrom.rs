//! Tests `quorate maelstrom` as a whole. Its workloads have tests of their own, in `crates/run`.
#![expect(clippy::disallowed_methods, reason = "the tests read what a run has written")]

use std::os::unix::fs::PermissionsExt;

use tempfile::TempDir;

use crate::common::write;
use crate::prerequisites::may_trace;
use crate::run_programs::run_in;

/// Answers each request with its own body, in which it applies its argument as a command of `sed`.
const ECHO: &str = r#"#!/bin/sh
echo 'the node is up' >&2
exec sed -u -E -e 's/"src":("\w+"),"dest":("\w+")/"src":\2,"dest":\1/' \
  -e 's/"msg_id"/"in_reply_to"/; s/"type":"(\w+)"/"type":"\1_ok"/' -e "$1"
"#;

fn folder() -> Option<TempDir> {
    let folder = TempDir::new().expect("a folder");
    let node = write(folder.path(), "node", ECHO);
    std::fs::set_permissions(node, PermissionsExt::from_mode(0o755)).expect("the file is ours");
    may_trace().then_some(folder)
}

const TEST: &str = "maelstrom test -w echo --bin node --time-limit 2";

#[test]
fn a_pass_has_figures_logs_and_a_command_for_its_page() {
    let Some(folder) = folder() else { return };
    let flags = "--nodes n1,n2 --concurrency 2n --test-count 2 --from 1 --availability total \
                 --nemesis partition,pause --nemesis-interval 0.1 --log-stderr --log-net-recv --no-ssh";
    let run = run_in(&folder, &format!("{TEST} {flags}")).expect_code(0);
    for text in ["(100.00 %)", "msgs-per-op", "servers 0.00", "no violation in 2 schedules"] {
        assert!(run.stdout.contains(text), "{text}: {run:#?}");
    }
    for text in ["--no-ssh has no meaning", "called n0, n1", "n1  the node is up", "c3  recv {"] {
        assert!(run.stderr.contains(text), "{text}: {run:#?}");
    }
    let (_, command) = run.stdout.split_once("for a page   quorate ").expect("it is printed");
    run_in(&folder, command.lines().next().expect("it has a line")).expect_code(0);
    assert!(folder.path().join("out/maelstrom-echo-1/index.html").is_file());

    let run = run_in(&folder, &format!("{TEST} --seed 1 --format json")).expect_code(0);
    let figures = &run.json_lines()[0]["figures"];
    assert_eq!(figures["client_messages"], 2 * figures["ok"].as_u64().expect("a number") + 10);
}

#[test]
fn a_failure_replays_in_a_moved_folder_and_its_history_can_be_checked() {
    let Some(folder) = folder() else { return };
    run_in(&folder, &format!("{TEST} --seed 7 --node-count 1 -- s/echo.3/wrong/")).expect_code(1);
    let moved = TempDir::new().expect("a folder");
    std::fs::rename(folder.path(), moved.path()).expect("an empty folder can be replaced");
    let said = run_in(&moved, "replay out/maelstrom-echo-7").expect_code(1).stdout;
    assert!(said.contains("wrong") && said.contains("trace    the same"), "{said}");
    run_in(&moved, "check out/maelstrom-echo-7/history.edn").expect_code(1);
    let trace = std::fs::read_to_string(moved.path().join("out/maelstrom-echo-7/trace.jsonl"));
    assert!(trace.expect("a failure has a trace").contains("init_ok"));

    // In `quorate run`, a node that never gets ready has the code 4.
    let said =
        run_in(&moved, &format!("{TEST} --no-shrink --node-count 1 d")).expect_code(1).stdout;
    assert!(said.contains("has not printed and flushed a line of init_ok"), "{said}");
}

#[test]
fn bad_flags_are_refused_with_their_remedy() {
    let Some(folder) = folder() else { return };
    write(folder.path(), "text", "");
    for (flags, words) in [
        ("-w brodcast", "broadcast"),
        ("--bin missing", "missing"),
        ("--bin text", "chmod +x ./text"),
        ("--concurrency 2x", "2n for two at each node"),
        ("–-nemesis partition", "typographic dash"),
        ("--rate NaN", "give a number from 0"),
        ("--availability 2", "or total"),
        ("-w txn-rw-register --consistency-models causal,snapshot-isolation", "once for each"),
    ] {
        let run = run_in(&folder, &format!("{TEST} {flags}")).expect_code(2);
        assert!(run.stderr.contains(words), "{flags}: {run:#?}");
    }
}
