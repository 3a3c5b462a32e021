//! The verdict on a whole campaign, and what a pass rules out.
//!
//! # Limits
//!
//! The records of shards do not say whether they had `--for`. So a merge of fewer than ten runs is
//! undecided if they took a minute or more. The native run has the real day, whatever `--today`
//! says.

use std::collections::BTreeSet;

use quorate_base::counts::{count, first_of, plural};
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::printable;
use quorate_base::wrapping::wrapped;
use quorate_cli_core::campaign::junit::{Element, Problem};
use quorate_cli_core::campaign::{CampaignFindings, assurance_rows, qualified_pass};
use quorate_cli_core::exit_codes::{Exit, shortcomings};
use quorate_cli_core::output::Paint;
use quorate_engine::campaign::{Assurance, Condition, Ended, MarkKind, Report, Standing};
use quorate_run_core::Choice;
use quorate_run_test::{Evidence, Margin, NativeRun, SimpleSchedules, TestFindings};
use serde_json::{Value, json};

use super::args::DEFAULT_TIME;
use super::caveats::{MAX_LISTED_TESTS, add_caveats};

/// Fewer runs than these may well miss a test that fails one time in four.
const MIN_RUNS_IN_DEFAULT_TIME: u64 = 10;
/// With fewer, some of the dates or time zones have had no run.
const ENOUGH_STARTS: u64 = 11;
/// The chance that a test with the rate that a pass rules out passes all the same.
const SIGNIFICANCE: f64 = 0.05;
/// Under a framework with a default timeout, each test has one.
const MAX_LISTED_MARGINS: usize = 3;
/// The columns beside the label of a row.
pub(super) const ROW_WIDTH: usize = 90;

/// What enters the verdict beside the campaign's runs.
#[derive(Default)]
pub(super) struct Circumstances {
    pub(super) native: Option<NativeRun>,
    /// Whether the user has chosen the time limit, and so accepts the runs that fit into it.
    pub(super) has_own_time_limit: bool,
}

pub(super) struct Conclusion<'a> {
    report: &'a Report,
    findings: &'a CampaignFindings<TestFindings>,
    circumstances: &'a Circumstances,
    /// For each of the report's programs.
    evidence: Vec<Evidence>,
}

