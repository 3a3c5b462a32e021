//! Tests `quorate run` on files as people save them, and on projects that they copy and move.
#![expect(clippy::disallowed_methods, reason = "the tests write and move projects")]

use std::fs;
use std::path::Path;
use std::process::Command;

use insta::assert_snapshot;
use quorate_testing::require;
use serde_json::Value;

use crate::common::{Run, finish, quorate, write};
use crate::run_programs::folder_with;
use crate::transcript::transcript;

/// A cluster that passes if `verdict.sh` succeeds with the argument `last`.
const CLUSTER: &str = r#"# Café
length = "50ms"
check = """
sh verdict.sh last
"""
[faults]
[nodes]
command = "pwd; echo up; exec sleep 1000"
ready = "up"
[clients]
count = 1
model = "register"
operations = ["read"]
command = '''while read line; do echo '{"type":"ok","result":{"value":null}}'; done'''
"#;
const ONE_SEED: &str = "run cluster.toml --from 1 --runs 1 --no-shrink";

fn replay_in(folder: &Path, args: &[&str], code: i32) -> Value {
    let mut command = quorate();
    command.current_dir(folder).args(["replay", "--format", "json"]).args(args);
    finish(&mut command, "").expect_code(code).json_lines().remove(0)
}

fn shell_in(folder: &Path, script: &str) -> Run {
    let mut command = Command::new("sh");
    command.args(["-c", &format!("quorate() {{ \"$0\" \"$@\"; }}; {script}")]);
    finish(command.arg(quorate().get_program()).current_dir(folder), "")
}

#[test]
fn each_form_of_a_cluster_file_gives_the_same_run() {
    let folder = require!(folder_with(CLUSTER));
    folder.write("verdict.sh", "[ \"$1\" = last ]\n");
    let hash =
        || replay_in(folder.path(), &["cluster.toml", "--seed", "1"], 0)["trace_hash"].take();
    let clean = hash();
    let windows = CLUSTER.replace('\n', "\r\n");
    let marked = format!("\u{feff}{windows}");
    let forms: [Vec<u8>; 4] = [
        windows.clone().into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into(),
        CLUSTER.replace('\n', "\r").into(),
    ];
    for form in forms {
        fs::write(folder.join("cluster.toml"), &form).expect("it is written");
        assert_eq!(hash(), clean, "{form:?}");
    }

    let in_windows_1252 = Vec::from_iter(windows.chars().map(|it| it as u8));
    fs::write(folder.join("cluster.toml"), in_windows_1252).expect("it is written");
    let refused = folder.run(ONE_SEED).expect_code(2);
    assert!(refused.stderr.contains("line 1 is not valid UTF-8; save it as UTF-8"), "{refused}");
}

