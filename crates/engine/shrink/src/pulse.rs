//! A thread's count of steps, by which another thread tells a long run from one that is stuck.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The count while the thread is at work that takes no steps.
const SUSPENDED: u64 = u64::MAX;

thread_local! {
    static OWN: Pulse = Pulse(Arc::default());
}

/// The steps of one thread.
#[derive(Clone, Debug)]
pub struct Pulse(Arc<AtomicU64>);

impl Pulse {
    /// The pulse of the calling thread.
    #[must_use]
    pub fn of_this_thread() -> Pulse {
        OWN.with(Pulse::clone)
    }

    /// A number that changes with each step; `None` while the pulse is [suspended](suspend).
    #[must_use]
    pub fn count(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|count| *count != SUSPENDED)
    }
}

/// Counts a step of this thread.
pub fn beat() {
    OWN.with(|own| own.0.store(own.0.load(Relaxed).saturating_add(1), Relaxed));
}

/// Does work that takes no steps, may take long, and has a limit of its own.
pub fn suspend<T>(work: impl FnOnce() -> T) -> T {
    let _resumes = Resumption(OWN.with(|own| own.0.swap(SUSPENDED, Relaxed)));
    work()
}

/// Restores the count, also after a panic.
struct Resumption(u64);

impl Drop for Resumption {
    fn drop(&mut self) {
        OWN.with(|own| own.0.store(self.0.saturating_add(1), Relaxed));
    }
}
