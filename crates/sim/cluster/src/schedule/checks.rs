//! Which checks judge a run.

use serde::{Deserialize, Serialize};

use super::syntax::named_enum;

/// The checks that a run does without. The default has all of them.
///
/// The history, liveness and panics are judged in any case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Checks {
    /// The only kind of invariants that is checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only: Option<Only>,
    /// The names of invariants that are not checked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

named_enum! {
    /// A kind of checks.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
    #[serde(rename_all = "kebab-case")]
    pub enum Only {
        /// What no design may do, such as to lose a commit. The rules of this design are not checked.
        Harm => "harm",
        /// What the clients see. No invariant looks into the members.
        Answers => "answers",
    }
}

impl Checks {
    /// Whether no check is left out.
    pub fn are_all(&self) -> bool {
        *self == Checks::default()
    }
}
