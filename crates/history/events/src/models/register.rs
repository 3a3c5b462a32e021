//! Operations and answers of the model `register`: keys that each hold one value.

use serde::{Deserialize, Serialize};

use crate::ids::whole;
use crate::{Data, Value};

/// An operation on a register. Every key starts as [`Value::Null`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "snake_case", deny_unknown_fields)]
pub enum RegisterOp {
    /// Reads the value.
    Read {
        /// The register.
        key: Data,
    },
    /// Replaces the value.
    Write {
        /// The register.
        key: Data,
        /// The new value.
        value: Value,
    },
    /// Replaces the value if it is `old`.
    Cas {
        /// The register.
        key: Data,
        /// The expected value.
        old: Value,
        /// The new value.
        new: Value,
    },
    /// Adds to the register's number, as [`Value::plus`] does.
    Add {
        /// The register.
        key: Data,
        /// The increment, which may be negative.
        #[serde(deserialize_with = "whole")]
        value: i64,
    },
}

impl RegisterOp {
    /// The register that this operation is about.
    #[must_use]
    pub const fn key(&self) -> &Data {
        match self {
            Self::Read { key }
            | Self::Write { key, .. }
            | Self::Cas { key, .. }
            | Self::Add { key, .. } => key,
        }
    }
}

/// The result of a [`RegisterOp`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum RegisterResult {
    /// The result of a read.
    Read {
        /// The value; `None` where it was not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<Value>,
    },
    /// The result of a write.
    Write {},
    /// The result of a compare-and-set.
    Cas {
        /// Whether the compare held and the value was replaced; `None` where it was not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        succeeded: Option<bool>,
    },
    /// The result of an addition.
    Add {
        /// The sum; `None` where it was not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<i64>,
    },
}
