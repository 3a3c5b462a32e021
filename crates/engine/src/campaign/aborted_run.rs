//! Saves a run that has ended with an error instead of a verdict. What its programs have printed
//! mostly shows the reason.

use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_base::user_text::shell_path;

use super::jobs::task::schedule_of;
use super::subject::{RunFor, Schedule, Store as _, Subject};
use super::{CampaignOptions, Program, Report, Searches, write_run};

/// Writes the run at which a campaign has ended with `error` into a folder below
/// `out`. Returns the error with the name of that folder.
pub fn save_aborted_run<S: Subject>(
    error: Error,
    report: &Report,
    searches: &Searches,
    options: &CampaignOptions<S>,
    out: &Path,
    program: &Program,
) -> Error {
    // The report has all runs before that one.
    let Some(task) = options.queue(report).next() else { return error };
    let subject = &*options.batches[task.batch].scenario;
    let lineage = subject.guide().and_then(|_| searches.wait_for(subject.name(), task));
    let name = options.name_of_next_run(task, searches);
    let schedule = Arc::new(schedule_of(subject, lineage.as_ref(), task.seed).with_run_name(name));
    let folder = out.join(name.file_name(subject.name()));
    write_aborted_run(error, &schedule, &folder, program)
}

/// Writes the run of a schedule that has ended with `error` into a folder. Returns the error with
/// the name of that folder, or as it is if the run has not begun.
pub fn write_aborted_run<S: Schedule>(
    mut error: Error,
    schedule: &Arc<S>,
    folder: &Path,
    program: &Program,
) -> Error {
    let Ok(outcome) = schedule.run(RunFor::PostMortem) else { return error };
    let shown = shell_path(folder);
    if let Err(why) = write_run(folder, &**schedule, &outcome, program) {
        error.what += &format!("\n  The run cannot be saved in {shown}: {why}");
        return error;
    }
    error.what += &format!("\n  The run is saved in {shown}");
    for (label, name) in S::NAMED_FILES {
        error.what += &format!(", its {label} in {}", shell_path(folder.join(name)));
    }
    error
}
