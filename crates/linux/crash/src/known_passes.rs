//! Remembers the files that the user's check or reader has passed, since many faults leave the same.
//!
//! A pass counts again only if the judge would start at the same time and be told the same, and would
//! find the same files, with the same metadata and their times in the same order. A failure is never
//! remembered, so no replay depends on this.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use quorate_engine::WorldTime;
use quorate_linux::changed_files::{ChangedFiles, Details};
use quorate_linux::fault_points::PointFault;
use quorate_run_core::simulation::Context;

use super::check::{Ending, Observation, Pass};
use super::running_command::MACHINE;

/// Pairs come in the order of time, so an older state seldom returns.
const MAX_STATES: usize = 32;

#[derive(Default)]
pub(super) struct KnownPasses(Mutex<VecDeque<(Situation, Pass)>>);

/// All that a judge can see when it starts.
#[derive(Clone)]
pub(super) struct Situation {
    time: WorldTime,
    fault: PointFault,
    ending: Ending,
    details: Details,
    files: ChangedFiles,
}

impl Situation {
    pub(super) fn of(cx: &Context<'_>, fault: PointFault, found: &Observation) -> Situation {
        Situation {
            time: cx.now(),
            fault,
            ending: found.ending.clone(),
            details: cx.kernel.details_of_files(MACHINE),
            files: found.files.clone(),
        }
    }

    fn is_same(&self, other: &Situation) -> bool {
        (self.time, self.fault, &self.ending, &self.details)
            == (other.time, other.fault, &other.ending, &other.details)
            && self.files.is_same(&other.files)
    }
}

impl KnownPasses {
    pub(super) fn find(&self, situation: &Situation) -> Option<Pass> {
        self.all().iter().find(|(known, _)| known.is_same(situation)).map(|(_, pass)| pass.clone())
    }

    pub(super) fn add(&self, situation: Situation, pass: Pass) {
        let mut all = self.all();
        all.push_front((situation, pass));
        all.truncate(MAX_STATES);
    }

    fn all(&self) -> MutexGuard<'_, VecDeque<(Situation, Pass)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
