//! The deadline of a phase, and the one loop that waits for it.
//!
//! A deadline is the schedule's `live_within` and the timers that the phase has to sit out. Only
//! the exceptions of `deadline_extensions` prolong it, each by finite progress or up to a limit.

use super::PhaseResult;
use super::engine_adapter::Cluster;
use crate::check_exceptions::Exception;
use crate::engine::{Nanos, World, WorldTime};
use crate::symptom::Symptom;

const POLL_INTERVAL: Nanos = Nanos::from_millis(50);

pub(super) struct Deadline {
    /// The time that the schedule allows.
    pub(super) planned: WorldTime,
    /// The latest time that an exception allows.
    extension: Option<(WorldTime, Exception)>,
    /// The time that the cluster has after each of the operator's changes.
    pub(super) after_change: Nanos,
}

impl Deadline {
    /// A deadline `bound` from now, plus the time that the phase's own `timers` take.
    pub(super) fn new(world: &World<Cluster>, bound: Nanos, timers: Nanos) -> Deadline {
        let after_change = Nanos::from_nanos(bound.as_nanos() / 2) + timers;
        Deadline { planned: world.now() + bound + timers, extension: None, after_change }
    }

    /// Whether only an exception can still give the phase more time.
    pub(super) fn has_passed(&self, now: WorldTime) -> bool {
        now >= self.planned
    }

    pub(super) fn end(&self) -> WorldTime {
        self.extension.map_or(self.planned, |(until, _)| until)
    }

    pub(super) fn extend(&mut self, reason: Exception, until: WorldTime) {
        if until > self.end() {
            self.extension = Some((until, reason));
        }
    }

    /// Runs the world until nothing is `missing`, or the time is over. An extension is counted
    /// once, and only if the phase would have failed without it.
    pub(super) fn wait(
        mut self,
        world: &mut World<Cluster>,
        mut missing: impl FnMut(&mut World<Cluster>, &mut Deadline) -> Option<Symptom>,
    ) -> PhaseResult {
        let backlog = |world: &World<Cluster>| world.system().planned_changes(&world.view()).len();
        let (mut left, mut counted) = (backlog(world), Vec::new());
        loop {
            let now = world.now();
            if std::mem::replace(&mut left, backlog(world)) > left {
                self.extend(Exception::OperatorBacklog, now + self.after_change);
            }
            let missing = missing(world, &mut self);
            if missing.is_none() || now >= self.end() {
                return Ok(missing);
            }
            if let Some((_, reason)) = self.extension.filter(|_| self.has_passed(now))
                && !counted.contains(&reason)
            {
                counted.push(reason);
                world.mark(reason.mark());
            }
            world.run_until((now + POLL_INTERVAL).min(self.end()))?;
        }
    }
}

/// The highest value of a measure of progress, and when it was reached.
#[derive(Default)]
pub(super) struct Progress<T>(Option<(T, WorldTime)>);

impl<T: Ord> Progress<T> {
    /// Notes the present value, and returns the time of the last advance.
    pub(super) fn advanced_at(&mut self, value: T, now: WorldTime) -> WorldTime {
        self.0.take_if(|(highest, _)| value > *highest);
        self.0.get_or_insert((value, now)).1
    }
}
