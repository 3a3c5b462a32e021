//! Tests of a whole group.
//!
//! `group` is the harness of all of them, and leaves every choice to the test; `driver` keeps the
//! contract of the crate's documentation. `scripts` plays the narrated scripts of `testdata/`,
//! which are the readable specification of the protocol. `exploration` makes random walks.
//! `invariants` checks every step of both.
//!
//! The other tests are for what a script cannot show: `edge_cases` has tables, panics and broken
//! contracts, `event_batches` batches of events in the middle of effects, `lease` drivers that are
//! wrong about a lease, and `restore` states without a group.

mod cases;
mod disk;
mod driver;
mod exploration;
mod group;
mod invariants;
mod lease;
mod narration;
mod restore;
mod scripts;
mod together;
mod walk;
