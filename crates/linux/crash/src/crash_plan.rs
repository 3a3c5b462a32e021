//! The table `[crash]` of a repro file. The plan has the faults as its triggers, and the user's check
//! as its own. Nothing of the user's files is stored.

use quorate_engine::Nanos;
use quorate_run_core::plan::Plan;
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use serde::{Deserialize, Serialize};

/// Earlier points have had most of the states of a later one, so more are listed than are tried.
const LISTED_PER_TRIED_STATE: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CrashPlan {
    pub(super) command: Vec<String>,
    /// A line for the shell that prints the data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) read: Option<String>,
    /// Whether the command's standard output passes for a terminal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_terminal: bool,
    /// Whether its sweep tries Ctrl-C, whose second runs other faults can then share.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) tries_ctrl_c: bool,
    /// A command hangs if it has not ended after this time.
    #[serde(rename = "timeout_ns")]
    pub(super) timeout: Nanos,
    /// The bounds of its sweep, which a replay repeats if the failure is gone.
    pub(super) samples: usize,
    pub(super) max_states: usize,
    pub(super) inherited: InheritedVariables,
}

impl CrashPlan {
    /// Whether the user has given a check or a reader.
    pub(super) fn has_own_judge(&self, plan: &Plan) -> bool {
        plan.criteria.check.is_some() || self.read.is_some()
    }

    /// How many states of a power loss its sweep lists at a point.
    pub(super) fn listed_states(&self) -> usize {
        self.max_states.saturating_mul(LISTED_PER_TRIED_STATE)
    }
}
