//! Invariants of the key-value store.

pub(super) mod bounded_step_work;
pub(crate) mod corruption_alarm;
pub(crate) mod frees_space;
pub(super) mod full_only_with_data;
pub(super) mod history_retention;
pub(super) mod revision_monotonic;
pub(super) mod stores_agree;
