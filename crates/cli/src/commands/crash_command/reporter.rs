//! Reports a campaign in the words of a sweep.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_base::advice::Setting;
use quorate_base::counts::plural;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::{printable, shell_path};
use quorate_cli_core::campaign::coverage::Covered;
use quorate_cli_core::campaign::grid::{Grid, RunResult};
use quorate_cli_core::campaign::junit::{self, Element, Problem, Suite};
use quorate_cli_core::campaign::{
    CampaignFindings, CommandFacts, Reporter, assurance_rows, known_failure_lines, mark_warnings,
    sdk_errors, unmet_requests,
};
use quorate_cli_core::output::Paint;
use quorate_engine::Seed;
use quorate_engine::campaign::{Finding, Investigation, Report};
use quorate_run_core::{Cluster, Plan};
use quorate_run_crash::{PointFault, Settings, Sweep, SweepFindings};
use serde_json::{Value, json};

use super::conclusion::Conclusion;
use super::failure;

const MAX_HARMED_FILES_LISTED: usize = 3;
const LABEL_WIDTH: usize = 9;
const WIDTH: usize = 100;

pub(super) struct CrashReporter<'a> {
    pub(super) sweep: &'a Sweep,
    pub(super) settings: &'a Settings,
    pub(super) findings: &'a CampaignFindings<SweepFindings>,
    pub(super) page: &'a Path,
    pub(super) paint: Paint,
}

impl Reporter<Cluster> for CrashReporter<'_> {
    fn facts(&self) -> CommandFacts {
        CommandFacts {
            command: "crash",
            first_activity: "going to the first point",
            announces_failures: false,
            all_runs: Some(self.sweep.pairs().len() as u64),
        }
    }

    fn failure(
        &self,
        _: &Cluster,
        _: &Report,
        written: &Investigation<Plan>,
        _: &dyn Fn(&str),
    ) -> String {
        failure::describe(written).text
    }

    fn add_to_json(&self, _: &Report, finding: &Finding, line: &mut Value) {
        line["report"] = json!(failure::saved_report(finding));
        self.add_pair(finding.seed, line);
    }

    fn add_to_json_of_repeat(&self, seed: Seed, line: &mut Value) {
        if let Some(headline) = self.findings.find_map(|it| it.headline(seed).map(Value::from)) {
            line["message"] = headline;
        }
        self.add_pair(seed, line);
    }

    fn summary_fields(&self, report: &Report) -> Value {
        let mut fields = self.conclusion(report).to_json();
        fields["extents"] = extents(&self.conclusion(report), report);
        fields["page"] = json!(self.page.display().to_string());
        fields
    }

    fn grid(&self, report: &Report) -> Option<Grid> {
        Some(self.conclusion(report).grid())
    }

    /// Each fault is a case. CI systems follow a case by its name, and points change with the code.
    fn junit_suites(&self, report: &Report) -> Vec<Suite> {
        let conclusion = self.conclusion(report);
        let mut cases = BTreeMap::new();
        for fault in &self.settings.faults {
            cases.insert(fault.name().to_owned(), problem_of(*fault, &conclusion, report));
        }
        let gap = conclusion.missing_work().map(|text| Problem { element: Element::Error, text });
        cases.insert("the sweep is complete".to_owned(), gap);
        vec![Suite::new(&report.scenarios[0], cases)]
    }

    fn summary(&self, report: &Report, _: &Covered, resume: Option<&str>) -> String {
        let conclusion = self.conclusion(report);
        let total = report.total();
        let mut text = String::new();
        if total.seeds > 0 {
            text += &self.rows("ran", [effort(report)]);
            text += &self.rows("bounds", conclusion.bounds());
            text += &self.rows("repaired", conclusion.repaired());
            for (label, line) in
                assurance_rows(&conclusion.shown_assurance(), WIDTH - LABEL_WIDTH, self.paint)
            {
                text += &self.rows(label, [line]);
            }
            text += &self.rows("found", failure_lines(&conclusion, report));
            text += &self.rows("known", known_failure_lines(&total));
            for list in unmet_requests(&total) {
                text += &self.rows(list.label, list.lines(false));
            }
            text += &self.rows("page", [shell_path(self.page)]);
        }
        // A test's sweep is one of many, and may lack the case or the fault of a known failure.
        let is_whole =
            Setting::KNOWN_FAILURE.is_flag() && total.seeds >= self.sweep.pairs().len() as u64;
        let warnings =
            if is_whole { mark_warnings(&total) } else { Vec::from_iter(sdk_errors(&total)) };
        text += &self.rows("warning", warnings.into_iter().chain(conclusion.warning()));
        text += &self.rows("next", resume.map(|command| format!("to continue: {command}")));
        text + &conclusion.verdict_line(self.paint)
    }
}

