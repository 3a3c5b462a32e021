//! Tests of a whole group.
//!
//! `harness` runs the group in all of them, and leaves every choice to the test; `driver` keeps the
//! contract of the crate's documentation. `scripts` plays the narrated scripts of `testdata/`,
//! which are the readable specification of the protocol. `random_walks` draws random steps.
//! `invariants` checks every step of both.
//!
//! The other tests are for what a script cannot show: `edge_cases` has tables, panics and broken
//! contracts, `event_batches` batches of events in the middle of effects, `lease_reads` drivers
//! that are wrong about a lease, and `initial_state_and_cloning` states without a group.

mod disk;
mod driver;
mod edge_cases;
mod event_batches;
mod harness;
mod initial_state_and_cloning;
mod interface;
mod invariants;
mod lease_reads;
mod random_walk_steps;
mod random_walks;
mod script_output;
mod scripts;
