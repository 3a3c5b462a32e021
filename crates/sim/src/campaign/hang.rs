//! Runs that never end.
//!
//! The event budget ends a run that takes too many steps, but not one that loops within a step. Nothing can
//! interrupt such a thread. So a campaign counts how long it waits for a run, reports the seed when that is far
//! too long, and ends without the thread. This is the only verdict that depends on a real clock.

use std::time::Duration;

use crate::engine::WorldTime;
use crate::run::{Failure, FailureKind};

const NAME: &str = "Hang";

/// How often a campaign looks at its runs when no result comes.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long a run may take for each million steps of its budget: some thirty times what they need.
const PATIENCE: Duration = Duration::from_secs(120);

/// The time for which a campaign has waited for one run.
#[derive(Debug, Default)]
pub(super) struct Wait(Duration);

impl Wait {
    /// Adds the time of a look. One that took much longer than it should counts no more than the others: the
    /// whole process stood still. `sharing` threads share each processor, and get their part of its time.
    pub(super) fn add(&mut self, took: Duration, sharing: u32) {
        self.0 += took.min(LOOK_EVERY) / sharing;
    }

    pub(super) fn took(&self) -> Duration {
        self.0
    }

    /// The failure of a run with this event budget, if it has taken too long.
    pub(super) fn failure(&self, event_budget: u64) -> Option<Failure> {
        let millions = u32::try_from(event_budget.div_ceil(1_000_000)).unwrap_or(u32::MAX);
        let patience = PATIENCE * millions.max(1);
        (self.0 > patience).then(|| Failure {
            kind: FailureKind::Storm,
            violation: NAME.to_owned(),
            statement: "each step of a run ends".to_owned(),
            message: format!(
                "the run has not ended within {} s of real time; run its seed in a debugger to see the loop",
                patience.as_secs()
            ),
            at: WorldTime::ZERO,
            step: 0,
        })
    }
}

impl Failure {
    /// Whether the run never ended. It can be neither shrunk nor written down, since that would run it again.
    #[must_use]
    pub fn is_hang(&self) -> bool {
        self.violation == NAME
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_hangs_after_the_time_for_its_budget_and_a_stopped_process_loses_none() {
        let mut wait = Wait::default();
        wait.add(Duration::from_secs(3_600), 1);
        (0..2_000).for_each(|_| wait.add(LOOK_EVERY, 2));
        assert_eq!(wait.failure(1_000), None);
        (0..200).for_each(|_| wait.add(LOOK_EVERY, 1));
        assert!(wait.failure(1_000_000).is_some_and(|failure| failure.is_hang()));
        assert_eq!(wait.failure(2_000_000), None);
        assert_eq!(wait.failure(u64::MAX), None);
    }
}
