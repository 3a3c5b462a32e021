//! The table `[lockers]` of a scenario.

use crate::engine::document::Misfit;
use crate::engine::quantity::Within;
use crate::scenario::leases::check_ttl;
use crate::scenario::toml_tables::{Spec, table};
use crate::scenario::validation::check_range;

/// More lockers than these would only wait for each other.
const MAX_LOCKERS: u32 = 20;

table! {
    /// `[lockers]`
    LockersSpec {
        count: Within<u32> = Within::new(2, 4),
        /// The TTL of the lockers' leases, in seconds.
        ttl: Within<u32> = Within::new(1, 2),
    }
}

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let Some(lockers) = &spec.lockers else { return Ok(()) };
    let what = format!("count is {}..{}", lockers.count.least, lockers.count.most);
    check_range("lockers.count", lockers.count, 1..=MAX_LOCKERS, what)?;
    check_ttl("lockers.ttl", lockers.ttl)
}
