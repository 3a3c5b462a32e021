//! The table `[holders]` of a scenario.

use serde::Deserialize;

use crate::engine::quantity::{Ppm, Within, single};

/// `[holders]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct HoldersSpec {
    /// How many clients hold leases, besides those of `[cluster]`.
    pub(crate) clients: Within<u32>,
    /// The leases' TTL, in seconds.
    pub(crate) ttl: Within<u32>,
    /// The share of rounds in which a client uses several leases just as they expire. Raise it to
    /// test races with their revocation.
    ///
    /// Default: `"0%"`.
    #[serde(default, deserialize_with = "single")]
    pub(crate) last_moment: Ppm,
}
