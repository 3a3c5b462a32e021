//! One simulated run of quorate's members and their clients, with every step checked.
//!
//! A [`schedule`] lists the members, operations and faults of a run. [`run`] executes it on `nodes`,
//! under `invariants`, which use `time_bounds` and the crate `quorate-oracle`. For a failure,
//! `shrink` proposes smaller schedules, and [`chronicle`] picks the main events.
//!
//! A run is a function of its schedule: nothing inside reads a clock, starts a thread or touches a
//! file. Only what `quorate-sim` re-exports is a stable API.

mod campaign_adapter;
mod check_exceptions;
mod check_names;
pub mod chronicle;
mod component_drills;
pub mod continuation;
mod harm_search;
mod invariants;
mod nodes;
pub mod run;
mod run_phase;
pub mod schedule;
mod sent_requests;
mod shrink;
mod steered_adapter;
mod time_bounds;

pub use check_names::find_check;
pub use component_drills::component_names;
pub use nodes::held_states::pairs;
pub use nodes::member_settings::MAX_REQUEST_BYTES;
pub use nodes::state_features::feature_pairs;
pub use nodes::{ClientCounts, Connection, Frame, Message};
pub use schedule::store_segment_bytes;
