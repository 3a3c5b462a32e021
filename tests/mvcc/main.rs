//! Tests of the store's public API: against a simple model, on disks that crash and rot, and
//! guarantee by guarantee.

mod differential;
mod disk;
mod kv_guarantees;
mod model;
mod tombstones;
mod watches;
