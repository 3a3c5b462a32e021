//! The table `[lockers]` of a scenario.

use crate::engine::quantity::Within;
use crate::scenario::table_macro::table;

table! {
    /// `[lockers]`
    LockersSpec {
        /// The number of these clients.
        ///
        /// Default: `"2..4"`.
        count: Within<u32> = Within::new(2, 4),
        /// The TTL of their leases, in seconds.
        ///
        /// Default: `"1..2"`.
        ttl: Within<u32> = Within::new(1, 2),
    }
}
