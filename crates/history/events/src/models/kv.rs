//! Operations and answers of the model `kv`: keys that each hold text which can grow.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

use crate::Data;

/// An operation of the model `kv`. Every key starts as the empty text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "snake_case", deny_unknown_fields)]
pub enum KvOp {
    /// Reads the text.
    Get {
        /// The key.
        key: Data,
    },
    /// Replaces the text.
    Put {
        /// The key.
        key: Data,
        /// The new text.
        value: Data,
    },
    /// Adds to the end of the text.
    Append {
        /// The key.
        key: Data,
        /// The text to append.
        value: Data,
    },
    /// Runs several operations atomically, in order. In a history with transactions the keys are
    /// not independent.
    Txn {
        /// The operations, of which none is a transaction.
        #[serde(deserialize_with = "simple")]
        ops: Vec<KvOp>,
    },
}

fn simple<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<KvOp>, D::Error> {
    let ops = Vec::<KvOp>::deserialize(deserializer)?;
    if ops.iter().any(|op| matches!(op, KvOp::Txn { .. })) {
        return Err(D::Error::custom("transactions cannot be nested"));
    }
    Ok(ops)
}

/// Stands for all keys.
static ALL: Data = Data::short(b"");

impl KvOp {
    /// The operation's key; the empty key for a transaction, which may touch any key.
    #[must_use]
    pub const fn key(&self) -> &Data {
        match self {
            Self::Txn { .. } => &ALL,
            Self::Get { key } | Self::Put { key, .. } | Self::Append { key, .. } => key,
        }
    }
}

/// The result of a [`KvOp`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum KvResult {
    /// The result of a get.
    Get {
        /// The text; `None` where it was not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<Data>,
    },
    /// The result of a put.
    Put {},
    /// The result of an append.
    Append {},
    /// The result of a transaction.
    Txn {
        /// One answer for each operation; `None` where they were not observed.
        #[serde(skip_serializing_if = "Option::is_none")]
        responses: Option<Vec<KvResult>>,
    },
}
