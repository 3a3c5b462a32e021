//! The budget of memory, and of the member's time, that all lists of a server share.
//!
//! The memory is split into three pools, so that no list waits for a pool in which it holds a
//! reservation: half is for parts in flight to clients, a quarter for sorts, and a quarter for
//! answers that are cached whole.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use quorate_member::Member;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The bytes that a permit stands for.
const PERMIT_BYTES: u64 = 1 << 10;
/// How many scan steps may be queued at the member, where they delay the messages of peers.
const MAX_QUEUED_STEPS: usize = 2;

#[derive(Debug)]
pub(crate) struct ListBudget {
    pub(super) parts: Pool,
    pub(super) sorts: Pool,
    pub(super) whole_answers: Pool,
    pub(super) steps: Semaphore,
    /// An upper bound on the memory for the keys of one step.
    pub(super) max_step_bytes: u64,
    /// The size above which a list in one message is refused.
    pub(super) max_list_bytes: Option<u64>,
}

impl ListBudget {
    pub(crate) fn new(
        bytes: u64,
        max_record_bytes: usize,
        max_list_bytes: Option<u64>,
    ) -> ListBudget {
        ListBudget {
            parts: Pool::new(bytes / 2),
            sorts: Pool::new(bytes / 4),
            whole_answers: Pool::new(bytes / 4),
            steps: Semaphore::new(MAX_QUEUED_STEPS),
            max_step_bytes: 2 * (Member::DEFAULT_STEP_LIMIT + max_record_bytes as u64),
            max_list_bytes,
        }
    }
}

/// Memory that lists reserve in FIFO order.
#[derive(Debug)]
pub(super) struct Pool {
    free: Arc<Semaphore>,
    permits: u32,
    waiting: AtomicUsize,
}

/// Reserved memory. Dropping it returns the memory to its pool.
#[derive(Debug)]
pub(crate) struct Reservation(OwnedSemaphorePermit);

impl Pool {
    fn new(bytes: u64) -> Pool {
        let permits = permits(bytes).max(1);
        let free = Arc::new(Semaphore::new(permits as usize));
        Pool { free, permits, waiting: AtomicUsize::new(0) }
    }

    pub(super) fn bytes(&self) -> u64 {
        u64::from(self.permits) * PERMIT_BYTES
    }

    /// Waits until `bytes` are free, and reserves them. A request larger than the pool takes all of
    /// it.
    pub(super) async fn take(&self, bytes: u64) -> Reservation {
        struct Waiting<'a>(&'a AtomicUsize);
        impl Drop for Waiting<'_> {
            fn drop(&mut self) {
                self.0.fetch_sub(1, Relaxed);
            }
        }
        let bytes = bytes.min(self.bytes());
        if let Some(reservation) = self.try_take(bytes) {
            return reservation;
        }
        self.waiting.fetch_add(1, Relaxed);
        let _waiting = Waiting(&self.waiting);
        let taken = Arc::clone(&self.free).acquire_many_owned(permits(bytes)).await;
        Reservation(taken.expect("nobody closes a pool"))
    }

    pub(super) fn try_take(&self, bytes: u64) -> Option<Reservation> {
        Arc::clone(&self.free).try_acquire_many_owned(permits(bytes)).ok().map(Reservation)
    }

    pub(super) fn is_awaited(&self) -> bool {
        self.waiting.load(Relaxed) > 0
    }
}

impl Reservation {
    pub(super) fn shrink_to(&mut self, bytes: u64) {
        drop(self.0.split(self.0.num_permits().saturating_sub(permits(bytes) as usize)));
    }
}

/// The permits for `bytes`, capped at a number that a semaphore can hold on any platform.
fn permits(bytes: u64) -> u32 {
    bytes.div_ceil(PERMIT_BYTES).min(u64::from(u32::MAX >> 3)) as u32
}
