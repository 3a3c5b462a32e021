//! The loop of a campaign: it starts the jobs, counts their runs, and decides when to end.
//!
//! A campaign goes in rounds, each with its own queue and jobs. The first round has the seeds that
//! were asked for. Each later one extends a scenario that falls short, which only the results of the
//! earlier rounds can tell.
//!
//! Runs are counted in the order of the queue, and a round ends at a counted run. What the jobs have
//! done beyond that run is dropped, since it depends on their number and their speed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use quorate_base::Error;
use quorate_base::stopwatch::Stopwatch;

use super::jobs::task::schedule_of;
use super::jobs::workers::{Spawn, Workers};
use super::outcome::findings::RunFindings;
use super::report::run_tally::nanos;
use super::seeds::seed_queue::Task;
use super::subject::{Schedule as _, Store as _, Subject};
use super::{
    CampaignOptions, Counted, Ended, Failed, Findings, Found, NoFindings, Report, Searches,
};

/// The function that a campaign calls after each counted run. It gets the report up to that run,
/// and how the run failed, if it did. The campaign goes on meanwhile. The function may add to the
/// report's entry of a failure, and say that the system [cannot start](Ended::CannotStart).
pub type Observer<'a, S> = &'a mut dyn FnMut(&mut Report, Option<Failed<S>>);

/// Gets the subject's name and the findings of each counted run, before the observer sees that run.
type OnFindings<'a> = &'a dyn Fn(&str, &RunFindings);

impl<S: Subject + 'static> CampaignOptions<S> {
    /// Runs the campaign until all is done, the time is over, there are enough failures, `stop` is
    /// set, or a run [hangs](super::Failure::is_hang).
    ///
    /// # Errors
    /// The seed that could not be run, and [why](super::subject::Schedule::run).
    pub fn run(
        &self,
        stop: &AtomicBool,
        observer: Observer<'_, S::Schedule>,
    ) -> Result<Report, Error> {
        let mut report = Report::empty(self);
        self.resume(&mut report, &Searches::default(), stop, observer)?;
        Ok(report)
    }

    /// Runs the campaign from where its report ends, as if it had not ended. Its time limit begins
    /// anew. `searches` has what earlier searches have learnt, and the campaign adds to that.
    ///
    /// # Errors
    /// Like [`CampaignOptions::run`]. The report then has the runs before that seed.
    ///
    /// # Panics
    /// If the report is of other scenarios.
    pub fn resume(
        &self,
        report: &mut Report,
        searches: &Searches,
        stop: &AtomicBool,
        observer: Observer<'_, S::Schedule>,
    ) -> Result<(), Error> {
        self.resume_with_findings(report, searches, stop, observer, &|_, NoFindings {}| {})
    }

    /// The same for a front end with [`Findings`].
    #[doc(hidden)]
    #[expect(clippy::disallowed_methods, reason = "only the campaign starts threads")]
    pub fn resume_with_findings<F: Findings>(
        &self,
        report: &mut Report,
        searches: &Searches,
        stop: &AtomicBool,
        observer: Observer<'_, S::Schedule>,
        on_findings: &dyn Fn(&str, F),
    ) -> Result<(), Error> {
        let on_findings =
            &|subject: &str, findings: &RunFindings| on_findings(subject, findings.get());
        let mut campaign =
            Campaign { on_findings, ..Campaign::begin(self, report, searches, stop, observer) };
        // Nothing joins these threads, so one that hangs can be left behind.
        let result = campaign.run(&|work| drop(thread::spawn(work)));
        self.batches.iter().for_each(|batch| searches.end(&*batch.scenario));
        result
    }
}

/// A campaign while it runs.
pub(super) struct Campaign<'a, S: Subject> {
    options: &'a CampaignOptions<S>,
    report: &'a mut Report,
    searches: &'a Searches,
    stop: &'a AtomicBool,
    observer: Observer<'a, S::Schedule>,
    on_findings: OnFindings<'a>,
    stopwatch: Stopwatch,
    /// The real time that the campaign had taken before it was resumed.
    earlier: Duration,
    /// Whether a job is stuck in a run. Waiting for that job would never end.
    pub(super) has_hung: bool,
}

impl<'a, S: Subject> Campaign<'a, S> {
    /// Starts the clock, and has the searches plan their first runs.
    pub(super) fn begin(
        options: &'a CampaignOptions<S>,
        report: &'a mut Report,
        searches: &'a Searches,
        stop: &'a AtomicBool,
        observer: Observer<'a, S::Schedule>,
    ) -> Self {
        let names = options.batches.iter().map(|batch| batch.scenario.name());
        assert!(report.scenarios.iter().map(|scenario| &scenario.name).eq(names));
        let stopwatch = Stopwatch::start();
        for (batch, scenario) in options.batches.iter().zip(&report.scenarios) {
            searches.begin(&*batch.scenario, scenario.runs.seeds, |index| options.seed(index));
        }
        // The observer may save the report at any run, and the process may be killed after that.
        report.ended = Ended::Stopped;
        let earlier = Duration::from_nanos(report.wall_ns);
        Campaign {
            options,
            report,
            searches,
            stop,
            observer,
            on_findings: &|_, _| {},
            stopwatch,
            earlier,
            has_hung: false,
        }
    }

    /// Runs rounds until there is a reason to end.
    pub(super) fn run<'t>(&mut self, spawn: Spawn<'_, 't>) -> Result<(), Error>
    where
        S: 't,
    {
        self.report.ended = loop {
            match self.reason_to_end() {
                Some(reason) => break reason,
                None => self.run_round(spawn)?,
            }
        };
        self.note_time();
        Ok(())
    }

