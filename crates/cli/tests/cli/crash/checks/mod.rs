//! Tests what the default check reports and spares, and what `--check` is told.

use std::collections::BTreeMap;
use std::process::Command;

use quorate_testing::{NotRun, need_programs, require};
use serde::Deserialize;
use serde_json::json;

use super::fixture::{ATOMIC, IN_PLACE, UNJUDGED, crash, crash_command, project, results};
use crate::common::{Workdir, finish};

const PRELUDE: &str = "set -e; save() { cat > $1.tmp && sync $1.tmp && mv $1.tmp $1; }";
/// A version manager's wrapper of Python would take most of the time.
const SYSTEM_FIRST: &str = "PATH=/usr/bin:$PATH";

/// `cases.toml` explains the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    #[serde(default)]
    prepare: String,
    script: String,
    harms: Option<String>,
    quick: Option<String>,
}

fn cases() -> BTreeMap<String, Case> {
    toml::from_str(include_str!("cases.toml")).expect("the cases are valid")
}

fn prepared(prepare: &str, script: &str) -> Result<Workdir, NotRun> {
    let folder = project(&format!("{SYSTEM_FIRST}; {PRELUDE}\n{script}"))?;
    folder.write("stores.py", include_str!("stores.py"));
    finish(Command::new("sh").args(["-ec", prepare]).current_dir(folder.path()), "").expect_code(0);
    Ok(folder)
}

fn assert_verdict(name: &str, case: &Case, flags: &[&str]) -> Result<(), NotRun> {
    let folder = prepared(&case.prepare, &case.script)?;
    let lines = crash(&folder, &[&["--format", "json", UNJUDGED], flags].concat()).json_lines();
    let first = lines.first().unwrap_or_else(|| panic!("{name} cannot be swept"));
    match &case.harms {
        Some(file) => assert_eq!(first["report"]["files"][0]["path"], *file, "{name}: {first}"),
        None => assert_eq!(first["verdict"], "passed", "{name}: {first}"),
    }
    Ok(())
}

#[test]
fn the_default_check_tells_each_kind_of_harm_from_a_sound_twin() {
    require!(need_programs(&["gzip"]));
    for (name, case) in cases() {
        if let Some(faults) = &case.quick {
            require!(assert_verdict(&name, &case, &["--faults", faults]));
        }
    }
}

#[test]
#[ignore = "takes a minute; .ci/crash-checks runs it"]
fn each_case_gets_its_verdict_under_all_faults() {
    require!(need_programs(&["gzip", "python3", "sqlite3", "tar"]));
    for (name, case) in cases() {
        require!(assert_verdict(&name, &case, &[]));
    }
}

#[test]
#[ignore = "takes many seconds; .ci/crash-checks runs it"]
fn git_works_after_a_power_loss_only_if_it_syncs() {
    require!(need_programs(&["git"]));
    let git = "GIT_CONFIG_GLOBAL=/dev/null git -c user.name=a -c user.email=a@b.test";
    // `commit -a` renames an index that it has not synced, whatever the settings say.
    let prepare =
        format!("{git} init; {git} add data; {git} commit -m1; echo new > data; {git} add data");
    for (synced, exit_code) in [("none", 1), ("all", 0)] {
        let folder =
            require!(prepared(&prepare, &format!("{git} -c core.fsync={synced} commit -m2")));
        results(&folder, &["--faults", "power-loss", UNJUDGED], exit_code);
    }
}

#[test]
fn the_summary_names_what_a_second_run_has_repaired_and_what_is_not_judged() {
    let folder = require!(project("echo new > data; date +%N > fresh"));
    let summary = results(&folder, &["--faults", "kill"], 3).summary;
    assert_eq!(summary["repaired_files"], json!(["data"]));
    assert_eq!(summary["unjudged_files"], json!(["fresh"]));
}

#[test]
fn a_lock_that_expires_is_no_news_and_one_that_stays_is_named() {
    let expires = "test $(($(date +%s) - $(stat -c %Y busy))) -gt 30";
    for (if_held, locks) in [(expires, json!([])), ("false", json!(["busy"]))] {
        let script = format!("mkdir busy || {if_held}; echo new | save data; rmdir busy");
        let found = results(&require!(prepared("", &script)), &["--faults", "kill"], 0);
        assert_eq!(found.summary["stale_locks"], locks, "{found:?}");
    }
}

