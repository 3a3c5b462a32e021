//! The verdict on a whole sweep, and what a pass covers.

mod pass;

use std::collections::{BTreeMap, BTreeSet};

use quorate_base::advice::Setting;
use quorate_base::counts::{count, first_of, plural};
use quorate_base::user_text::{printable, shell_path};
use quorate_cli_core::campaign::grid::{Grid, Row, Run, RunResult};
use quorate_cli_core::campaign::qualified_pass;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Paint;
use quorate_engine::campaign::{Assurance, Ended, Report, Standing};
use quorate_run_crash::{Pair, PairResult, PointFault, Settings, Sweep, SweepFindings};
use serde_json::{Value, json};

use super::args::command_line;

/// JSON has the others.
const MAX_NAMED_FILES: usize = 3;

pub(super) struct Conclusion<'a> {
    sweep: &'a Sweep,
    settings: &'a Settings,
    report: &'a Report,
    pub(super) findings: SweepFindings,
    runs: Vec<(&'a Pair, RunResult)>,
}

impl<'a> Conclusion<'a> {
    pub(super) fn new(
        sweep: &'a Sweep,
        settings: &'a Settings,
        report: &'a Report,
        findings: SweepFindings,
    ) -> Self {
        let results = sweep.results(report, &findings).into_iter().map(|result| match result {
            PairResult::Passed => RunResult::Passed,
            PairResult::NoEffect => RunResult::NoEffect,
            PairResult::Unjudged => RunResult::Unjudged,
            PairResult::Known => RunResult::Known,
            PairResult::Failed(index) => RunResult::Failed(index + 1),
            _ => RunResult::NotRun,
        });
        Conclusion {
            sweep,
            settings,
            report,
            findings,
            runs: sweep.pairs().iter().zip(results).collect(),
        }
    }

    pub(super) fn exit(&self) -> Exit {
        let own = if self.gap().is_some() { Exit::Undecided } else { Exit::Success };
        match Exit::of_campaign(self.report).and(own) {
            // A command that hangs has failed, as a test has.
            Exit::Liveness => Exit::Violation,
            exit => exit,
        }
    }

