//! Carries out a campaign's runs in parallel, and hands their results back in order.
//!
//! Each thread of the `workers` is a `job`. It gets one `task` after the other from the
//! `task_source`, for which the `dispatcher` chooses them if checkpoints matter.
//!
//! # Limits
//!
//! Results that are not yet counted are dropped when a campaign ends. After ^C that includes
//! failing runs, which a resumed campaign runs again. If a job's process is killed, a new one
//! retries its run once, and the summary counts only part of its processor time.

mod abridged;
mod dispatcher;
mod held_checkpoints;
mod job;
pub(super) mod task;
mod task_source;
pub(super) mod workers;
