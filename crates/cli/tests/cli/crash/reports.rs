//! Tests that a report names the right file, mistake and line, and each mistake once.

use std::process::Command;

use quorate_testing::{need_programs, require};
use serde_json::{Value, json};

use super::fixture::{ATOMIC, IN_PLACE, UNJUDGED, crash, crash_command, project, results};
use crate::common::{Workdir, finish};

/// It passes if a command that has succeeded has left `new` in the file `data`.
const DURABLE: &str = r#"test "$QUORATE_STATUS" != 0 || grep -q new data"#;

fn reports(folder: &Workdir, flags: &[&str]) -> Vec<Value> {
    results(folder, flags, 1).failures.iter().map(|it| it["report"].clone()).collect()
}

fn names(folder: &Workdir, flags: &[&str]) -> Vec<Value> {
    reports(folder, flags).iter().map(|it| it["known_failure"].clone()).collect()
}

#[test]
fn each_usual_mistake_is_named_and_its_safe_sequence_passes() {
    let old_or_new = "grep -qx -e old -e new data";
    let key_is_whole = "test ! -e key || test -s key";
    let safe_key = "echo k > tmp && sync tmp && mv tmp key";
    let copy = "cat data > copy && rm data";
    let safe_copy = "cat data > copy && sync copy . && rm data";
    for (name, faults, check, faulty, sound) in [
        ("truncate-in-place:sh", "kill,power-loss", old_or_new, IN_PLACE, ATOMIC),
        ("overwrite-in-place:sh", "kill", old_or_new, "{ printf n; echo ew; } 1<> data", ATOMIC),
        (
            "overwrite-in-place:sh",
            "kill",
            "test $(wc -l < data) = 1 || grep -q new data",
            "echo 2 >> data; echo new 1<> data",
            ATOMIC,
        ),
        ("truncate-in-place:sh", "kill", old_or_new, "ln data a; echo new > data; rm a", ATOMIC),
        ("create-in-place:sh", "kill", key_is_whole, "echo k > key", safe_key),
        ("rename-before-sync:mv", "power-loss", key_is_whole, "echo k > tmp; mv tmp key", safe_key),
        ("rename-before-sync:ln", "power-loss", key_is_whole, "echo k > tmp; ln tmp key", safe_key),
        ("remove-too-early:rm", "kill", old_or_new, "rm data; echo new > data", ATOMIC),
        ("remove-too-early:rm", "power-loss", "grep -qs old data copy", copy, safe_copy),
        (
            "no-file-sync:sh",
            "power-loss",
            DURABLE,
            "echo new >> data",
            "echo new >> data; sync data",
        ),
        ("no-folder-sync:mv", "power-loss", DURABLE, "echo new > t; sync t; mv t data", ATOMIC),
        ("ignored-error", "io-error", old_or_new, "echo new > t; mv t data", ATOMIC),
    ] {
        let flags = ["--faults", faults, "--check", check];
        assert_eq!(names(&require!(project(faulty)), &flags), [name], "{faulty}");
        results(&require!(project(sound)), &flags, 0);
    }
}

#[test]
fn one_mistake_in_many_files_under_all_faults_is_one_failure() {
    let script = r#"set -e; for f in *.txt; do read -r old < $f; echo "$old!" > $f; done"#;
    let folder = require!(project(script));
    for name in ["one", "two", "three"] {
        folder.write(&format!("{name}.txt"), &format!("the text of {name}\n"));
    }
    let found = results(&folder, &[], 1);
    assert_eq!(found.failures.len(), 1, "{found:?}");
    let files = &found.summary["extents"][0]["files"];
    assert_eq!(*files, json!(["one.txt", "three.txt", "two.txt"]));

    results(&folder, &["--faults", "kill", "--known-failure", "truncate-in-place:sh", UNJUDGED], 0);
    let flags = ["--faults", "kill", "--known-failure", "truncate-in-place:sh:one.txt"];
    assert_eq!(reports(&folder, &flags)[0]["files"][0]["path"], "three.txt");
}

#[test]
fn a_file_that_is_set_aside_hides_none_that_is_lost_with_it() {
    let script = r#"a=$(cat data); b=$(cat other); exec 3> data 4> other
        echo "$b x" >&4; echo "$a x" >&3"#;
    let folder = require!(project(script));
    folder.write("other", "pears\n");
    let flags = ["--faults", "kill", "--known-failure", "truncate-in-place:sh:data"];
    assert_eq!(reports(&folder, &flags)[0]["files"][0]["path"], "other");
    results(&folder, &["--faults", "kill", "--known-failure", "truncate-in-place:sh"], 0);
}

