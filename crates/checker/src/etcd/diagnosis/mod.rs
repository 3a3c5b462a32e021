//! Rechecks a history with some answers excused, to find the wrong answers and broken guarantees.

pub(super) mod blame;
pub(super) mod per_guarantee;
mod recheck;
mod watch_violations;
mod wrong_lease_expiry;
