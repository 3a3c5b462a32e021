//! Tests that a sweep passes only what it has tried, and blames only what a fault has done.

use quorate_testing::require;

use super::fixture::{ATOMIC, IN_PLACE, project, results};

#[test]
fn a_write_in_place_fails_and_leaves_the_real_file_alone() {
    let folder = require!(project(IN_PLACE));
    let found = results(&folder, &["--faults", "kill", "--check", "test -s data"], 1);
    assert_eq!(found.summary["verdict"], "failed");
    assert_eq!(found.failures[0]["fault"], "kill");
    assert_eq!(found.failures[0]["point"], "write data");
    assert_eq!(folder.read("data"), "old\n");
}

#[test]
fn an_atomic_save_passes_at_all_points() {
    let summary = results(&require!(project(ATOMIC)), &[], 0).summary;
    assert_eq!(summary["verdict"], "passed");
    assert_eq!(summary["tried_points"], summary["points"]);
}
