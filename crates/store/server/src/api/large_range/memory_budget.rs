//! The budget of memory, and of the member's time, that all lists of a server share.
//!
//! A list that finds the budget used up goes on in small steps, which need no reservation. So slow
//! clients make others wait only for a large key or a large sort. Each use has its own pool, so that
//! no list waits for a pool in which it holds a reservation.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::CHUNK_BYTES;

/// The bytes that a permit stands for.
const PERMIT_BYTES: u64 = 1 << 10;
/// How many scan steps may be queued at the member, where they delay the messages of peers.
const MAX_QUEUED_STEPS: usize = 2;
/// The keys of a step. Smaller steps wake threads more often, and larger ones were no faster.
const STEP_BYTES: u64 = 256 << 10;
/// What a list may take for a step or a sort without a reservation: no more than its connection
/// buffers anyway.
const UNRESERVED_BYTES: u64 = CHUNK_BYTES as u64;
/// The memory that a sort reserves for each key, up to the request's limit.
const SORTED_KEY_BYTES: u64 = 16 << 10;
/// A sort takes at most this fraction of its pool.
const SORT_POOL_DIVISOR: u64 = 4;
/// A sort of up to this many keys needs few passes even without a reservation, and so waits only
/// briefly for one.
const MAX_SMALL_SORT_KEYS: u64 = 1_024;
const SMALL_SORT_TIMEOUT: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct ListBudget {
    /// Nobody waits for this pool.
    steps: Pool,
    /// For the keys that neither fit into `steps` nor into a step without a reservation.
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
            steps: Pool::new(bytes / 2),
            large_keys: Pool::new(bytes / 4),
            sorts: Pool::new(bytes / 4),
            turns: Arc::new(Semaphore::new(MAX_QUEUED_STEPS)),
            max_list_bytes,
        }
    }

    /// The bytes for the keys of a step, which suffice for the first one, and their reservation.
    /// That counts each key twice: it may keep as many other bytes of a disk read alive, or be held
    /// together with its encoding.
    pub(super) async fn for_step(&self, first_key_bytes: u64) -> (u64, Option<Reservation>) {
        let bytes = first_key_bytes.max(STEP_BYTES);
        match self.steps.try_take(2 * bytes) {
            Some(reservation) => (bytes, Some(reservation)),
            None if first_key_bytes <= UNRESERVED_BYTES => (UNRESERVED_BYTES, None),
            None => (first_key_bytes, Some(self.large_keys.take(2 * first_key_bytes).await)),
        }
    }

    /// The bytes in which to sort so many keys, and a reservation for twice as many: a list is
    /// sorted once more while it is measured.
    pub(super) async fn for_sort(&self, keys: u64) -> (u64, Option<Reservation>) {
        let wanted = keys.saturating_mul(SORTED_KEY_BYTES);
        let bytes = wanted.min(self.sorts.bytes() / SORT_POOL_DIVISOR);
        let reserving = self.sorts.take(2 * bytes);
        let reservation = match keys {
            _ if wanted <= UNRESERVED_BYTES => None,
            ..=MAX_SMALL_SORT_KEYS => timeout(SMALL_SORT_TIMEOUT, reserving).await.ok(),
            _ => Some(reserving.await),
        };
        (if reservation.is_some() { bytes } else { UNRESERVED_BYTES }, reservation)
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