#[test]
fn a_process_id_is_a_lock_under_any_name_and_a_journal_is_none() {
    for (contents, exit_code) in [("$$", 0), ("put a long record", 1)] {
        let script = format!("test ! -e busy; echo {contents} > busy; echo more >> data; rm busy");
        let flags = ["--faults", "kill", "--interrupt-recovery", "--max-failures", "1", UNJUDGED];
        results(&require!(prepared("", &script)), &flags, exit_code);
    }
}

#[test]
fn a_file_that_the_second_run_puts_right_is_not_why_it_fails() {
    let script = "if test -e journal; then echo new > data; exit 1; fi
        echo put a long record > journal; echo new > data; rm journal";
    let found = results(&require!(project(script)), &["--faults", "kill"], 1);
    let blamed = Vec::from_iter(found.failures.iter().map(|it| &it["report"]["files"][0]["path"]));
    assert_eq!(blamed, ["journal"], "{found:?}");
}

#[test]
fn faults_that_leave_the_same_files_share_one_second_run_and_its_result() {
    let folder = require!(project(ATOMIC));
    let [alone, together] = ["kill", "kill,ctrl-c,io-error"].map(|faults| {
        let text = results(&folder, &["--faults", faults], 0).assurance("judged", "shown");
        text.split_once("worked again").map(|(_, states)| states.to_owned())
    });
    // The temporary file is empty or whole. The power loss after its failed sync empties it too.
    assert_eq!(alone.as_deref(), Some(" on 2 half-done states"));
    assert_eq!(together.as_deref(), Some(" on 3 half-done states"));

    folder.write(
        "save.sh",
        "set -e; test -d store || { mkdir store; mkdir store/keys; }; ls store/keys",
    );
    let found = results(&folder, &["--faults", "kill,io-error"], 1);
    assert_eq!(found.summary["extents"][0]["faults"], json!(["kill", "io-error"]));
}

#[test]
fn an_error_shares_the_second_run_of_a_ctrl_c_that_cleans_up_alike() {
    let script = "set -e; trap 'rm busy' EXIT; trap 'exit 1' INT
        for file in busy one two three; do true > $file; done";
    let folder = require!(project(script));
    let states = |flags: &[&str]| {
        let text = results(&folder, flags, 0).assurance("judged", "shown");
        let (_, rest) = text.split_once("worked again on ").expect("it has run again");
        rest.split(' ').next().and_then(|it| it.parse::<u64>().ok()).expect("it is a number")
    };
    // Only a command that has cleaned up leaves `one`, or `one` and `two`, without `busy`.
    let expected = states(&["--faults", "kill"]) + 2;
    assert_eq!(states(&["--faults", "kill,disk-full"]), expected);
    let faults = "kill,ctrl-c,disk-full";
    assert_eq!(states(&["--faults", faults]), expected);
    assert_eq!(states(&["--faults", faults, "--jobs", "3"]), expected);
    // The next run is the full disk at `two`, in a process that has seen no Ctrl-C.
    results(&folder, &["--faults", faults, "--runs", "8"], 3);
    assert_eq!(states(&["--faults", faults, "--resume"]), expected);
}

#[test]
fn an_ignored_error_on_a_name_or_a_mode_counts_if_the_user_has_named_the_path() {
    let sweep = |line: &str| {
        let folder = prepared("mkdir empty; ln -s data link", "rm data || true")?;
        Ok::<_, NotRun>(crash_command(&folder, &["--faults", "io-error"], &["sh", "-c", line]))
    };
    for (change, harm) in [
        ("rm data", "data behind"),
        ("rmdir ./empty/", "empty behind"),
        ("chmod +x data", "data with its old mode"),
        ("mkdir 'a b'", "a b missing"),
        ("ln -s data new", "new missing"),
        ("ln -sf empty link", "link unchanged"),
    ] {
        let run = require!(sweep(&format!("{change}; true"))).expect_code(1);
        assert!(run.stdout.contains(&format!("leaves {harm}, and the command exits")), "{run}");
        require!(sweep(&format!("{change} || {change}"))).expect_code(0);
    }
    // What the user has not named, and what has a fallback, is only unjudged.
    for (other, code) in
        [("mkdir a || mkdir b", 3), ("touch t && rm t; true", 0), (". ./save.sh", 3)]
    {
        require!(sweep(other)).expect_code(code);
    }
}

