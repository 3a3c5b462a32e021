//! The strategies of an upgrade, which plans store, and which reports and summaries name.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How the nodes get their other version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// One node at a time, so that the two versions run side by side.
    #[default]
    Rolling,
    /// All changed nodes stop before a new one starts, as with `docker compose up`.
    Recreate,
}

impl Strategy {
    pub fn is_rolling(&self) -> bool {
        *self == Strategy::Rolling
    }

    /// A few words for a reader who does not know its name.
    pub fn meaning(self) -> &'static str {
        match self {
            Strategy::Rolling => "one node at a time",
            Strategy::Recreate => "as `docker compose up` does it",
        }
    }
}

impl fmt::Display for Strategy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Strategy::Rolling => "rolling",
            Strategy::Recreate => "recreate",
        })
    }
}
