//! A global allocator that counts allocations on demand.
//!
//! This is the only module with `unsafe`, which `GlobalAlloc` requires. It forwards every call to
//! the system allocator. Outside [`count`] a call only loads a flag, so that timed runs do not
//! penalise the system that allocates more.

#![expect(unsafe_code, reason = "GlobalAlloc is an unsafe trait; every call is passed on as it is")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Whether any thread is inside [`count`].
static COUNTING: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// This thread's totals, or `None` outside [`count`].
    static THREAD_STATS: Cell<Option<AllocationStats>> = const { Cell::new(None) };
}

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

/// One thread's allocations during a call of [`count`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AllocationStats {
    /// The number of allocations, including reallocations.
    pub(crate) allocations: u64,
    /// The total bytes requested.
    pub(crate) bytes: u64,
    /// Bytes allocated minus bytes freed.
    pub(crate) live: i64,
}

/// Runs `work` and counts what it allocates on this thread.
///
/// # Panics
/// If another count is under way.
pub(crate) fn count(work: impl FnOnce()) -> AllocationStats {
    assert!(!COUNTING.swap(true, Relaxed), "one count at a time");
    THREAD_STATS.set(Some(AllocationStats { allocations: 0, bytes: 0, live: 0 }));
    work();
    COUNTING.store(false, Relaxed);
    THREAD_STATS.take().expect("only `count` clears the totals")
}

struct CountingAllocator;

fn record(freed: usize, allocated: usize) {
    if COUNTING.load(Relaxed) {
        record_on_this_thread(freed, allocated);
    }
}

#[cold]
fn record_on_this_thread(freed: usize, allocated: usize) {
    if let Some(mut stats) = THREAD_STATS.get() {
        if allocated > 0 {
            stats.allocations += 1;
            stats.bytes += allocated as u64;
        }
        stats.live = stats.live.wrapping_add_unsigned(allocated as u64);
        stats.live = stats.live.wrapping_sub_unsigned(freed as u64);
        THREAD_STATS.set(Some(stats));
    }
}

// SAFETY: each method forwards its arguments unchanged to the system allocator and returns its
// result. Apart from that, it only updates counters.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        record(0, layout.size());
        // SAFETY: the caller upholds this method's contract, and `System` has the same one.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        record(0, layout.size());
        // SAFETY: as above.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        record(layout.size(), new_size);
        // SAFETY: as above.
        unsafe { System.realloc(pointer, layout, new_size) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        record(layout.size(), 0);
        // SAFETY: as above.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hint::black_box;

    #[test]
    fn counts_allocations_requested_bytes_and_live_bytes() {
        let mut kept = Vec::new();
        let stats = count(|| {
            kept = black_box(Vec::<u8>::with_capacity(100));
            drop(black_box(Box::new([0u8; 40])));
        });
        assert_eq!(stats, AllocationStats { allocations: 2, bytes: 140, live: 100 });
        let stats = count(|| kept = black_box(Vec::new()));
        assert_eq!(stats, AllocationStats { allocations: 0, bytes: 0, live: -100 });
    }
}
