//! Budgets of work for steps, by the store's meters.

use crate::store::Store;

/// The work that one step may do. A step checks its budget between keys or records, so it may
/// exceed it by one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The value of [`Store::work_done`] at which the budget is spent.
    end: u64,
}

impl Budget {
    /// A budget that is never spent.
    pub const UNLIMITED: Budget = Budget { end: u64::MAX };

    /// The work that remains.
    #[must_use]
    pub fn left(self, store: &Store) -> u64 {
        self.end.saturating_sub(store.work_done())
    }

    /// Whether no work remains.
    #[must_use]
    pub fn is_spent(self, store: &Store) -> bool {
        self.left(store) == 0
    }
}

impl Store {
    /// The work since the store was opened: visited keys, and records read or written. A unit takes
    /// about a nanosecond. Never decreases.
    #[must_use]
    pub fn work_done(&self) -> u64 {
        self.index.meter.total() + self.log.meter.total()
    }

    /// Counts work that the store's owner has done for it, such as decoding a request.
    pub fn count_work(&self, work: u64) {
        self.log.meter.add(work);
    }

    /// A budget of `work` units from now on.
    #[must_use]
    pub fn budget(&self, work: u64) -> Budget {
        Budget { end: self.work_done().saturating_add(work) }
    }
}
