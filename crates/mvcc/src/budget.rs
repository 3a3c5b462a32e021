//! Budgets of work for steps, by the store's meters.

use crate::store::Store;

/// How much work a step may do. The step asks between two keys or records whether it is spent, and so
/// exceeds it by one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The value of [`Store::work_done`] at which it is spent.
    end: u64,
}

impl Budget {
    /// A budget that is never spent.
    pub const UNLIMITED: Budget = Budget { end: u64::MAX };

    /// How much of it the store has not used yet.
    #[must_use]
    pub fn left(self, store: &Store) -> u64 {
        self.end.saturating_sub(store.work_done())
    }

    /// Whether the store has used all of it.
    #[must_use]
    pub fn is_spent(self, store: &Store) -> bool {
        self.left(store) == 0
    }
}

impl Store {
    /// How much work the store has done since it was opened: keys that it has passed, and records that
    /// it has read or written. A unit takes about a nanosecond. It never decreases.
    #[must_use]
    pub fn work_done(&self) -> u64 {
        self.index.meter.total() + self.log.meter.total()
    }

    /// Counts work that the store's owner has done for it, such as decoding a request.
    pub fn count_work(&self, work: u64) {
        self.log.meter.add(work);
    }

    /// A budget of so much work from now on.
    #[must_use]
    pub fn budget(&self, work: u64) -> Budget {
        Budget { end: self.work_done().saturating_add(work) }
    }
}
