//! Tests of the simulator together with the checker, on the shipped scenarios.

mod corruptions;
mod determinism;
mod histories;

/// The program's allocator, with which schedules take a tenth less time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
