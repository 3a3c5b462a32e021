//! The released functions that run campaigns.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use quorate_history::Error;

use super::for_implementors::{Adapter, SubjectAdapter};
use super::traits::{Schedule, Subject};
use crate::Seed;
use crate::campaign::{
    Batch, CampaignOptions, Counted, Failed, Found, Observer, Program, Report, RunRequest, Runner,
    Searches, find_failure, save_aborted_run,
};

/// Like [`CampaignOptions::run`], but panics if a schedule cannot be run.
#[deprecated(note = "use `CampaignOptions::run`")]
pub fn run<S: Subject + 'static>(
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Report {
    resume(Report::new(options), options, stop, observer)
}

/// Like [`CampaignOptions::resume`], but panics if a schedule cannot be run.
#[deprecated(note = "use `CampaignOptions::resume`")]
pub fn resume<S: Subject + 'static>(
    mut report: Report,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Report {
    try_run(&mut report, &Searches::default(), options, stop, observer)
        .unwrap_or_else(|error| panic!("{error}"));
    report
}

/// Like [`CampaignOptions::resume`].
#[deprecated(note = "use `CampaignOptions::resume`")]
pub fn try_run<S: Subject + 'static>(
    report: &mut Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), Error> {
    adapted(options).resume(report, searches, stop, &mut |report, failed| {
        let failed = failed.map(|failed| match failed {
            Failed::Anew(found) => Failed::Anew(unwrapped(found)),
            Failed::Again(index) => Failed::Again(index),
        });
        observer(report, failed);
    })
}

/// Like [`try_run`] without earlier searches, and with the error as a text.
///
/// # Errors
/// Like [`try_run`].
#[deprecated(note = "use `CampaignOptions::resume`")]
pub fn try_resume<S: Subject + 'static>(
    report: &mut Report,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), String> {
    try_run(report, &Searches::default(), options, stop, observer).map_err(|it| it.to_string())
}

/// Like [`try_run`], with the error as a text.
///
/// # Errors
/// Like [`try_run`].
#[deprecated(note = "use `CampaignOptions::resume`")]
pub fn try_search<S: Subject + 'static>(
    report: &mut Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    stop: &AtomicBool,
    observer: Observer<'_, S::Schedule>,
) -> Result<(), String> {
    try_run(report, searches, options, stop, observer).map_err(|error| error.to_string())
}

/// Like [`find_failure`].
#[deprecated(note = "use `find_failure`")]
pub fn until_failure<S: Subject>(
    subject: S,
    from: Seed,
    seeds: u64,
    within: Option<Duration>,
) -> (Report, Option<Found<S::Schedule>>) {
    let (report, found) = find_failure(SubjectAdapter(&subject), from, seeds, within);
    (report, found.map(unwrapped))
}

/// Like [`save_aborted_run`].
#[doc(hidden)]
#[deprecated(note = "use `save_aborted_run`")]
pub fn save_aborted<S: Subject>(
    error: Error,
    report: &Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    out: &Path,
    program: &Program,
) -> Error {
    save_aborted_run(error, report, searches, &adapted(options), out, program)
}

impl Runner {
    /// Like [`Runner::execute`].
    #[deprecated(note = "use `Runner::execute`")]
    pub fn run<S: Schedule>(
        &mut self,
        schedule: &Arc<S>,
        request: RunRequest,
    ) -> Result<Counted, Error> {
        self.execute(&Arc::new(Adapter(Arc::clone(schedule))), request)
    }
}

impl Report {
    /// Like [`Report::empty`].
    #[deprecated(note = "use `Report::empty`")]
    pub fn new<S: Subject>(options: &CampaignOptions<S>) -> Report {
        Report::empty(&adapted(options))
    }
}

impl Searches {
    /// Like [`Searches::take_found`].
    #[deprecated(note = "use `Searches::take_found`")]
    pub fn take_failure<S: Subject>(&self, subject: &S) -> Option<Found<S::Schedule>> {
        self.take_found(&SubjectAdapter(subject)).map(unwrapped)
    }
}

fn adapted<S>(options: &CampaignOptions<S>) -> CampaignOptions<SubjectAdapter<Arc<S>>> {
    let CampaignOptions { ref batches, from, shard, jobs, time_limit, max_failures } = *options;
    let batches = batches.iter().map(|batch| Batch {
        scenario: Arc::new(SubjectAdapter(Arc::clone(&batch.scenario))),
        seeds: batch.seeds,
    });
    CampaignOptions { batches: batches.collect(), from, shard, jobs, time_limit, max_failures }
}

fn unwrapped<S>(found: Found<Adapter<S>>) -> Found<S> {
    Found::new(Arc::clone(&found.schedule.0), found.failure)
}
