//! The program that `cargo run` starts: it runs `sim` itself, and has cargo run all other commands.

use std::process::{Command, Output};

/// Runs the program with `cargo` in cargo's place, since the real one would build everything again.
fn run(cargo: &str, words: &[&str]) -> Output {
    let folder = tempfile::tempdir().expect("there is a temporary folder");
    let mut program = Command::new(env!("CARGO_BIN_EXE_quorate-quickstart"));
    program.args(words).env("CARGO", cargo).current_dir(&folder).output().expect("it starts")
}

#[test]
fn sim_needs_no_other_program() {
    let ran = run("no-such-cargo", &["sim", "smoke", "--seed", "1"]);
    let said = String::from_utf8_lossy(&ran.stdout);
    assert!(ran.status.success() && said.contains("no violation in 1 run"), "{ran:?}");
    let refused = run("no-such-cargo", &["sim", "--sedes", "1"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("Usage: quorate sim"), "{refused:?}");
}

#[test]
fn other_commands_go_to_the_whole_program() {
    let ran = run("echo", &["check", "--format", "json", "a history"]);
    let said = String::from_utf8_lossy(&ran.stdout);
    assert!(said.starts_with("run --bin quorate --manifest-path "), "{said}");
    assert!(said.ends_with(" -- check --format json a history\n"), "{said}");
    let refused = run("no-such-cargo", &["check"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("cargo install"), "{refused:?}");
}
