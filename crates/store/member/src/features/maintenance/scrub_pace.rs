//! Decides when a scrubber reads, and when it rests.
//!
//! The first round begins at the member's start, so that one which restarts often is scrubbed too.
//! A round that has found damage is followed by the next at once: it skips the rest of a damaged
//! file, and rot seldom comes alone.

use crate::core::Core;
use crate::time::Time;

/// The schedule of one scrubber.
#[derive(Debug, Default)]
pub(crate) struct ScrubPace {
    /// When the latest round began; `None` if the next one is due at once.
    began: Option<Time>,
    /// The number of rounds that have begun.
    rounds: u64,
}

impl ScrubPace {
    /// Whether a scrubber that has completed `rounds` takes a step now.
    pub(crate) fn is_due(&mut self, rounds: u64, core: &Core) -> bool {
        let Some(interval_ns) = core.scrub_interval_ns else { return false };
        let has_rested = |began: Time| core.now.0.saturating_sub(began.0) >= interval_ns;
        if rounds == self.rounds {
            if !self.began.is_none_or(has_rested) {
                return false;
            }
            *self = ScrubPace { began: Some(core.now), rounds: rounds + 1 };
        }
        true
    }

    /// Notes that the current round has found damage.
    pub(crate) fn repeat_round(&mut self) {
        self.began = None;
    }
}
