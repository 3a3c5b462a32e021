//! The table `[watchers]` of a scenario.

use crate::engine::Nanos;
use crate::engine::quantity::{Bytes, Within};
use crate::scenario::table_macro::table;

table! {
    /// `[watchers]`
    WatchersSpec {
        /// The number of watching clients.
        ///
        /// Default: `"1..3"`.
        count: Within<u32> = Within::new(1, 3),
        /// The number of watches on each watcher's stream.
        ///
        /// Default: `"1..3"`.
        watches: Within<u32> = Within::new(1, 3),
        /// How much a member may send before the watcher has read it. Lower it to test flow
        /// control.
        ///
        /// Default: `"200B..8000B"`.
        room: Within<Bytes> = Within::new(Bytes(200), Bytes(8_000)),
        /// How long a watcher takes to read a response. Raise it to make watchers fall behind.
        ///
        /// Default: `"0s..100ms"`.
        reading: Within<Nanos> = Within::new(Nanos::ZERO, Nanos::from_millis(100)),
        /// How long a watcher stays with one member before it reconnects.
        ///
        /// Default: `"800ms..5s"`.
        stays: Within<Nanos> = Within::new(Nanos::from_millis(800), Nanos::from_secs(5)),
    }
}