#[test]
fn what_a_shell_would_misread_is_refused_with_its_cause() {
    let folder = require!(folder_with(CLUSTER));
    folder.write("verdict.sh", "true\r\n");
    assert_snapshot!(folder.run(ONE_SEED).expect_refusal(), @"
    $ quorate run cluster.toml --from 1 --runs 1 --no-shrink
    --- stderr
    error: cluster, seed 1: on n0, `sh` runs the script [FOLDER]/verdict.sh, which ends its lines with a carriage return (CRLF or CR)
      The last lines of n0:
      | /quorate/host/_/_/_/_/_/_
      | up
      The run is saved in out/cluster-1, its output in out/cluster-1/output.log
    help:  save it as UTF-8 without a byte-order mark, with Unix line endings (LF)
    --- exit code 2
    ");

    folder.write("cluster.toml", &CLUSTER.replace("sh last", "sh –last"));
    assert_snapshot!(folder.run(ONE_SEED).expect_refusal(), @r#"
    $ quorate run cluster.toml --from 1 --runs 1 --no-shrink
    --- stderr
    error: cluster.toml:3:9: this string has a typographic dash (U+2013), which a program treats as a letter
      3 | check = """
        |         ^
    help:  replace it by - or --; if it is meant, put it in straight quotes
    --- exit code 2
    "#);
}

#[test]
fn an_answer_that_cannot_be_judged_is_refused() {
    let folder = require!(folder_with(""));
    let results = [
        "{}",
        r#"{"succeeded":null}"#,
        r#"{"succeeded":"true"}"#,
        r#"{"succeeded":true,"succeeded":false}"#,
    ];
    let runs = results.map(|result| {
        let cluster = CLUSTER.replace("\"read\"", "\"read\", \"cas\"");
        let answer = format!(
            r#"case $line in *cas*) echo '{{"type":"ok","result":{result}}}'; continue; esac; echo"#
        );
        folder.write("cluster.toml", &cluster.replace("do echo", &format!("do {answer}")));
        folder.run(ONE_SEED).expect_refusal()
    });
    assert_snapshot!(transcript(runs));
}

#[test]
fn a_replay_that_diverges_says_that_another_release_has_recorded_it() {
    let folder = require!(folder_with(CLUSTER));
    folder.write("verdict.sh", "false\n");
    folder.run(ONE_SEED).expect_code(1);
    let repro = fs::read_to_string(folder.join("out/cluster-1/repro.toml")).expect("it is there");
    let old = repro.lines().map(|line| match line.split_once(" = ") {
        Some(("trace_hash", _)) => "trace_hash = '0123456789abcdef'",
        Some(("version", _)) => "version = '0.6.0'",
        _ => line,
    });
    let old = Vec::from_iter(old).join("\n");
    folder.write("out/cluster-1/old.toml", &old);
    let says_so = |name: &str| {
        let run = folder.run(&format!("replay out/cluster-1/{name}.toml")).expect_code(1);
        run.stderr.contains("quorate 0.6.0 has recorded this run")
    };
    assert_eq!([says_so("repro"), says_so("old")], [false, true]);
}

#[test]
fn a_repro_runs_the_programs_beside_it_whatever_its_folder_is_called() {
    let folder = require!(folder_with(""));
    let [first, copy, moved] = ["a", "a copy of it", "moved"].map(|it| folder.join(it));
    fs::create_dir(&first).expect("it is made");
    write(&first, "cluster.toml", CLUSTER);
    write(&first, "verdict.sh", "false\n");
    shell_in(&first, &format!("quorate {ONE_SEED}")).expect_code(1);
    shell_in(folder.path(), "cp -r a 'a copy of it'").expect_code(0);
    let repro = "out/cluster-1/repro.toml";
    assert_eq!(replay_in(&copy, &[repro], 1)["same_trace"], true);

    write(&copy, "verdict.sh", "true\n");
    let mended = replay_in(folder.path(), &[&format!("a copy of it/{repro}")], 0);
    assert!(mended["directory"].as_str().is_some_and(|it| it.ends_with("a copy of it")));
    replay_in(&copy, &[repro, "--directory", "../a"], 1);

    fs::rename(&first, &moved).expect("it is moved");
    assert_eq!(replay_in(&moved, &[repro], 1)["same_trace"], true);
}

#[test]
fn the_command_of_a_report_can_be_pasted_and_output_cannot_steer_the_terminal() {
    let folder = require!(folder_with(""));
    let name = "it's $(touch run) a store.toml";
    folder.write(name, CLUSTER);
    folder.write("verdict.sh", "printf 'no\\033]0;title\\007\\302\\233J\\n'; false\n");
    let mut command = quorate();
    command
        .current_dir(folder.path())
        .args(ONE_SEED.split(' ').map(|it| it.replace("cluster.toml", name)));
    let failed = finish(&mut command, "").expect_code(1);
    let said = failed.stdout + &failed.stderr;
    assert!(said.contains("title"), "{said}");
    assert!(!said.contains(|it: char| it.is_control() && it != '\n'), "{said:?}");

    let line = said.lines().find_map(|line| line.strip_prefix("replay ")).expect(&said);
    let again = shell_in(folder.path(), line).expect_code(1);
    assert!(again.stdout.contains("CheckFailed"), "{}", again.stdout);
    assert!(!folder.join("run").exists());
}
