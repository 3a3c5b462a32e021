//! The member's timers: their deadlines and durations.

use std::time::Duration;

use quorate_member::Timer;
use tokio::time::Instant;

use crate::options::Timing;

/// The order in which timers fire that are due together.
const TIMERS: [Timer; 7] = [
    Timer::Heartbeat,
    Timer::Election,
    Timer::Jitter,
    Timer::Housekeeping,
    Timer::Upkeep,
    Timer::Compaction,
    Timer::Watches,
];

/// How often the member checks its waiting requests.
const HOUSEKEEPING_INTERVAL: Duration = Duration::from_millis(100);

/// The longest time between two rounds in which the member maintains its store.
const MAX_MAINTENANCE_INTERVAL: Duration = Duration::from_millis(200);
/// The shortest such time, however short the interval of watch progress notifications is.
const MIN_MAINTENANCE_INTERVAL: Duration = Duration::from_millis(50);

/// How long a busy member handles inputs between two steps of long work: about as long as a step
/// takes.
const INPUT_TIME_SLICE: Duration = Duration::from_millis(1);
/// The pause before blocked long work is retried.
const LONG_WORK_RETRY_DELAY: Duration = Duration::from_millis(10);
/// The pause between two steps for slow watches, in which the member handles other work.
const WATCH_CATCH_UP_INTERVAL: Duration = Duration::from_millis(1);

/// The deadline of each timer.
#[derive(Debug)]
pub(crate) struct Timers {
    timing: Timing,
    maintenance_interval: Duration,
    deadlines: [Option<Instant>; TIMERS.len()],
}

impl Timers {
    /// The maintenance timer sends progress notifications to watches, so its interval is chosen to
    /// divide `watch_progress`.
    pub(crate) fn new(timing: Timing, watch_progress: Duration) -> Timers {
        let rounds = watch_progress.as_nanos().div_ceil(MAX_MAINTENANCE_INTERVAL.as_nanos()).max(1);
        let maintenance_interval = u32::try_from(rounds)
            .map_or(MAX_MAINTENANCE_INTERVAL, |rounds| watch_progress / rounds);
        Timers {
            timing,
            maintenance_interval: maintenance_interval.max(MIN_MAINTENANCE_INTERVAL),
            deadlines: [None; TIMERS.len()],
        }
    }

    /// Starts or restarts a timer. `Timer::Compaction`, which drives long work, is never postponed.
    pub(crate) fn set(&mut self, timer: Timer, now: Instant) {
        let duration = match timer {
            Timer::Election => self.timing.election_timeout,
            Timer::Jitter => random_part(self.timing.election_timeout),
            Timer::Heartbeat => self.timing.heartbeat_interval,
            Timer::Housekeeping => HOUSEKEEPING_INTERVAL,
            Timer::Upkeep => self.maintenance_interval,
            Timer::Compaction if self.deadline(timer).is_some() => return,
            Timer::Compaction => LONG_WORK_RETRY_DELAY,
            Timer::Watches => WATCH_CATCH_UP_INTERVAL,
        };
        *self.deadline(timer) = Some(now + duration);
    }

    /// Makes the timer of long work due within `INPUT_TIME_SLICE`.
    pub(crate) fn hasten_work(&mut self, now: Instant) {
        let (deadline, latest) = (self.deadline(Timer::Compaction), now + INPUT_TIME_SLICE);
        *deadline = Some(deadline.map_or(latest, |deadline| deadline.min(latest)));
    }

    /// Takes the timer of long work before it is due.
    pub(crate) fn take_work(&mut self) -> Timer {
        *self.deadline(Timer::Compaction) = None;
        Timer::Compaction
    }

    /// Takes one timer that is due.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<Timer> {
        TIMERS
            .into_iter()
            .find(|timer| self.deadline(*timer).take_if(|deadline| *deadline <= now).is_some())
    }

    /// Whether heartbeats have been due for more than their interval.
    pub(crate) fn heartbeat_is_late(&mut self, now: Instant) -> bool {
        let interval = self.timing.heartbeat_interval;
        self.deadline(Timer::Heartbeat).is_some_and(|due| due + interval < now)
    }

    /// The earliest deadline.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.deadlines.iter().flatten().min().copied()
    }

    fn deadline(&mut self, timer: Timer) -> &mut Option<Instant> {
        let index = TIMERS.iter().position(|known| *known == timer);
        &mut self.deadlines[index.expect("all timers are listed")]
    }
}

fn random_part(duration: Duration) -> Duration {
    let nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    Duration::from_nanos(rand::random_range(0..=nanos))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timers() -> Timers {
        Timers::new(Timing::default(), Duration::from_secs(600))
    }

    #[test]
    fn a_timer_that_is_set_again_does_not_fire_for_the_earlier_time() {
        let (mut timers, start) = (timers(), Instant::now());
        timers.set(Timer::Election, start);
        timers.set(Timer::Heartbeat, start);
        let later = start + Duration::from_millis(1_000);
        timers.set(Timer::Election, later);
        assert_eq!(timers.next(), Some(start + Duration::from_millis(100)));
        assert_eq!(timers.take_due(later), Some(Timer::Heartbeat));
        assert_eq!(timers.take_due(later), None, "it was due, and was set anew");
        assert_eq!(timers.next(), Some(later + Duration::from_millis(1_000)));
        assert_eq!(timers.take_due(later + Duration::from_millis(1_000)), Some(Timer::Election));
        assert_eq!(timers.next(), None);
    }

    #[test]
    fn a_stream_of_inputs_does_not_put_long_work_off() {
        let (mut timers, start) = (timers(), Instant::now());
        for now in [start, start + INPUT_TIME_SLICE / 2] {
            timers.set(Timer::Compaction, now);
            timers.hasten_work(now);
            assert_eq!(timers.take_due(now), None, "inputs have their turn");
        }
        assert_eq!(timers.take_due(start + INPUT_TIME_SLICE), Some(Timer::Compaction));
    }

    #[test]
    fn the_jitter_is_random_and_at_most_an_election_timeout() {
        let (mut timers, start) = (timers(), Instant::now());
        let mut deadlines = std::collections::BTreeSet::new();
        for _ in 0..50 {
            timers.set(Timer::Jitter, start);
            deadlines.extend(timers.next());
        }
        assert!(deadlines.len() > 1, "it varies");
        assert!(deadlines.last().expect("some") <= &(start + Duration::from_millis(1_000)));
    }
}
