//! The clock that dates files. Linux advances it only at the timer's tick, so it lags behind
//! `clock_gettime`, and changes in quick succession get the same time.
//!
//! A new file can thus look older than an earlier reading of the clock. Linux 6.13 made equal times
//! rarer. A run has exact times, or ticks of 1, 4 or 10 ms.

use quorate_world::{Nanos, NodeId};

use super::clocks::ClockKind;
use super::world::World;
use crate::conditions::LongSteps;
use crate::observations::Observation;

/// Computing takes almost no simulated time, so work that spans several real ticks would fit into one.
/// The clock therefore also ticks as if each step took this long. That is the order of an
/// interpreter's start, which makes a few hundred calls in 10 to 20 ms.
const WORK_OF_STEP: Nanos = Nanos::from_micros(50);

impl World {
    pub(crate) fn file_time(&self, node: NodeId) -> u64 {
        self.read_clock(node, ClockKind::RealTime) - self.lag_of_files(node)
    }

    /// Each second begins with a tick. On Linux `time` reads this same clock, so it must never show a
    /// later second than a new file has.
    fn lag_of_files(&self, node: NodeId) -> u64 {
        let Some(tick) = self.config.conditions.file_tick else { return 0 };
        let now = self.read_clock(node, ClockKind::RealTime);
        let since_tick = now.checked_rem(tick.as_nanos()).unwrap_or(0);
        since_tick.min(self.now.as_nanos().saturating_sub(self.last_extra_tick))
    }

    /// Comes after each step.
    pub(crate) fn tick_for_work(&mut self) {
        if let Some(tick) = self.config.conditions.file_tick
            && self.steps.is_multiple_of(tick.as_nanos() / WORK_OF_STEP.as_nanos())
        {
            self.last_extra_tick = self.now.as_nanos();
        }
    }

    /// Comes after a step during which any real clock would have ticked.
    pub(crate) fn note_long_step(&mut self) {
        self.observations.note(Observation::LongStep);
        if self.config.conditions.long_steps == Some(LongSteps::Tick) {
            self.last_extra_tick = self.now.as_nanos();
        }
    }

    /// Comes before the length of the tick changes, so that the clock does not go back.
    pub(super) fn keep_file_time(&mut self) {
        let lags = (0..self.machines.len() as u32).map(|node| self.lag_of_files(NodeId(node)));
        self.last_extra_tick = self.now.as_nanos() - lags.min().unwrap_or(0);
    }
}
