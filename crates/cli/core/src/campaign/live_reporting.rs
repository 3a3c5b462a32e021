//! Observes a running campaign: reports each failure as soon as it is found, and saves the progress
//! periodically.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{io, mem};

use quorate_base::Error;
use quorate_base::advice::Setting;
use quorate_base::counts::{count, plural};
use quorate_base::program_name::quorate;
use quorate_base::stopwatch::{Stopwatch, process_time};
use quorate_base::user_text::shell_path;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Store as _, Subject};
use quorate_engine::campaign::{
    Assurance, CampaignOptions, Ended, Failed, Finding, Found, Plan, Record, Report, Searches,
    ShrinkLimits, investigate_failure, write_schedule,
};

use super::findings::Stored;
use super::pooling::{AfterRun, Pooling};
use super::reporter::Reporter;
use super::shared_directory::{Ending, ShardFolder};
use super::{grid, recorded_day, searches};
use crate::build_info;
use crate::exit_codes::Exit;
use crate::interrupt::Interrupt;
use crate::output::Output;
use crate::progress::Progress;

/// A campaign saves its progress at this interval, and when it ends.
const SAVE_INTERVAL_NS: u64 = 10_000_000_000;
/// Of the later runs that fail like a first one, this many keep their schedules.
const MAX_OTHER_REPROS: usize = 100;

/// A campaign that begins or resumes.
pub(crate) struct Campaign<S> {
    pub(crate) plan: Plan,
    /// See [`Record::runs`].
    pub(crate) runs: Option<u64>,
    pub(crate) options: CampaignOptions<S>,
    /// The results so far.
    pub(crate) report: Report,
    pub(crate) searches: Searches,
    /// The output directory.
    pub(crate) out: PathBuf,
    /// The `campaign.json` with the saved progress, once it exists.
    pub(crate) file: Option<PathBuf>,
    /// Whether to save the progress before the first run too.
    pub(crate) saves_at_start: bool,
    /// The time for shrinking each failure, which replaces the subject's limits.
    pub(crate) shrink_time: Option<Duration>,
    /// See [`Reporter::diagnosis`].
    pub(crate) diagnoses: BTreeMap<String, serde_json::Value>,
    /// Those of the record from which it resumes.
    pub(crate) earlier_findings: Stored,
    pub(crate) sharing: Option<Sharing>,
}

/// How a shard works with the others.
pub(crate) struct Sharing {
    pub(crate) directory: PathBuf,
    pub(crate) launch: Option<String>,
    /// How long it waits for one that is behind.
    pub(crate) max_wait: Duration,
}

/// Prints and saves the progress of a running campaign.
pub(crate) struct Observer<'a, S: Subject> {
    campaign: &'a Campaign<S>,
    interrupt: &'a Interrupt,
    reporter: Option<&'a dyn Reporter<S>>,
    findings: &'a dyn Fn() -> Stored,
    assurance: &'a dyn Fn(&Report) -> Assurance,
    /// It goes into the campaign's record.
    pub(crate) today: Option<&'a str>,
    output: &'a Output,
    progress: Progress,
    pooling: Option<Pooling>,
    /// The number of scenarios that were reported as done.
    done: usize,
    /// The scenarios whose extra seeds have been announced.
    announced: BTreeSet<usize>,
    /// The campaign's own file, once it has one.
    file: Option<PathBuf>,
    /// The campaign's wall time at the last save.
    saved_at_ns: u64,
    /// The process's processor time before the campaign. After `cargo run` it is that of the build.
    inherited_time: Duration,
    has_reported_error: bool,
    /// [`Exit::Error`] once a failure's files or the final results could not be written.
    exit: Exit,
}

