//! The README's commands share their compiled crates, and so do the workbench and the whole program.
//! Cargo compiles a crate again if it, or anything below it, gets other features.

use std::collections::BTreeSet;
use std::process::Command;

use quorate_testing::repository;

const WHOLE_PROGRAM: &[&str] = &["--edges=no-dev", "--package", "quorate-cli"];
const WORKBENCH: &[&str] = &["--edges=no-dev", "--package", "quorate-cli", "--no-default-features"];
/// `cargo run` resolves the features of all default members together.
const CARGO_RUN: &[&str] = &["--edges=no-dev"];
const CARGO_TEST: &[&str] = &[];
const ALL_TESTS: &[&str] = &["--workspace"];
/// What the program of `cargo run` has cargo build for its other commands.
const HANDOVER: &[&str] = &["--edges=no-dev", "--workspace"];
/// The hosted workflow runs the README's commands on these, and some dependencies differ between them.
const TARGETS: [&str; 3] =
    ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu", "aarch64-apple-darwin"];

/// The others would have to download their dependencies, which is for a build server to do.
fn targets() -> impl Iterator<Item = &'static str> {
    let vendor = if cfg!(target_vendor = "apple") { "apple" } else { "unknown" };
    let own = format!("{}-{vendor}", std::env::consts::ARCH);
    TARGETS.into_iter().filter(move |it| it.starts_with(&own) || option_env!("CI").is_some())
}

/// Each package of a build, with its version and its features.
fn packages(build: &[&str], target: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        // In a fresh clone, `cargo test` has not downloaded what only the other builds need.
        .args(["tree", "--locked", "--target", target, "--prefix", "none"])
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
fn assert_is_part_of(part: &[&str], whole: &[&str], manifest: &str) {
    for target in targets() {
        let whole = packages(whole, target);
        let mut others = packages(part, target);
        assert!(others.len() > 50, "{others:?}");
        others.retain(|package| !whole.contains(package) && !package.starts_with("quorate-cli v"));
        assert!(
            others.is_empty(),
            "the larger build for {target} gives these other features; \
             ask for those in {manifest}: {others:#?}"
        );
    }
}

#[test]
fn the_whole_program_reuses_the_workbench() {
    assert_is_part_of(WORKBENCH, WHOLE_PROGRAM, "crates/cli/core/Cargo.toml");
}

#[test]
fn tests_and_the_whole_program_reuse_what_cargo_run_has_built() {
    assert_is_part_of(CARGO_RUN, HANDOVER, "crates/cli/launcher/Cargo.toml");
    assert_is_part_of(CARGO_RUN, CARGO_TEST, "crates/cli/launcher/Cargo.toml");
    assert_is_part_of(CARGO_TEST, ALL_TESTS, "Cargo.toml");
}

#[test]
fn the_workbench_builds_without_tokio() {
    for target in targets() {
        assert!(!packages(WORKBENCH, target).iter().any(|package| package.starts_with("tokio ")));
    }
}
