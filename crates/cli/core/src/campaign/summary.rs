//! Prints the summary of a campaign, as JSON or as text that fits a screen: what ran, what was
//! required and not reached, what was found, and what to do next.

use std::fmt::Write;

use quorate_base::advice::{Setting, verbose_has_all};
use quorate_base::counts::{count, plural};
use quorate_base::program_name::quorate;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::{printable, shell_path};
use quorate_base::wrapping::wrapped;
use quorate_engine::campaign::subject::Subject;
use quorate_engine::campaign::{
    Assurance, Counter, Ended, Finding, MarkKind, Measurements, NO_CHECK, Report, Shard,
    Shortcoming, Standing, Tally,
};
use quorate_engine::trace::excerpt;
use serde_json::{Value, json};

use super::assurance::{assurance_rows, qualified_pass};
use super::counted_runs::SummaryList;
use super::coverage::Covered;
use super::reporter::Reporter;
use super::searches::{self, ByScenario};
use super::tables::{self, Pairs};
use super::{CampaignFindings, calls, counted_runs, fault_counts, figures};
use crate::exit_codes::shortcomings;
use crate::output::{Output, Paint};
use crate::upgrade_counts::UpgradeCounts;

/// The columns of a screen. Only a command may be longer, since it has to stay in one piece.
const WIDTH: usize = 100;
/// The columns before the text of a labelled line.
const LABEL_WIDTH: usize = 13;
/// Without `--verbose` the summary has at most this many failures, and lines of each kind about
/// what is missing. With the other lines they make 24.
const MAX_FAILURES_LISTED: usize = 5;
const MAX_MISSING_LINES: usize = 3;
/// The summary mentions vacuous runs if more than one in this many are.
const NOTABLE_SHARE: u64 = 50;

/// How much a summary says.
#[derive(Clone, Copy)]
pub(crate) struct Detail<'a> {
    pub(crate) is_verbose: bool,
    pub(crate) pairs: Pairs,
    pub(crate) cluster: Option<ClusterDetail<'a>>,
    /// The command, such as `run`, if it was given `--merge`.
    pub(crate) merged_by: Option<&'a str>,
    pub(crate) assurance: &'a dyn Fn(&Report) -> Assurance,
    pub(crate) measured: Option<&'a CampaignFindings<Measurements>>,
}

/// What only `quorate run` needs.
#[derive(Clone, Copy)]
pub struct ClusterDetail<'a> {
    /// The arguments with which `quorate replay --seed` repeats the first run, if it can.
    pub replay_words: Option<&'a str>,
    /// Whether the services of one of these runs have failed to start without any fault.
    pub has_failed_start: fn(&Tally) -> bool,
    /// The lists of its findings so far.
    pub lists: &'a dyn Fn() -> Vec<SummaryList>,
}

fn lists(total: &Tally, cluster: Option<ClusterDetail<'_>>) -> Vec<SummaryList> {
    let own = cluster.into_iter().flat_map(|cluster| (cluster.lists)());
    counted_runs::unmet_requests(total).into_iter().chain(own).collect()
}

impl ClusterDetail<'_> {
    /// Whether the very first run has shown that. All others would most likely only repeat it.
    pub(super) fn cannot_start(self, report: &Report) -> bool {
        let [only] = &report.scenarios[..] else { return false };
        only.runs.seeds == 1 && (self.has_failed_start)(&only.runs)
    }
}

/// Prints a JSON line for each run that failed earlier or on another machine. The text summary
/// lists these runs anyway.
pub(crate) fn failed_runs(report: &Report, searches: &ByScenario, output: &Output) {
    if output.is_json() {
        for (finding, scenario, seed) in report.failed_runs() {
            output.json(&searches::run_to_json(searches, finding, scenario, seed));
        }
    }
}

