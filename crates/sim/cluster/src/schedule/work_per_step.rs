//! The limit on a member's work per step.

use quorate_engine::Nanos;
use serde::{Deserialize, Serialize};

use super::{MAX_DELAY, MIN_TIMEOUT};

/// Limits so low that small stores need many steps, as only large ones do in a real cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StepsPlan {
    /// See [`quorate_member::Member::set_step_limit`]. Changing a key costs about 1,000 units.
    pub limit: u32,
    /// How long a unit of work takes, in nanoseconds.
    pub unit_ns: u16,
    /// How long a member waits for other inputs between two steps of long work.
    #[serde(rename = "pause_ns")]
    pub pause: Nanos,
}

impl StepsPlan {
    pub(super) fn check(self) -> Result<(), String> {
        if self.limit == 0 {
            return Err("steps.limit is 0, so that nothing ever happens: give at least 1".into());
        }
        if !(MIN_TIMEOUT..=MAX_DELAY).contains(&self.pause) {
            return Err(format!(
                "steps.pause_ns of {} is impossible: give {MIN_TIMEOUT} to {MAX_DELAY}",
                self.pause
            ));
        }
        Ok(())
    }
}
