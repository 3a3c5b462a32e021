//! Notes what a command has shown beside its verdict. The assurance of a pass is made from this.

use quorate_run_core::failures::printed_errors::looks_like_error;
use quorate_run_core::simulation::Context;

use super::adapter_files::Reported;
use super::quoting::shown;
use crate::findings::{Obstacle, TestFindings};
use crate::test_output::{TestOutput, TestResults};

pub(super) fn note(
    cx: &Context<'_>,
    results: &TestResults,
    reported: &Reported,
    output: &TestOutput,
    findings: &mut TestFindings,
) {
    let plan = cx.plan;
    count_tests(results, output, findings);
    results.passed.iter().for_each(|name| findings.passed_tests.note(name.clone()));
    results.skipped.iter().for_each(|name| findings.skipped_tests.note(name.clone()));
    let is_wanted =
        |name: &&String| plan.tests.order.only.as_ref().is_none_or(|it| it.contains(*name));
    for name in results.skipped.iter().filter(is_wanted) {
        findings.self_skipped_tests.note(name.clone());
    }
    for message in output.uncaught().iter().chain(&reported.uncaught) {
        findings.note_uncaught(shown(plan, message));
    }
    for line in cx.jobs.kept_output.iter().filter(|line| looks_like_error(line)) {
        findings.note_printed_error(shown(plan, line));
    }
    let command = plan.nodes[0].command.as_deref().unwrap_or_default();
    if plan.tests.harness.is_none() {
        findings.framework = output.adaptable_framework(command).map(str::to_owned);
    }
    if reported.has_tests() {
        findings.adapted_runs = 1;
        let order = Vec::from_iter(reported.names()).join("\n");
        findings.orders.insert(crc32c::crc32c(order.as_bytes()));
    } else {
        findings.unadapted_frameworks.extend(findings.framework.clone());
    }
}

fn count_tests(results: &TestResults, output: &TestOutput, findings: &mut TestFindings) {
    // With cached results a runner repeats the old output, and its names prove nothing.
    if output.has_cached_results() {
        findings.obstacles.note(Obstacle::CachedResults);
        return;
    }
    let tests = match output.total() {
        0 => results.passed.len() as u64,
        total => total,
    };
    if tests > 0 {
        findings.sizes.note(tests);
    }
}
