//! Clocks, sleeps, and timers that send signals.

use nix::libc::*;

use super::description::{
    Area, Choice, call, choices, fields, halves, one_of, output, some, words,
};
use super::program::{Argument, Variable};

const TIMER: Variable = Variable(2);
const CLOCKS: [i32; 7] = [
    CLOCK_REALTIME,
    CLOCK_MONOTONIC,
    CLOCK_MONOTONIC,
    CLOCK_BOOTTIME,
    CLOCK_TAI,
    CLOCK_MONOTONIC_RAW,
    99,
];

fn time() -> Choice {
    one_of(choices![fields(16, &[]), fields(16, &[]), 0, 8])
}

/// An interval and a time that does not pass during the test.
fn setting() -> Choice {
    words(choices![[0, 700], [0, 0, 5, -1], [1000, 1000, -1], [0, 0, 1_000_000_000]], &[])
}

pub(super) fn area() -> Area {
    let short = || words(choices![[0, 0, -1], [0, 1000, 1000, 1_000_000_000]], &[]);
    let interval = || fields(32, std::slice::from_ref(&(0..16)));
    let alarm = || words(choices![1 << (SIGALRM - 1)], &[]);
    let event = |how: Choice, signal: Choice| {
        words(choices![1..9, halves(signal, how), 0, 0, 0, 0, 0, 0], &[])
    };
    let wait = || call!(rt_sigtimedwait: alarm(), fields(128, &[0..12, 24..28]), 0, 8);
    let soon = || words(choices![0, 0, 0, 100], &[]);
    let any_event = event(
        [SIGEV_SIGNAL, SIGEV_NONE, SIGEV_THREAD_ID, 9].into(),
        [SIGALRM, SIGALRM, 0, 65].into(),
    );
    let on_timer = vec![
        call!(timer_settime: TIMER, 0, setting(), interval()).times(2),
        call!(timer_gettime: TIMER, interval()),
        call!(timer_getoverrun: TIMER),
    ];
    Area {
        first: vec![call!(rt_sigprocmask: SIG_BLOCK, alarm(), 0, 8)],
        then: vec![
            call!(clock_gettime: one_of(choices![CLOCKS, CLOCK_PROCESS_CPUTIME_ID]), time()),
            call!(clock_getres: CLOCKS, time()),
            call!(gettimeofday: time(), 0),
            call!(time: time()).varies(),
            call!(nanosleep: one_of(choices![short(), 0]), 0),
            call!(clock_nanosleep: CLOCKS, [0, TIMER_ABSTIME], short(), 0),
            call!(alarm: [0, 1000]).varies(),
            call!(setitimer: [ITIMER_REAL, ITIMER_REAL, ITIMER_VIRTUAL, ITIMER_PROF, 9], setting(), interval()),
            call!(getitimer: [ITIMER_REAL, ITIMER_VIRTUAL, ITIMER_PROF, 9], interval()),
            call!(setitimer: ITIMER_REAL, soon(), 0).and(wait()),
            // Ids differ between processes, so no timer outlives these calls.
            call!(timer_create: [CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID, CLOCK_THREAD_CPUTIME_ID, 99], any_event, Argument::Address(TIMER))
                .and(some(on_timer))
                .and(call!(timer_delete: TIMER))
                .times(3),
            call!(timer_create: CLOCK_MONOTONIC, event(SIGEV_SIGNAL.into(), SIGALRM.into()), Argument::Address(TIMER))
                .and(call!(timer_settime: TIMER, [0, TIMER_ABSTIME], soon(), 0))
                .and(wait())
                .and(call!(timer_delete: TIMER)),
        ],
    }
}

/// Linux's first real-time signal that the C library does not use.
const QUEUED: i32 = 34;

