//! Tests that a sweep lists the ways in which a fault can turn out, and draws none.

use quorate_testing::require;
use serde_json::json;

use super::fixture::{crash, project, results};

/// One write of five pages into a new file.
const LARGE_WRITE: &str = "dd if=source of=copy bs=20480 status=none";

#[test]
fn a_full_disk_has_no_block_or_some_and_then_none() {
    let folder = require!(project(LARGE_WRITE));
    folder.write("source", &"x".repeat(20_480));
    // Only the undisturbed command may store it all.
    let check = "test $QUORATE_FAULT = none || test ! -e copy";
    let lines = crash(&folder, &["--faults", "disk-full", "--check", check, "--format", "json"]);
    assert_eq!(lines.expect_code(1).json_lines()[0]["report"]["files"][0]["found"]["bytes"], 0);
    let check = "test $QUORATE_FAULT = none || test ! -s copy";
    let found = results(&folder, &["--faults", "disk-full", "--check", check], 1);
    assert_eq!(found.failures[0]["report"]["files"][0]["found"]["bytes"], 8192);
    let runs = Vec::from_iter(found.runs().map(|run| json!([run["variant"], run["result"]])));
    assert_eq!(json!(runs), json!([[null, "passed"], [null, "passed"], ["halfway", "failed"]]));
}

#[test]
fn a_full_disk_still_fills_the_last_block_of_a_file() {
    let folder = require!(project("dd if=source bs=20480 status=none >> data"));
    folder.write("source", &"x".repeat(20_480));
    let check = "test $QUORATE_FAULT = none || test $(wc -c < data) = 4";
    let found = results(&folder, &["--faults", "disk-full", "--check", check], 1);
    assert_eq!(found.failures[0]["report"]["files"][0]["found"]["bytes"], 4096);
}

#[test]
fn a_kill_can_stop_a_large_write_halfway() {
    let folder = require!(project(LARGE_WRITE));
    folder.write("source", &"x".repeat(20_480));
    let flags = ["--faults", "kill", "--check", "test ! -s copy || cmp source copy"];
    let run = crash(&folder, &flags).expect_code(1);
    let part = "write 20,480 bytes to copy  cut short\n        ---- the command is killed ----";
    assert!(run.stdout.contains(part) && run.stdout.contains("8,192 bytes"), "{run}");
    let replay = folder.run("replay out/sh-3");
    assert!(replay.stdout.contains("trace    the same"), "{replay}");
}

#[test]
fn a_power_loss_shows_that_a_repeated_sync_has_written_nothing() {
    let flags =
        ["--faults", "io-error", "--check", "test $QUORATE_STATUS != 0 || grep -q new data"];
    let folder = require!(project("echo new 1<> data || exit; sync data || sync data"));
    let found = results(&folder, &flags, 1);
    assert_eq!(found.failures[0]["report"]["variant"], "then-power-loss");
    assert_eq!(found.failures[0]["report"]["mistake"], "ignored-error");
    folder.write("save.sh", "put() { echo new 1<> data && sync data; }; put || put");
    results(&folder, &flags, 0);
}

#[test]
fn a_short_append_is_torn_unless_no_page_can_end_within_it() {
    for (width, code) in [(23, 1), (31, 0)] {
        let folder = require!(project(&format!("printf '%0{width}d\\n' 1 >> data")));
        folder.write("data", &format!("{}\n", "0".repeat(width)));
        let check = format!("test -s data && test $(($(wc -c < data) % {})) = 0", width + 1);
        results(&folder, &["--faults", "kill", "--check", &check], code);
    }
}

#[test]
fn a_power_loss_takes_a_page_from_the_middle_of_a_write() {
    let folder = require!(project("dd if=source of=data bs=20480 conv=notrunc,fsync status=none"));
    folder.write("data", &"o".repeat(20_480));
    folder.write("source", &"x".repeat(20_480));
    // It takes the write for whole if both of its ends are there.
    let check =
        "test -s data && { test $(head -c1 data)$(tail -c1 data) != xx || cmp data source; }";
    results(&folder, &["--faults", "power-loss", "--check", check], 1);
}

#[test]
fn a_read_fails_if_the_user_judges() {
    for (after_error, code) in [("true", 1), ("exit 1", 0)] {
        let script = format!(
            "old=$(cat <> data) || {after_error}; echo $old new > t && sync t && mv t data"
        );
        let flags = ["--faults", "io-error", "--check", "grep -q old data"];
        let found = results(&require!(project(&script)), &flags, code);
        assert_eq!(found.summary["grid"][0]["point"], "read data");
        assert_eq!(found.summary["grid"][0]["runs"][0]["result"] == "failed", code == 1);
    }
}

#[test]
fn what_is_built_on_bytes_that_only_the_cache_has_gets_a_name_of_its_own() {
    let next_page = "dd if=source of=data bs=4096 seek=1 conv=notrunc,fsync status=none";
    for (sequel, name) in [(next_page, "trust-in-cache"), ("true", "ignored-error")] {
        let save = "dd if=source of=data conv=notrunc,fsync status=none";
        let folder =
            require!(project(&format!("{save}; cmp -s source data && {sequel} && echo saved")));
        folder.write("source", "new\n");
        let check =
            r#"test "${QUORATE_OUTPUT#*saved}" = "$QUORATE_OUTPUT" || test $(head -c3 data) = new"#;
        let found = results(&folder, &["--faults", "io-error", "--check", check], 1);
        assert_eq!(found.failures[0]["report"]["known_failure"], name);
    }
}

#[test]
fn the_points_can_begin_after_the_first_output() {
    let folder =
        require!(project("old=$(cat data); echo $old new > data; echo ready; echo 1 > other"));
    results(&folder, &["--faults", "kill"], 1);
    let found = results(&folder, &["--faults", "kill", "--after-output"], 0);
    assert_eq!(found.summary["grid"][0]["point"], "create other");
    results(&require!(project("echo new > data")), &["--after-output"], 3);
}
