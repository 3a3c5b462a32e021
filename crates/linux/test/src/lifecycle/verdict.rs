//! Judges the command of a test that has ended, and says which test has failed and why.

use std::sync::Arc;

use quorate_engine::campaign::Case;
use quorate_engine::trace::Entity;
use quorate_linux::kernel::ExitStatus;
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::failures::early_exit::{EarlyExit, Symptom, quote};
use quorate_run_core::failures::headline;
use quorate_run_core::plan::Plan;
use quorate_run_core::plan::run_mode::RunMode;
use quorate_run_core::plan::test_control::TestOrder;
use quorate_run_core::simulation::{Context, Run, RunResult, simulate};

use super::adapter_files::Reported;
use super::quoting::shown;
use super::{sightings, stray_errors};
use crate::findings::{ListedTest, Obstacle, TestFindings};
use crate::test_output::{self, FailedTest, TestOutput, TestResults};
use crate::test_plan::{baseline_of, chosen_in};

const MAX_OTHER_TESTS_LISTED: usize = 5;
const HIDDEN_BY_SUCCESS: &str =
    "\n  The command has succeeded all the same, as if it retried a test or dropped its result.";

/// A run fails if its exit code says so, or if any attempt of a test has failed.
pub(super) fn judge(
    cx: &mut Context<'_>,
    status: ExitStatus,
    findings: &mut TestFindings,
) -> RunResult {
    let output = TestOutput::of(&cx.jobs.kept_output);
    let reported = Reported::read(cx.kernel);
    let mut results = output.results();
    if cx.plan.tests.order.is_listing() {
        return judge_listing(cx, status, &results, reported, findings);
    }
    // A harness retries nothing, so only what it quotes can look like that.
    let has_only_output = cx.plan.tests.harness.is_none() && !reported.has_tests();
    let retry = has_only_output.then(|| output.line_of_retry()).flatten();
    let hides_failure = !reported.has_tests() && output.ends_in_failure();
    if status.is_success() && retry.is_none() && !hides_failure {
        drop_quoted_failures(cx.plan, &mut results, &reported, findings);
    }
    let results = reported.complete(results, &output);
    let has_skipped_all = || {
        let names_only_skipped = !results.skipped.is_empty() && results.failed.is_empty();
        names_only_skipped && output.total() == 0 || output.has_skipped_all()
    };
    let has_no_tests = results.passed.is_empty()
        && (output.has_no_tests() || status.is_success() && has_skipped_all());
    cx.checks.has_checked = !has_no_tests;
    sightings::note(cx, &results, &reported, &output, findings);
    findings.anomalies = cx.anomalies();
    if status.is_success() {
        let failed = without_unchosen(cx.plan, results.failed, &reported, findings);
        judge_success(cx, &failed, retry, findings)?;
        return stray_errors::judge(cx, findings);
    } else if fails_after_tests(status, &results)
        && is_only_incomplete(&cx.plan.tests.order, &output, || fails_when_whole(cx.plan))
    {
        return stray_errors::judge(cx, findings);
    }
    let plain_message = output.plain_message();
    if has_no_tests && output.has_failed_import() {
        // An import can be flaky too. Only other runs tell whether it ever succeeds.
        findings.obstacles.note(Obstacle::FailedImport);
    } else if has_no_tests {
        let quoted = quoted(cx.plan, &plain_message);
        let what =
            format!("cannot run here: the command ends with {status} before any test{quoted}");
        return Err(EarlyExit::cannot_run(what, "make the command work without quorate first"));
    }
    let mut failed = results.failed;
    // A crash leaves the framework no time to name the test. It must not hide behind a known failure.
    let mut is_unexplained = failed.is_empty() || status.signal().is_some();
    if is_unexplained && let [name] = &results.unfinished[..] {
        let ending = [format!("the program ends with {status}")];
        failed.push(FailedTest {
            name: name.clone(),
            message: [&ending, &plain_message[..]].concat(),
        });
        is_unexplained = false;
    }
    let failed = without_unchosen(cx.plan, failed, &reported, findings);
    fail_each(cx, &failed, "", findings)?;
    if !is_unexplained {
        return Ok(());
    }
    // What a script has printed last may only tell of its progress.
    let has_reason = output.has_crash() || cx.jobs.ends_on_stderr && plain_message.len() == 1;
    Err(EarlyExit::ProgramFailed(of_command(cx.plan, status, &plain_message, has_reason)))
}

