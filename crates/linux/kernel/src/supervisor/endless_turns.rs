//! What the attempts at one run have found out about its turns.
//!
//! Only real time shows that a turn does not end, and by then the thread has counted to a number
//! that no other attempt would reach. So that attempt is given up. The next one knows the turn, and
//! counts its instructions from the beginning. When the turn was found out makes no difference.

use quorate_world::WorldTime;

use crate::machine_settings::ComputingThreads;

#[derive(Clone, Debug)]
pub struct EndlessTurn {
    /// The step from which its thread is counted. That is its own, unless the thread's turns before
    /// have only read clocks: a loop that calibrates itself ends each turn, ever later.
    pub step: u64,
    pub(super) found_at: WorldTime,
    /// Its kind of thread, if it has taken the whole limit of real time to find out.
    pub unproven: Option<ComputingThreads>,
}

#[derive(Debug, Default)]
pub struct EndlessTurns {
    pub(super) known: Vec<EndlessTurn>,
    /// The turn for which the present attempt is given up.
    pub(super) found: Option<EndlessTurn>,
}

impl EndlessTurns {
    /// Ends an attempt. If it has found a turn, there has to be another, from before that turn.
    pub fn end_attempt(&mut self) -> Option<EndlessTurn> {
        let found = self.found.take()?;
        self.known = self.before(found.step);
        self.known.push(found.clone());
        Some(found)
    }

    pub(super) fn is_given_up(&self) -> bool {
        self.found.is_some()
    }

    pub(super) fn before(&self, step: u64) -> Vec<EndlessTurn> {
        self.known.iter().filter(|turn| turn.step < step).cloned().collect()
    }

    /// Adds the turns that have led to a checkpoint.
    pub(super) fn merge(&mut self, mut other: EndlessTurns) {
        other.known.retain(|turn| self.at(turn.step).is_none());
        self.known.extend(other.known);
    }

    pub(super) fn at(&self, step: u64) -> Option<&EndlessTurn> {
        self.known.iter().find(|turn| turn.step == step)
    }
}
