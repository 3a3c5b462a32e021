//! Reports a campaign in the words of tests, and keeps what it has found out about each failure.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use quorate_base::counts::{count, plural};
use quorate_base::program_name::quorate;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::{printable, shell_path, shell_word};
use quorate_base::wrapping::wrapped;
use quorate_cli_core::campaign::coverage::Covered;
use quorate_cli_core::campaign::junit::{Element, Problem, Suite};
use quorate_cli_core::campaign::{
    CampaignArgs, CampaignFindings, CommandFacts, Reporter, unmet_requests,
};
use quorate_cli_core::output::Paint;
use quorate_engine::campaign::subject::Schedule as _;
use quorate_engine::campaign::{
    Finding, Investigation, MarkKind, NO_CHECK, Report, ScenarioReport, Tally,
};
use quorate_run_core::{Cluster, Plan};
use quorate_run_test::{
    Assertion, Explanation, Rate, Switch, SwitchSide, TestFindings, Verdict, junit_name,
    known_tests, plans_beside, sample, test_of,
};
use serde_json::{Value, json};

use super::conclusion::{Circumstances, Conclusion, ROW_WIDTH};
use super::diagnosis_file::Diagnosis;
use super::{causes, failure_text, summary_table};

/// The case of a JUnit file for what concerns no single test.
const WHOLE_COMMAND: &str = "the whole command";

pub(super) struct TestReporter {
    paint: Paint,
    /// Whether the user wants no more runs than a verdict takes.
    is_quick: bool,
    circumstances: Circumstances,
    shrink_time: Option<Duration>,
    pub(super) findings: CampaignFindings<TestFindings>,
    /// By their signatures.
    examined: RefCell<BTreeMap<String, Examined>>,
}

struct Examined {
    /// The runs beside those of the campaign.
    sample: Rate,
    explanation: Explanation,
    text: String,
    /// Whether another process has found it, and printed the text.
    is_restored: bool,
}

impl TestReporter {
    pub(super) fn new(
        paint: Paint,
        options: &CampaignArgs,
        circumstances: Circumstances,
    ) -> TestReporter {
        TestReporter {
            paint,
            is_quick: options.no_shrink,
            circumstances,
            shrink_time: options.shrink_for,
            findings: CampaignFindings::default(),
            examined: RefCell::default(),
        }
    }

    pub(super) fn conclusion<'a>(&'a self, report: &'a Report) -> Conclusion<'a> {
        Conclusion::new(report, &self.findings, &self.circumstances)
    }

    pub(super) fn rate(&self, report: &Report, finding: &Finding) -> Rate {
        let failed_runs = report.failures.iter().flat_map(Finding::runs);
        let failed = failed_runs.filter(|(program, _)| *program == finding.scenario).count() as u64;
        let program = report.scenarios.iter().find(|it| it.name == finding.scenario);
        let found = self.findings.of(&finding.scenario);
        let rate = program.map(|program| Rate::of(finding, &found, program.runs.seeds, failed));
        let sample = self.examined.borrow().get(&finding.signature).map(|it| it.sample);
        let native = self.circumstances.native.as_ref();
        let passes_natively = native.is_some_and(|it| it.has_passed(test_of(finding)));
        rate.unwrap_or_default().with_native_pass(passes_natively).and(sample.unwrap_or_default())
    }

    /// Whether there are failures, and none of them is the fault of a test.
    pub(super) fn cannot_run(&self, report: &Report) -> bool {
        let mut verdicts = report.failures.iter().map(|it| self.rate(report, it).verdict());
        !report.failures.is_empty() && verdicts.all(|it| it == Verdict::CannotRun)
    }

    /// The report of a failure, as far as it is known.
    fn text(&self, finding: &Finding) -> String {
        self.examined
            .borrow()
            .get(&finding.signature)
            .map_or(&finding.message, |it| &it.text)
            .clone()
    }

