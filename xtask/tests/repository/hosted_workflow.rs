//! The hosted workflow runs each step of `.ci/run`, though the gate has only some of them.

use std::fs;

use quorate_testing::repository;

#[test]
fn each_step_is_in_one_job() {
    let read = |file| fs::read_to_string(repository().join(file)).expect("it is in the repository");
    let script = read(".ci/run");
    let rows = script.lines().filter_map(|line| line.trim().strip_prefix('\'')?.split_once(" | "));
    let mut steps = Vec::from_iter(rows.map(|(name, _)| name));
    assert!(steps.len() > 20, "the test found only {steps:?}");

    let workflow = read(".github/workflows/ci.yml");
    let jobs =
        workflow.lines().filter_map(|line| line.split_once(", steps: ")?.1.strip_suffix(" }"));
    let outside_containers =
        workflow.lines().filter_map(|line| line.trim().strip_prefix("- run: .ci/run "));
    let mut hosted = Vec::from_iter(jobs.chain(outside_containers).flat_map(str::split_whitespace));

    steps.sort_unstable();
    hosted.sort_unstable();
    assert_eq!(hosted, steps);
}
