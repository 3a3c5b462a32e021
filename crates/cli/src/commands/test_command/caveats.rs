//! The assurance of a pass that follows from what the runs have seen, in a campaign and in `--verify`.

use quorate_base::counts::{count, first_of, plural};
use quorate_engine::campaign::{Assurance, Condition, Standing};
use quorate_run_test::{Sighting, TestFindings};

/// With these a pass still fits on a screen.
const MAX_LISTED_EXCEPTIONS: usize = 3;
pub(super) const MAX_LISTED_TESTS: usize = 3;

/// Adds what the verdicts of so many `runs` do not cover.
pub(super) fn add_caveats(assurance: &mut Assurance, findings: &TestFindings, runs: u64) {
    for framework in &findings.unadapted_frameworks {
        let text = format!(
            "no adapter has attached to {framework}, so the order of its tests did not vary, and a \
             retry may have hidden a failure: see docs/limits/tests.md"
        );
        assurance.add(Condition::Work, Standing::Caveat, text);
    }
    if !findings.missing_tests.is_empty() {
        let tests = first_of(MAX_LISTED_TESTS, &findings.missing_tests);
        assurance.add(
            Condition::Work,
            Standing::Caveat,
            format!("the command does not run {tests}"),
        );
    }
    let errors = findings.stray_errors();
    for key in findings.unsteady_errors.iter().take(MAX_LISTED_EXCEPTIONS) {
        let text = format!(
            "the first runs all had an error that failed no test, and a later one did not: {}; \
             have a test wait for it and expect it, or fix it",
            errors.get(key).unwrap_or(key)
        );
        assurance.add(Condition::Judged, Standing::Missing, text);
    }
    let mut warn = |text: String| assurance.add(Condition::Judged, Standing::Caveat, text);
    let share = |part: u64| format!("{} of {}", count(part), plural(runs, "run"));
    // One that all runs have is the likeliest to be meant.
    let mut uncaught = Vec::from_iter(findings.uncaught.values());
    uncaught.sort_by_key(|it| it.runs);
    for Sighting { runs, message } in uncaught.iter().take(MAX_LISTED_EXCEPTIONS) {
        let runs = share(*runs);
        warn(format!("in {runs}, a panic or an uncaught exception has failed no test: {message}"));
    }
    if let more @ 1.. = uncaught.len().saturating_sub(MAX_LISTED_EXCEPTIONS) {
        warn(format!("and so have those at {}", plural(more as u64, "further place")));
    }
    // A test of errors prints its own in each run.
    let rare = findings.printed_errors.values().filter(|it| it.runs < runs);
    if let Some(Sighting { runs, message }) = rare.max_by_key(|it| it.runs)
        && uncaught.is_empty()
        && findings.ignored_failures.is_empty()
        && findings.unchosen_failures.is_empty()
    {
        warn(format!("in only {}, the tests have printed: {message}", share(*runs)));
    }
    if !findings.unchosen_failures.is_empty() {
        let tests = first_of(MAX_LISTED_TESTS, findings.unchosen_failures.keys());
        warn(format!("tests that were not chosen have failed: {tests}"));
    }
    let has_passed = |test: &&String| findings.passed_tests.contains_key(*test);
    let sometimes_skipped = Vec::from_iter(findings.self_skipped_tests.keys().filter(has_passed));
    if !sometimes_skipped.is_empty() {
        let tests = first_of(MAX_LISTED_TESTS, sometimes_skipped);
        warn(format!("some runs have skipped what others have passed: {tests}"));
    }
    // A test of a refused connection is as common as one of an exception.
    let anomalies =
        [findings.anomalies.warning_of_crashes(), findings.anomalies.warning_of_ports(runs)];
    anomalies.into_iter().flatten().for_each(&mut warn);
    if let Some(runs) = findings.ignored_failures.values().next() {
        let tests = first_of(1, findings.ignored_failures.keys());
        warn(format!(
            "in {}, the command has succeeded although its output calls {tests} failed: \
             let it pass on the exit code of its tests",
            share(*runs)
        ));
    }
}