    /// A case for each test that a program's output names. One that names none is a case itself.
    fn junit_suite(&self, program: &ScenarioReport, report: &Report) -> Suite {
        let ScenarioReport { name, runs, .. } = program;
        let found = self.findings.of(name);
        // Other tests have run beside the chosen ones, but were not judged.
        let is_judged = |test: &&String| {
            let parent = test.split('/').next().unwrap_or(test);
            found.chosen.is_empty() || found.chosen.contains(*test) || found.chosen.contains(parent)
        };
        let passed = found.passed_tests.keys().filter(is_judged);
        let mut cases = BTreeMap::from_iter(passed.map(|test| (test.to_owned(), None)));
        let known = runs.marks_of(MarkKind::KnownFailure);
        let findings = report.failures.iter().filter(|it| it.runs().any(|(of, _)| of == name));
        let has_findings = findings.clone().next().is_some();
        for (test, &failed) in found.failed_tests.iter() {
            let of_test = known.iter().filter(|(name, _)| Assertion::of_name(name).test == test);
            let set_aside: u64 = of_test.map(|(_, runs)| *runs).sum();
            let is_known = known.contains_key(test.as_str()) || set_aside >= failed;
            let element =
                if has_findings && !is_known { Element::Failure } else { Element::Skipped };
            let text = format!("it failed in {failed} of {} runs", runs.seeds);
            cases.insert(test.to_owned(), Some(Problem { element, text }));
        }
        for finding in findings.clone() {
            let cannot_run = self.rate(report, finding).verdict() == Verdict::CannotRun;
            let element = if cannot_run { Element::Error } else { Element::Failure };
            // A case has one failure, so that has the reports of all of the test's assertions.
            let of_test = findings.clone().filter(|it| test_of(it) == test_of(finding));
            let text = Vec::from_iter(of_test.map(|it| self.text(it))).join("\n\n");
            let problem = Problem { element, text };
            cases.insert(test_of(finding).unwrap_or(name).to_owned(), Some(problem));
        }
        if report.scenarios[0].name == *name
            && let Some(problem) = self.conclusion(report).problem()
        {
            cases.insert(WHOLE_COMMAND.to_owned(), Some(problem));
        }
        if cases.is_empty() {
            let is_untested = runs.seeds == 0 || runs.empty.contains_key(NO_CHECK);
            let skipped =
                Problem { element: Element::Skipped, text: "no test of it has run".to_owned() };
            cases.insert(name.clone(), is_untested.then_some(skipped));
        }
        let is_test = |case: &str| case != name && case != WHOLE_COMMAND;
        Suite::new(program, cases).with_names(|it| junit_name(it, &found).filter(|_| is_test(it)))
    }

    /// The command that replays a failure, unless this process has printed it with the report.
    fn unprinted_replay(&self, finding: &Finding) -> Option<String> {
        let is_unprinted =
            self.examined.borrow().get(&finding.signature).is_none_or(|it| it.is_restored);
        let repro = finding.repro.as_ref().filter(|_| is_unprinted)?;
        Some(format!("{} replay {}", quorate(), shell_path(repro)))
    }

    fn is_flaky(&self, report: &Report, finding: &Finding) -> bool {
        !finding.failure().is_nondeterminism()
            && self.rate(report, finding).verdict() == Verdict::Flaky
    }

    fn table_row(&self, report: &Report, finding: &Finding) -> summary_table::Row {
        let examined = self.examined.borrow();
        let causes = examined.get(&finding.signature).map(|it| &it.explanation.causes[..]);
        summary_table::row(finding, causes.unwrap_or_default(), self.rate(report, finding))
    }

    fn line_of_failure(&self, report: &Report, finding: &Finding) -> String {
        let name = summary_table::name_of(finding);
        let verdict = match finding.failure().is_nondeterminism() {
            true => "two runs of the same schedule diverged".to_owned(),
            false => failure_text::verdict(self.rate(report, finding)),
        };
        format!("{}: {verdict}", self.paint.bold_red(name))
    }
}

impl Reporter<Cluster> for TestReporter {
    fn facts(&self) -> CommandFacts {
        CommandFacts {
            command: "test",
            first_activity: "profiling the tests",
            announces_failures: true,
            all_runs: None,
        }
    }

    fn failure(
        &self,
        cluster: &Cluster,
        report: &Report,
        written: &Investigation<Plan>,
        say: &dyn Fn(&str),
    ) -> String {
        let finding = report.failures.last().expect("it was just found");
        let known = self.rate(report, finding);
        let sample = sample(cluster, &written.schedule, finding, known, self.is_quick);
        let rate = known.and(sample);
        if !self.is_quick {
            say(&format!("  it fails in {} of {}", count(rate.failed), plural(rate.runs, "run")));
        }
        let others = &mut plans_beside(cluster, &written.schedule);
        let explanation = match rate.verdict() {
            Verdict::Flaky => causes::explain(written, others, self.shrink_time, say),
            _ => None,
        };
        Plan::drop_checkpoints();
        let text = failure_text::format(written, Some(rate), explanation.as_ref());
        let explanation = explanation.unwrap_or_default();
        let mut diagnosis = Diagnosis::new(written, Assertion::of_finding(finding), &explanation);
        diagnosis.known_tests = known_tests(cluster, &self.findings.of(&finding.scenario));
        let text = text + "\n" + &diagnosis.save(&written.artifacts.directory);
        let examined = Examined { sample, explanation, text: text.clone(), is_restored: false };
        self.examined.borrow_mut().insert(finding.signature.clone(), examined);
        text
    }

    fn add_to_json(&self, report: &Report, finding: &Finding, line: &mut Value) {
        let rate = self.rate(report, finding);
        line["test"] = json!(test_of(finding));
        line["verdict"] = json!(rate.verdict());
        line["runs"] = json!(rate.runs);
        line["failed_runs"] = json!(rate.failed);
        if let Some(Examined { explanation, .. }) = self.examined.borrow().get(&finding.signature) {
            line["causes"] = json!(explanation.causes);
            line["long_stall_ns"] = json!(causes::long_stall(explanation).map(|it| it.as_nanos()));
            line["switches"] = explanation.switches.list().iter().map(switch_to_json).collect();
        }
    }

