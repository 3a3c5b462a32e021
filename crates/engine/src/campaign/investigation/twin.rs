//! The twin of a failing run: the nearest run that passes. Its schedule lacks one entry.
//!
//! The manual calls it the passing run. A subject with checkpoints runs it from one that the traced
//! failing run has left just before that entry. Any other runs it from the start.

use std::sync::Arc;

use quorate_base::Cancellation;

use crate::campaign::Outcome;
use crate::campaign::subject::{RunFor, Schedule};

/// The folder of the twin's files, within that of the failure.
pub(super) const FOLDER: &str = "passing";
/// At most this many schedules are run to find one that passes. After a complete shrinking the first
/// one does.
const MAX_CANDIDATES: usize = 4;

/// An entry in words, and the schedule without it.
pub(super) type Candidate<S> = (String, Arc<S>);

/// The schedules that lack one entry, a fault if there are any. The last entries come first, as they
/// are the nearest to the failure.
pub(super) fn candidates<S: Schedule>(schedule: &S) -> Vec<Candidate<S>> {
    let without_fault = (0..schedule.faults().len()).rev().map(|at| {
        let mut less = schedule.clone();
        let text = schedule.describe_fault(&less.faults_mut().remove(at));
        (text, less)
    });
    let candidates = without_fault.chain(schedule.without_one_entry()).take(MAX_CANDIDATES);
    candidates.map(|(without, less)| (without, Arc::new(less))).collect()
}

/// The first candidate that passes, with its traced run.
pub(super) fn find<S: Schedule>(candidates: Vec<Candidate<S>>) -> Option<(Candidate<S>, Outcome)> {
    let mut in_time = candidates.into_iter().take_while(|_| !Cancellation::current().is_due());
    in_time.find_map(|candidate| {
        let outcome = candidate.1.run(RunFor::Comparison).ok()?;
        outcome.failure.is_none().then_some((candidate, outcome))
    })
}
