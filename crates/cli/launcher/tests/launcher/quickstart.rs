//! The program that `cargo run` starts: it takes a failure of the store from its seed to its history
//! by itself, and has cargo build the whole program for the other commands.
#![expect(clippy::disallowed_methods, reason = "it runs a program, and reads its files")]

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_sim::schedule::Mistake;
use quorate_testing::repository;
use tempfile::TempDir;

/// Runs a line of the shell in which `$Q` is the program, and returns all that it printed. There is
/// no cargo, so the program cannot build anything.
#[track_caller]
fn run(folder: impl AsRef<Path>, line: &str, exit_code: i32) -> String {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{} 2>&1", line.replace("$Q", "\"$Q\""))]).current_dir(&folder);
    shell.env("Q", env!("CARGO_BIN_EXE_quorate-quickstart")).env("CARGO", "no-such-cargo");
    let output = shell.output().expect("the shell starts");
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(exit_code), "{line}\n{said}");
    said
}

/// What a report has after one of its labels.
#[track_caller]
fn labelled<'a>(report: &'a str, label: &str) -> &'a str {
    let found = report.lines().find_map(|line| line.strip_prefix(&format!("{label:<9}")));
    found.unwrap_or_else(|| panic!("no {label} in {report}"))
}

#[test]
fn each_mistake_is_found_and_the_printed_command_replays_it() {
    for mistake in Mistake::ALL {
        let folder = TempDir::new().unwrap();
        let scenario = match mistake {
            Mistake::TrustedClock => "clock-skew",
            Mistake::JointOnlyNew | Mistake::EarlyChange => "membership-churn",
            Mistake::OldTermCommit => "endings",
            _ => "lease-reads",
        };
        let report =
            run(&folder, &format!("$Q sim {scenario} --mistake {mistake} --from 1 --no-shrink"), 1);
        let replay = run(&folder, labelled(&report, "replay"), 1);
        assert!(labelled(&replay, "trace").starts_with("the same"), "{replay}");

        let repro = labelled(&report, "repro");
        let seed = repro.trim_end_matches("/repro.toml").rsplit('-').next().unwrap();
        run(&folder, &format!("$Q replay {scenario} --seed {seed} --mistake {mistake}"), 1);
        run(&folder, &format!("$Q replay {scenario} --seed {seed}"), 0);
    }
}

#[test]
fn it_shrinks_draws_and_checks_a_failure_by_itself() {
    let folder = TempDir::new().unwrap();
    let report = run(&folder, "$Q sim lease-reads --mistake stale-read --from 1 --no-shrink", 1);
    let shrunk = run(&folder, &format!("$Q shrink {} --runs 10", labelled(&report, "repro")), 1);
    let history = labelled(&shrunk, "history");
    assert!(run(&folder, &format!("$Q --color never check {history}"), 1).contains("invalid"));
    run(&folder, &format!("$Q view {history}"), 0);
    assert!(folder.path().join("page.html").is_file());
}

#[test]
fn it_searches_a_model_by_itself() {
    assert!(run(TempDir::new().unwrap(), "$Q model election", 0).contains("sound"));
}

#[test]
fn under_cargo_run_it_suggests_cargo_run() {
    // Cargo gives a test the same environment.
    let refusal = run(repository(), "$Q replay 42", 2);
    assert!(refusal.contains(": cargo run --"), "{refusal}");
    assert!(refusal.contains(" -- replay SCENARIO --seed 42"), "{refusal}");
}

#[test]
fn help_and_typing_errors_start_no_build() {
    let folder = TempDir::new().unwrap();
    assert!(run(&folder, "$Q --help", 0).contains("serve"));
    assert!(run(&folder, "$Q smi", 2).contains("Usage: quorate"));
    assert!(run(&folder, "$Q sim --sedes 1", 2).contains("Usage: quorate sim"));
    assert!(run(&folder, "$Q sim --mistake stale", 2).contains("stale-read"));
    assert!(!run(&folder, "$Q replay missing.tar.gz", 2).contains("cargo install"));
}

#[test]
fn other_commands_and_runs_of_programs_need_the_whole_program() {
    let folder = TempDir::new().unwrap();
    fs::write(folder.path().join("repro.toml"), "format = 1\nsubject = 'run'").unwrap();
    fs::write(folder.path().join("cluster.toml"), "[nodes]").unwrap();
    for words in ["--format json serve", "replay --gdb .", "replay cluster.toml --seed 1"] {
        let refusal = run(&folder, &format!("$Q {words}"), 2);
        assert!(refusal.contains("cargo install"), "{refusal}");
    }
}

#[test]
fn it_has_the_whole_program_built_beside_itself_and_hands_over_to_it() {
    let folder = TempDir::new().unwrap();
    // `echo` stands for cargo and for its product, since the real build takes minutes.
    run(&folder, "mkdir release && cd release && touch .cargo-lock && cp $Q small", 0);
    run(&folder, r"printf '#!/bin/sh\necho whole: $*' >release/quorate && chmod +x release/*", 0);
    let said = run(&folder, "CARGO=echo release/small serve --name one", 0);
    assert!(said.starts_with("build --workspace --bin quorate --profile release "), "{said}");
    assert!(said.ends_with("\nwhole: serve --name one\n"), "{said}");
}
