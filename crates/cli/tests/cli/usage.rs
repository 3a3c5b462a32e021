//! Tests the command line as a whole: help, usage errors, completions, colors, broken pipes.

use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use insta::assert_snapshot;

use crate::common::{Workdir, finish, quorate, run, write};
use crate::transcript::{refusals, transcript};

const COMMANDS: &[&str] = &[
    "test",
    "crash",
    "run",
    "maelstrom",
    "sim",
    "steer",
    "replay",
    "shrink",
    "pack",
    "model",
    "prove",
    "trace",
    "check",
    "record",
    "view",
    "verify",
    "convert",
    "generate",
    "serve",
    "restore",
    "migrate",
    "store",
    "wal",
    "doctor",
    "completions",
    "schema",
];

#[test]
fn help_has_the_common_commands_and_the_exit_codes() {
    assert_snapshot!("help", run(["--help"]).expect_code(0));
}

#[test]
fn short_help_has_the_common_flags_and_points_to_the_others() {
    let commands = ["test", "crash", "run", "sim", "replay"];
    assert_snapshot!(transcript(commands.map(|command| run([command, "-h"]).expect_code(0))));
}

#[test]
fn list_has_all_commands() {
    let help = run(["--list"]).expect_code(0);
    let listed: Vec<_> = help
        .stdout
        .lines()
        .skip_while(|line| *line != "Test a system:")
        .take_while(|line| *line != "Options:")
        .filter(|line| line.starts_with("  ") && !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .collect();
    assert_eq!(listed, COMMANDS, "{help}");
}

#[test]
fn every_command_has_help_with_examples() {
    for command in COMMANDS {
        let help = run([command, "--help"]).expect_code(0);
        assert!(help.stdout.contains("Examples:"), "{help}");
        assert_snapshot!(format!("help_of_{command}"), help);
    }
}

#[test]
fn the_reference_of_commands_is_current() {
    let page = run(["manual-markdown"]).expect_code(0).stdout;
    quorate_testing::assert_generated("docs/reference/commands.md", page);
}

#[test]
fn help_is_a_command_too() {
    let run = |args: &[&str]| run(args).expect_code(0).stdout;
    assert_eq!(run(&["help"]), run(&["--help"]));
    assert_eq!(run(&["help", "wal", "verify"]), run(&["wal", "verify", "--help"]));
}

#[test]
fn a_refused_number_is_answered_with_what_is_expected() {
    let commands = [
        "generate etcd --clients 0",
        "generate etcd --operations many",
        "model election --servers 300",
        "check --for 5 x.jsonl",
        "serve --quota-backend-bytes 2XB",
        "serve --max-answer-bytes 1",
    ];
    assert_snapshot!(refusals(&Workdir::new(), &commands));
}

#[test]
fn bad_usage_exits_with_2_and_says_nothing_on_standard_output() {
    assert_eq!(Workdir::new().run("").expect_refusal().stderr, run(["--help"]).stdout);
    let commands = [
        "chekc",
        "--frobnicate",
        "check",
        "check --frobnicate x.jsonl",
        "check --memory lots x.jsonl",
        "check --model queue x.jsonl",
        "check --input-format csv x.csv",
        "convert",
        "convert x.log y.log",
        "generate",
        "generate queue",
        "generate etcd --unknown 101%",
        "--format yaml model",
        "--color sometimes model",
        "model election --servers many",
        "model election --serve localhost:3000 --for 1s",
        "completions cmd.exe",
        "sim --seed 1 --runs 2",
        "sim --seed one",
        "sim --runs 0",
        "sim --shard 5/4",
        "sim --for 8",
        "sim --resume out --runs 2",
        "sim --merge",
        "sim --merge one --jobs 2",
        "replay",
        "shrink",
        "wal",
        "wal verify",
        "wal repair x",
        "serve --snapshot-count 0",
        "serve --listen-client-urls 127.0.0.1:2379",
        "serve --initial-cluster http://127.0.0.1:2380",
    ];
    assert_snapshot!(refusals(&Workdir::new(), &commands));
}

#[test]
fn completions_name_the_commands_in_every_shell() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = run(["completions", shell]).expect_code(0).stdout;
        for command in COMMANDS {
            assert!(script.contains(command), "{shell} does not complete {command}");
        }
    }
}

#[test]
fn output_that_is_no_terminal_has_colors_only_when_asked_for() {
    let colored = |args: &[&str]| run(args).expect_code(0).stdout.contains('\x1b');
    assert!(!colored(&["model"]));
    assert!(!colored(&["--help"]));
    assert!(!colored(&["model", "--color", "never"]));
    assert!(colored(&["model", "--color", "always"]));
    assert!(colored(&["--color=always", "--help"]));
    let asked = finish(quorate().args(["model", "--color", "always"]).env("NO_COLOR", "1"), "");
    assert!(asked.stdout.contains('\x1b'), "what is asked for on the command line counts more");
}

#[test]
fn a_reader_that_goes_away_is_no_error() {
    let dir = tempfile::tempdir().expect("there is room for a folder");
    let header = r#"{"format":"quorate-history","version":1,"model":"kv","source":{}}"#;
    let asked = r#"{"time":1,"client":1,"id":1,"type":"invoke","op":{"f":"get","key":"k"}}"#;
    let answer = r#"{"time":2,"client":1,"id":1,"type":"ok","result":{"value":""}}"#;
    let file = write(dir.path(), "short.jsonl", &format!("{header}\n{asked}\n{answer}\n"));
    // This many lines do not fit into a pipe, so the command meets the closed end before it is
    // done.
    let mut child = quorate()
        .args(["check", "--format", "json"])
        .args(std::iter::repeat_n(&file, 3_000))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary starts");
    let mut reader = BufReader::new(child.stdout.take().expect("it was piped"));
    let mut line = String::new();
    reader.read_line(&mut line).expect("there is a first line");
    assert!(line.contains("\"valid\""), "{line}");
    drop(reader);
    let mut stderr = String::new();
    child.stderr.take().expect("it was piped").read_to_string(&mut stderr).expect("it is UTF-8");
    let status = child.wait().expect("the binary ends");
    assert_eq!((status.code(), stderr.as_str()), (Some(0), ""));
}
