//! Tests the caller's files on the faulty disk, and what a report says of file systems.

use quorate_testing::require;
use serde_json::Value;

use super::fixture::{ATOMIC, crash, project, results};

const POWER_LOSS: [&str; 2] = ["--faults", "power-loss"];

fn failing_file_systems(failure: &Value) -> Vec<&str> {
    let all = failure["report"]["power_loss"]["file_systems"].as_array().into_iter().flatten();
    all.filter(|it| it["fails"] == true).filter_map(|it| it["file_system"].as_str()).collect()
}

#[test]
fn a_write_in_place_fails_on_all_file_systems() {
    let folder = require!(project("text=$(sed s/old/new/ data); echo $text > data"));
    let found = results(&folder, &POWER_LOSS, 1);
    assert_eq!(failing_file_systems(&found.failures[0]), ["ext4", "xfs", "posix"], "{found:?}");
}

#[test]
fn no_file_system_forgives_a_rename_without_a_sync() {
    let folder = require!(project("sed s/old/new/ data > data.tmp && mv data.tmp data"));
    let run = crash(&folder, &POWER_LOSS).expect_code(1);
    for part in [
        "the rename of data.tmp to data was kept, but the data of data was lost.",
        "File systems that allow this failure: ext4, xfs, posix.",
    ] {
        assert!(run.stdout.contains(part), "{part}\n{run}");
    }
}

#[test]
fn a_sync_of_a_file_that_was_only_renamed_commits_the_journal() {
    let check = ["--faults", "power-loss", "--check", "test -e moved || ! grep -q new data2"];
    for (sync, exit_code) in [("true", 1), ("sync moved", 0)] {
        let folder = require!(project(&format!("mv data moved; {sync}; echo new 1<> data2")));
        folder.write("data2", "old\n");
        crash(&folder, &check).expect_code(exit_code);
    }
}

#[test]
fn folders_and_hard_links_behave_as_on_the_host_which_stays_as_it_is() {
    let script = "set -e; test $(stat -c %h data) = 2; echo more >> data; cmp data a/twin
        mv a b; cmp data b/twin; rm -r b; test $(stat -c %h data) = 1";
    let folder = require!(project(script));
    std::fs::create_dir(folder.join("a")).unwrap();
    std::fs::hard_link(folder.join("data"), folder.join("a/twin")).unwrap();
    crash(&folder, &["--faults", "power-loss", "--check", "grep -q old data"]).expect_code(0);
    assert_eq!(folder.read("a/twin"), "old\n");
}

#[test]
fn an_atomic_save_passes_on_the_weakest_file_system() {
    let flags = ["--faults", "power-loss", "--file-system", "posix", "--disk-states", "99"];
    crash(&require!(project(ATOMIC)), &flags).expect_code(0);
}
