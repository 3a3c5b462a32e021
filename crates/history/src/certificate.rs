//! Certificates: the evidence for a verdict, in a form that a verifier can check.

use serde::{Deserialize, Serialize};

use crate::{LeaseId, OperationId};

/// The evidence for a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "verdict", rename_all = "snake_case")]
pub enum Certificate {
    /// The history is valid, and this is a linearization. In the models `register` and `kv` keys
    /// are independent, so the list has one key's order after another.
    Valid {
        /// Everything that took effect. An operation of unknown outcome is listed only if its
        /// effect was observed.
        order: Vec<Effect>,
    },
    /// The history is invalid: these answers contradict each other, whatever the outcome of all
    /// other operations.
    Invalid {
        /// The operations with the contradictory answers.
        operations: Vec<OperationId>,
    },
}

/// An entry of a linearization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Effect {
    /// An operation.
    Operation(OperationId),
    /// The expiry of a lease.
    Expiry {
        /// The lease.
        expired: LeaseId,
    },
}
