//! Shrinks a failing schedule to a smaller one that fails in the same way.

use std::sync::Arc;

use crate::cluster::{self, Failure, Outcome, RunOptions};
use crate::engine::campaign;
pub use crate::engine::campaign::ShrinkLimits;
pub use crate::engine::minimize;
use crate::schedule::Schedule;

/// The smallest schedule that was found.
#[derive(Debug)]
pub struct Shrunk {
    /// The schedule.
    pub schedule: Arc<Schedule>,
    /// The outcome of the schedule, with a trace.
    pub outcome: Outcome,
    /// The failure of the schedule.
    pub failure: Failure,
    /// The number of runs that the search took.
    pub reruns: u32,
    /// A passing schedule that lacks just one entry of the failing one, if the search found one.
    pub passing: Option<Passing>,
}

/// A schedule that passes, and lacks one entry of a schedule that fails.
#[derive(Debug)]
pub struct Passing {
    /// The entry, in words.
    pub without: String,
    /// The outcome of the schedule, with a trace.
    pub outcome: Outcome,
}

/// Makes `schedule`, which fails as `failure` says, smaller.
///
/// # Errors
/// If the schedule does not fail like that when it is run again. Then the run is not deterministic,
/// or the schedule belongs to another version. The text names the actual outcome.
pub fn shrink(
    schedule: &Schedule,
    failure: &Failure,
    limits: ShrinkLimits,
) -> Result<Shrunk, String> {
    let shrunk =
        campaign::shrink_schedule(schedule, failure, limits).map_err(|error| error.to_string())?;
    if shrunk.failure.is_nondeterminism() {
        return Err(format!(
            "the schedule of {} with seed {} does not fail with {} when it is run again",
            schedule.scenario, schedule.seed, failure.violation
        ));
    }
    let campaign::Shrunk { schedule, failure, reruns, passing, .. } = shrunk;
    let traced = |schedule| cluster::run(&schedule, RunOptions { trace: true });
    let passing =
        passing.and_then(|(without, it)| Some(Passing { without, outcome: traced(it).ok()? }));
    Ok(Shrunk { outcome: traced(Arc::clone(&schedule))?, schedule, failure, reruns, passing })
}
