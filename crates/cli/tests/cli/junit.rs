//! Tests `--junit` of the campaigns in which a scenario is one case.

use quorate_testing::require;

use crate::common::Workdir;
use crate::run_programs::{FORGETFUL, folder_with};

#[track_caller]
fn assert_report(folder: &Workdir, command: &str, code: i32, parts: &[&str]) {
    folder.run(&format!("{command} --junit reports/all.xml")).expect_code(code);
    let xml = folder.read("reports/all.xml");
    assert!(parts.iter().all(|part| xml.contains(part)), "{xml}");
}

#[test]
fn a_merge_passes_only_with_all_shards() {
    let folder = Workdir::new();
    let passed = [r#"tests="1" failures="0" errors="0""#, r#"name="smoke"/>"#];
    assert_report(
        &folder,
        "sim smoke --from 1 --runs-per-scenario 4 --shard 1/2 --out a",
        0,
        &passed,
    );
    assert_report(&folder, "sim --merge a", 3, &[r#"<error message="some shards have not ended"#]);
    assert_report(
        &folder,
        "sim smoke --from 1 --runs-per-scenario 4 --shard 2/2 --out b",
        0,
        &passed,
    );
    assert_report(&folder, "sim --merge a b", 0, &passed);
}

#[test]
fn a_failure_has_its_replay_and_a_resumed_campaign_keeps_the_flag() {
    let folder = require!(folder_with(FORGETFUL));
    let command = "run cluster.toml --from 1 --max-failures 1 --no-shrink";
    let failed = [r#"tests="1" failures="1" errors="0""#, "quorate replay out/cluster-"];
    assert_report(&folder, command, 1, &failed);
    let run = folder.run(&format!("{command} --junit b.xml"));
    assert!(run.stdout.contains(" --junit b.xml --max-failures 2"), "{run}");
}

#[test]
fn a_campaign_that_cannot_begin_is_an_error() {
    for command in ["sim missing", "run missing.toml", "maelstrom test --bin missing"] {
        assert_report(&Workdir::new(), command, 2, &[r#"errors="1""#, "missing"]);
    }
}

#[test]
fn a_report_does_not_replace_the_input() {
    for (command, file) in [
        ("sim --junit own.toml", "own.toml"),
        ("test --junit own.py -- true", "own.py"),
        ("run --merge out --lcov compose.yaml", "compose.yaml"),
    ] {
        let folder = Workdir::with(file, "# the user's work");
        let run = folder.run(command).expect_refusal();
        assert!(run.stderr.contains("would overwrite"), "{run}");
        assert_eq!(folder.read(file), "# the user's work");
    }
}
