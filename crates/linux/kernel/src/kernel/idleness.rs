//! Lets a thread's timeouts end late once its wake-ups have proved useless.
//!
//! Linux promises only that a timeout does not end early, and each wake-up costs several steps. But
//! a program may count time by its sleeps, so lateness for all would slow its clock. Only three
//! patterns get it, in which a thread wakes up just to wait again:
//!
//! - It rounds the timeout of a poll down to milliseconds, and polls again for the rest.
//! - It watches a thread that is held up in short sleeps, and does nothing about it.
//! - It alternates between short sleeps and timed waits for a futex, as a runtime's monitor does.
//!
//! The first gets an extra millisecond, and the last oversleeps by up to a twelfth of `time_unit`.
//! Seven of eight runs of a cluster do this, and no run of a test or of Maelstrom's workloads.
//! Apart from that, a sleep of less than a millisecond may overrun by a hundredth of `time_unit`.

use quorate_world::Nanos;

use super::call_progress::{Progress, WaitKind};

/// The unit of the timeouts of `poll` and `epoll_wait`.
const POLL_UNIT: Nanos = Nanos::from_millis(1);
/// This many sleeps end on time while another thread is held up. It takes two looks to see that a
/// thread has not moved, and one is spare.
const PUNCTUAL_SLEEPS: u32 = 3;
/// The next one is this late, and each further one four times as much. So a short hold-up is still
/// watched closely.
const FIRST_LATENESS: Nanos = Nanos::from_micros(250);
/// A monitor's slack doubles with each useless round after the first, this often. That leads to
/// about a twelfth of `time_unit`, which is less than a usual heartbeat's interval.
const MAX_DOUBLINGS: u32 = 3;

/// What a thread has done since its last call that had an effect.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Idleness {
    last_wait: Option<WaitKind>,
    /// Its short sleeps since another thread was last held up.
    sleeps: u32,
    /// Its short sleeps that followed a timed wait for a futex.
    rounds: u32,
    /// Whether the timeout of its last poll was longer than [`POLL_UNIT`].
    was_poll_long: bool,
    /// Whether it has ever polled for the rest of a timeout. Its work does not reset this.
    rounds_down: bool,
}

impl Idleness {
    /// Takes note of a call that has its answer. Yields and polls that do not wait are left out.
    pub(super) fn note_call(&mut self, call: &Progress) {
        match call.wait {
            _ if call.has_slack => {
                self.sleeps = self.sleeps.saturating_add(1);
                self.rounds = self.rounds.saturating_add(self.follows_futex().into());
            }
            Some(WaitKind::TimedFutex | WaitKind::ExpiredPoll) => {}
            _ => *self = Idleness { rounds_down: self.rounds_down, ..Idleness::default() },
        }
        self.last_wait = call.wait;
    }

    /// Another thread of the process has begun to stall, or to wait for its disk.
    pub(super) fn note_busy_sibling(&mut self) {
        self.sleeps = 0;
    }

    /// How late a poll ends that begins to wait for `timeout`.
    pub(super) fn begin_poll(&mut self, timeout: Nanos) -> Nanos {
        let lateness = self.lateness_of_poll();
        let is_long = timeout > POLL_UNIT;
        let follows_timeout = self.was_poll_long && self.last_wait == Some(WaitKind::ExpiredPoll);
        self.rounds_down |= follows_timeout && !is_long;
        self.was_poll_long = is_long;
        lateness
    }

    pub(super) fn lateness_of_poll(&self) -> Nanos {
        if self.rounds_down { POLL_UNIT } else { Nanos::ZERO }
    }

    /// How late a sleep of less than a millisecond ends.
    pub(super) fn lateness_of_sleep(&self, slack: Nanos, has_busy_sibling: bool) -> Nanos {
        let doublings = if self.follows_futex() { self.rounds.min(MAX_DOUBLINGS) } else { 0 };
        let most = Nanos::from_nanos(slack.as_nanos().saturating_mul(1 << doublings));
        if !has_busy_sibling {
            return most;
        }
        let Some(excess) = self.sleeps.checked_sub(PUNCTUAL_SLEEPS) else { return Nanos::ZERO };
        let grown = FIRST_LATENESS.as_nanos().saturating_mul(4_u64.saturating_pow(excess));
        most.min(Nanos::from_nanos(grown))
    }

    fn follows_futex(&self) -> bool {
        self.last_wait == Some(WaitKind::TimedFutex)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLACK: Nanos = Nanos::from_millis(5);

    /// Returns the lateness in microseconds.
    fn sleep(thread: &mut Idleness, has_busy_sibling: bool) -> u64 {
        let lateness = thread.lateness_of_sleep(SLACK, has_busy_sibling);
        thread.note_call(&Progress { has_slack: true, ..Progress::default() });
        lateness.as_nanos() / 1000
    }

    fn end_wait(thread: &mut Idleness, kind: WaitKind) {
        thread.note_call(&Progress { wait: Some(kind), ..Progress::default() });
    }

    #[test]
    fn polls_are_late_only_for_a_thread_that_waits_for_the_rest_of_a_timeout() {
        let lateness_ms = |timeouts_ms: [u64; 4], end| {
            let mut thread = Idleness::default();
            timeouts_ms.map(|timeout| {
                let lateness = thread.begin_poll(Nanos::from_millis(timeout));
                end_wait(&mut thread, end);
                lateness.as_millis()
            })
        };
        assert_eq!(lateness_ms([9, 1, 9, 1], WaitKind::ExpiredPoll), [0, 0, 1, 1]);
        assert_eq!(lateness_ms([9, 1, 9, 1], WaitKind::Poll), [0; 4]);
        assert_eq!(lateness_ms([9; 4], WaitKind::ExpiredPoll), [0; 4]);
        assert_eq!(lateness_ms([1; 4], WaitKind::ExpiredPoll), [0; 4]);
    }

    #[test]
    fn each_hold_up_is_watched_closely_at_first() {
        let mut thread = Idleness::default();
        assert_eq!([(); 7].map(|()| sleep(&mut thread, true)), [0, 0, 0, 250, 1000, 4000, 5000]);
        assert!((0..100).all(|_| sleep(&mut thread, true) == 5000));
        thread.note_busy_sibling();
        assert_eq!(sleep(&mut thread, true), 0);
    }

    #[test]
    fn the_slack_of_a_monitor_grows_until_it_does_something() {
        let round_ms = |thread: &mut Idleness| {
            end_wait(thread, WaitKind::TimedFutex);
            sleep(thread, false) / 1000
        };
        let mut thread = Idleness::default();
        assert_eq!([(); 5].map(|()| round_ms(&mut thread)), [5, 10, 20, 40, 40]);
        thread.note_call(&Progress::default());
        assert_eq!(round_ms(&mut thread), 5);
    }

    #[test]
    fn a_loop_of_sleeps_keeps_its_slack() {
        let mut thread = Idleness::default();
        assert!((0..100).all(|_| sleep(&mut thread, false) == 5000));
    }
}