    /// The stopping rule. The reasons that follow from the runs come first, so a campaign that has
    /// done its work says so, even if it was stopped or ran out of time in the same moment.
    fn reason_to_end(&self) -> Option<Ended> {
        if self.has_enough_failures() {
            Some(Ended::TooManyFailures)
        } else if self.options.queue(self.report).left() == Some(0) {
            Some(Ended::Complete)
        } else if self.cannot_start() {
            Some(Ended::CannotStart)
        } else if self.has_hung || self.is_stopped() {
            Some(Ended::Stopped)
        } else if self.is_time_over() {
            Some(Ended::TimeLimit)
        } else {
            None
        }
    }

    fn run_round<'t>(&mut self, spawn: Spawn<'_, 't>) -> Result<(), Error>
    where
        S: 't,
    {
        let CampaignOptions { ref batches, jobs, time_limit, .. } = *self.options;
        let subjects = Vec::from_iter(batches.iter().map(|batch| Arc::clone(&batch.scenario)));
        let queue = self.options.queue(self.report);
        let stopwatch = self.stopwatch;
        let mut workers = Workers::start(queue, &subjects, self.searches, jobs, spawn, move || {
            !stopwatch.is_over(time_limit)
        });
        let result = self.count_runs(&mut workers);
        // Runs that are under way have processes and files to clean up, also after an error.
        if !self.has_hung {
            self.has_hung = !workers.finish(&|task, waited| self.options.hang_after(task, waited));
        }
        result
    }

    /// Counts runs, and shows each to the observer, until the round is over.
    fn count_runs(&mut self, workers: &mut Workers) -> Result<(), Error> {
        while let Some((task, result)) =
            workers.next(self.stop, &|task, waited| self.options.hang_after(task, waited))
        {
            let run = result.map_err(|error| self.name_run_in(error, task))?;
            let failed = self.count(task, run);
            let is_new_failure = matches!(failed, Some(Failed::Anew(_)));
            self.note_time();
            self.report.note_pace();
            // The observer may shrink for minutes, while the jobs would work in vain.
            if self.has_enough_failures() {
                workers.begin_no_more();
            }
            (self.observer)(self.report, failed);
            if self.is_round_over(task, is_new_failure) {
                break;
            }
            if self.is_time_over() {
                workers.note_time_is_over();
            }
        }
        Ok(())
    }

    /// Adds a run to the report and to its search. Returns how it has failed, if it has.
    fn count(&mut self, task: Task, run: Counted) -> Option<Failed<S::Schedule>> {
        let Counted { tally, failure, mut group, fails_abridged, findings, observed, .. } = run;
        let subject = &*self.options.batches[task.batch].scenario;
        let name = if fails_abridged {
            // The seed alone would give the whole run, which does not have the failure.
            self.options.name_in_campaign(task)
        } else {
            self.options.name_of_next_run(task, self.searches)
        };
        self.report.count(task, &tally);
        if let Some(findings) = &findings {
            (self.on_findings)(subject.name(), findings);
        }
        let named = failure.as_ref().map(|failure| (name, failure));
        let lineage = self
            .searches
            .count(subject, observed, named, fails_abridged, |index| self.options.seed(index));

        let failure = failure?;
        if failure.is_hang() {
            self.has_hung = true;
            // Its job never got to an outcome, and so has named no group.
            group = S::Schedule::group(&failure).unwrap_or_else(|| failure.signature().to_string());
        }
        if let Some(index) = self.report.note(task, &failure, group) {
            return Some(Failed::Again(index));
        }
        // Schedules are large and few are needed again, so a job's result does not have one.
        let schedule = schedule_of(subject, lineage.as_ref(), task.seed).with_run_name(name);
        Some(Failed::Anew(Found::new(Arc::new(schedule), failure)))
    }

    /// Whether no run after that of `task` counts in this round.
    ///
    /// A stop or the time limit alone only keeps the jobs from going on, and finished runs still
    /// count. But the observer takes its time with each new failure, and more of them may be
    /// waiting. So a user who has asked to stop waits for at most one.
    fn is_round_over(&self, task: Task, is_new_failure: bool) -> bool {
        self.has_enough_failures()
            || self.cannot_start()
            || self.has_hung
            || is_new_failure && self.is_stopped()
            || self.is_extension_over(task.batch)
    }

    /// Whether a batch has had more seeds than were asked for, and needs no further ones.
    fn is_extension_over(&self, batch: usize) -> bool {
        self.report.scenarios[batch].runs.seeds > self.options.share(batch)
            && !self.options.needs_more_seeds(batch, self.report)
    }

    fn has_enough_failures(&self) -> bool {
        self.report.failures.len() >= self.options.max_failures.get()
    }

    fn cannot_start(&self) -> bool {
        self.report.ended == Ended::CannotStart
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn is_time_over(&self) -> bool {
        self.stopwatch.is_over(self.options.time_limit)
    }

    fn note_time(&mut self) {
        self.report.wall_ns = nanos(self.earlier.saturating_add(self.stopwatch.elapsed()));
    }

    fn name_run_in(&self, error: Error, task: Task) -> Error {
        let subject = self.options.batches[task.batch].scenario.name();
        let name = self.options.name_of_next_run(task, self.searches);
        error.about(format_args!("{subject}, {name}"))
    }
}
