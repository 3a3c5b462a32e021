//! The table `[lockers]` of a scenario.

use crate::engine::quantity::Within;
use crate::scenario::table_macro::table;

table! {
    /// `[lockers]`
    LockersSpec {
        count: Within<u32> = Within::new(2, 4),
        /// The TTL of the lockers' leases, in seconds.
        ttl: Within<u32> = Within::new(1, 2),
    }
}
