//! `cargo run`, the workbench and the whole program share their compiled crates. Cargo compiles a
//! crate again if it, or anything below it, gets other features.

use std::collections::BTreeSet;
use std::process::Command;

use quorate_testing::repository;

const WHOLE_PROGRAM: &[&str] = &["--package", "quorate-cli"];
const WORKBENCH: &[&str] = &["--package", "quorate-cli", "--no-default-features"];
/// `cargo run` resolves the features of all default members together.
const CARGO_RUN: &[&str] = &[];

/// Each package of a build, with its version and its features.
fn packages(build: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--edges", "normal,build", "--prefix", "none"])
        .args(["--format", "{p} with [{f}]"])
        .args(build)
        .current_dir(repository())
        .output()
        .expect("cargo starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8_lossy(&output.stdout);
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[track_caller]
fn assert_is_part_of(part: &[&str], whole: &[&str]) {
    let whole = packages(whole);
    let mut others = packages(part);
    assert!(others.len() > 50, "{others:?}");
    others.retain(|package| !whole.contains(package) && !package.starts_with("quorate-cli v"));
    assert!(
        others.is_empty(),
        "the larger build gives these other features; ask for those in crates/cli-core/Cargo.toml: \
         {others:#?}"
    );
}

#[test]
fn the_whole_program_reuses_the_workbench() {
    assert_is_part_of(WORKBENCH, WHOLE_PROGRAM);
}

#[test]
fn an_installation_reuses_what_cargo_run_has_built() {
    assert_is_part_of(WHOLE_PROGRAM, CARGO_RUN);
}

#[test]
fn the_workbench_builds_without_tokio() {
    assert!(!packages(WORKBENCH).iter().any(|package| package.starts_with("tokio ")));
}
