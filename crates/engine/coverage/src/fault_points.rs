//! The places at which a run could have had a fault.

use quorate_world::NodeId;
use serde::{Deserialize, Serialize};

use crate::FeatureKind;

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
    pub fn kind(self) -> FeatureKind {
        match self {
            PointClass::Files => FeatureKind::FaultPoints,
            PointClass::Start => FeatureKind::StartPoints,
            PointClass::Requests => FeatureKind::RequestPoints,
        }
    }

    pub fn of(kind: FeatureKind) -> Option<PointClass> {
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
