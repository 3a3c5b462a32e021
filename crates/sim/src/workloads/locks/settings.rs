//! The table `[lockers]` of a scenario.

use serde::Deserialize;

use crate::engine::document::Misfit;
use crate::engine::quantity::Within;
use crate::scenario::leases::check_ttl;
use crate::scenario::toml_tables::Spec;
use crate::scenario::validation::check_range;

/// More lockers than these would only wait for each other.
const MAX_LOCKERS: u32 = 20;

/// `[lockers]`
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct LockersSpec {
    pub(crate) count: Within<u32>,
    /// The TTL of the lockers' leases, in seconds.
    pub(crate) ttl: Within<u32>,
}

impl Default for LockersSpec {
    fn default() -> LockersSpec {
        LockersSpec { count: Within::new(2, 4), ttl: Within::new(1, 2) }
    }
}

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let Some(lockers) = &spec.lockers else { return Ok(()) };
    let what = format!("count is {}..{}", lockers.count.least, lockers.count.most);
    check_range("lockers.count", lockers.count, 1..=MAX_LOCKERS, what)?;
    check_ttl("lockers.ttl", lockers.ttl)
}