#[test]
fn a_call_that_begins_again_after_ctrl_c_is_shown_once() {
    let folder = require!(project("trap 'exit 1' INT; exec > key; echo k"));
    let found = reports(&folder, &["--faults", "ctrl-c", "--check", "test ! -e key -o -s key"]);
    assert_eq!(found[0]["mistake"], "create-in-place");
    assert_eq!(found[0]["window"].as_array().unwrap().len(), 1, "{found:?}");
}

#[test]
fn the_creation_of_a_file_is_blamed_only_until_it_has_synced_contents() {
    let flags = ["--faults", "kill", "--check", "! grep -qsx begun log"];
    for (creation, name) in [
        ("echo header > log", "create-in-place:sh"),
        (": > log; sync log", "create-in-place:sh"),
        ("echo header > log; sync log", "unexplained"),
        ("echo header > tmp; sync; mv tmp log", "unexplained"),
    ] {
        let script = format!("{creation}; printf begun >> log; echo ' and done' >> log");
        assert_eq!(names(&require!(project(&script)), &flags), [name], "{creation}");
    }
}

#[test]
fn a_failed_sync_does_not_blame_the_creation_of_a_log() {
    let script = "printf a > log; sync log || { printf b >> log; exit 1; }; printf c >> log";
    let flags = ["--faults", "io_error", "--check", "! grep -qs ab log"];
    assert_eq!(names(&require!(project(script)), &flags), ["unexplained"]);
}

#[test]
fn two_mistakes_are_two_failures() {
    let folder = require!(project("echo new > data; echo k > key"));
    let flags = ["--faults", "kill", "--check", "test -s data && test ! -e key -o -s key"];
    assert_eq!(names(&folder, &flags), ["truncate-in-place:sh", "create-in-place:sh"]);
}

#[test]
fn a_damaged_file_that_the_check_never_looks_at_is_not_blamed() {
    let folder = require!(project("exec > data; mkdir a; mkdir b; echo done"));
    let found = reports(&folder, &["--faults", "kill", "--check", "test ! -d a || test -d b"]);
    assert_eq!(found[0]["known_failure"], "unexplained");
    assert_eq!(found[0]["files"], json!([]));
}

#[test]
fn no_mistake_is_named_if_either_of_two_may_have_failed_the_check() {
    let folder = require!(project("exec 3> data 4> key; echo new >&3; echo k >&4"));
    let found = reports(&folder, &["--faults", "kill", "--check", "test ! -e key || test -s data"]);
    assert_eq!(found[0]["mistake"], Value::Null);
    assert_eq!(found[0]["suspects"], json!(["data", "key"]));
}

#[test]
fn a_replay_and_the_page_have_the_report_and_no_word_of_clusters() {
    let folder = require!(project("cat data > copy && rm data"));
    folder.write("data", "<b>\u{1b}[2J my only copy\n");
    let sweep = crash(&folder, &["--faults", "power-loss", "--out", "out"]).expect_code(1);
    let (report, rest) = sweep.stdout.split_once("\nreplay   quorate ").unwrap();
    insta::assert_snapshot!(report);

    let command = rest.lines().next().unwrap();
    let replay = folder.run(command).expect_code(1);
    assert!(replay.stdout.contains(report.split_once("\n\n").unwrap().1), "{}", replay.stdout);
    let page = folder.read(&command.replace("replay ", "").replace("repro.toml", "index.html"));
    assert!(page.contains("LOST") && page.contains("&lt;b&gt;"), "{page}");
    for text in [report, &sweep.stderr, &replay.stdout, &replay.stderr, &page] {
        for word in ["node", "client", "seed", "shrink", "scenario", "schedule"] {
            assert!(!text.contains(word), "{word} in {text}");
        }
    }
}

/// Each program truncates `data` in line 2 of `file`, and writes it in line 3.
#[track_caller]
fn assert_lines(folder: &Workdir, command: &[&str], file: &str) {
    let flags = ["--format", "json", "--faults", "kill", "--check", "test -s data"];
    let lines = crash_command(folder, &flags, command).expect_code(1).json_lines();
    for (entry, line) in [(0, 2), (1, 3)] {
        let source = &lines[0]["report"]["window"][entry]["source"];
        assert!(source["file"] == file && source["line"] == line, "{}", lines[0]);
    }
}

