//! Verdicts as the checks hand them on: with the class of the anomaly.
//!
//! Programs construct and destructure a [`Violation`], so it cannot get another field. The entry
//! points turn a [`Ruling`] into a [`Verdict`].

use quorate_base::clipping::with_clipped_quotations;
use quorate_history::OperationId;

use crate::anomaly_class::AnomalyClass;
use crate::verdict::{Guarantee, Report, Verdict, Violation};

/// A [`Verdict`] whose violation has its class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ruling {
    Valid,
    Invalid(Refutation),
    Unknown { reason: String },
}

/// A [`Violation`] with its class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refutation {
    pub(crate) guarantee: Guarantee,
    pub(crate) class: AnomalyClass,
    pub(crate) message: String,
    pub(crate) operations: Vec<OperationId>,
}

impl Ruling {
    /// The report of a check of this many operations in this many steps, and the anomaly's class.
    pub(crate) fn into_report(
        self,
        operations: usize,
        steps: u64,
    ) -> (Report, Option<AnomalyClass>) {
        let class = match &self {
            Self::Invalid(refutation) => Some(refutation.class),
            Self::Valid | Self::Unknown { .. } => None,
        };
        (Report { verdict: self.into(), operations, steps }, class)
    }
}

impl Refutation {
    pub(crate) fn of(violation: Violation, class: AnomalyClass) -> Self {
        let Violation { guarantee, message, operations } = violation;
        Self { guarantee, class, message, operations }
    }
}

impl From<Ruling> for Verdict {
    fn from(ruling: Ruling) -> Self {
        match ruling {
            Ruling::Valid => Self::Valid,
            Ruling::Invalid(refutation) => Self::Invalid(refutation.into()),
            Ruling::Unknown { reason } => Self::Unknown { reason },
        }
    }
}

impl From<Refutation> for Violation {
    fn from(Refutation { guarantee, message, operations, .. }: Refutation) -> Self {
        Self { guarantee, message: with_clipped_quotations(&message).into_owned(), operations }
    }
}
