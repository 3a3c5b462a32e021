//! Shares out the memory in which lists read and sort their keys.
//!
//! A list that finds the budget used up goes on in small steps, which need no reservation. So slow
//! clients make others wait only for a large key or a large sort. Each use has its own pool, so that
//! no list waits for a pool in which it holds a reservation.
//!
//! The driver keeps the pools. It meets the first of a list's claims that it can, and otherwise the
//! list makes do with [`UNRESERVED_LIST_BYTES`].

/// What a list may take for a step or a sort without a reservation: no more than its connection
/// buffers anyway.
pub const UNRESERVED_LIST_BYTES: u64 = 64 << 10;
/// The keys of a step. Smaller steps wake threads more often, and larger ones were no faster.
const STEP_BYTES: u64 = 256 << 10;
/// The memory that a sort reserves for each key, up to the request's limit.
const SORTED_KEY_BYTES: u64 = 16 << 10;
/// A sort takes at most this fraction of its pool.
const SORT_POOL_DIVISOR: u64 = 4;
/// A sort of up to this many keys needs few passes even without a reservation, and so waits only
/// briefly for one.
const MAX_SMALL_SORT_KEYS: u64 = 1_024;
const SMALL_SORT_TIMEOUT_NS: u64 = 20_000_000;

/// A part of the budget, which lists reserve in FIFO order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListPool {
    /// For the keys of a step. Nobody waits for this pool.
    Steps,
    /// For the keys that neither fit into `Steps` nor into a step without a reservation.
    LargeKeys,
    /// For sorts.
    Sorts,
}

/// For how long a list waits for its memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// It takes only what is free.
    Never,
    /// It waits for so many nanoseconds.
    Briefly(u64),
    /// It waits until it has the memory, or all of a pool that is smaller.
    Forever,
}

/// Memory that a list asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListClaim {
    /// Where it comes from.
    pub pool: ListPool,
    /// The bytes of keys that the list may then take.
    pub bytes: u64,
    /// For how long the list waits.
    pub wait: Wait,
}

impl ListPool {
    /// Its share of a budget.
    #[must_use]
    pub fn share(self, budget_bytes: u64) -> u64 {
        match self {
            ListPool::Steps => budget_bytes / 2,
            ListPool::LargeKeys | ListPool::Sorts => budget_bytes / 4,
        }
    }
}

impl ListClaim {
    /// The claims for a step, the best first. The step gets room for its first key in any case.
    pub fn for_step(first_key_bytes: u64) -> impl Iterator<Item = ListClaim> {
        let bytes = first_key_bytes.max(STEP_BYTES);
        let whole = ListClaim { pool: ListPool::Steps, bytes, wait: Wait::Never };
        let one_key = (first_key_bytes > UNRESERVED_LIST_BYTES).then_some(ListClaim {
            pool: ListPool::LargeKeys,
            bytes: first_key_bytes,
            wait: Wait::Forever,
        });
        std::iter::once(whole).chain(one_key)
    }

    /// The claim for a sort of so many keys, if it needs one. The pool of sorts has `pool_bytes`.
    #[must_use]
    pub fn for_sort(keys: u64, pool_bytes: u64) -> Option<ListClaim> {
        let wanted = keys.saturating_mul(SORTED_KEY_BYTES);
        let wait = match keys {
            ..=MAX_SMALL_SORT_KEYS => Wait::Briefly(SMALL_SORT_TIMEOUT_NS),
            _ => Wait::Forever,
        };
        let bytes = wanted.min(pool_bytes / SORT_POOL_DIVISOR);
        (wanted > UNRESERVED_LIST_BYTES).then_some(ListClaim { pool: ListPool::Sorts, bytes, wait })
    }

    /// What to reserve: each key counts twice. That of a step may keep as many other bytes of a disk
    /// read alive, or be held together with its encoding. A list is sorted once more while it is
    /// measured.
    #[must_use]
    pub fn reserved_bytes(self) -> u64 {
        2 * self.bytes
    }
}