/// A list is incomplete if a file has failed in its import. Otherwise only the exit code of a harness
/// counts, since a framework may complain that no test has run.
fn judge_listing(
    cx: &mut Context<'_>,
    status: ExitStatus,
    results: &TestResults,
    reported: Reported,
    findings: &mut TestFindings,
) -> RunResult {
    findings.listed_tests = reported.listed;
    if cx.plan.tests.adapters.is_empty() {
        let names = cx.jobs.kept_output.iter().filter_map(|line| test_output::listed_test(line));
        findings.listed_tests.extend(names.map(ListedTest::named));
        if !status.is_success() {
            return Err(EarlyExit::ProgramFailed(of_command(cx.plan, status, &[], false)));
        }
    }
    fail_each(cx, &results.failed, "", findings)
}

/// Other tests run only for what they do to the chosen ones. What is not known to be such a test, as
/// a hook or an import, still fails the run.
fn without_unchosen(
    plan: &Plan,
    mut failed: Vec<FailedTest>,
    reported: &Reported,
    findings: &mut TestFindings,
) -> Vec<FailedTest> {
    let chosen = chosen_in(plan);
    let is_unchosen = |test: &mut FailedTest| {
        let is_test = plan.tests.harness.is_some() || reported.has_failed(&test.name);
        let unit = plan.tests.unit_of(&test.name);
        !chosen.is_empty() && is_test && !chosen.iter().any(|name| name == unit)
    };
    for test in failed.extract_if(.., is_unchosen) {
        findings.unchosen_failures.note(test.name);
    }
    failed
}

/// A test may print what looks like a failure, as when it runs other tests. So in a command that has
/// succeeded, a failure counts only if an adapter has seen it too, or if its test was run again.
fn drop_quoted_failures(
    plan: &Plan,
    results: &mut TestResults,
    reported: &Reported,
    findings: &mut TestFindings,
) {
    if plan.tests.harness.is_some() {
        return results.failed.clear();
    }
    results.failed.retain(|FailedTest { name, .. }| {
        let counts = match reported.has_tests() {
            true => reported.has_failed(name),
            false => results.retried.contains(name),
        };
        if !counts {
            findings.ignored_failures.note(name.clone());
        }
        counts
    });
}

/// `retry` is the line in which the runner says that it has retried a test.
fn judge_success(
    cx: &mut Context<'_>,
    failed: &[FailedTest],
    retry: Option<String>,
    findings: &mut TestFindings,
) -> RunResult {
    let Some(line) = retry.filter(|_| failed.is_empty()) else {
        return fail_each(cx, failed, HIDDEN_BY_SUCCESS, findings);
    };
    let what = format!("{} has retried a test that had failed", cx.plan.origin.scenario);
    Err(EarlyExit::ProgramFailed(Symptom::new(what + &quoted(cx.plan, &[line]))))
}

/// Ends the run with the first failure that is not set aside. `note` follows its message.
fn fail_each(
    cx: &mut Context<'_>,
    failed: &[FailedTest],
    note: &str,
    findings: &mut TestFindings,
) -> RunResult {
    for test in failed {
        findings.note_failure(Assertion::of_message(&test.name, &first_line(cx.plan, test)));
    }
    for (at, test) in failed.iter().enumerate() {
        if baseline_of(cx.plan).is_some_and(|it| it.has(&test.name, &first_line(cx.plan, test))) {
            cx.count_known_failure(&test.name);
            continue;
        }
        let mut symptom = of_test(cx.plan, test, &failed[at + 1..]);
        symptom.message += note;
        cx.fail_unless_known(EarlyExit::TestFailed(symptom))?;
    }
    Ok(())
}

/// Whether all tests have passed, and no signal has ended the command or a shell's child.
fn fails_after_tests(status: ExitStatus, results: &TestResults) -> bool {
    let have_all_passed =
        !results.passed.is_empty() && results.failed.is_empty() && results.unfinished.is_empty();
    have_all_passed && status.code().is_some_and(|code| code < 128)
}

/// A command may fail because quorate has left tests out. Even a list of all lacks those that skip
/// themselves, so it can miss a threshold of coverage. Any other complaint counts if the command has
/// one with all of its tests too.
fn is_only_incomplete(
    order: &TestOrder,
    output: &TestOutput,
    fails_when_whole: impl FnOnce() -> bool,
) -> bool {
    if order.only.is_none() || output.has_fatal_report() {
        return false;
    }
    output.misses_coverage() || !order.lists_all && !output.has_crash() && !fails_when_whole()
}