impl<'a> Conclusion<'a> {
    pub(super) fn new(
        report: &'a Report,
        findings: &'a CampaignFindings<TestFindings>,
        circumstances: &'a Circumstances,
    ) -> Conclusion<'a> {
        let evidence = report
            .scenarios
            .iter()
            .map(|program| Evidence::of(&program.runs, &findings.of(&program.name)))
            .collect();
        Conclusion { report, findings, circumstances, evidence }
    }

    pub(super) fn exit(&self) -> Exit {
        let is_unfinished = self.report.ended.is_unfinished();
        if self.fails_natively() {
            Exit::Violation
        } else if !self.report.failures.is_empty() {
            Exit::of_campaign(self.report)
        } else if is_unfinished || self.assurance_of_runs().standing() == Standing::Missing {
            Exit::Undecided
        } else {
            Exit::Success
        }
    }

    pub(super) fn assurance(&self) -> Assurance {
        self.report.assurance(|| self.assurance_of_runs())
    }

    /// The framework's own assertions are the judge, so there is no check of the user's that would
    /// need a control.
    fn assurance_of_runs(&self) -> Assurance {
        let mut assurance = Assurance::default();
        let runs = self.report.total().seeds;
        let findings = self.findings.total();
        let is_adapted = findings.adapted_runs > 0;
        if let Some(text) = self.tests_text() {
            let adapter = if is_adapted { ", with quorate's adapter" } else { "" };
            assurance.add(Condition::Work, Standing::Shown, text + adapter);
        }
        if let tests @ 1.. = self.evidence.iter().map(|it| it.active_tests).sum() {
            let text = format!(
                "most runs had only some of the {} that use clocks, threads or sockets",
                plural(tests, "test")
            );
            assurance.add(Condition::Work, Standing::Shown, text);
        }
        let unrun = Vec::from_iter(self.evidence.iter().flat_map(|it| &it.unrun));
        if !unrun.is_empty() {
            let text = format!(
                "these were chosen, and have not run: {}",
                first_of(MAX_LISTED_TESTS, unrun)
            );
            assurance.add(Condition::Work, Standing::Missing, text);
        }
        if let Some(gap) = self.gap() {
            assurance.add(Condition::Work, Standing::Missing, gap);
        }
        let attempts = if is_adapted { "each attempt of a test, and " } else { "" };
        let judged = format!("{attempts}the exit code and the output of each run");
        assurance.add(Condition::Judged, Standing::Shown, judged);
        add_caveats(&mut assurance, &findings, runs);
        assurance
    }

    /// Its part of the summary, as labels and texts.
    pub(super) fn rows(&self, paint: Paint) -> Vec<(&'static str, String)> {
        let mut rows = assurance_rows(&self.assurance(), ROW_WIDTH, paint);
        if self.report.failures.is_empty() {
            let varied = Vec::from_iter(self.varied().iter().map(Choice::to_string));
            rows.extend(labelled("varied", wrapped(&varied.join(", "), ROW_WIDTH)));
            rows.extend(self.simple_schedules_text().map(|text| ("tried", text)));
            rows.extend(labelled("margin", self.margin_lines()));
        }
        if let Some(rate) = self.rate_ruled_out() {
            // Rounding down would claim too much.
            let percent = (rate * 1_000.0).ceil() / 10.0;
            let confidence = 100.0 * (1.0 - SIGNIFICANCE);
            let text = format!(
                "a failure in {percent} % or more of such runs, with {confidence:.0} % confidence"
            );
            rows.push(("excludes", text));
            rows.extend(self.counted_runs_text().map(|text| ("", text)));
            rows.extend(self.few_starts_text().map(|text| ("", text)));
        }
        rows.extend(labelled("native", self.native_lines()));
        rows.extend(self.gap_without_assurance().map(|text| ("warning", text)));
        rows
    }

    /// The last line of the summary, unless failures have their own.
    pub(super) fn last_line(&self, paint: Paint) -> Option<String> {
        let mut runs = plural(self.report.total().seeds, "run");
        if self.report.shard.count() > 1 {
            runs += &format!(" of shard {}", self.report.shard);
        }
        self.report.failures.is_empty().then(|| match self.exit() {
            Exit::Success => {
                let known =
                    self.report.total().marks_of(MarkKind::KnownFailure).into_values().sum::<u64>();
                let new = if known > 0 { "new " } else { "" };
                format!(
                    "{}: no {new}failure in {runs}",
                    qualified_pass("passed", &self.assurance(), paint)
                )
            }
            Exit::Violation => {
                format!("{}: not reproduced in {runs}", paint.bold_red("fails natively"))
            }
            _ => format!("{}: no failure in {runs} so far", paint.yellow("undecided")),
        })
    }

    pub(super) fn to_json(&self, cannot_run: bool) -> Value {
        let verdict = match self.exit() {
            _ if cannot_run => "cannot-run",
            Exit::Success => "passed",
            Exit::Violation if self.report.failures.is_empty() => "fails-natively",
            Exit::Violation => "failed",
            _ => "undecided",
        };
        let native = self.circumstances.native.as_ref();
        json!({
            "verdict": verdict,
            "tests": self.evidence.iter().map(|it| it.tests).sum::<Option<u64>>(),
            "chosen": self.findings.total().chosen,
            "varied": self.varied(),
            "excluded_rate": self.rate_ruled_out(),
            "simple_schedules": self.simple_schedules(),
            "margins": self.findings.total().smallest_margins(),
            "gap": self.gap(),
            "native": native.map(|it| {
                json!({ "passed": it.has_passed(None), "failed_tests": it.failed_tests })
            }),
        })
    }

    /// What a JUnit file has to say, so that it does not look like a pass.
    pub(super) fn problem(&self) -> Option<Problem> {
        match self.fails_natively() {
            _ if !self.report.failures.is_empty() => None,
            true => {
                Some(Problem { element: Element::Failure, text: self.native_lines().join("\n") })
            }
            false => {
                self.gap_without_assurance().map(|text| Problem { element: Element::Error, text })
            }
        }
    }

    /// If there is an assurance, that has it.
    fn gap_without_assurance(&self) -> Option<String> {
        self.gap().filter(|_| self.assurance().is_empty())
    }

    /// Why the campaign has not tested the whole command.
    fn gap(&self) -> Option<String> {
        let Report { scenarios, ended, wall_ns, failures, .. } = self.report;
        for (program, evidence) in scenarios.iter().zip(&self.evidence) {
            let name = &program.name;
            if evidence.has_cached_results {
                return Some(format!(
                    "{name} has reported cached results: for Go add --env GOFLAGS=-count=1, and \
                     for Gradle --rerun-tasks"
                ));
            } else if program.runs.seeds > 0 && evidence.tests == Some(0) {
                return Some(format!("{name} has run no tests: check its filters and skips"));
            } else if !evidence.broken.is_empty() && failures.is_empty() {
                let tests = first_of(MAX_LISTED_TESTS, &evidence.broken);
                return Some(format!("{tests} is set aside as flaky, but has never passed"));
            }
        }
        let runs = scenarios.iter().map(|it| it.runs.seeds);
        let unrun = runs.clone().filter(|runs| *runs == 0).count() as u64;
        let fewest = runs.min()?;
        let is_default_time_up = !self.circumstances.has_own_time_limit
            && u128::from(*wall_ns) >= DEFAULT_TIME.as_nanos();
        match ended {
            Ended::TimeLimit if unrun > 0 => {
                let all = plural(scenarios.len() as u64, "program");
                Some(format!("time ran out before {} of {all} had a run", count(unrun)))
            }
            _ if !failures.is_empty() => None,
            Ended::TimeLimit if is_default_time_up && fewest < MIN_RUNS_IN_DEFAULT_TIME => {
                let runs = plural(fewest, "run");
                Some(format!("time ran out after only {runs} of a program: allow more with --for"))
            }
            _ if shortcomings(self.report).is_empty() => None,
            _ => Some("too many runs have tested nothing: --verbose has the details".to_owned()),
        }
    }

    /// The rate at which `n` runs all pass only with the chance [`SIGNIFICANCE`], about `3 / n`.
    fn rate_ruled_out(&self) -> Option<f64> {
        let runs = self.evidence.iter().map(|it| it.full_runs).min()?;
        let is_pass = runs > 0 && self.exit() == Exit::Success;
        is_pass.then(|| 1.0 - SIGNIFICANCE.powf(1.0 / runs as f64))
    }

    /// Says why the rate is higher than all runs together would give.
    fn counted_runs_text(&self) -> Option<String> {
        let runs = self.evidence.iter().map(|it| it.full_runs).min()?;
        let which = match (self.findings.total().chosen.is_empty(), self.evidence.len()) {
            (false, _) => "the fewest that a chosen test has passed",
            (true, 1) => "those that had all tests",
            (true, _) => "the fewest that had all tests of a program",
        };
        (runs != self.report.total().seeds)
            .then(|| format!("that follows from {}: {which}", plural(runs, "run")))
    }

    fn few_starts_text(&self) -> Option<String> {
        let few = self.evidence.iter().filter(|it| it.starts < it.full_runs.min(ENOUGH_STARTS));
        let fewest = few.filter(|it| !it.inputs_of_start.is_empty()).min_by_key(|it| it.starts)?;
        let inputs = Vec::from_iter(fewest.inputs_of_start.iter().copied()).join(" and ");
        let inputs = inputs.replacen(" and ", ", ", fewest.inputs_of_start.len().saturating_sub(2));
        let starts = plural(fewest.starts, "start");
        Some(format!("but {inputs} differ only between starts, and it had {starts}"))
    }

    fn tests_text(&self) -> Option<String> {
        let tests = self.evidence.iter().filter_map(|it| it.tests).sum();
        let silent = self.evidence.iter().filter(|it| it.tests.is_none()).count() as u64;
        let ran = format!("{} ran", plural(tests, "test"));
        let text = match (tests, silent) {
            (0, 0) => return None,
            (_, 0) => ran,
            (0, _) => "the command ran to its end; its output does not count its tests".to_owned(),
            _ => format!("{ran}, and an unknown number in {}", plural(silent, "program")),
        };
        Some(match self.evidence.iter().map(|it| it.skipped).sum() {
            0 => text,
            skipped => format!("{text} ({} skipped)", count(skipped)),
        })
    }

    fn simple_schedules(&self) -> SimpleSchedules {
        let programs = self.report.scenarios.iter().map(|program| self.findings.of(&program.name));
        SimpleSchedules::of(&Vec::from_iter(programs))
    }

    fn simple_schedules_text(&self) -> Option<String> {
        let SimpleSchedules { tried, total, .. } = self.simple_schedules();
        let part = if tried == total { "all".to_owned() } else { count(tried) };
        let all = plural(total, "simple schedule");
        (total > 0).then(|| format!("{part} of {all}, each with one stall at shared memory"))
    }

    fn margin_lines(&self) -> Vec<String> {
        let line = |Margin { stall, test, place, .. }: &Margin| {
            let stall = RoundedNanos(stall.as_nanos());
            format!("{} breaks after a stall of {stall} in {}", printable(test), printable(place))
        };
        self.findings
            .total()
            .smallest_margins()
            .into_iter()
            .take(MAX_LISTED_MARGINS)
            .map(line)
            .collect()
    }

    fn varied(&self) -> BTreeSet<Choice> {
        self.evidence.iter().flat_map(|it| &it.varied).copied().collect()
    }

    /// Whether the native run has failed, and not only in tests that are set aside.
    fn fails_natively(&self) -> bool {
        self.circumstances.native.as_ref().is_some_and(|native| {
            let total = self.report.total();
            let known = Vec::from_iter(total.marks_of(MarkKind::KnownFailure).into_keys());
            !native.has_succeeded && !native.fails_only_in(&known)
        })
    }

    fn native_lines(&self) -> Vec<String> {
        let Some(native) = &self.circumstances.native else { return Vec::new() };
        if native.has_succeeded {
            let result = if native.is_vacuous { "did not run its tests" } else { "passed" };
            return vec![format!("the command {result} on this machine")];
        }
        let subject = match &native.failed_tests[..] {
            [] => "the command".to_owned(),
            tests => first_of(1, tests),
        };
        let quoted = native.message.iter().map(|line| format!("| {line}"));
        [format!("{subject} failed on this machine")].into_iter().chain(quoted).collect()
    }
}

fn labelled(label: &str, lines: Vec<String>) -> impl Iterator<Item = (&str, String)> {
    let lines = lines.into_iter().filter(|line| !line.is_empty());
    [label].into_iter().chain(std::iter::repeat("")).zip(lines)
}