    fn verdict(&self) -> &'static str {
        match self.exit() {
            Exit::Success => "passed",
            Exit::Violation => "failed",
            _ => "undecided",
        }
    }

    /// The last line of the summary.
    pub(super) fn verdict_line(&self, paint: Paint) -> String {
        let verdict = match self.exit() {
            Exit::Success => qualified_pass(self.verdict(), &self.shown_assurance(), paint),
            Exit::Violation => paint.bold_red(self.verdict()),
            _ => paint.yellow(self.verdict()),
        };
        format!("{verdict}: {}", self.result())
    }

    /// What follows the verdict in its line.
    fn result(&self) -> String {
        let all = plural(self.sweep.points().len() as u64, "point");
        let tried = format!("{} of {all} tried", count(self.tried_points()));
        match self.report.failures.len() as u64 {
            0 if self.runs.is_empty() => "nothing was tried".to_owned(),
            0 if self.points_with(RunResult::Known) > 0 => format!("only known failures, {tried}"),
            0 => format!("no failure, {tried}"),
            failures => format!("{}, {tried}", plural(failures, "failure")),
        }
    }

    pub(super) fn shown_assurance(&self) -> Assurance {
        self.report.assurance(|| pass::assurance_of(self))
    }

    /// Why the sweep cannot pass, even without a failure.
    fn gap(&self) -> Option<String> {
        let assurance = self.shown_assurance();
        let missing = assurance.with(Standing::Missing).next();
        self.missing_work().or_else(|| missing.map(|it| it.text.clone()))
    }

    /// The gap, if the assurance does not state it.
    pub(super) fn warning(&self) -> Option<String> {
        self.missing_work().filter(|_| self.shown_assurance().is_empty())
    }

    /// Why the sweep has not tried all that it should.
    pub(super) fn missing_work(&self) -> Option<String> {
        if self.sweep.operations() == 0 && self.sweep.survey().changed_paths == 0 {
            return Some("the command changes no file: give it work, and any input by sh -c 'COMMAND < FILE'".to_owned());
        }
        if self.runs.is_empty() {
            return Some(format!("these faults apply to no point: {}", add_other_faults()));
        }
        let total = self.report.total();
        let left = (self.runs.len() as u64).saturating_sub(total.seeds);
        if left > 0 {
            let reason = match self.report.ended {
                Ended::Complete => "--runs has ended the sweep".to_owned(),
                Ended::TimeLimit => "--for has ended the sweep".to_owned(),
                // For a reader who cannot raise the limit, the sweep has done all that it should.
                Ended::TooManyFailures => {
                    format!("{} has ended the sweep", Setting::MAX_FAILURES.name()?)
                }
                _ => "the sweep was stopped".to_owned(),
            };
            return Some(format!("{reason}, with {} left", plural(left, "run")));
        }
        if let Some(refusal) = self.refusal() {
            return Some(refusal);
        }
        if let missed @ 1.. = self.points_with(RunResult::NotRun) {
            let points = plural(missed, "point");
            return Some(format!(
                "the command has missed {points}: keep its files unchanged during the sweep"
            ));
        }
        if let code @ 1.. = self.sweep.exit_code() {
            return Some(format!(
                "the command exits with {code} without a fault; if that is right, use \
                 sh -c 'COMMAND; test $? -le {code}' with a --check"
            ));
        }
        let vacuous =
            total.empty.iter().map(|(why, runs)| format!("in {}, {why}", plural(*runs, "run")));
        Some(Vec::from_iter(vacuous).join("; ")).filter(|it| !it.is_empty())
    }

    fn refusal(&self) -> Option<String> {
        let refusals = self.sweep.refusals(&self.findings);
        let (pair, reason) = refusals.first()?;
        let runs = plural(refusals.len() as u64, "run");
        let first = format!("{} at '{}'", pair.fault, self.sweep.points()[pair.point]);
        Some(printable(&format!("{runs} got no verdict, first {first}: {reason}")).into_owned())
    }

    /// What even a complete sweep leaves out.
    pub(super) fn bounds(&self) -> Vec<String> {
        let Settings { faults, samples, max_states, file_system, .. } = self.settings;
        let mut bounds = Vec::new();
        if self.sweep.sampled_operations() < self.sweep.operations() {
            bounds.push(format!(
                "{} of {} were sampled, since many are alike{}",
                count(self.sweep.sampled_operations() as u64),
                plural(self.sweep.operations() as u64, "file operation"),
                in_parentheses(Setting::SAMPLES.with_value(samples)),
            ));
        }
        if faults.contains(&PointFault::PowerLoss) {
            let states = plural(*max_states as u64, "state");
            let name = file_system.name();
            bounds.push(format!(
                "a power loss tries up to {states} of {name} at each point{}",
                in_parentheses(Setting::DISK_STATES.name())
            ));
        }
        if let points @ 1.. = self.points_with_untried_states() {
            bounds.push(format!("that leaves states untried at {}", plural(points, "point")));
        }
        if self.settings.interrupts_recovery {
            let runs = self.runs.iter().filter(|(pair, _)| pair.in_recovery.is_some()).count();
            let runs = plural(runs as u64, "run");
            bounds.push(format!("the recoveries were sampled, with a second fault in {runs}"));
        }
        bounds
    }

    fn points_with_untried_states(&self) -> u64 {
        self.sweep.points().iter().filter(|it| it.has_untried_states).count() as u64
    }

    /// A file that has fared worse after another fault is named only for that.
    pub(super) fn repaired(&self) -> Option<String> {
        let failures = self.report.failures.iter();
        let harmed =
            BTreeSet::from_iter(failures.flat_map(|it| self.findings.harmed_files(&it.signature)));
        let files = listed_files(self.findings.repaired_files.keys().filter(|file| {
            !harmed.contains(file.as_str()) && !self.findings.unjudged_files.contains_key(*file)
        }))?;
        Some(format!("after a fault, it takes a second run of the command to complete {files}"))
    }

    /// The points at which no fault is left to try.
    fn tried_points(&self) -> u64 {
        self.sweep.points().len() as u64 - self.points_with(RunResult::NotRun)
    }

    pub(super) fn points_with(&self, result: RunResult) -> u64 {
        BTreeSet::from_iter(self.pairs_with(result).map(|pair| pair.point)).len() as u64
    }

    pub(super) fn faults_with(&self, result: RunResult) -> BTreeSet<PointFault> {
        self.pairs_with(result).map(|pair| pair.fault).collect()
    }

    /// The runs in which a fault has had an effect.
    pub(super) fn runs_of(&self, fault: PointFault) -> u64 {
        let done = self
            .runs
            .iter()
            .filter(|(_, result)| !matches!(result, RunResult::NotRun | RunResult::NoEffect));
        done.filter(|(pair, _)| pair.fault == fault).count() as u64
    }

    /// The faults that have had an effect, each with the number of such runs.
    fn injected(&self) -> impl Iterator<Item = (PointFault, u64)> {
        let all = self.settings.faults.iter().map(|fault| (*fault, self.runs_of(*fault)));
        all.filter(|(_, runs)| *runs > 0)
    }

    pub(super) fn pairs_with(&self, result: RunResult) -> impl Iterator<Item = &Pair> {
        self.runs.iter().filter(move |(_, own)| *own == result).map(|(pair, _)| *pair)
    }

    pub(super) fn grid(&self) -> Grid {
        let mut rows = Vec::from_iter(self.sweep.points().iter().map(|point| Row {
            point: point.to_string(),
            program: point.program.clone(),
            runs: Vec::new(),
        }));
        for (pair, result) in &self.runs {
            rows[pair.point].runs.push(Run {
                seed: pair.seed,
                fault: pair.fault.name().to_owned(),
                variant: pair.variant().map(|it| it.name().to_owned()),
                in_recovery: pair.in_recovery.as_ref().map(ToString::to_string),
                result: *result,
            });
        }
        Grid {
            command: command_line(&self.settings.command),
            verdict: self.verdict_line(Paint::new(false)),
            notes: self.warning().into_iter().chain(self.bounds()).chain(self.repaired()).collect(),
            faults: self.settings.faults.iter().map(|it| it.name().to_owned()).collect(),
            rows,
        }
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "verdict": self.verdict(),
            "gap": self.gap(),
            "points": self.sweep.points().len(),
            "tried_points": self.tried_points(),
            "file_operations": self.sweep.operations(),
            "complete": self.points_with(RunResult::NotRun) == 0,
            "sampled_operations": self.sweep.sampled_operations(),
            "points_with_untried_states": self.points_with_untried_states(),
            "repaired_files": Vec::from_iter(self.findings.repaired_files.keys()),
            "unjudged_files": Vec::from_iter(self.findings.unjudged_files.keys()),
            "unjudged_runs": self.pairs_with(RunResult::Unjudged).count(),
            "stale_locks": Vec::from_iter(self.findings.stale_locks.keys()),
            "injected": BTreeMap::from_iter(self.injected().map(|(fault, runs)| (fault.name(), runs))),
            "samples": self.settings.samples,
            "disk_states": self.settings.max_states,
            "file_system": self.settings.file_system,
            "grid": self.grid().rows,
        })
    }
}

/// `None` if there are none.
fn listed_files<'a>(files: impl IntoIterator<Item = &'a String>) -> Option<String> {
    let list = first_of(MAX_NAMED_FILES, files.into_iter().map(shell_path));
    (!list.is_empty()).then_some(list)
}

fn add_other_faults() -> String {
    Setting::FAULTS.name().map_or("choose others".to_owned(), |it| format!("add others to {it}"))
}

fn in_parentheses(setting: Option<String>) -> String {
    setting.map(|it| format!(" ({it})")).unwrap_or_default()
}
