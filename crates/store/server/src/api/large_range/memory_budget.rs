//! The budget of memory, and of the member's time, that all lists of a server share.
//!
//! The core decides what a list [claims](ListClaim). Here its task waits for that.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use quorate_member::budgets::{ListClaim, ListPool, UNRESERVED_LIST_BYTES, Wait};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The bytes that a permit stands for.
const PERMIT_BYTES: u64 = 1 << 10;
/// How many scan steps may be queued at the member, where they delay the messages of peers.
const MAX_QUEUED_STEPS: usize = 2;

#[derive(Debug)]
pub(crate) struct ListBudget {
    steps: Pool,
    large_keys: Pool,
    sorts: Pool,
    /// The places in the member's queue.
    pub(super) turns: Arc<Semaphore>,
    /// The size above which a list in one message is refused.
    pub(super) max_list_bytes: Option<u64>,
}

impl ListBudget {
    pub(crate) fn new(bytes: u64, max_list_bytes: Option<u64>) -> ListBudget {
        ListBudget {
            steps: Pool::new(ListPool::Steps.share(bytes)),
            large_keys: Pool::new(ListPool::LargeKeys.share(bytes)),
            sorts: Pool::new(ListPool::Sorts.share(bytes)),
            turns: Arc::new(Semaphore::new(MAX_QUEUED_STEPS)),
            max_list_bytes,
        }
    }

    /// The bytes for the keys of a step, which suffice for the first one, and their reservation.
    pub(super) async fn for_step(&self, first_key_bytes: u64) -> (u64, Option<Reservation>) {
        self.meet(ListClaim::for_step(first_key_bytes)).await
    }

    /// The bytes in which to sort so many keys, and their reservation.
    pub(super) async fn for_sort(&self, keys: u64) -> (u64, Option<Reservation>) {
        self.meet(ListClaim::for_sort(keys, self.sorts.bytes())).await
    }

    async fn meet(
        &self,
        claims: impl IntoIterator<Item = ListClaim>,
    ) -> (u64, Option<Reservation>) {
        for claim in claims {
            let pool = match claim.pool {
                ListPool::Steps => &self.steps,
                ListPool::LargeKeys => &self.large_keys,
                ListPool::Sorts => &self.sorts,
            };
            let bytes = claim.reserved_bytes();
            let reservation = match claim.wait {
                Wait::Never => pool.try_take(bytes),
                Wait::Briefly(ns) => timeout(Duration::from_nanos(ns), pool.take(bytes)).await.ok(),
                Wait::Forever => Some(pool.take(bytes).await),
            };
            if reservation.is_some() {
                return (claim.bytes, reservation);
            }
        }
        (UNRESERVED_LIST_BYTES, None)
    }

    /// Reserves the memory to hold an answer whole, if that much is free.
    pub(crate) fn try_reserve(&self, bytes: u64) -> Option<Reservation> {
        self.steps.try_take(bytes)
    }
}

/// Memory that lists reserve in FIFO order.
#[derive(Debug)]
struct Pool {
    free: Arc<Semaphore>,
    permits: u32,
    waiting: Arc<AtomicUsize>,
}

/// Reserved memory. Dropping it returns the memory to its pool.
#[derive(Debug)]
pub(crate) struct Reservation {
    held: OwnedSemaphorePermit,
    /// How many lists wait for the pool.
    waiting: Arc<AtomicUsize>,
}

impl Pool {
    fn new(bytes: u64) -> Pool {
        let permits = permits(bytes).max(1);
        let free = Arc::new(Semaphore::new(permits as usize));
        Pool { free, permits, waiting: Arc::default() }
    }

    fn bytes(&self) -> u64 {
        u64::from(self.permits) * PERMIT_BYTES
    }

    /// Waits until `bytes` are free, and reserves them. A request larger than the pool takes all of
    /// it.
    async fn take(&self, bytes: u64) -> Reservation {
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
        self.reservation(taken.expect("nobody closes a pool"))
    }

    fn try_take(&self, bytes: u64) -> Option<Reservation> {
        let taken = Arc::clone(&self.free).try_acquire_many_owned(permits(bytes));
        taken.ok().map(|held| self.reservation(held))
    }

    fn reservation(&self, held: OwnedSemaphorePermit) -> Reservation {
        Reservation { held, waiting: Arc::clone(&self.waiting) }
    }
}

impl Reservation {
    pub(super) fn halve(&mut self) {
        drop(self.held.split(self.held.num_permits() / 2));
    }

    /// Whether another list waits for this memory.
    pub(super) fn is_awaited(&self) -> bool {
        self.waiting.load(Relaxed) > 0
    }

    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        drop(self.held.split(self.held.num_permits().saturating_sub(permits(bytes) as usize)));
    }
}

/// The permits for `bytes`, capped at a number that a semaphore can hold on any platform.
fn permits(bytes: u64) -> u32 {
    bytes.div_ceil(PERMIT_BYTES).min(u64::from(u32::MAX >> 3)) as u32
}