#[test]
fn a_power_loss_is_tried_even_where_a_kill_leaves_the_same_files() {
    let folder = require!(project("echo new > data && sync data"));
    let check = "test $QUORATE_FAULT != power-loss || test -s data";
    results(&folder, &["--faults", "kill,power-loss", "--check", check], 1);
}

#[test]
fn a_call_that_cannot_report_an_error_gets_none() {
    let folder = require!(project("echo new > t && sync && mv t data"));
    let grid = results(&folder, &["--faults", "io-error"], 0).summary["grid"].to_string();
    assert!(grid.contains("rename data") && !grid.contains("sync-all"), "{grid}");
}

#[test]
fn a_check_replaces_the_default() {
    let folder = require!(project("read -r old < spare; echo $old more > spare; echo new >> data"));
    folder.write("spare", "old\n");
    results(&folder, &["--faults", "kill"], 1);
    let found = results(&folder, &["--faults", "kill", "--check", "test -s data"], 3);
    assert_eq!(found.summary["unjudged_files"], json!(["spare"]));
}

#[test]
fn a_check_is_told_the_fault_the_status_and_the_output() {
    let script = r#"echo "it's {a} \$b" >&2; printf half; exec 2>&-; echo new > data || exit 7"#;
    let check = r#"test "$QUORATE_OUTPUT" = "$(cat printed)" &&
        case $QUORATE_FAULT:$QUORATE_STATUS in
            none:0 | kill:none | ctrl-c:130 | power-loss:none | power-loss:0 | disk-full:7 | io-error:7) ;;
            *) false ;;
        esac"#;
    let folder = require!(project(script));
    folder.write("printed", "it's {a} $b\nhalf");
    results(&folder, &["--check", check, UNJUDGED], 0);
}

#[test]
fn a_check_gets_the_last_whole_lines_of_a_long_output() {
    let folder = require!(project(r#"seq -f "'''%g" 10000 30000; echo new >> data"#));
    let check = r#"case $QUORATE_OUTPUT in "'''2"*30000) test -s data ;; *) false ;; esac"#;
    results(&folder, &["--faults", "kill", "--check", check], 0);
}

#[test]
fn a_promise_counts_even_without_a_newline() {
    let check = r#"test "$QUORATE_OUTPUT" != saved || grep -q more data"#;
    for (rest, exit_code) in [("printf saved; sync data", 1), ("sync data; printf saved", 0)] {
        let folder = require!(project(&format!("echo more >> data; {rest}")));
        results(&folder, &["--faults", "power-loss", "--check", check], exit_code);
    }
}

#[test]
fn a_file_named_like_a_cache_is_data_if_it_is_an_operand() {
    let folder = require!(project(r#"old=$(cat cache.txt); echo "$old more" > cache.txt"#));
    folder.write("cache.txt", "old");
    folder.run("crash --faults kill -- sh save.sh --cache cache.txt").expect_code(3);
    folder.run("crash --faults kill -- sh save.sh cache.txt").expect_code(1);
}

#[test]
fn a_check_that_hangs_fails() {
    let flags = ["--faults", "kill", "--timeout", "5s", "--check", "test -s data || sleep 1000"];
    results(&require!(project(IN_PLACE)), &flags, 1);
    results(&require!(project(ATOMIC)), &flags, 0);
}

#[test]
fn a_check_that_fails_without_a_fault_is_refused() {
    let run = crash(&require!(project(ATOMIC)), &["--check", "grep old data"]).expect_code(2);
    assert!(run.stderr.contains("without any fault, the check"), "{}", run.stderr);
}