impl CrashReporter<'_> {
    pub(super) fn conclusion<'a>(&'a self, report: &'a Report) -> Conclusion<'a> {
        Conclusion::new(self.sweep, self.settings, report, self.findings.total())
    }

    fn add_pair(&self, seed: Seed, line: &mut Value) {
        if let Some(pair) = self.sweep.pairs().iter().find(|pair| pair.seed == seed) {
            line["fault"] = json!(pair.fault.name());
            line["point"] = json!(self.sweep.points()[pair.point].to_string());
        }
    }

    /// Lines of the summary, with a label beside the first.
    fn rows(&self, label: &str, lines: impl IntoIterator<Item = String>) -> String {
        let rows = [label].into_iter().chain(std::iter::repeat("")).zip(lines);
        rows.map(|(label, line)| self.paint.bold(format!("{label:<LABEL_WIDTH$}")) + &line + "\n")
            .collect()
    }
}

fn effort(report: &Report) -> String {
    let total = report.total();
    let runs = plural(total.seeds, "run");
    let processor_time = RoundedNanos(total.cpu_ns);
    format!("{runs} in {} ({processor_time} of processor time)", RoundedNanos(report.wall_ns))
}

fn failure_lines(conclusion: &Conclusion<'_>, report: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, finding) in (1..).zip(&report.failures) {
        let points = plural(conclusion.points_with(RunResult::Failed(number)), "point");
        let faults = conclusion.faults_with(RunResult::Failed(number));
        let faults = Vec::from_iter(faults.iter().map(PointFault::to_string)).join(", ");
        lines.push(format!("{number}. {}", printable(&finding.failure().headline())));
        lines.push(format!("   at {points}, with {faults}"));
        let files = conclusion.findings.harmed_files(&finding.signature);
        if files.len() > 1 {
            let listed = Vec::from_iter(files.iter().take(MAX_HARMED_FILES_LISTED).map(shell_path));
            let rest = if files.len() > listed.len() { ", …" } else { "" };
            lines.push(format!("   in {} files: {}{rest}", files.len(), listed.join(", ")));
        }
    }
    lines
}

/// The same facts as in [`failure_lines`].
fn extents(conclusion: &Conclusion<'_>, report: &Report) -> Value {
    Value::from_iter((1..).zip(&report.failures).map(|(number, finding)| {
        json!({
            "points": conclusion.points_with(RunResult::Failed(number)),
            "faults": conclusion.faults_with(RunResult::Failed(number)),
            "files": conclusion.findings.harmed_files(&finding.signature),
        })
    }))
}

/// Only the first run of a failure has a report, so a later one adds its own headline.
fn junit_text(finding: &Finding, seed: Seed, report: &Report, findings: &SweepFindings) -> String {
    let mut message =
        failure::saved_report(finding).map_or_else(|| finding.message.clone(), |it| it.to_string());
    if let Some(headline) = findings.headline(seed).filter(|_| seed != finding.seed) {
        message = format!("{headline}\n\nAnother fault has shown this failure first: {message}");
    }
    junit::describe(&report.scenarios[0], &Finding { message, ..finding.clone() })
}

fn problem_of(fault: PointFault, conclusion: &Conclusion<'_>, report: &Report) -> Option<Problem> {
    let has = |result| conclusion.faults_with(result).contains(&fault);
    let texts = Vec::from_iter((1..).zip(&report.failures).filter_map(|(number, finding)| {
        let first =
            conclusion.pairs_with(RunResult::Failed(number)).find(|it| it.fault == fault)?;
        Some(junit_text(finding, first.seed, report, &conclusion.findings))
    }));
    let reason = if !texts.is_empty() {
        return Some(Problem { element: Element::Failure, text: texts.join("\n\n") });
    } else if has(RunResult::NotRun) {
        "it was not tried at all of its points"
    } else if has(RunResult::Known) {
        "it has known failures"
    } else if has(RunResult::Unjudged) {
        "some of its runs could not be judged"
    } else if conclusion.runs_of(fault) == 0 {
        if has(RunResult::NoEffect) { "it had no effect" } else { "it had no run" }
    } else {
        return None;
    };
    Some(Problem { element: Element::Skipped, text: reason.to_owned() })
}
