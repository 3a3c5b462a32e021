//! Counts events, and calls the supervisor for a few of them.
//!
//! A call costs as much as several hundred events. Which events are reported follows from their
//! counts alone, so a run that draws its stalls reports the same ones as the run that lists them.

use crate::global::Global;
use crate::protocol::{PASS_TIME, Reply};

/// A thread reports this many events of a place in a row. Later it reports about
/// `LATER_REPORTS` each time that their count doubles.
const FIRST_REPORTS: u32 = 32;
const LATER_REPORTS: u32 = 4;
/// A turn ends after this many events, which makes its cost a small part of theirs.
const TURN_EVENTS: u64 = 4096;
/// A counter has its period above these bits.
const COUNT_BITS: u32 = 24;
const COUNTER_SLOTS: usize = 1 << 20;

/// By a hash of place and thread. Places that collide only report less.
static COUNTERS: [Global<u32>; COUNTER_SLOTS] = [const { Global::new(0) }; COUNTER_SLOTS];
static PERIOD: Global<u8> = Global::new(0);
static EVENTS: Global<u64> = Global::new(0);

unsafe extern "C" {
    fn syscall(number: u64, ...) -> u64;
    pub(crate) safe fn pthread_self() -> u64;
}

/// Counts an event that stands for this much computing.
pub(crate) fn pass_time(nanoseconds: u64) {
    EVENTS.set(EVENTS.get() + 1);
    if EVENTS.get().is_multiple_of(TURN_EVENTS) {
        report(PASS_TIME, [TURN_EVENTS * nanoseconds, 0, 0, 0]);
    }
}

/// Counts an event at a place of a class or function, and tells whether to report it.
pub(crate) fn count(unit: u64, place: u32) -> bool {
    // The places of a unit lie together, since each page that a forked run writes to is copied.
    let first = hash(unit ^ pthread_self().rotate_left(20)) as usize;
    let counter = &COUNTERS[(first + place as usize) % COUNTER_SLOTS];
    let zero = u32::from(PERIOD.get()) << COUNT_BITS;
    let count = Some(counter.get() ^ zero).filter(|it| it >> COUNT_BITS == 0).unwrap_or(0);
    counter.set((zero | count).wrapping_add(1));
    is_reported(count)
}

/// The hash keeps the reports from falling in step with a loop.
fn is_reported(count: u32) -> bool {
    count < FIRST_REPORTS || hash(count.into()) < (u32::MAX >> count.ilog2()) * LATER_REPORTS
}

/// Fibonacci hashing: the factor is 2^64 divided by the golden ratio.
pub(crate) fn hash(value: u64) -> u32 {
    (value.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32
}

/// Makes one of the protocol's calls that write no memory.
pub(crate) fn report(call: u64, [first, second, third, fourth]: [u64; 4]) -> Reply {
    // SAFETY: The supervisor only reads, and checks the addresses.
    let reply =
        Reply::decode(unsafe { call_supervisor(call, [first, second, third, fourth, 0, 0]) });
    PERIOD.set(reply.period);
    reply
}

/// # Safety
/// A buffer among the arguments has to be writable.
pub(crate) unsafe fn call_supervisor(call: u64, arguments: [u64; 6]) -> u64 {
    let [first, second, third, fourth, fifth, sixth] = arguments;
    #[cfg(not(without_carrier))]
    let call = crate::protocol::in_carrier(call);
    // SAFETY: The caller answers for the arguments.
    unsafe { syscall(call, first, second, third, fourth, fifth, sixth) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hot_place_is_reported_ever_less_until_the_next_period() {
        let reports = |events: u32| (0..events).filter(|_| count(7, 3)).count();
        assert_eq!(reports(FIRST_REPORTS), FIRST_REPORTS as usize);
        assert!((40..80).contains(&reports(1_000_000)));
        assert!(count(7, 4));
        PERIOD.set(1);
        assert_eq!(reports(FIRST_REPORTS), FIRST_REPORTS as usize);
    }
}
