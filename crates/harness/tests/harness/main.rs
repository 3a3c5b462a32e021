//! Tests of the harness, as its users meet it.
//!
//! A *sample* is an ignored test that uses the harness. The tests here run one in a process of its own,
//! in a package of its own, and look at what it prints and saves. They need the program `quorate` of
//! this build, which `cargo test --workspace` makes.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "it runs real processes")]

mod clusters;
mod package;
mod storage;
mod workloads;
