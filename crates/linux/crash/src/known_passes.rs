//! Remembers the files that the user's check or reader has passed, since many faults leave the same.
//!
//! A pass counts again only if the judge would be told the same, and would find the same files with
//! the same metadata, and their times in the same order. A failure is never remembered, so no replay depends on this.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_linux::fault_points::PointFault;

use super::check::{Observation, Pass};

/// Pairs come in the order of time, so an older state seldom returns.
const MAX_STATES: usize = 32;

#[derive(Default)]
pub(super) struct KnownPasses(Mutex<VecDeque<KnownPass>>);

struct KnownPass {
    fault: PointFault,
    found: Observation,
    pass: Pass,
}

impl KnownPasses {
    pub(super) fn find(&self, fault: PointFault, found: &Observation) -> Option<Pass> {
        let is_same = |known: &&KnownPass| {
            known.fault == fault
                && known.found.ending == found.ending
                && known.found.files.details() == found.files.details()
                && known.found.has_files(&found.files)
        };
        self.all().iter().find(is_same).map(|known| known.pass.clone())
    }

    pub(super) fn add(&self, fault: PointFault, found: Observation, pass: Pass) {
        let mut all = self.all();
        all.push_front(KnownPass { fault, found, pass });
        all.truncate(MAX_STATES);
    }

    fn all(&self) -> MutexGuard<'_, VecDeque<KnownPass>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
