//! Tries the [abridged](Schedule::abridged) form of a schedule before the whole.

use std::sync::Arc;

use quorate_history::Error;

use super::{KNOWN_FAILURE_PREFIX, NO_CHECK, Outcome, Schedule};

/// Returns the schedule that counts, and its outcome. Only a clear pass of the abridged form counts,
/// so whatever a campaign reports has happened in a whole run.
pub(super) fn run_abridged_first<S: Schedule>(
    whole: &Arc<S>,
    run: impl Fn(&Arc<S>) -> Result<Outcome, Error>,
) -> Result<(Arc<S>, Outcome), Error> {
    let Some(abridged) = whole.abridged().map(Arc::new) else {
        return Ok((Arc::clone(whole), run(whole)?));
    };
    let continued = match run(&abridged) {
        Ok(outcome) if is_clear_pass(&outcome) => return Ok((abridged, outcome)),
        Ok(outcome) if outcome.has_ended_early => Some(outcome),
        // A rerun begins at the last checkpoint of the first try, and so collects no features.
        Ok(Outcome { features, programs, line_hits, .. }) => {
            whole.rerun().ok().map(|outcome| Outcome { features, programs, line_hits, ..outcome })
        }
        Err(_) => None,
    };
    Ok((Arc::clone(whole), continued.map_or_else(|| run(whole), Ok)?))
}

fn is_clear_pass(outcome: &Outcome) -> bool {
    let mut marks = outcome.marks.iter();
    let has_known_failure =
        marks.any(|(name, count)| *count > 0 && name.starts_with(KNOWN_FAILURE_PREFIX));
    outcome.failure.is_none()
        && outcome.empty.is_none_or(|why| why == NO_CHECK)
        && !has_known_failure
}
