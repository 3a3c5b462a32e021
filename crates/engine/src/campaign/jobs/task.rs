//! One run of a campaign, with its repetition. The request and the result are plain data, so the
//! run can take place in another process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_base::Error;
use quorate_base::stopwatch::CpuStopwatch;
use serde::{Deserialize, Serialize};

use super::abridged::run_abridged_first;
use crate::campaign::investigation::nondeterminism;
use crate::campaign::outcome::findings::RunFindings;
use crate::campaign::search::Observed;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::subject::{RunFor, Schedule, Subject};
use crate::campaign::{BranchPoint, CHECKPOINT_DIFFERED, Case, Counter, Failure, Tally};
use crate::{NoiseSeed, Seed, Stream};

/// One repetition of a pass in this many begins at the very start, and so checks the shortcuts.
const FROM_START_IN: u64 = 5;
/// A campaign with shortcuts repeats the run with this index without them, so that none of the
/// usual length goes without that check. By then most runs begin at checkpoints.
const CHECKED_INDEX: u64 = 24;

/// What a run needs beside its schedule.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunRequest {
    pub(crate) subject: String,
    /// The number of the subject's runs before this one.
    pub(crate) index: u64,
    pub(crate) seed: Seed,
    /// See [`Limits::twice_in`](crate::campaign::Limits::twice_in).
    pub(crate) twice_in: u64,
    /// For a run of a search, the features that have become common since the job's last one.
    pub(crate) newly_common: Option<Vec<u64>>,
}

/// What a campaign counts of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Counted {
    pub(crate) tally: Tally,
    pub(crate) failure: Option<Failure>,
    /// The key under which the failure is grouped; empty if there is none. A failure that has come
    /// from another process no longer has the case for it.
    pub(crate) group: String,
    /// Whether only the [abridged](Schedule::abridged) form of the schedule has the failure.
    pub(crate) fails_abridged: bool,
    pub(crate) findings: Option<RunFindings>,
    pub(crate) observed: Observed,
    /// See [`Schedule::checkpoints`].
    pub(crate) checkpoints: Vec<(Seed, BranchPoint)>,
}

/// Carries out the requests of one job.
#[derive(Debug, Default)]
pub struct Runner {
    /// For each subject, the features that runs need not report. One that is missing only costs time.
    common: BTreeMap<String, Arc<BTreeSet<u64>>>,
}

impl Runner {
    /// Runs a schedule on the calling thread, and repeats it if that is due.
    ///
    /// # Errors
    /// Like [`Schedule::run`].
    pub fn execute<S: Schedule>(
        &mut self,
        schedule: &Arc<S>,
        request: RunRequest,
    ) -> Result<Counted, Error> {
        let common = request.newly_common.as_ref().map(|ids| {
            let common = self.common.entry(request.subject.clone()).or_default();
            Arc::make_mut(common).extend(ids);
            &*common
        });
        run_task(schedule, &request, common)
    }
}

pub(crate) fn schedule_of<S: Subject>(
    subject: &S,
    lineage: Option<&Lineage>,
    seed: Seed,
) -> S::Schedule {
    lineage.and_then(|it| it.schedule(subject)).unwrap_or_else(|| subject.schedule(seed))
}

fn run_task<S: Schedule>(
    whole: &Arc<S>,
    request: &RunRequest,
    common: Option<&Arc<BTreeSet<u64>>>,
) -> Result<Counted, Error> {
    let cpu = CpuStopwatch::start();
    let run = |schedule: &Arc<S>| match common {
        Some(common) => schedule.run(RunFor::Search { common }),
        None if schedule.shares_checkpoints() => schedule.run(RunFor::QuickVerdict),
        None => schedule.run(RunFor::Unconfirmed),
    };
    // The first run is whole, since it may be the only one.
    let (schedule, mut outcome) = match request.index {
        0 => (Arc::clone(whole), run(whole)?),
        _ => run_abridged_first(whole, run)?,
    };
    // The choice depends on the seed, so that shards make no difference, and on the name, so that
    // the seeds differ from subject to subject.
    let purpose = format!("campaign/twice/{}", request.subject);
    let mut stream = Stream::new(NoiseSeed(request.seed.0), &purpose, 0, 0);
    let one_in = request.twice_in;
    let is_checked = outcome.failure.is_some()
        || one_in > 0
            && (common.is_some() || outcome.had_residents)
            && request.index == CHECKED_INDEX;
    let hangs = outcome.failure.as_ref().is_some_and(Failure::is_hang);
    let twice = !hangs && (is_checked || one_in > 0 && stream.below(one_in) == 0);
    if twice {
        let from_start = || schedule.run(RunFor::Verdict);
        let is_from_start = is_checked
            || outcome.had_residents && !outcome.is_from_checkpoint
            || stream.below(FROM_START_IN) == 0;
        let mut second = if is_from_start { from_start()? } else { run(&schedule)? };
        if (outcome.took_shortcut() || second.took_shortcut())
            && !nondeterminism::are_equal(&outcome, &second)
        {
            if outcome.had_residents || second.had_residents {
                S::distrust_residents();
            }
            outcome = if second.took_shortcut() { from_start()? } else { second };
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
    let group = outcome.group(S::group).unwrap_or_default();
    let observed = Observed::take(&mut outcome, failure.is_some());
    let findings = outcome.findings.take();
    let mut tally = Tally::of(outcome, twice, failure.is_some(), cpu.elapsed());
    let is_abridged = !Arc::ptr_eq(&schedule, whole);
    tally.runs_with.extend(is_abridged.then(|| (Counter::Abridged.key().to_owned(), 1)));
    let fails_abridged = is_abridged && failure.is_some();
    let checkpoints = schedule.checkpoints();
    Ok(Counted { tally, failure, group, fails_abridged, findings, observed, checkpoints })
}
