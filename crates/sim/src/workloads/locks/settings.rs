//! The table `[lockers]` of a scenario.

use serde::Deserialize;

use crate::engine::document::{Misfit, misfit};
use crate::engine::quantity::Within;
use crate::scenario::spec::Spec;
use crate::scenario::validation::MAX_TTL;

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
    if lockers.count.least == 0 || lockers.count.most > MAX_LOCKERS {
        let what = format!("count is {}..{}", lockers.count.least, lockers.count.most);
        return misfit("lockers.count", what, format!("give 1 to {MAX_LOCKERS}"));
    }
    if lockers.ttl.least == 0 || lockers.ttl.most > MAX_TTL {
        let what = "no run sees the end of such a lease";
        return misfit("lockers.ttl", what, format!("give 1 to {MAX_TTL} seconds"));
    }
    Ok(())
}