/// Prints the summary at the end of a campaign. `resume` is the command that continues it.
pub(crate) fn show<S: Subject>(
    report: &Report,
    searches: &ByScenario,
    covered: &Covered,
    resume: Option<&str>,
    detail: Detail<'_>,
    reporter: Option<&dyn Reporter<S>>,
    output: &Output,
) {
    if output.is_json() {
        let mut line = report.to_json();
        if !searches.is_empty() {
            line["search"] = searches::to_json(report, searches);
        }
        if let Some(counts) = UpgradeCounts::of(&report.total()) {
            line["upgrades"] = counts.to_json();
        }
        if let Some(measured) = detail.measured {
            line["measurements"] = figures::to_json(report, measured);
        }
        let assurance = (detail.assurance)(report);
        if !assurance.is_empty() {
            line["assurance"] = json!(assurance);
        }
        let total = report.total();
        counted_runs::add_to_json(&total, &lists(&total, detail.cluster), &mut line);
        if let Some(Value::Object(fields)) = reporter.map(|it| it.summary_fields(report)) {
            fields.into_iter().for_each(|(name, value)| line[name] = value);
        }
        return output.json(&line);
    }
    let paint = output.paint();
    let tables = if detail.is_verbose {
        tables::format(report, detail.pairs, detail.cluster.is_some(), paint)
    } else {
        String::new()
    };
    if reporter.is_none() || detail.is_verbose {
        output.data(tables + &format(report, searches, resume, detail, paint));
    } else if let Some(text) = diverged_shortcuts(&report.total()) {
        output.warning(text);
    }
    // Its verdict has the last word.
    if let Some(reporter) = reporter {
        output.data(reporter.summary(report, covered, resume));
    }
}

fn diverged_shortcuts(total: &Tally) -> Option<String> {
    let runs = plural(total.counted(Counter::CheckpointDiffered)?, "run");
    Some(format!(
        "{runs} diverged after a checkpoint or in a resident process; the results of plain reruns were used"
    ))
}

fn format(
    report: &Report,
    searches: &ByScenario,
    resume: Option<&str>,
    Detail { is_verbose, pairs, cluster, merged_by, assurance, measured }: Detail<'_>,
    paint: Paint,
) -> String {
    let mut summary = Summary {
        report,
        total: report.total(),
        assurance: assurance(report),
        is_verbose,
        cluster,
        paint,
        lines: Vec::new(),
    };
    summary.add_runs();
    summary.add_upgrades();
    summary.add_faults();
    summary.add_figures(measured);
    summary.add_calls(searches);
    summary.add_search(searches, pairs);
    summary.add_missing();
    summary.add_counted_runs();
    summary.add_assurance();
    summary.add_failures(searches);
    summary.add_next_steps(resume, merged_by);
    summary.add_verdict();
    summary.lines.join("\n")
}

struct Summary<'a> {
    report: &'a Report,
    total: Tally,
    assurance: Assurance,
    is_verbose: bool,
    cluster: Option<ClusterDetail<'a>>,
    paint: Paint,
    lines: Vec<String>,
}

