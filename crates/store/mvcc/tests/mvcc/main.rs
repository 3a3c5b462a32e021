//! Tests of the store's public API: on disks that crash and rot, and guarantee by guarantee.
//! `drills` compares it with the reference model.

mod disk;
mod drills;
mod import;
mod kv_guarantees;
mod tombstones;
mod watches;
