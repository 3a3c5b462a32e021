//! Tests of the store's public API: on disks that crash and rot, and guarantee by guarantee.
//! `crates/oracle/src/etcd_model/store_tests.rs` compares it with the reference model.

mod deprecated;
mod disk;
mod import;
mod kv_guarantees;
mod tombstones;
mod watches;
