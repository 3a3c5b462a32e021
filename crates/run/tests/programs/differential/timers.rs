//! Clocks, sleeps, and timers that send signals.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fields, halves, one_of, some, words};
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
            call!(setitimer: [ITIMER_REAL, ITIMER_REAL, 9], setting(), interval()),
            call!(getitimer: [ITIMER_REAL, 9], interval()),
            call!(setitimer: ITIMER_REAL, soon(), 0).and(wait()),
            // Ids differ between processes, so no timer outlives these calls.
            call!(timer_create: [CLOCK_REALTIME, CLOCK_MONOTONIC, 99], any_event, Argument::Address(TIMER))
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
