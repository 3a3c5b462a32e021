//! The table `[holders]` of a scenario.

use serde::Deserialize;

use crate::engine::document::{Misfit, misfit};
use crate::engine::quantity::{Ppm, Within, single};
use crate::scenario::toml_tables::Spec;
use crate::scenario::validation::{MAX_CLIENTS, check_range};

/// The longest TTL of a lease, in seconds.
const MAX_TTL: u32 = 600;

/// `[holders]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HoldersSpec {
    /// How many clients hold leases, besides those of `[cluster]`.
    pub(crate) clients: Within<u32>,
    /// The leases' TTL, in seconds.
    pub(crate) ttl: Within<u32>,
    /// The share of rounds in which a holder uses several leases just as they expire.
    #[serde(default, deserialize_with = "single")]
    pub(crate) last_moment: Ppm,
}

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let Some(holders) = &spec.holders else { return Ok(()) };
    let what = "with too many clients the history is never judged";
    check_range("holders.clients", holders.clients, 0..=MAX_CLIENTS, what)?;
    check_ttl("holders.ttl", holders.ttl)
}

pub(super) fn check_ttl(path: &str, ttl: Within<u32>) -> Result<(), Misfit> {
    if ttl.least == 0 || ttl.most > MAX_TTL {
        let what = "the TTL is 0, or too long to expire within a run";
        return misfit(path, what, format!("give 1 to {MAX_TTL} seconds"));
    }
    Ok(())
}