    fn summary_fields(&self, report: &Report) -> Value {
        self.conclusion(report).to_json(self.cannot_run(report))
    }

    fn diagnosis(&self, finding: &Finding) -> Option<Value> {
        let examined = self.examined.borrow();
        let Examined { sample, explanation, text, .. } = examined.get(&finding.signature)?;
        let long_stall_ns = causes::long_stall(explanation).map(|it| it.as_nanos());
        Some(
            json!({ "sample": sample, "causes": explanation.causes, "long_stall_ns": long_stall_ns, "text": text }),
        )
    }

    fn restore(&self, signature: &str, diagnosis: &Value) {
        let mut explanation = Explanation::default();
        explanation.causes =
            serde_json::from_value(diagnosis["causes"].clone()).unwrap_or_default();
        let examined = Examined {
            sample: serde_json::from_value(diagnosis["sample"].clone()).unwrap_or_default(),
            explanation,
            text: diagnosis["text"].as_str().unwrap_or_default().to_owned(),
            is_restored: true,
        };
        self.examined.borrow_mut().insert(signature.to_owned(), examined);
    }

    fn junit_suites(&self, report: &Report) -> Vec<Suite> {
        report.scenarios.iter().map(|program| self.junit_suite(program, report)).collect()
    }

    fn summary(&self, report: &Report, covered: &Covered, resume: Option<&str>) -> String {
        let total = report.total();
        let mut rows = vec![("ran", work(report, &total))];
        if let runs @ 1.. = self.examined.borrow().values().map(|it| it.sample.runs).sum() {
            rows.push(("", format!("and {} more to measure the rate", count(runs))));
        }
        // After a failure, what the runs have left out matters little.
        let coverage = if report.failures.is_empty() {
            covered.own_lines(false)
        } else {
            Vec::from_iter(covered.total())
        };
        let coverage = coverage.iter().flat_map(|text| wrapped(text, ROW_WIDTH));
        rows.extend(["covered"].into_iter().chain(std::iter::repeat("")).zip(coverage));
        for (name, runs) in total.marks_of(MarkKind::KnownFailure) {
            rows.push(("known", format!("{} failed in {}", printable(name), plural(runs, "run"))));
        }
        for list in unmet_requests(&total) {
            let labels = [list.label].into_iter().chain(std::iter::repeat(""));
            rows.extend(labels.zip(list.lines(false)));
        }
        let conclusion = self.conclusion(report);
        rows.extend(conclusion.rows(self.paint));
        let mut verdicts = report.failures.iter().map(|it| self.rate(report, it).verdict());
        if self.circumstances.native.is_none() && verdicts.any(|it| it == Verdict::FailsAlways) {
            rows.push(("next", "to see whether it fails without quorate too, add --native".into()));
        }
        let (flaky, others): (Vec<_>, Vec<_>) =
            report.failures.iter().partition(|it| self.is_flaky(report, it));
        let replays = others.iter().filter_map(|it| self.unprinted_replay(it));
        rows.extend(replays.map(|command| ("replay", command)));
        match report.failures.iter().find_map(Assertion::of_finding) {
            Some(assertion) => {
                let flag = format!("--known-failure={}", shell_word(assertion.to_string()));
                rows.push(("next", format!("to look for other failures, add {flag}")));
            }
            None => rows.extend(resume.map(|command| ("next", format!("to continue: {command}")))),
        }
        let row = |(label, text): (&str, String)| self.paint.bold(format!("{label:<9}")) + &text;
        let mut lines = Vec::from_iter(rows.into_iter().map(row));
        lines.extend(others.iter().map(|finding| self.line_of_failure(report, finding)));
        let table = Vec::from_iter(flaky.iter().map(|it| self.table_row(report, it)));
        lines.extend(summary_table::format(&table, self.paint));
        lines.extend(conclusion.last_line(self.paint));
        lines.join("\n")
    }
}

fn work(report: &Report, total: &Tally) -> String {
    let programs = match &report.scenarios[..] {
        [only] => only.name.clone(),
        all => plural(all.len() as u64, "program"),
    };
    format!(
        "{} of {programs}, starting at seed {}, in {} ({} of processor time)",
        plural(total.seeds, "run"),
        report.from,
        RoundedNanos(report.wall_ns),
        RoundedNanos(total.cpu_ns),
    )
}

fn switch_to_json(switch: &Switch) -> Value {
    let side = |SwitchSide { thread, source, .. }: &SwitchSide| json!({ "thread": thread, "function": source.function, "file": source.path, "line": source.line });
    json!({ "waiting": side(&switch.waiting), "overtaking": switch.overtaking.as_ref().map(side) })
}