impl<'a, S: Subject> Observer<'a, S> {
    pub(crate) fn new(
        campaign: &'a Campaign<S>,
        interrupt: &'a Interrupt,
        reporter: Option<&'a dyn Reporter<S>>,
        findings: &'a dyn Fn() -> Stored,
        assurance: &'a dyn Fn(&Report) -> Assurance,
        output: &'a Output,
    ) -> Observer<'a, S> {
        Observer {
            campaign,
            interrupt,
            reporter,
            findings,
            assurance,
            output,
            progress: Progress::new(campaign.options.planned()),
            pooling: campaign.sharing.as_ref().map(|it| {
                Pooling::new(&it.directory, it.launch.clone(), it.max_wait, &campaign.report)
            }),
            today: None,
            done: 0,
            announced: BTreeSet::new(),
            file: campaign.file.clone(),
            saved_at_ns: campaign.report.wall_ns,
            inherited_time: process_time(),
            has_reported_error: false,
            exit: Exit::Success,
        }
    }

    /// Runs before the first seed. A shard saves its file at once, so that it can be resumed and
    /// merged even if it is killed.
    pub(crate) fn begin(&mut self, report: &Report) {
        self.progress.update(0, self.reporter.map_or("starting", |it| it.facts().first_activity));
        for (signature, diagnosis) in
            self.campaign.diagnoses.iter().filter(|(key, _)| *key != recorded_day::KEY)
        {
            self.reporter.inspect(|reporter| reporter.restore(signature, diagnosis));
        }
        if let Some(folder) = self.shard_folder() {
            // Claiming a name would leave an empty file if the shard were killed just then.
            self.file = Some(folder.record());
            let begun = folder.remove_ending().and_then(|()| folder.write_launch(self.launch()));
            if let Err(error) = begun.and_then(|()| self.write(report)) {
                self.report_write_error(&error);
            }
        }
        if self.file.is_none()
            && self.campaign.saves_at_start
            && let Err(error) = self.write(report)
        {
            self.report_write_error(&error);
        }
    }

    /// Handles a finished run.
    pub(crate) fn on_run(&mut self, report: &mut Report, failed: Option<Failed<S::Schedule>>) {
        match failed {
            None => {}
            Some(Failed::Anew(found)) => self.report_failure(report, &found),
            Some(Failed::Again(index)) => {
                let finding = &report.failures[index];
                if let Some((scenario, seed)) = finding.others.last()
                    && self.output.is_json()
                {
                    let mut line = self.to_json(finding, scenario, *seed);
                    self.reporter.inspect(|it| it.add_to_json_of_repeat(*seed, &mut line));
                    self.progress.suspend(|| self.output.json(&line));
                }
                if let Some(Err(error)) = self.keep_other(finding) {
                    self.report_write_error(&error);
                }
            }
        }
        self.show_progress(report, "");
        self.print_finished_scenarios(report);
        self.announce_further_runs(report);
        // This comes before the save, or a shard that is restarted would skip the round.
        if let Err(error) = self.pool(report) {
            self.report_write_error(&error);
        }
        if report.wall_ns.saturating_sub(self.saved_at_ns) >= SAVE_INTERVAL_NS
            && self.has_results(report)
            && let Err(error) = self.write(report)
        {
            self.report_write_error(&error);
        }
    }

    fn pool(&mut self, report: &Report) -> io::Result<()> {
        let Some(pooling) = &mut self.pooling else { return Ok(()) };
        let Campaign { plan, options, searches, .. } = self.campaign;
        let left_ns = plan.time_limit_ns.map(|limit| limit.saturating_sub(report.wall_ns));
        let counted = AfterRun {
            report,
            searches,
            time_left: left_ns.map(Duration::from_nanos),
            interrupt: self.interrupt,
            warn: &|text| self.progress.suspend(|| self.output.warning(text)),
        };
        pooling.on_run(options, &counted)
    }

    fn launch(&self) -> Option<&str> {
        self.campaign.sharing.as_ref()?.launch.as_deref()
    }

    fn shard_folder(&self) -> Option<ShardFolder> {
        let Campaign { sharing, options, .. } = self.campaign;
        Some(ShardFolder::new(&sharing.as_ref()?.directory, options.shard.number()))
    }

    /// Tells the other shards and the merge that they need not wait for this one.
    fn write_ending(&self, error: Option<&Error>) -> io::Result<()> {
        let Some(folder) = self.shard_folder().filter(|_| !self.interrupt.is_raised()) else {
            return Ok(());
        };
        let unsaved = (self.exit == Exit::Error).then(|| "some results were not saved".to_owned());
        let error = error.map(|error| error.what.clone()).or(unsaved);
        let launch = self.launch().map(str::to_owned);
        folder.write_ending(&Ending { shard: self.campaign.options.shard, launch, error })
    }

    fn to_json(&self, finding: &Finding, scenario: &str, seed: Seed) -> serde_json::Value {
        self.campaign.searches.read(|all| searches::run_to_json(all, finding, scenario, seed))
    }

    /// Saves the last of a finding's runs if a search has chosen it. Another bug may hide behind
    /// the same signature.
    fn keep_other(&self, finding: &Finding) -> Option<io::Result<()>> {
        let (scenario, _) =
            finding.others.last().filter(|_| finding.others.len() <= MAX_OTHER_REPROS)?;
        let batch =
            self.campaign.options.batches.iter().find(|it| it.scenario.name() == scenario)?;
        let found = self.campaign.searches.take_found(&*batch.scenario)?;
        let folder = finding.repro.as_ref()?.with_file_name("others");
        Some(write_schedule(&found, &folder, &build_info::current()))
    }

    /// Prints a line for each scenario that is done, if there are several.
    fn print_finished_scenarios(&mut self, report: &Report) {
        while let Some(scenario) = report.scenarios.get(self.done)
            && report.scenarios.len() > 1
            && scenario.runs.seeds >= self.campaign.options.share(self.done)
        {
            self.done += 1;
            if self.output.is_json() || self.reporter.is_some() || scenario.runs.seeds == 0 {
                continue;
            }
            let runs = report.failures.iter().flat_map(Finding::runs);
            let failed = runs.filter(|(name, _)| *name == scenario.name).count() as u64;
            let outcome = match failed {
                0 => "no violation".to_owned(),
                _ => format!("{failed} failed"),
            };
            let runs = plural(scenario.runs.seeds, "run");
            self.progress.suspend(|| {
                self.output.message(format_args!("{}: {runs}, {outcome}", scenario.name));
            });
        }
    }

    /// Says why a scenario goes on after its last planned run.
    fn announce_further_runs(&mut self, report: &Report) {
        for (batch, scenario) in report.scenarios.iter().enumerate() {
            if scenario.runs.seeds > self.campaign.options.share(batch)
                && scenario.falls_short()
                && self.announced.insert(batch)
            {
                let (name, why) = match &scenario.unreached_names()[..] {
                    [] => (&scenario.name, "since many runs were vacuous".to_owned()),
                    marks => (&scenario.name, format!("to reach {}", marks.join(", "))),
                };
                self.progress.suspend(|| {
                    self.output.message(format_args!("{name}: more runs, {why}"));
                });
            }
        }
    }

    fn show_progress(&self, report: &Report, doing: &str) {
        let runs = report.scenarios.iter().map(|scenario| &scenario.runs);
        let seeds = runs.clone().fold(0, |sum: u64, runs| sum.saturating_add(runs.seeds));
        let events = runs.fold(0, |sum: u64, runs| sum.saturating_add(runs.events));
        let mut message = format!("{}, {} steps", plural(seeds, "run"), count(events));
        message
            .extend(self.campaign.searches.read(searches::discoveries).map(|it| format!(", {it}")));
        if report.failed() > 0 {
            message += &format!(", {}", plural(report.failed(), "failure"));
        }
        self.progress.update(seeds, message + doing);
    }

    /// Announces a failure at once. Then shrinks it, writes its files and reports it, even if the
    /// files cannot be written.
    fn report_failure(&mut self, report: &mut Report, found: &Found<S::Schedule>) {
        let Campaign { plan, options, out, shrink_time, .. } = self.campaign;
        let output = self.output;
        let number = report.failures.len().to_string();
        let (scenario, _) = found.schedule.origin();
        let doing = if plan.shrink { "shrinking" } else { "writing" };
        if !found.failure.is_hang() && self.reporter.is_none_or(|it| it.facts().announces_failures)
        {
            let what = found.failure.headline();
            let place = format!("in scenario {scenario}, {}", found.schedule.run_name());
            let notice = format!("found failure {number}: {what}\n  {place}; {doing} its schedule");
            self.progress.suspend(|| output.message(notice));
        }
        self.show_progress(report, &format!(", {doing} failure {number}"));
        let mut subjects = options.batches.iter().map(|batch| &batch.scenario);
        let subject = subjects.find(|subject| subject.name() == scenario);
        let usual = subject.map(|subject| subject.limits().shrink).unwrap_or_default();
        let mut limits = shrink_time.map_or(usual, ShrinkLimits::of_time);
        if !plan.shrink {
            limits.reruns = 1;
        }
        let watch = Stopwatch::start();
        let written = self
            .interrupt
            .cancelling(|| investigate_failure(found, out, limits, &build_info::current()));
        let finding = report.failures.last_mut().expect("it was just found");
        if let Ok(written) = &written {
            // The report shows the shrunk failure, as the files do.
            finding.violation.clone_from(&written.failure.violation);
            finding.guarantee.clone_from(&written.failure.statement);
            finding.message.clone_from(&written.failure.message);
            finding.repro = Some(written.artifacts.repro.clone());
        }
        let text = match (&written, self.reporter.zip(subject)) {
            // A reporter may run the schedule again.
            (Ok(written), Some((reporter, subject))) if !found.failure.is_hang() => {
                let say = &|text: &str| self.progress.suspend(|| output.message(text));
                let examine = || reporter.failure(subject, report, written, say);
                self.interrupt.cancelling(examine)
            }
            (Ok(written), _) => written.to_string(),
            (Err(_), _) => found.heading(),
        };
        self.progress.suspend(|| self.print_last_failure(report, &text));
        if let Ok(written) = &written
            && plan.shrink
            && !found.failure.is_hang()
            && (self.interrupt.is_raised() || watch.is_over(limits.time))
        {
            self.progress.suspend(|| output.message(shrink_further(&written.artifacts.repro)));
        }
        if let Err(error) = written {
            self.exit = Exit::Error;
            match error.downcast::<Error>() {
                Ok(cannot_run) => self.progress.suspend(|| output.error(&cannot_run)),
                Err(error) => self.report_write_error(&error),
            }
        }
    }

    fn print_last_failure(&self, report: &Report, text: &str) {
        let finding = report.failures.last().expect("it was just found");
        if self.output.is_json() {
            let mut line = self.to_json(finding, &finding.scenario, finding.seed);
            self.reporter.inspect(|reporter| reporter.add_to_json(report, finding, &mut line));
            self.output.json(&line);
        } else {
            self.output.data(format_failure(
                &text,
                &report.failures.len().to_string(),
                self.output,
            ));
        }
    }

    /// Reports the first write error, and ignores later ones.
    fn report_write_error(&mut self, error: &io::Error) {
        if !mem::replace(&mut self.has_reported_error, true) {
            let what = format!("cannot write below {}: {error}", self.campaign.out.display());
            let error = Error::with_remedy(what, "name another folder with --out");
            self.progress.suspend(|| self.output.error(&error));
        }
    }

    /// Whether there is something to save. A single seed that passes has nothing to resume or to
    /// show, and its file would hide the last campaign's.
    fn has_results(&self, report: &Report) -> bool {
        self.file.is_some()
            || self.campaign.plan.seeds != Some(1)
            || !report.failures.is_empty()
            || self.all_runs().is_some()
    }

    fn all_runs(&self) -> Option<u64> {
        self.reporter?.facts().all_runs
    }

    /// Saves the campaign's progress.
    fn write(&mut self, report: &Report) -> io::Result<()> {
        self.saved_at_ns = report.wall_ns;
        let Campaign { plan, out, .. } = self.campaign;
        let mut record = Record::new(build_info::current(), plan.clone(), report.clone());
        record.report.set_processor_time(self.processor_time());
        record.runs = self.campaign.runs;
        record.searches = self.campaign.searches.read(Clone::clone);
        record.findings = (self.findings)();
        record.assurance = (self.assurance)(report);
        let diagnosis = |it: &Finding| Some((it.signature.clone(), self.reporter?.diagnosis(it)?));
        record.diagnoses = report.failures.iter().filter_map(diagnosis).collect();
        if let Some(today) = self.today {
            record.diagnoses.insert(recorded_day::KEY.to_owned(), today.into());
        }
        if let Some(grid) = self.reporter.and_then(|it| it.grid(report)) {
            record.diagnoses.insert(grid::KEY.to_owned(), serde_json::to_value(grid)?);
        }
        let record = record.of_subject(S::Schedule::SUBJECT);
        match &self.file {
            Some(file) => record.write(file)?,
            None => self.file = Some(record.write_anew(out)?),
        }
        Ok(())
    }

    /// The processor time of this process, and of those that ran the campaign before.
    fn processor_time(&self) -> Duration {
        Duration::from_nanos(self.campaign.report.total().cpu_ns)
            + process_time().saturating_sub(self.inherited_time)
    }

    /// Completes the results and saves them. Returns [`Exit::Error`] if files were not written, and
    /// the command that resumes the campaign if it is not complete, with the `repeated` options.
    /// `error` is what has aborted the campaign.
    pub(crate) fn finish(
        mut self,
        report: &mut Report,
        error: Option<&Error>,
        repeated: &str,
    ) -> (Exit, Option<String>) {
        report.set_processor_time(self.processor_time());
        let could_not_begin = error.is_some() && report.total().seeds == 0;
        if self.has_results(report)
            && !could_not_begin
            && let Err(error) = self.write(report)
        {
            self.exit = Exit::Error;
            self.report_write_error(&error);
        }
        if let Err(error) = self.write_ending(error) {
            self.report_write_error(&error);
        }
        let has_runs_left = self.all_runs().is_some_and(|all| report.total().seeds < all);
        drop(self.progress);
        if could_not_begin || Setting::RESUME.name().is_none() {
            return (self.exit, None);
        }
        if self.campaign.sharing.is_some() {
            return (self.exit, how_to_continue_shard(report.ended).map(str::to_owned));
        }
        let more = match report.ended {
            Ended::Complete => has_runs_left.then(String::new),
            Ended::TimeLimit => Some(" --for 1h".to_owned()),
            Ended::TooManyFailures => {
                Some(format!(" --max-failures {}", 2 * report.failures.len()))
            }
            _ => Some(String::new()),
        };
        let resume = self.file.zip(more).map(|(file, more)| {
            let file = shell_path(file);
            match self.reporter {
                // What it repeats may end with a user's command.
                Some(own) => {
                    format!("{} {} --resume {file}{more}{repeated}", quorate(), own.facts().command)
                }
                None => format!(
                    "{} {} --resume {file}{repeated}{more}",
                    quorate(),
                    S::Schedule::SUBJECT
                ),
            }
        });
        (self.exit, resume)
    }
}

/// `--resume` would continue a shard without the others.
fn how_to_continue_shard(ended: Ended) -> Option<&'static str> {
    match ended {
        Ended::Complete => None,
        Ended::TimeLimit => Some("the same command with --continue and a longer --for"),
        Ended::TooManyFailures => {
            Some("the same command with --continue and a larger --max-failures")
        }
        _ => Some("the same command with --continue"),
    }
}

/// Says how to continue after shrinking has ended early.
pub fn shrink_further(repro: &Path) -> String {
    format!(
        "shrinking was cut short; to shrink further: {} shrink {}",
        quorate(),
        shell_path(repro)
    )
}

/// Formats a failure's report so that it stands out in a long output.
pub fn format_failure(report: &impl Display, number: &str, output: &Output) -> String {
    let (text, paint) = (report.to_string(), output.paint());
    let (first, rest) = text.split_once('\n').unwrap_or((&text, ""));
    let title = paint.bold_red(format_args!("failure {number}:"));
    format!("{title} {}\n{rest}\n\n", paint.bold(first))
}
