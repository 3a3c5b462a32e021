//! The table `[auth]` of a scenario.

use serde::Deserialize;

use crate::engine::Nanos;
use crate::engine::quantity::{Ppm, Within, single};

/// `[auth]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthSpec {
    /// The share of runs with users and roles.
    ///
    /// Default: `"100%"`.
    #[serde(default = "always", deserialize_with = "single")]
    pub(crate) share: Ppm,
    /// The number of changes of users, roles and permissions after the initial setup.
    pub(crate) changes: Within<u32>,
    /// The time between two changes.
    ///
    /// Default: `"1ms..150ms"`.
    #[serde(default = "now_and_then")]
    pub(crate) think: Within<Nanos>,
}

fn always() -> Ppm {
    Ppm(1_000_000)
}

fn now_and_then() -> Within<Nanos> {
    Within::new(Nanos::from_millis(1), Nanos::from_millis(150))
}
