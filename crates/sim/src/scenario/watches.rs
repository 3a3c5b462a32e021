//! The table `[watchers]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Bytes, Within};
use crate::scenario::table_macro::table;

table! {
    /// `[watchers]`
    WatchersSpec {
        count: Within<u32> = Within::new(1, 3),
        /// The number of watches on each watcher's stream.
        watches: Within<u32> = Within::new(1, 3),
        /// A watcher's flow-control credit.
        room: Within<Bytes> = Within::new(Bytes(200), Bytes(8_000)),
        /// How long a watcher takes to read a response.
        reading: Within<Nanos> = Within::new(Nanos::ZERO, Nanos::from_millis(100)),
        /// How long a watcher stays at one member.
        stays: Within<Nanos> = Within::new(Nanos::from_millis(800), Nanos::from_secs(5)),
    }
}
