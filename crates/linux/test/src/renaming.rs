//! Finds the new name of a test that a fix has renamed.
//!
//! A test that was deleted or skipped must not be taken for renamed, since another one would then pass
//! in its place. So the new name has to be the only one that the failure's campaign did not know.

use std::collections::BTreeSet;

use quorate_engine::campaign::subject::Schedule as _;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::{Cluster, Plan};

use crate::findings::TestFindings;
use crate::interleaving::reruns::run_quickly;
use crate::planner::TestPlanner;
use crate::verification::with_new_build;

/// The names of all tests that a campaign has seen in a program.
#[must_use]
pub fn known_tests(program: &Cluster, findings: &TestFindings) -> BTreeSet<String> {
    let mut tests = tests_that_ran(findings);
    tests.extend(findings.skipped_tests.keys().cloned());
    // A campaign may have ended with a run of some tests only.
    if let Some(planner) = TestPlanner::of(program) {
        tests.extend(planner.profile(program).tests.clone());
        tests.extend(planner.focus.iter().flat_map(|it| it.suite.clone()));
    }
    tests
}

/// Runs all tests of the new build once. Without `known` tests, there has to be only one.
#[must_use]
pub fn new_name(
    stored: &Plan,
    old_name: &str,
    known: &BTreeSet<String>,
    programs: &[Cluster],
) -> Option<String> {
    let mut plan = with_new_build(stored, programs)?;
    plan.tests.order = TestOrder::default();
    let run = run_quickly(plan.clone());
    Plan::drop_checkpoints();
    let findings: TestFindings = run?.outcome.findings();
    let mut tests = tests_that_ran(&findings);
    let old_unit = plan.tests.unit_of(old_name);
    let is_skipped = |name: &str| findings.skipped_tests.contains_key(name);
    if tests.contains(old_name) || is_skipped(old_name) || is_skipped(old_unit) {
        return None;
    }
    // A failed subtest of Go stands for its parent, which the output does not list beside it.
    tests = tests
        .iter()
        .map(|name| match plan.tests.unit_of(name) {
            unit if unit == old_unit => name.clone(),
            unit => unit.to_owned(),
        })
        .collect();
    tests.retain(|name| !known.contains(name) && name != old_unit);
    if tests.len() > 1 {
        tests.retain(|name| parameters(name).is_some() && parameters(name) == parameters(old_name));
    }
    tests.pop_first().filter(|_| tests.is_empty())
}

fn tests_that_ran(findings: &TestFindings) -> BTreeSet<String> {
    findings.passed_tests.keys().chain(findings.failed_tests.keys()).cloned().collect()
}

/// Those of `test[1-a]`, which stay if its function is renamed.
fn parameters(name: &str) -> Option<&str> {
    Some(name.split_once('[')?.1)
}
