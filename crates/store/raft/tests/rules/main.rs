//! Tests of a whole group.
//!
//! The members, their disks and the invariants are the harness of `quorate-raft-drills`. `drills`
//! takes them through random steps, and `group` leaves every choice to the test. `scripts` plays the
//! narrated scripts of `testdata/`, which are the readable specification of the protocol.
//!
//! The other tests are for what a script cannot show: `edge_cases` has tables, panics and broken
//! contracts, `event_batches` batches of events in the middle of effects, `lease_reads` drivers
//! that are wrong about a lease, and `initial_state_and_cloning` states without a group.

mod drills;
mod edge_cases;
mod event_batches;
mod group;
mod initial_state_and_cloning;
mod interface;
mod lease_reads;
mod script_output;
mod scripts;