fn build(folder: &Workdir, program: &str, arguments: &[&str]) {
    finish(Command::new(program).args(arguments).current_dir(folder.path()), "").expect_code(0);
}

#[test]
fn operations_have_their_lines_in_c() {
    require!(need_programs(&["cc"]));
    let folder = require!(project(""));
    let source = r#"#include <stdio.h>
        int main(void) { FILE *file = fopen("data", "w");
            fputs("new", file); fclose(file);
        }"#;
    folder.write("save.c", source);
    build(&folder, "cc", &["-g", "-o", "save", "save.c"]);
    assert_lines(&folder, &["./save"], "save.c");
}

#[test]
fn operations_have_the_lines_of_their_own_thread_in_python() {
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = require!(project(""));
    let source = "def save() -> None:\n  file = open('data', 'wb', 0)\n  file.write(b'new')\n\
        import threading\nthread = threading.Thread(target=save)\nthread.start()\nthread.join()\n";
    folder.write("save.py", source);
    assert_lines(&folder, &["/usr/bin/python3", "save.py"], "save.py");
}

#[test]
#[ignore = "it builds and runs programs in Go and Java"]
fn operations_have_their_lines_in_go_and_java() {
    require!(need_programs(&["go", "javac", "java"]));
    let folder = require!(project(""));
    let go = r#"package main; import "os"
        func main() { file, _ := os.Create("data")
            file.WriteString("new")
        }"#;
    folder.write("save.go", go);
    build(&folder, "go", &["build", "save.go"]);
    assert_lines(&folder, &["./save"], "save.go");
    let java = r#"class Save { public static void main(String[] words) throws Exception {
            var file = new java.io.FileOutputStream("data");
            file.write(1);
        } }"#;
    folder.write("Save.java", java);
    build(&folder, "javac", &["Save.java"]);
    assert_lines(&folder, &["java", "Save"], "Save.java");
}

#[test]
fn a_large_file_has_its_whole_size() {
    let folder = require!(project(": > data; truncate -s 65M data"));
    let found = reports(&folder, &["--faults", "kill", "--check", "test -s data"]);
    assert_eq!(found[0]["files"][0]["expected"]["bytes"], 65 << 20);
}

#[test]
fn data_that_moves_is_lost_by_whoever_destroys_its_last_copy() {
    for (script, name) in [
        ("mv data g && sync && sort -o g g", "truncate-in-place:sort"),
        ("cat data > g && rm data && sort -o g g", "truncate-in-place:sort"),
        (r#"x=$(cat data); : > data; echo "$x" >> g"#, "remove-too-early:sh"),
    ] {
        let found = reports(&require!(project(script)), &["--faults", "kill"]);
        assert_eq!(found[0]["known_failure"], name, "{script}");
        assert_eq!(found[0]["headline"], "a kill leaves the data in neither data nor g");
    }
    let folder = require!(project("mv data g && sort -o g g"));
    let flags = ["--faults", "kill", "--check", "grep -qs old data g"];
    assert_eq!(names(&folder, &flags), ["truncate-in-place:sort"]);
}

#[test]
fn an_interrupted_recovery_is_blamed_for_removing_its_journal() {
    let folder = require!(project("cp data t && mv t j && sort -o data data && rm j"));
    let check = "test -e j && { read x < j; rm j; echo $x > data; }; test -s data";
    let run = crash(&folder, &["--interrupt-recovery", "--faults", "kill", "--check", check]);
    for part in
        ["remove j", "the check is killed", "remove-journal-too-early:rm", "failed: 1 failure"]
    {
        assert!(run.stdout.contains(part), "{part}\n{run}");
    }
}

#[test]
fn only_a_check_that_rejects_the_old_state_is_told_so() {
    let folder = require!(project("mkdir a; mkdir b"));
    for (check, has_hint) in [("test -d b", true), ("test ! -d a || test -d b", false)] {
        let run = crash(&folder, &["--faults", "kill", "--check", check]).expect_code(1);
        assert_eq!(run.stdout.contains("accept the old state"), has_hint, "{run}");
    }
}
