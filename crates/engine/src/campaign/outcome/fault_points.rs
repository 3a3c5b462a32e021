//! The places at which a run could have had a fault, as the [search](crate::campaign::Search) knows them.

use serde::{Deserialize, Serialize};

use super::calls::CallTable;
use super::features::{BranchPoint, FeatureKind};
use crate::NodeId;

/// Each class of points has its own budget, so that the many of one do not hide the few of another.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PointClass {
    #[default]
    Files,
    /// Whatever the system does before it is up.
    Start,
    Requests,
}

impl PointClass {
    /// The kind whose budget pays for its runs.
    pub(crate) fn kind(self) -> FeatureKind {
        match self {
            PointClass::Files => FeatureKind::FaultPoints,
            PointClass::Start => FeatureKind::StartPoints,
            PointClass::Requests => FeatureKind::RequestPoints,
        }
    }

    pub(crate) fn of(kind: FeatureKind) -> Option<PointClass> {
        let all = [PointClass::Files, PointClass::Start, PointClass::Requests];
        all.into_iter().find(|class| class.kind() == kind)
    }
}

/// Something that a node does again and again. Only the subject knows what the names mean.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PointName {
    #[serde(default)]
    pub class: PointClass,
    pub node: NodeId,
    pub operation: String,
    /// What the operation is done to, such as the shape of a path.
    pub object: String,
    /// Which repeat is meant, counted from 1, if they do not stand for each other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub occurrence: Option<u32>,
}

impl PointName {
    #[must_use]
    pub fn new(node: NodeId, operation: &str, object: &str) -> PointName {
        PointName {
            class: PointClass::default(),
            node,
            operation: operation.to_owned(),
            object: object.to_owned(),
            occurrence: None,
        }
    }

    #[must_use]
    pub fn with_class(self, class: PointClass) -> PointName {
        PointName { class, ..self }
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
    /// Each once, with the branch point just before one of its repeats. Those of the
    /// [start](PointClass::Start) are listed in the order in which to try them.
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
