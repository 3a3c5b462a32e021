//! The table `[watchers]` of a scenario.

use crate::engine::Nanos;
use crate::engine::document::{Misfit, misfit, mismatch};
use crate::engine::quantity::{Bytes, Within};
use crate::scenario::toml_tables::{Spec, table};
use crate::scenario::validation::check_range;

/// The history of a run with more watchers or watches than these cannot be judged.
const MAX_WATCHERS: u32 = 20;
const MAX_WATCHES: u32 = 20;
/// With less flow-control credit, a watcher would receive nothing.
const MIN_CREDIT_BYTES: u64 = 64;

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

pub(super) fn check(spec: &Spec) -> Result<(), Misfit> {
    let Some(watchers) = &spec.watchers else { return Ok(()) };
    for (name, number, max) in
        [("count", watchers.count, MAX_WATCHERS), ("watches", watchers.watches, MAX_WATCHES)]
    {
        let what = format!("{name} is {}..{}", number.least, number.most);
        check_range(&format!("watchers.{name}"), number, 1..=max, what)?;
    }
    if watchers.room.least.0 < MIN_CREDIT_BYTES {
        let what = "a watcher with so little flow-control credit receives nothing";
        return misfit("watchers.room", what, format!("give at least {MIN_CREDIT_BYTES}B"));
    }
    if watchers.stays.least < spec.cluster.client_timeout {
        let what = "watchers that leave so soon receive nothing";
        return mismatch(
            "watchers.stays",
            &["cluster.client_timeout"],
            what,
            "make it longer than cluster.client_timeout",
        );
    }
    Ok(())
}
