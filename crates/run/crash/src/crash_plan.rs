//! The table `[crash]` of a repro file. The plan has the faults as its triggers, and the user's check
//! as its own. Nothing of the user's files is stored.

use quorate_engine::Nanos;
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use serde::{Deserialize, Serialize};

/// Earlier points have had most of the states of a later one, so more are listed than are tried.
const LISTED_PER_TRIED_STATE: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CrashPlan {
    pub(super) command: Vec<String>,
    /// A command hangs if it has not ended after this time.
    #[serde(rename = "timeout_ns")]
    pub(super) timeout: Nanos,
    /// The bounds of its sweep, which a replay repeats if the failure is gone.
    pub(super) samples: usize,
    pub(super) max_states: usize,
    pub(super) inherited: InheritedVariables,
}

impl CrashPlan {
    /// How many states of a power loss its sweep lists at a point.
    pub(super) fn listed_states(&self) -> usize {
        self.max_states.saturating_mul(LISTED_PER_TRIED_STATE)
    }
}
