//! What the programs of a run have looked at. A campaign need not vary anything else.

use std::collections::BTreeSet;

/// Something that differs between real runs, and that a program can ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Observation {
    TimeZone,
}

/// Noting one changes nothing in the run.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    seen: BTreeSet<Observation>,
}

impl Observations {
    pub fn has(&self, observation: Observation) -> bool {
        self.seen.contains(&observation)
    }

    /// Adds those of another run.
    pub fn add(&mut self, other: &Observations) {
        self.seen.extend(&other.seen);
    }

    pub(crate) fn note(&mut self, observation: Observation) {
        self.seen.insert(observation);
    }
}
