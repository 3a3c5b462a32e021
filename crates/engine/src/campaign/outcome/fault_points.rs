//! The places at which a run could have had a fault, as the [search](crate::campaign::Search) knows them.

use serde::{Deserialize, Serialize};

use super::features::BranchPoint;
use crate::NodeId;

/// Something that a node does again and again. Only the subject knows what the names mean.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PointName {
    pub node: NodeId,
    pub operation: String,
    /// What the operation is done to, such as the shape of a path.
    pub object: String,
}

impl PointName {
    #[must_use]
    pub fn new(node: NodeId, operation: &str, object: &str) -> PointName {
        PointName { node, operation: operation.to_owned(), object: object.to_owned() }
    }
}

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
    /// Each once, with the branch point just before one of its repeats.
    pub passed: Vec<(PointName, BranchPoint)>,
    pub struck: Vec<Aim>,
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
