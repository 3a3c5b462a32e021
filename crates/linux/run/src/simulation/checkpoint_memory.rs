//! How much memory the checkpoints of one thread may take, and how many processes.
//!
//! Checkpoints share the pages that have not changed between them, so the sum of their sizes is
//! several times too high. Linux knows what they really take, but is slow to tell. So that is
//! measured now and then, and only once the sum exceeds the budget.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use quorate_linux::host_check;

/// All checkpoints together take at most one part in this many of the host's memory, and of the
/// processes that it allows. The programs need the rest.
const HOST_SHARE: u64 = 4;
/// Each is a child of the tracer, and slows some of its waits down.
const MAX_PROCESSES: u64 = 200;
/// A measurement holds for this many times as long as it took, so measuring costs 2 % at most.
const MEASURING_INTERVAL_FACTOR: u32 = 50;

static MEMORY_BYTES: LazyLock<u64> = LazyLock::new(|| host_check::memory_bytes().unwrap_or(0));
static PROCESSES: LazyLock<u64> = LazyLock::new(|| host_check::max_processes().unwrap_or(u64::MAX));
/// The number of this process's threads that have checkpoints.
static OWNERS: AtomicU64 = AtomicU64::new(0);
/// The number of processes like this one.
static JOBS: AtomicU64 = AtomicU64::new(1);

/// Says that this process is one of so many jobs.
pub(super) fn share_among_jobs(jobs: usize) {
    JOBS.store(jobs as u64, Relaxed);
}

pub(super) fn max_processes() -> usize {
    own_share(*PROCESSES).min(MAX_PROCESSES) as usize
}

fn own_share(of_host: u64) -> u64 {
    let owners = OWNERS.load(Relaxed) * JOBS.load(Relaxed);
    of_host / HOST_SHARE / owners.max(1)
}

pub(super) struct MemoryBudget {
    /// How much of the sum of their sizes the checkpoints really took at the last measurement.
    real_percent: u64,
    valid_until: Instant,
}

impl MemoryBudget {
    pub(super) fn new() -> MemoryBudget {
        OWNERS.fetch_add(1, Relaxed);
        MemoryBudget { real_percent: 100, valid_until: Instant::now() }
    }

    /// The limit for the `sum` of the checkpoints' sizes. `measure` returns their real bytes.
    pub(super) fn limit(&mut self, sum: u64, measure: impl FnOnce() -> u64) -> u64 {
        let budget = own_share(*MEMORY_BYTES);
        let began = Instant::now();
        if sum > budget && began >= self.valid_until {
            self.real_percent = (measure() * 100).div_ceil(sum).clamp(1, 100);
            self.valid_until = began + began.elapsed() * MEASURING_INTERVAL_FACTOR;
        }
        budget * 100 / self.real_percent
    }
}

impl Drop for MemoryBudget {
    fn drop(&mut self) {
        OWNERS.fetch_sub(1, Relaxed);
    }
}
