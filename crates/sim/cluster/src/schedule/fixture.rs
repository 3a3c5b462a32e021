//! A schedule for this crate's unit tests. Those of whole runs draw theirs in `quorate-sim`.

use super::{Schedule, quiet_cluster};

/// Three members with a scenario's default settings, and no clients or faults.
pub(crate) fn three_members() -> Schedule {
    let mut schedule = quiet_cluster::without_entries("test");
    schedule.cluster.spares = 0;
    schedule
}
