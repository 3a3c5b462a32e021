//! Notes what a command has shown beside its verdict. The assurance of a pass is made from this.

use quorate_run_core::failures::printed_errors::looks_like_error;
use quorate_run_core::plan::Plan;

use super::adapter_files::Reported;
use super::quoting::shown;
use crate::findings::{Obstacle, TestFindings};
use crate::test_output::{self, TestResults};

pub(super) fn note(
    plan: &Plan,
    results: &TestResults,
    reported: &Reported,
    lines: &[String],
    findings: &mut TestFindings,
) {
    count_tests(results, lines, findings);
    results.passed.iter().for_each(|name| findings.passed_tests.note(name.clone()));
    results.skipped.iter().for_each(|name| findings.skipped_tests.note(name.clone()));
    let is_wanted =
        |name: &&String| plan.tests.order.only.as_ref().is_none_or(|it| it.contains(*name));
    for name in results.skipped.iter().filter(is_wanted) {
        findings.self_skipped_tests.note(name.clone());
    }
    for message in test_output::uncaught(lines).iter().chain(&reported.uncaught) {
        findings.note_uncaught(shown(plan, message));
    }
    for line in lines.iter().filter(|line| looks_like_error(line)) {
        findings.note_printed_error(shown(plan, line));
    }
    let command = plan.nodes[0].command.as_deref().unwrap_or_default();
    if plan.tests.harness.is_none() {
        findings.framework = test_output::adaptable_framework(command, lines).map(str::to_owned);
    }
    if reported.has_tests() {
        findings.adapted_runs = 1;
        let order = Vec::from_iter(reported.names()).join("\n");
        findings.orders.insert(crc32c::crc32c(order.as_bytes()));
    } else {
        findings.unadapted_frameworks.extend(findings.framework.clone());
    }
}

fn count_tests(results: &TestResults, lines: &[String], findings: &mut TestFindings) {
    // With cached results a runner repeats the old output, and its names prove nothing.
    if test_output::has_cached_results(lines) {
        findings.obstacles.note(Obstacle::CachedResults);
        return;
    }
    let tests = match test_output::total(lines) {
        0 => results.passed.len() as u64,
        total => total,
    };
    if tests > 0 {
        findings.sizes.note(tests);
    }
}
