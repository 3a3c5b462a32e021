//! Rechecks a history with some answers excused, to find the wrong answers and broken guarantees.

pub(super) mod find_wrong_answers;
mod recheck_without_answers;
pub(super) mod verdict_per_guarantee;
mod watch_violations;
mod wrong_lease_expiry;
