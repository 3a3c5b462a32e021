//! `epoll`, `poll` and `select`, on counters and timers.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fd, fields, flags, halves, output, words};
use super::program::Variable;

/// It is never closed, so that a sequence can wait for it.
const TIMER: i32 = 3;
const BLOCKING: Variable = Variable(2);

fn timespec() -> Choice {
    words(choices![0, [0, 0, 1000, -1]], &[])
}

pub(super) fn area() -> Area {
    let event = || {
        let events =
            flags(0, &[EPOLLIN, EPOLLIN, EPOLLOUT, EPOLLET, EPOLLIN | EPOLLET, EPOLLONESHOT]);
        words(choices![halves(events, 0..99), 0], &[])
    };
    let entry = || {
        halves([3, 4, 5, 6, 7, 8, 30, -1], [POLLIN, POLLOUT, POLLIN | POLLOUT, 0].map(i32::from))
    };
    let entries = || words(choices![entry(), entry()], &[4..8, 12..16]);
    let set = || words(choices![[0, 0o10, 0o60, 0o170, 0o770]], std::slice::from_ref(&(0..8)));
    let setting =
        |interval: [i64; 2], time: [i64; 3]| words(choices![interval, 0, time, [0, 0, -1]], &[]);
    let interval = || fields(32, std::slice::from_ref(&(0..16)));
    let (epoll, others) = (|| Choice::from([4, 4, 4, 5, 6, 7]), || Choice::from(4..9));
    Area {
        first: vec![
            call!(timerfd_create: CLOCK_MONOTONIC, TFD_NONBLOCK),
            call!(epoll_create1: 0),
            call!(eventfd2: 0..4, [EFD_NONBLOCK, EFD_NONBLOCK | EFD_SEMAPHORE]),
        ],
        then: vec![
            call!(epoll_create: [1, 0]),
            call!(epoll_create1: [0, EPOLL_CLOEXEC, 1]),
            call!(eventfd: 1).saves(BLOCKING).and(call!(read: BLOCKING, output(8), 8)).and(call!(close: BLOCKING)),
            call!(eventfd2: 0..3, flags(EFD_NONBLOCK, &[EFD_SEMAPHORE, EFD_CLOEXEC, 2])),
            call!(timerfd_create: [CLOCK_REALTIME, CLOCK_MONOTONIC_RAW, 99], flags(TFD_NONBLOCK, &[TFD_CLOEXEC, 1])),
            call!(timerfd_settime: fd(), [0, 0, 8], setting([0, 500], [0, 1000, -1]), interval()),
            call!(timerfd_settime: TIMER, TFD_TIMER_ABSTIME, words(choices![0, 0, 0, 1], &[]), 0)
                .and(call!(poll: words(choices![halves(TIMER, i32::from(POLLIN))], &[]), 1, -1)),
            call!(timerfd_gettime: fd(), interval()),
            call!(epoll_ctl: epoll(), [EPOLL_CTL_ADD, EPOLL_CTL_ADD, EPOLL_CTL_MOD, EPOLL_CTL_DEL, 9], fd(), event()).times(8),
            call!(epoll_wait: epoll(), output(48), [4, 4, 1, 0], [0, 1]).times(4),
            call!(epoll_pwait: epoll(), output(48), 4, 0, words(choices![0], &[]), [8, 8, 4]),
            call!(epoll_pwait2: epoll(), output(48), 4, timespec(), 0, 0),
            call!(poll: entries(), 0..3, 0).times(2),
            call!(ppoll: entries(), 2, timespec(), 0, 0),
            call!(select: [9, 5, -1], set(), set(), 0, words(choices![0, 0], &[])),
            call!(pselect6: 9, set(), 0, set(), timespec(), 0),
            call!(read: [3, 4, 5, 5, 5, 6, 7, 8], output(16), [8, 16, 4]).times(3),
            call!(write: fd(), words(choices![[1, 1, 3, -1, -2]], &[]), [8, 8, 8, 4]).times(4),
            call!(dup: fd()),
            call!(dup2: fd(), others()),
            call!(dup3: fd(), others(), [0, O_CLOEXEC, 1]),
            call!(fcntl: fd(), [F_GETFD, F_GETFL, F_SETFD, F_DUPFD], 1),
            call!(close: others()),
            call!(close_range: 6..9, 6..9, [0, CLOSE_RANGE_CLOEXEC, 64]),
        ],
    }
}
