//! The deadline of a phase, and the one loop that waits for it.
//!
//! A deadline is the schedule's `live_within` and the timers that the phase has to sit out. It
//! counts from the end of any disk batch that a fault has slowed. Beyond that, only exceptions such as
//! those of `deadline_extensions` prolong it, each by finite progress or up to a limit.

use quorate_engine::{Nanos, World, WorldTime};
use quorate_oracle::symptom::Symptom;

use super::engine_adapter::Cluster;
use super::{PhaseResult, beyond_repair, removed_members};
use crate::check_exceptions::Exception;

pub(super) const POLL_INTERVAL: Nanos = Nanos::from_millis(50);
/// How often the disks are examined for damage beyond repair, which takes longer than a poll.
const EXAMINATION_INTERVAL: Nanos = Nanos::from_secs(1);
/// A schedule may slow a batch until the end of simulated time, where a deadline would overflow.
const MAX_SLOWED_BATCH: Nanos = Nanos::from_secs(3_600);

pub(super) struct Deadline {
    /// The time that the schedule allows.
    pub(super) planned: WorldTime,
    /// How much later `planned` is because of a slowed disk batch.
    disk_delay: Nanos,
    /// The latest time that an exception allows.
    extension: Option<(WorldTime, Exception)>,
    /// The time that the cluster has after each of the operator's changes, and after damage has
    /// ceased to be beyond repair.
    pub(super) after_change: Nanos,
}

impl Deadline {
    /// A deadline `bound` from now or from a slowed batch's end, plus the phase's own `timers`.
    pub(super) fn new(world: &World<Cluster>, bound: Nanos, timers: Nanos) -> Deadline {
        let after_change = Nanos::from_nanos(bound.as_nanos() / 2) + timers;
        let now = world.now();
        let start = world.disks_slowed_until().unwrap_or(now).clamp(now, now + MAX_SLOWED_BATCH);
        let disk_delay = start.since(now);
        Deadline { planned: start + bound + timers, disk_delay, extension: None, after_change }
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

    /// The exception without which the time would be over.
    fn exception_needed_at(&self, now: WorldTime) -> Option<Exception> {
        if self.has_passed(now) {
            self.extension.map(|(_, reason)| reason)
        } else {
            self.has_passed(now + self.disk_delay).then_some(Exception::SlowedDiskBatch)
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
        let (mut examined_at, mut was_beyond_repair) = (world.now(), false);
        loop {
            removed_members::stop(world)?;
            let now = world.now();
            if std::mem::replace(&mut left, backlog(world)) > left {
                self.extend(Exception::OperatorBacklog, now + self.after_change);
            }
            let missing = missing(world, &mut self);
            if missing.is_some() && now >= self.end().min(examined_at + EXAMINATION_INTERVAL) {
                // A compaction may end the need for a lost record. Only then can a recovery begin.
                let is_beyond_repair = beyond_repair::explains(world);
                if was_beyond_repair && !is_beyond_repair {
                    self.extend(Exception::BeyondRepair, now + self.after_change);
                }
                (examined_at, was_beyond_repair) = (now, is_beyond_repair && !self.has_passed(now));
            }
            if missing.is_none() || now >= self.end() {
                return Ok(missing);
            }
            if let Some(reason) = self.exception_needed_at(now)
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
