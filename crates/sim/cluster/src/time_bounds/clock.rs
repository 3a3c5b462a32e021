//! A member's two measures of time, and the comparison of each with a promise's bounds.
//!
//! Upper bounds count *running time*: the member's own clock, stopped while one of its timers is
//! overdue. A pause, a long step or a clock jump then uses up no bound, and a timer never takes
//! more running time than it was set for. Lower bounds count all *elapsed time* on the member's
//! clock.

use quorate_engine::Nanos;
use quorate_member::{Time, Timer};
use quorate_oracle::symptom::Symptom;

use super::bounds_table::{Bounds, Promise, SECOND, Settings};

/// A point in time, in nanoseconds since the member's start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Instant {
    elapsed: u64,
    running: u64,
}

#[derive(Debug)]
pub(super) struct Clock {
    pub(super) now: Instant,
    pub(super) settings: Settings,
    /// The first promise that the member broke, in words.
    pub(super) violation: Option<Symptom>,
    reading: Time,
    /// The elapsed time at which each timer is due.
    deadlines: [u64; 7],
}

const NOT_SET: u64 = u64::MAX;

impl Clock {
    pub(super) fn new(settings: Settings, reading: Time) -> Clock {
        let (now, deadlines) = (Instant::default(), [NOT_SET; 7]);
        Clock { now, settings, violation: None, reading, deadlines }
    }

    pub(super) fn set_timer(&mut self, timer: Timer, after: u64) {
        self.deadlines[timer as usize] = self.now.elapsed.saturating_add(after);
    }

    pub(super) fn advance(&mut self, reading: Time, fired: Option<Timer>) {
        let gap = reading.0.saturating_sub(std::mem::replace(&mut self.reading, reading).0);
        let due = self.deadlines.iter().fold(NOT_SET, |first, due| first.min(*due));
        // A member counts no part of a longer gap towards its leases.
        if gap <= SECOND {
            self.now.running += gap.min(due.saturating_sub(self.now.elapsed));
        }
        self.now.elapsed += gap;
        if let Some(timer) = fired {
            // A clock that was set back hides time, which the timer proves to have passed.
            let due = std::mem::replace(&mut self.deadlines[timer as usize], NOT_SET);
            self.now.elapsed = self.now.elapsed.max(due);
        }
    }

    pub(super) fn running_since(&self, since: Instant) -> u64 {
        self.now.running - since.running
    }

    #[inline]
    pub(super) fn is_late(&self, promise: Promise, since: Instant) -> bool {
        self.running_since(since) > promise.bounds(&self.settings).max
    }

    pub(super) fn is_early(&self, promise: Promise, since: Instant) -> bool {
        self.now.elapsed - since.elapsed < promise.bounds(&self.settings).min
    }

    /// Checks the upper bound of a promise whose conditions have held since then.
    #[inline]
    pub(super) fn check_not_late(&mut self, promise: Promise, since: Instant) {
        if self.is_late(promise, since) {
            self.report(promise, "late");
        }
    }

    /// Checks the lower bound of a promise on which the member has just acted.
    pub(super) fn check_not_early(&mut self, promise: Promise, since: Instant) {
        if self.is_early(promise, since) {
            self.report(promise, "early");
        }
    }

    /// `how` is `early` or `late`.
    #[cold]
    pub(super) fn report(&mut self, promise: Promise, how: &str) {
        self.report_in_detail(promise, Symptom::new(how, how));
    }

    #[cold]
    pub(super) fn report_in_detail(&mut self, promise: Promise, how: Symptom) {
        let Bounds { min, max, action } = promise.bounds(&self.settings);
        let when = match [min, max].map(Nanos::from_nanos) {
            [_, Nanos::ZERO] => "at once".to_owned(),
            [Nanos::ZERO, max] => format!("within {max}"),
            [min, max] => format!("after {min} to {max}"),
        };
        let describe = |how| format!("is {how}: it has to {action} {when}");
        self.violation.get_or_insert(how.within(&promise.name(), describe));
    }
}