/// Whether the command still fails if no test is left out. What cannot run excuses nothing.
///
/// A failure of a test says nothing of a complaint about leaving tests out. That keeps the user's choice
/// from passing. But a shrinker has to try parts of a suite whose whole has such a failure.
fn fails_when_whole(plan: &Plan) -> bool {
    let mut whole = plan.clone();
    whole.tests.order = TestOrder::default();
    let run = simulate(&Arc::new(whole), RunMode::FromStart { is_traced: false, until: None });
    let Ok(Run { outcome, .. }) = run else { return true };
    let has_failed_test = !outcome.findings::<TestFindings>().unchosen_failures.is_empty();
    match outcome.failure {
        failure if !chosen_in(plan).is_empty() => failure.is_some() || has_failed_test,
        failure => failure.is_some_and(|it| it.violation == "ProgramFailed"),
    }
}

fn first_line(plan: &Plan, test: &FailedTest) -> String {
    test.message.first().map(|line| shown(plan, line)).unwrap_or_default()
}

/// The failures of one test at one line count as one, whatever their messages.
fn of_test(plan: &Plan, test: &FailedTest, others: &[FailedTest]) -> Symptom {
    let mut message = explain(plan, format!("{} fails", quote(&test.name)), &test.message);
    if !others.is_empty() {
        let names = others.iter().take(MAX_OTHER_TESTS_LISTED).map(|it| quote(&it.name));
        let more = if others.len() > MAX_OTHER_TESTS_LISTED { ", and more" } else { "" };
        message +=
            &format!("\n  These fail in the same run: {}{more}", Vec::from_iter(names).join(", "));
    }
    let about = test.message.iter().take(1).chain([&test.name]).map(Entity::text).collect();
    let assertion = Assertion::of_message(&test.name, &first_line(plan, test)).to_string();
    Symptom { case: Case::Assertion(assertion), about, ..Symptom::new(message) }
}

fn of_command(plan: &Plan, status: ExitStatus, lines: &[String], has_reason: bool) -> Symptom {
    let what = format!("{} ends with {status}", plan.origin.scenario);
    let error = lines.first().map(|line| shown(plan, line)).unwrap_or_default();
    Symptom {
        message: if has_reason { explain(plan, what, lines) } else { what + &quoted(plan, lines) },
        case: Case::of_exit(&plan.origin.scenario, status.signal(), &error),
        about: [Entity::Text(error)]
            .into_iter()
            .chain(status.code().map(Entity::ExitCode))
            .collect(),
        timeout: None,
    }
}

/// A headline that begins with `what`, and the lines that it does not have in full.
fn explain(plan: &Plan, what: String, lines: &[String]) -> String {
    let Some((first, rest)) = lines.split_first() else { return what };
    let first = shown(plan, first);
    let headline = headline::ending_in(&what, &first);
    let further = if headline.ends_with(first.trim()) { rest } else { lines };
    headline + &quoted(plan, further)
}

fn quoted(plan: &Plan, lines: &[String]) -> String {
    lines.iter().map(|line| format!("\n  | {}", shown(plan, line))).collect()
}

#[test]
fn leaving_tests_out_excuses_no_crash_and_no_race() {
    let part = TestOrder::alone("a");
    let all = TestOrder { lists_all: true, ..part.clone() };
    for (text, excuses_part, excuses_all) in [
        ("ERROR: Coverage failure: total of 50 is less than fail-under=90", true, true),
        ("2 snapshots are unused", true, false),
        ("WARNING: DATA RACE\ncoverage is below the threshold", false, false),
        ("==7==ERROR: LeakSanitizer: detected memory leaks", false, false),
        ("panic: send on closed channel", false, false),
        ("Traceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 1", false, false),
    ] {
        let output = TestOutput::of(text.lines());
        assert_eq!(is_only_incomplete(&part, &output, || false), excuses_part, "{text}");
        assert_eq!(is_only_incomplete(&all, &output, || false), excuses_all, "{text}");
        assert!(!is_only_incomplete(&TestOrder::default(), &output, || false), "{text}");
        assert_eq!(is_only_incomplete(&part, &output, || true), excuses_all, "{text}");
    }
}