impl Summary<'_> {
    /// Adds lines beside a label.
    fn add(&mut self, label: &str, color: fn(Paint, String) -> String, lines: Vec<String>) {
        let mut margin = color(self.paint, format!("{label:<LABEL_WIDTH$}"));
        for line in lines {
            self.lines.push(margin + &line);
            margin = " ".repeat(LABEL_WIDTH);
        }
    }

    fn add_runs(&mut self) {
        let Tally { seeds, compared, operations, events, virtual_ns, cpu_ns, .. } = self.total;
        let scenarios = match &self.report.scenarios[..] {
            [only] => only.name.clone(),
            all => plural(all.iter().filter(|it| it.runs.seeds > 0).count() as u64, "scenario"),
        };
        // Clients that write no history have no operations that could be counted.
        let operations = match operations {
            0 => String::new(),
            _ => format!("{}, ", plural(operations, "operation")),
        };
        let work = format!(
            "{} of {scenarios}: {operations}{}, {}",
            plural(seeds, "run"),
            plural(events, "step"),
            plural(compared, "determinism check"),
        );
        let time = format!(
            "{} simulated in {} ({} of processor time)",
            RoundedNanos(u64::try_from(virtual_ns).unwrap_or(u64::MAX)),
            RoundedNanos(self.report.wall_ns),
            RoundedNanos(cpu_ns),
        );
        let mut lines = wrapped(&work, WIDTH - LABEL_WIDTH);
        lines.push(time);
        if let Some(fault_ns) = self.total.counted(Counter::NewFaultNs).filter(|_| self.is_verbose)
        {
            lines.push(format!("{} of the simulated time had faults", RoundedNanos(fault_ns)));
        }
        if let Some(starts) = self.total.counted(Counter::NewStarts).filter(|it| *it < seeds)
            && self.is_verbose
        {
            let others = "the other runs began from a copy of a running cluster";
            lines.push(format!("{} of the cluster; {others}", plural(starts, "start")));
        }
        self.add("ran", Paint::bold, lines);
    }

    fn add_upgrades(&mut self) {
        let lines = UpgradeCounts::of(&self.total).map(UpgradeCounts::lines);
        self.add("upgrade", Paint::bold, lines.unwrap_or_default());
    }

    /// Says what a pass has withstood. After a failure, the screen is needed for other lines.
    fn add_faults(&mut self) {
        if self.cluster.is_some() && self.report.failures.is_empty() && self.total.seeds > 0 {
            self.add("faults", Paint::bold, fault_counts::lines(&self.total, WIDTH - LABEL_WIDTH));
        }
    }

    /// After a failure, the screen is needed for other lines.
    fn add_figures(&mut self, measured: Option<&CampaignFindings<Measurements>>) {
        let measured = measured.filter(|_| self.report.failures.is_empty());
        let medians = measured.and_then(|it| figures::medians(&it.total()));
        self.add("measured", Paint::bold, Vec::from_iter(medians));
    }

    /// After a failure, the screen is needed for other lines.
    fn add_calls(&mut self, searches: &ByScenario) {
        if self.is_verbose || self.report.failures.is_empty() && self.total.seeds > 1 {
            let texts = calls::lines(searches, self.is_verbose);
            let lines = texts.iter().flat_map(|text| self.abridged(text, 1));
            self.add("calls", Paint::bold, lines.collect());
        }
    }

    fn add_search(&mut self, searches: &ByScenario, pairs: Pairs) {
        let (all, seen) = (pairs.inputs)(&self.total.reached)
            .into_iter()
            .fold((0, 0), |(all, seen), (.., runs)| (all + 1, seen + runs.min(1)));
        let met = (seen > 0).then(|| {
            format!(
                "{} of {} overlaps, such as a request during a long write",
                count(seen),
                count(all)
            )
        });
        let covered = Covered::of(searches.values());
        let mut texts = covered.own_lines(self.is_verbose);
        if self.total.seeds > 1 {
            texts.extend(
                [
                    covered.other_code(),
                    searches::discoveries(searches),
                    searches::fault_points(searches),
                    met,
                ]
                .into_iter()
                .flatten(),
            );
        }
        let lines = texts.iter().flat_map(|text| self.abridged(&printable(text), 1));
        self.add("covered", Paint::bold, lines.collect());
        if let Some(text) = diverged_shortcuts(&self.total) {
            self.add("warning", Paint::yellow, vec![text]);
        }
    }

    /// Adds the required coverage points that no run has reached, and why the campaign tested too little.
    fn add_missing(&mut self) {
        // A single run is not expected to reach every coverage point.
        let several = self.report.scenarios.iter().filter(|scenario| scenario.runs.seeds > 1);
        let missing = several.filter(|scenario| !scenario.unreached.is_empty());
        let missing = missing.map(|it| format!("{}: {}", it.name, it.unreached_names().join(", ")));
        let missing = Vec::from_iter(missing).join("; ");
        if !missing.is_empty() {
            self.add("not reached", Paint::yellow, self.abridged(&missing, MAX_MISSING_LINES));
        } else if self.report.scenarios.iter().all(|scenario| scenario.unreached.is_empty())
            && !self.total.marks_of(MarkKind::Named).is_empty()
        {
            self.add("reached", Paint::bold, vec!["all required coverage points".to_owned()]);
        }
        let shortcomings =
            Vec::from_iter(shortcomings(self.report).iter().map(Shortcoming::to_string));
        if !shortcomings.is_empty() {
            let text = format!("tested too little: {}", shortcomings.join("; "));
            self.add("warning", Paint::yellow, self.abridged(&text, MAX_MISSING_LINES - 1));
        } else if let Some(text) = self.weak_passes() {
            self.add("warning", Paint::yellow, self.abridged(&text, MAX_MISSING_LINES - 1));
        }
    }

    /// The runs whose pass says little, although they are too few to fail the campaign.
    fn weak_passes(&self) -> Option<String> {
        let Tally { seeds, empty, runs_with, failed_with, .. } = &self.total;
        let [all, failed] =
            [runs_with, failed_with].map(|runs| *runs.get(Counter::StayedDown.key()).unwrap_or(&0));
        let down = ("a node stayed down", all.saturating_sub(failed));
        let empty = empty.iter().map(|(why, runs)| (why.as_str(), *runs));
        let weak = empty.filter(|(_, runs)| *runs > seeds / NOTABLE_SHARE).chain([down]);
        let texts = weak.filter(|(_, runs)| *runs > 0).map(|(why, runs)| {
            format!(
                "{} of {} passed, but tested little ({why})",
                count(runs),
                plural(*seeds, "run")
            )
        });
        Some(Vec::from_iter(texts).join("; ")).filter(|text| !text.is_empty())
    }

    fn add_counted_runs(&mut self) {
        for text in counted_runs::mark_warnings(&self.total) {
            self.add("warning", Paint::yellow, self.abridged(&text, MAX_MISSING_LINES));
        }
        // An assurance names the cluster's own findings already.
        for list in lists(&self.total, self.cluster.filter(|_| self.assurance.is_empty())) {
            self.add(list.label, Paint::yellow, list.lines(self.is_verbose));
        }
        let known = counted_runs::known_failure_lines(&self.total);
        let lines = known.iter().flat_map(|text| wrapped(text, WIDTH - LABEL_WIDTH));
        self.add("set aside", Paint::yellow, lines.collect());
    }

    fn add_assurance(&mut self) {
        for (label, line) in assurance_rows(&self.assurance, WIDTH - LABEL_WIDTH, self.paint) {
            self.add(label, Paint::bold, vec![line]);
        }
    }

    fn abridged(&self, text: &str, max_lines: usize) -> Vec<String> {
        let more = format!(" …{}", verbose_has_all());
        let mut lines = wrapped(text, WIDTH - LABEL_WIDTH);
        if lines.len() > max_lines && !self.is_verbose {
            lines.truncate(max_lines);
            let last = &mut lines[max_lines - 1];
            *last = wrapped(last, WIDTH - LABEL_WIDTH - more.chars().count()).remove(0) + &more;
        }
        lines
    }

    /// Adds each failure with its number of runs, and the command that replays it.
    fn add_failures(&mut self, searches: &ByScenario) {
        let failures = &self.report.failures;
        let listed = if self.is_verbose { failures.len() } else { MAX_FAILURES_LISTED };
        for (finding, number) in failures.iter().take(listed).zip(1..) {
            let mut headline = finding.failure().headline();
            if !self.is_verbose {
                // An excerpt may have two marks for what it leaves out.
                headline = excerpt(&headline, WIDTH - LABEL_WIDTH - 2);
            }
            self.add(&format!("failure {number}"), Paint::bold_red, vec![headline]);
            self.lines.push(runs_of(finding, searches));
        }
        if let more @ 1.. = failures.len().saturating_sub(listed) {
            self.add("", Paint::bold, vec![format!("and {more} more{}", verbose_has_all())]);
        }
    }

    fn add_next_steps(&mut self, resume: Option<&str>, merged_by: Option<&str>) {
        let mut with_page =
            self.report.failures.iter().filter(|finding| !finding.failure().is_hang());
        let repro = with_page.find_map(|finding| finding.repro.as_ref());
        let open = repro.map(|it| format!("open {}", shell_path(it.with_file_name("index.html"))));
        let resume = resume.map(|command| format!("to continue: {command}"));
        let mut steps = Vec::from_iter(open.into_iter().chain(resume));
        if steps.is_empty() && self.report.failures.is_empty() {
            let rest = merged_by
                .map(|it| format!("for more runs: {} {it} --resume DIR --for 10m", quorate()));
            let longer = Setting::FOR
                .with_value("1h")
                .map(|it| format!("run longer, for example with {it}"));
            let step = match self.report.ended {
                Ended::Complete if self.assurance.standing() == Standing::Missing => {
                    "fix what is marked as undecided above"
                }
                Ended::Complete if shortcomings(self.report).is_empty() => {
                    longer.as_deref().unwrap_or("run longer")
                }
                Ended::Complete if self.total.empty.contains_key(NO_CHECK) => {
                    "add assertions, clients, `check` or `fails_on`"
                }
                Ended::Complete => "change the scenario, so that its runs test what it requires",
                Ended::InPart => "run the missing shards with --shard K/N",
                _ => rest.as_deref().unwrap_or("run the same command again"),
            };
            let verbose = Setting::VERBOSE.name().filter(|_| !self.is_verbose);
            let tables = verbose.map(|it| format!("; {it} prints statistics")).unwrap_or_default();
            steps.push(format!("{step}{tables}"));
            steps.extend(self.step_for_output());
            if self.total.counted(Counter::Abridged).is_some() {
                steps.push(
                    "runs end soon after the faults; for bugs that show later, set `settle`"
                        .to_owned(),
                );
            }
        }
        self.add("next", Paint::bold, steps);
    }

    /// A single run is usually a first try, whose user wants to see what the programs printed.
    fn step_for_output(&self) -> Option<String> {
        let is_single = self.total.seeds == 1 && self.report.shard == Shard::WHOLE;
        let words = self.cluster?.replay_words.filter(|_| is_single)?;
        let seed = self.report.from;
        Some(format!(
            "for the programs' output: {} replay {words} --seed {seed} --out first-run",
            quorate()
        ))
    }

    fn add_verdict(&mut self) {
        let Summary { report, total, paint, .. } = &*self;
        let at_limit = Setting::MAX_FAILURES.name().map(|it| format!(", until {it} was reached"));
        let ended = match report.ended {
            Ended::Complete => "",
            Ended::TimeLimit => ", until time ran out",
            Ended::TooManyFailures => at_limit.as_deref().unwrap_or_default(),
            Ended::InPart => ", in only some of the shards",
            Ended::CannotStart => ", where the services do not start even without faults",
            _ => ", until it was stopped",
        };
        let mut runs = plural(total.seeds, "run");
        if report.shard != Shard::WHOLE {
            let _ = write!(runs, " of shard {}", report.shard);
        }
        let from = report.from;
        let distinct = report.failures.len() as u64;
        let failed = if report.failed() > distinct {
            runs = format!("{} of {runs}", count(report.failed()));
            plural(distinct, "distinct failure")
        } else {
            plural(report.failed(), "failure")
        };
        let range = format!("in {runs}, starting at seed {from}{ended}");
        let (result, painted) = match report.failures.len() {
            0 if total.seeds == 0 && report.ended == Ended::Complete => {
                let text = format!("nothing to run: shard {} has none of the seeds", report.shard);
                return self.lines.push(text);
            }
            0 if total.seeds == 0 => return self.lines.push(format!("nothing was run{ended}")),
            // A command that states the assurance of its passes claims none after testing too little.
            0 if !self.assurance.is_empty() && !shortcomings(report).is_empty() => {
                ("undecided".to_owned(), paint.yellow("undecided"))
            }
            0 => {
                let pass = |paint| qualified_pass("no violation", &self.assurance, paint);
                (pass(Paint::new(false)), pass(*paint))
            }
            _ => (failed.clone(), paint.bold_red(&failed)),
        };
        let text = wrapped(&format!("{result} {range}"), WIDTH).join("\n");
        self.lines.push(text.replacen(&result, &painted, 1));
    }
}

/// The line with a failure's runs, and the command that replays the first.
fn runs_of(finding: &Finding, searches: &ByScenario) -> String {
    let Finding { scenario, seed, repro, .. } = finding;
    let runs = plural(finding.runs().count() as u64, "run");
    // The path names the scenario and the run.
    if let Some(repro) = repro {
        return format!("    in {runs}: {} replay {}", quorate(), shell_path(repro));
    }
    let first = searches::run_name(searches, scenario, *seed);
    format!("    in {runs}, first in {scenario}, {first}: no repro file")
}
