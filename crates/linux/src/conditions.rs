//! What differs between real machines and between their runs, beside the order of threads.

use serde::{Deserialize, Serialize};

/// By default nothing varies, as in the plans of 0.5.0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Conditions {
    /// The seed of the order in which Java's hash collections are iterated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash_order: Option<u32>,
}

impl Conditions {
    pub fn is_default(&self) -> bool {
        *self == Conditions::default()
    }
}
