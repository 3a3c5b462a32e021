//! Tests what a sweep shows for its pass: its work, what it has not judged, and the control.

use quorate_testing::{need_programs, require};
use serde_json::json;

use super::fixture::{ATOMIC, IN_PLACE, crash, project, results};

#[test]
fn a_plain_pass_states_its_assurance_in_each_report() {
    let folder = require!(project(ATOMIC));
    let flags = ["--faults", "kill", "--check", "test -s data", "--junit", "r.xml"];
    let run = crash(&folder, &flags).expect_code(0);
    insta::assert_snapshot!(run.stdout.split_once('\n').unwrap().1, @r"
    work     faults that had an effect: kill 5
    judged   your check passed in 5 runs
    control  your check notices when the command's files are emptied
    page     out/sweep.html
    passed: no failure, 5 of 5 points tried
    ");
    assert!(folder.read("r.xml").contains("name=\"control\"/>"));
    let page = folder.read("out/sweep.html");
    assert!(page.contains("<th>control</th><td>your check notices"), "{page}");
    folder.run("view out --out out/again.html").expect_code(0);
    assert_eq!(folder.read("out/again.html"), page);
}

#[test]
fn a_fault_that_the_command_does_not_notice_is_not_listed_as_injected() {
    let folder = require!(project(&format!("trap '' INT; {ATOMIC}")));
    let found = results(&folder, &["--faults", "kill,ctrl-c"], 0);
    assert_eq!(found.summary["injected"], json!({ "kill": 5 }));
    let found = results(&folder, &["--faults", "ctrl-c"], 3);
    assert!(found.assurance("work", "missing").contains("no fault had any effect"), "{found:?}");
}

#[test]
fn a_command_with_nothing_to_do_gets_no_plain_pass() {
    for (script, code, standing, words) in [
        (": > t; rm t", 0, "caveat", "as they were"),
        ("echo ran >> app.log", 3, "missing", "named like logs"),
    ] {
        let found = results(&require!(project(script)), &["--faults", "kill"], code);
        assert!(found.assurance("work", standing).contains(words), "{found:?}");
    }
}

#[test]
fn an_unjudged_run_is_counted_and_gets_no_tick() {
    let folder = require!(project("echo a >> data; echo b >> data"));
    let run = crash(&folder, &["--faults", "kill"]).expect_code(3);
    assert!(run.stdout.contains("--known-failure unjudged:data"), "{run}");
    crash(&folder, &["--faults", "kill", "--known-failure", "unjudged:other"]).expect_code(3);
    let flags = ["--faults", "kill", "--known-failure", "unjudged:data", "--junit", "r.xml"];
    let run = crash(&folder, &flags).expect_code(0);
    for part in ["warning: 1 run unjudged", "harms data", "\npassed (with 1 warning): no failure"] {
        assert!(run.stdout.contains(part), "{part}\n{run}");
    }
    let page = folder.read("out/sweep.html");
    assert_eq!(page.matches("<a class=\"run passed\"").count(), 1, "{page}");
    assert_eq!(page.matches("<a class=\"run unjudged\"").count(), 1, "{page}");
    assert!(folder.read("r.xml").contains("some of its runs could not be judged"));
}

#[test]
fn dropped_input_and_killed_daemons_are_named() {
    for (start, code, standing, words) in [
        ("cat", 3, "missing", "standard input"),
        ("sleep 9 &\n:", 0, "caveat", "not tested: sleep"),
    ] {
        let folder = require!(project(&format!("{start}; {ATOMIC}")));
        let found = results(&folder, &["--faults", "kill"], code);
        assert!(found.assurance("judged", standing).contains(words), "{found:?}");
    }
}

#[test]
fn a_command_that_writes_only_through_a_mapping_is_swept_and_told_what_was_left_out() {
    require!(need_programs(&["/usr/bin/python3"]));
    let store = "import mmap, os; mmap.mmap(os.open('data', os.O_RDWR), 0)[:3] = b'new'";
    let folder = require!(project(&format!("exec /usr/bin/python3 -IS -c \"{store}\"")));
    let found = results(&folder, &["--faults", "power-loss"], 0);
    assert!(found.assurance("judged", "caveat").contains("mapping to data"), "{found:?}");
    let durable = "test $QUORATE_STATUS != 0 || grep -q new data";
    results(&folder, &["--faults", "power-loss", "--check", durable], 1);
}

#[test]
fn a_mapped_lock_file_gets_no_warning() {
    require!(need_programs(&["/usr/bin/python3"]));
    let store = "import mmap, os; mmap.mmap(os.open('db.lock', os.O_RDWR), 0)[:3] = b'new'";
    let folder = require!(project(&format!("/usr/bin/python3 -IS -c \"{store}\"; {ATOMIC}")));
    folder.write("db.lock", "old");
    let run = crash(&folder, &["--faults", "kill", "--check", "test -s data"]).expect_code(0);
    assert!(!run.stdout.contains("mapping"), "{run}");
}

#[test]
fn a_check_or_a_reader_that_cannot_fail_leaves_the_sweep_undecided() {
    let folder = require!(project(IN_PLACE));
    for (flag, line) in [
        ("--check", "grep -q . data | cat"),
        ("--check", "test -s save.sh"),
        // No kill lets the command exit with 0.
        ("--check", "test $QUORATE_STATUS != 0 || test -s data"),
        ("--read", "echo data"),
    ] {
        let found = results(&folder, &["--faults", "kill", flag, line], 3);
        assert!(found.assurance("control", "missing").contains("noticed nothing"), "{found:?}");
        assert_eq!(found.summary["verdict"], "undecided");
        assert!(found.runs().all(|run| run["result"] != "passed"), "{found:?}");
    }
}

#[test]
fn a_check_may_accept_the_old_state_a_missing_file_or_an_empty_one() {
    let folder = require!(project("echo key > t && sync t && mv t fresh && mkdir a && mkdir b"));
    for (check, destruction) in [
        ("test ! -e fresh || grep -q key fresh", "emptied"),
        ("test ! -s fresh || grep -q key fresh", "garbled"),
        ("test ! -d a || test -e fresh", "missing"),
    ] {
        let found = results(&folder, &["--faults", "kill", "--check", check], 0);
        assert!(found.assurance("control", "shown").contains(destruction), "{found:?}");
    }
}

#[test]
fn a_check_that_accepts_empty_files_decides_nothing_once_a_fault_empties_one() {
    let flags = ["--faults", "kill", "--check", "test -e data"];
    let found = results(&require!(project(ATOMIC)), &flags, 0);
    assert!(found.assurance("control", "caveat").contains("not when they are empty"), "{found:?}");
    let found = results(&require!(project(IN_PLACE)), &flags, 3);
    assert!(found.assurance("control", "missing").contains("leaves data empty"), "{found:?}");
}

#[test]
fn a_check_that_prints_only_after_a_fault_gets_a_warning() {
    let folder = require!(project("echo a >> data; echo b >> data"));
    let warnings = |remark: &str| {
        let check = format!("{remark}; test -s data");
        results(&folder, &["--faults", "kill", "--check", &check], 0).assurance("judged", "caveat")
    };
    assert!(warnings("tail -n 1 data | grep -x a").contains("has passed but printed"));
    assert!(!warnings("cat data").contains("has passed but printed"));
}

#[test]
fn whole_files_that_may_not_fit_each_other_are_unjudged() {
    for (number, is_judged) in [("7", true), ("$(($(cat $it) + 1))", false)] {
        let save = format!("for it in left right; do echo {number} >new; mv new $it; done");
        let folder = require!(project(&save));
        folder.write("left", "1\n");
        folder.write("right", "5\n");
        let found = results(&folder, &["--faults", "kill"], if is_judged { 0 } else { 3 });
        let warnings = found.assurance("judged", "missing");
        assert_eq!(!warnings.contains("harms right"), is_judged, "{warnings}");
    }
}

#[test]
fn a_save_by_way_of_the_temporary_folder_is_also_swept_with_that_on_another_disk() {
    let save = "{ cat data; echo more; } > /tmp/new$$; sync /tmp/new$$";
    let folder = require!(project(&format!("set -e; {save}; mv /tmp/new$$ data")));
    let run = crash(&folder, &["--faults", "kill"]).expect_code(1);
    assert!(run.stdout.contains("In this run /tmp is on another disk"), "{run}");

    let folder = require!(project(&format!(
        "set -e; {save}; ln -f /tmp/new$$ new; mv new data; rm /tmp/new$$"
    )));
    let run = crash(&folder, &["--faults", "kill"]).expect_code(0);
    assert!(run.stdout.contains("the command fails where /tmp is on another disk"), "{run}");
}

#[test]
fn half_of_a_new_file_is_no_doubt_while_the_old_ones_are_whole() {
    let script = "set -eC; { cat data; date +%N; } > copy; sync copy .; rm data";
    results(&require!(project(script)), &["--faults", "kill"], 0);
}
