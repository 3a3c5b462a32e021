//! Tries the [abridged](Schedule::abridged) form of a schedule before the whole.

use std::sync::Arc;

use quorate_base::Error;

use crate::campaign::subject::{RunFor, Schedule};
use crate::campaign::{CutShort, FailureKind, Mark, MarkKind, NO_CHECK, Outcome};

/// Returns the schedule that counts, and its outcome. A check may fail only because the run was
/// abridged, so a failure has to show in the whole run. The exception is a crash, which nothing excuses.
pub(super) fn run_abridged_first<S: Schedule>(
    whole: &Arc<S>,
    run: impl Fn(&Arc<S>) -> Result<Outcome, Error>,
) -> Result<(Arc<S>, Outcome), Error> {
    let Some(abridged) = whole.abridged().map(Arc::new) else {
        return Ok((Arc::clone(whole), run(whole)?));
    };
    let Ok(first) = run(&abridged) else { return Ok((Arc::clone(whole), run(whole)?)) };
    if is_clear_pass(&first) {
        return Ok((abridged, first));
    } else if first.cut_short == Some(CutShort::Early) {
        return Ok((Arc::clone(whole), first));
    }
    let Ok(mut second) = whole.run(RunFor::QuickVerdict) else {
        return Ok((Arc::clone(whole), run(whole)?));
    };
    let is_lost = second.failure.as_ref().is_none_or(|it| it.kind == FailureKind::Undecided);
    if first.cut_short == Some(CutShort::ByCrash) && first.failure.is_some() && is_lost {
        return Ok((abridged, first));
    }
    // A rerun begins at the last checkpoint of the first try, and so collects no features.
    second.features = first.features;
    second.visited.fault_points = first.visited.fault_points;
    second.programs = first.programs;
    second.visited.line_hits = first.visited.line_hits;
    Ok((Arc::clone(whole), second))
}

fn is_clear_pass(outcome: &Outcome) -> bool {
    let mut marks = outcome.marks.iter();
    let has_known_failure =
        marks.any(|(name, count)| *count > 0 && Mark::of_key(name).kind == MarkKind::KnownFailure);
    outcome.failure.is_none()
        && outcome.empty.is_none_or(|why| why == NO_CHECK)
        && !has_known_failure
}