/// Timers that have expired, some of them many times.
///
/// A busy machine can delay any call, so no count may depend on real time. These timers begin one
/// nanosecond after 1970 and have intervals of fifty or a hundred years, or are due once.
pub(super) fn expired() -> Area {
    const CENTURY: i64 = 100 * 365 * 86_400;
    let both = || words(choices![1_i64 << (SIGALRM - 1) | 1 << (QUEUED - 1)], &[]);
    let no_time = || words(choices![0, 0], &[]);
    let interval = || fields(32, std::slice::from_ref(&(0..16)));
    let take = || call!(rt_sigtimedwait: both(), fields(128, &[0..12, 24..28]), no_time(), 8);
    let sleep = |nanoseconds: i32| call!(nanosleep: words(choices![0, nanoseconds], &[]), 0);
    let create = |signal: i32| {
        let event = words(choices![1..9, halves(signal, SIGEV_SIGNAL), 0, 0, 0, 0, 0, 0], &[]);
        call!(timer_create: CLOCK_REALTIME, event, Argument::Address(TIMER))
    };
    // It waits for a signal without taking it.
    let await_signal = || {
        call!(signalfd4: -1, both(), 8, 0)
            .and(call!(poll: words(choices![halves(3, i32::from(POLLIN))], &[]), 1, -1))
            .and(call!(close: 3))
    };
    // Linux and the simulator agree that fifty years have passed since 1970, and not a hundred.
    let long_ago = || words(choices![[0, CENTURY / 2, CENTURY], 0, 0, 1], &[]);
    let often = || words(choices![0, 100, 0, 100], &[]);
    let off = || words(choices![[0, 7], 0, 0, 0], &[]);
    Area {
        first: vec![call!(rt_sigprocmask: SIG_BLOCK, both(), 0, 8)],
        then: vec![
            // The signal has the number of the timer, and its overruns.
            create(SIGALRM)
                .and(call!(timer_settime: TIMER, TIMER_ABSTIME, long_ago(), 0))
                .and(call!(rt_sigtimedwait: both(), fields(128, &[0..12, 20..28]), 0, 8))
                .and(call!(timer_getoverrun: TIMER))
                .and(call!(timer_settime: TIMER, 0, off(), interval()))
                .and(call!(timer_gettime: TIMER, output(32)))
                .and(call!(timer_delete: TIMER)),
            create(QUEUED)
                .and(call!(timer_settime: TIMER, TIMER_ABSTIME, long_ago(), 0))
                .and(call!(signalfd4: -1, both(), 8, 0))
                .and(call!(read: 3, fields(256, &[0..24, 28..56]), 256))
                .and(call!(close: 3))
                .and(call!(timer_delete: TIMER)),
            // A timer has one pending signal, however many intervals pass.
            create(QUEUED)
                .and(call!(timer_settime: TIMER, TIMER_ABSTIME, words(choices![CENTURY / 2, 0, 0, 1], &[]), 0))
                .and(await_signal())
                .and(call!(timer_gettime: TIMER, interval()))
                .and(take())
                .and(take())
                .and(call!(timer_delete: TIMER)),
            // That of `setitimer` rests meanwhile.
            call!(setitimer: ITIMER_REAL, often(), 0)
                .and(await_signal())
                .and(sleep(1_000_000))
                .and(call!(getitimer: ITIMER_REAL, output(32)))
                .and(call!(setitimer: ITIMER_REAL, off(), one_of(choices![output(32), 8])))
                .and(call!(getitimer: ITIMER_REAL, output(32)))
                .and(call!(rt_sigtimedwait: both(), fields(128, &[0..12, 16..24]), no_time(), 8))
                .and(take()),
            call!(timerfd_create: CLOCK_REALTIME, 0)
                .and(call!(timerfd_settime: 3, TFD_TIMER_ABSTIME, long_ago(), 0))
                .and(call!(read: 3, output(8), 8))
                .and(call!(timerfd_settime: 3, 0, off(), one_of(choices![interval(), 8])))
                .and(call!(timerfd_gettime: 3, output(32)))
                .and(call!(close: 3)),
            call!(timer_create: [CLOCK_MONOTONIC_RAW, CLOCK_REALTIME_COARSE], 0, output(4)),
            // A child has no timers, and its parent's go on.
            call!(alarm: [0, 100_000]).varies(),
            call!(getitimer: ITIMER_REAL, fields(32, &[0..16, 18..24])),
            // A signal ends these, and they say that more than 3,584 seconds are left.
            call!(nanosleep: words(choices![3839, 0], &[]), fields(16, &[1..4, 4..8])).waits(),
            call!(ppoll: 0, 0, words(choices![3840, 0], &[1..4, 4..8]), 0, 0).waits(),
            call!(select: 0, 0, 0, 0, words(choices![3840, 0], &[1..4, 4..8])).waits(),
        ],
    }
}
