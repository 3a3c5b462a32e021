//! Budgets of work for steps, measured by the meters of a keyspace.

use crate::keyspace::Keyspace;

/// The work that one step may do. A step checks its budget between keys or records, so it may
/// exceed it by one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The value of [`Store::work_done`](crate::Store::work_done) at which the budget is spent.
    end: u64,
}

impl Budget {
    /// A budget that is never spent.
    pub const UNLIMITED: Budget = Budget { end: u64::MAX };

    /// A budget of `work` units from now on.
    pub(crate) fn new(keyspace: &Keyspace, work: u64) -> Budget {
        Budget { end: keyspace.work_done().saturating_add(work) }
    }

    pub(crate) fn remaining(self, keyspace: &Keyspace) -> u64 {
        self.end.saturating_sub(keyspace.work_done())
    }
}
