//! The first seed of tests that try something new each time, and their allocator.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the first seed is fresh, unless the environment names one"
)]

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_sim::Seed;

/// The seed in `QUORATE_SEED`, else one that nobody knew before.
pub(crate) fn first_seed() -> Seed {
    match std::env::var("QUORATE_SEED") {
        Ok(text) => text.parse().unwrap_or_else(|error| panic!("QUORATE_SEED: {error}")),
        Err(_) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
            Seed(now.as_nanos() as u64)
        }
    }
}

/// The program's allocator, with which schedules take a tenth less time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
