//! Carries out a campaign's runs in parallel, and hands their results back in order.
//!
//! Each thread of the `workers` is a `job`. It gets one `task` after the other from the
//! `task_source`, for which the `dispatcher` chooses them if checkpoints matter.

mod abridged;
mod dispatcher;
mod held_checkpoints;
mod job;
pub(super) mod task;
mod task_source;
pub(super) mod workers;
