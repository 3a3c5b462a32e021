//! What the [search](crate::campaign::Search) asks of a subject.

use quorate_coverage::{BranchPoint, FeatureKind};
use serde::{Deserialize, Serialize};

/// Where a run leaves an earlier one, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Fork {
    /// The kind of features that the run is to look for.
    pub kind: FeatureKind,
    /// The branch point, up to which the run repeats the earlier one.
    pub moment: BranchPoint,
    /// It grows by one with each fork at this point, so that a subject can spread them evenly.
    pub attempt: u64,
    /// The same as [`Fork::soak_steps`], under the name that campaign records have.
    pub life: Option<u64>,
    /// Whether no other run of the search has branched off at this point.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_first: bool,
    /// How many forks the search has planned before, so that a subject can go through a list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
}

impl Fork {
    /// What a run costs apart from its steps, such as restoring a checkpoint and checking the history.
    /// Without it, very short runs would look free.
    #[doc(hidden)]
    pub const OVERHEAD_STEPS: u64 = 500;

    pub(crate) fn new(
        kind: FeatureKind,
        point: BranchPoint,
        attempt: u64,
        soak_steps: Option<u64>,
    ) -> Fork {
        Fork { kind, moment: point, attempt, life: soak_steps, is_first: false, number: None }
    }

    /// If set, the run is a soak run: it goes on without faults for up to this many steps, with busy
    /// clients for [work](FeatureKind::Work), and with idle ones for [age](FeatureKind::Age).
    #[must_use]
    pub fn soak_steps(&self) -> Option<u64> {
        self.life
    }
}
