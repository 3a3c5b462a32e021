//! Tests of the simulator together with the checker, on the shipped scenarios, and of the program
//! that `cargo run` starts.

mod corruptions;
mod determinism;
mod histories;
mod quickstart;
mod steer;

/// The program's allocator, with which schedules take a tenth less time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
