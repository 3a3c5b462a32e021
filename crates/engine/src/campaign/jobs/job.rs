//! One of a campaign's jobs. It draws the schedule of each of its tasks, and has it run.

use std::sync::Arc;

use quorate_base::Error;
use quorate_base::stopwatch::CpuStopwatch;

use super::task::{Counted, RunRequest, Runner, schedule_of};
use crate::campaign::report::run_tally;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::seeds::seed_queue::Task;
use crate::campaign::subject::{Schedule as _, Subject};
use crate::campaign::{Counter, Searches};

/// It has to stay on one thread, since checkpoints belong to their thread.
pub(super) struct Job<S: Subject> {
    subjects: Vec<Arc<S>>,
    searches: Searches,
    /// The number of the campaign's jobs.
    jobs: usize,
    /// For each batch, how many of its common features this job has been told.
    known_common: Vec<usize>,
    runner: Runner,
}

impl<S: Subject> Job<S> {
    pub(super) fn new(subjects: Vec<Arc<S>>, searches: Searches, jobs: usize) -> Job<S> {
        let known_common = vec![0; subjects.len()];
        Job { subjects, searches, jobs, known_common, runner: Runner::default() }
    }

    pub(super) fn run(&mut self, task: Task) -> Result<Counted, Error> {
        let subject = Arc::clone(&self.subjects[task.batch]);
        let cancelled = || Error::with_remedy("the run was cancelled", "run it again");
        let planned = subject.guide().map(|_| self.searches.wait_for(subject.name(), task));
        let lineage = planned.map(|lineage| lineage.ok_or_else(cancelled)).transpose()?;
        let cpu = CpuStopwatch::start();
        let schedule = Arc::new(schedule_of(&*subject, lineage.as_ref(), task.seed));
        let request = RunRequest {
            subject: subject.name().to_owned(),
            index: task.index,
            seed: task.seed,
            twice_in: subject.limits().twice_in,
            newly_common: subject.guide().map(|_| self.newly_common(task.batch)),
        };
        let drawing_ns = run_tally::nanos(cpu.elapsed());
        let elsewhere = schedule.delegate(&request, self.jobs);
        let mut counted = elsewhere.unwrap_or_else(|| self.runner.execute(&schedule, request))?;
        counted.tally.cpu_ns = counted.tally.cpu_ns.saturating_add(drawing_ns);
        let overruled = subject.guide().and_then(|it| it.is_new_start(&schedule));
        if overruled.unwrap_or_else(|| lineage.as_ref().is_some_and(Lineage::is_new_start)) {
            counted.tally.runs_with.insert(Counter::NewStarts.key().to_owned(), 1);
        }
        Ok(counted)
    }

    fn newly_common(&mut self, batch: usize) -> Vec<u64> {
        let ids = self.searches.common_after(self.subjects[batch].name(), self.known_common[batch]);
        self.known_common[batch] += ids.len();
        ids
    }
}

impl<S: Subject> Drop for Job<S> {
    fn drop(&mut self) {
        S::Schedule::drop_checkpoints();
    }
}
