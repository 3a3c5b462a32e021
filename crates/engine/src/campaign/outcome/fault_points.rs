//! The places at which a run could have had a fault, as the [search](crate::campaign::Search) knows them.

use quorate_coverage::{BranchPoint, PointName};
use serde::{Deserialize, Serialize};

use super::calls::CallTable;

/// A point, and the name of a fault to inject there.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Aim {
    pub point: PointName,
    pub fault: String,
}

impl Aim {
    #[must_use]
    pub fn new(point: PointName, fault: &str) -> Aim {
        Aim { point, fault: fault.to_owned() }
    }
}

/// The points of one run since its last fork.
#[doc(hidden)]
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PointsOfRun {
    /// Each once, with the branch point just before one of its repeats. Those of the
    /// start are listed in the order in which to try them.
    pub passed: Vec<(PointName, BranchPoint)>,
    pub struck: Vec<Aim>,
    /// Whether the fault at which the run was aimed was injected. It need not be listed then.
    pub has_met_aim: bool,
    /// Those that are requests, as a summary shows them.
    #[serde(default)]
    pub calls: CallTable,
}

/// How far a search has got with its fault points.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PointCounts {
    /// The points that its runs have passed.
    pub points: u64,
    /// The pairs of a point and a fault that can strike there.
    pub pairs: u64,
    /// Those pairs that no run has tried.
    pub left: u64,
}
