//! One run of a campaign, with its repetition.

use std::sync::Arc;

use quorate_history::Error;

use super::corpus::Lineage;
use super::search::Observed;
use super::seed_queue::Task;
use super::shared_searches::Searches;
use super::subject_traits::group_of;
use super::{
    CHECKPOINT_DIFFERED, Case, Failure, NEW_START, RunOptions, Schedule, Subject, Tally,
    nondeterminism,
};
use crate::stopwatch::CpuStopwatch;
use crate::{NoiseSeed, Seed, Stream};

/// One repetition of a pass in this many begins at the very start, and so checks the checkpoints.
const FROM_START_IN: u64 = 5;

/// What a campaign counts of a run.
#[derive(Debug)]
pub(super) struct Counted {
    pub(super) tally: Tally,
    pub(super) failure: Option<Failure>,
    /// The key under which the failure is grouped; empty if there is none.
    pub(super) group: String,
    pub(super) observed: Observed,
}

pub(super) fn schedule_of<S: Subject>(
    subject: &S,
    lineage: Option<&Lineage>,
    seed: Seed,
) -> S::Schedule {
    lineage.and_then(|it| it.schedule(subject)).unwrap_or_else(|| subject.schedule(seed))
}

pub(super) fn run_task<S: Subject>(
    subject: &S,
    searches: &Searches,
    task: Task,
) -> Result<Counted, Error> {
    let planned = subject.is_guided().then(|| searches.wait_for(subject.name(), task));
    let cancelled = || Error::with_remedy("the run was cancelled", "run it again");
    let planned = planned.map(|assignment| assignment.ok_or_else(cancelled)).transpose()?;
    let cpu = CpuStopwatch::start();
    let lineage = planned.as_ref().map(|assignment| &assignment.lineage);
    let schedule = Arc::new(schedule_of(subject, lineage, task.seed));
    let run = || match &planned {
        Some(assignment) => schedule.try_explore(assignment.common_features.clone()),
        None => schedule.try_run(RunOptions::default()),
    };
    let mut outcome = run()?;
    // The choice depends on the seed, so that shards make no difference, and on the name, so that
    // the seeds differ from subject to subject.
    let purpose = format!("campaign/twice/{}", subject.name());
    let mut stream = Stream::new(NoiseSeed(task.seed.0), &purpose, 0, 0);
    let one_in = subject.limits().twice_in;
    let twice = outcome.failure.is_some() || one_in > 0 && stream.below(one_in) == 0;
    if twice {
        let from_start = || schedule.try_run(RunOptions::default());
        let is_from_start = outcome.failure.is_some() || stream.below(FROM_START_IN) == 0;
        let mut second = if is_from_start { from_start()? } else { run()? };
        // A checkpoint is only a shortcut, so the runs from the start are those that count.
        if (outcome.is_from_checkpoint || second.is_from_checkpoint)
            && !nondeterminism::are_equal(&outcome, &second)
        {
            outcome = if second.is_from_checkpoint { from_start()? } else { second };
            second = from_start()?;
            outcome.faults.insert(CHECKPOINT_DIFFERED.to_owned(), 1);
        }
        if !nondeterminism::are_equal(&outcome, &second) {
            let ends = [outcome.failure.as_ref(), second.failure.as_ref()];
            let differs = nondeterminism::explain(&schedule, ends);
            outcome.set_failure(Some(differs.in_case(Case::Any)));
        }
    }
    let failure = outcome.failure.clone();
    let group = group_of::<S::Schedule>(&outcome).unwrap_or_default();
    let observed = Observed::take(&mut outcome, failure.is_some());
    let mut tally = Tally::of(outcome, twice, failure.is_some(), cpu.elapsed());
    if lineage.is_some_and(Lineage::is_new_start) {
        tally.runs_with.insert(NEW_START.to_owned(), 1);
    }
    Ok(Counted { tally, failure, group, observed })
}
