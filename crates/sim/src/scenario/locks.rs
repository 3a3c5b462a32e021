//! The table `[lockers]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Ppm, Within, single};
use crate::scenario::table_macro::{ms, table};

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
        /// The share of them that call etcd's services for locks and elections, and leave the clean-up
        /// to the member. The others send each request themselves.
        ///
        /// Default: `"60%"`.
        service: Ppm = Ppm(600_000) => "single",
        /// How long a member takes to notice that such a client has given its call up. For half of
        /// them it notices at once.
        ///
        /// Default: `"1ms..1s"`.
        unnoticed: Within<Nanos> = Within::new(ms(1), ms(1_000)),
    }
}
