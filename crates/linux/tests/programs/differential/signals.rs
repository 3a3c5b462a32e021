//! Signals that a process sends to itself.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fd, fields, flags, one_of, output, words};
use super::program::{Argument, LAST_CHILD, SA_RESTORER, Variable};

/// A child signals only itself, since on Linux its parent would run beside it.
const SENDER: Variable = Variable(2);
/// Linux delivers the lowest first, and queues only the last two.
const SIGNALS: [i32; 6] = [SIGUSR1, SIGUSR2, SIGCHLD, SIGWINCH, 34, 35];

fn signal() -> Choice {
    one_of(choices![SIGNALS, SIGNALS, SIGNALS, [0, 65, -1]])
}

pub(super) fn set() -> Choice {
    let bit = |signal: i32| 1_i64 << (signal - 1);
    let [a, b, c, d, e, f] = SIGNALS.map(bit);
    words(choices![[0, a, a | b, c | d, e | f, a | c | f, a | b | c | d | e | f]], &[])
}

fn action(handler: impl Into<Choice>, options: &[i32]) -> Choice {
    words(
        choices![
            handler.into(),
            flags(SA_RESTORER, options),
            Argument::Restorer,
            [0, 1 << (SIGUSR2 - 1)]
        ],
        &[],
    )
}

pub(super) fn area() -> Area {
    let handled = |signal: i32| call!(rt_sigaction: signal, action(Argument::Handler, &[0]), 0, 8);
    let to_itself = |send| call!(getpid).saves(SENDER).and(send);
    let handler = one_of(choices![Argument::Handler, Argument::Handler, [0, 1]]);
    let options = [SA_NODEFER, SA_RESETHAND, SA_RESTART, SA_SIGINFO, SA_NOCLDWAIT];
    let target = || one_of(choices![SENDER, SENDER, SENDER, LAST_CHILD]);
    let info = || words(choices![0, SI_QUEUE, 0, 0..9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], &[]);
    let no_time = || words(choices![0, [0, 1000, -1]], &[]);
    let all = || words(choices![SIGNALS.map(|it| 1_i64 << (it - 1)).iter().sum::<i64>()], &[]);
    Area {
        first: [SIGUSR1, SIGUSR2, 34, 35].map(handled).into(),
        then: vec![
            call!(rt_sigaction: signal(), action(handler, &options), fields(32, &[0..12, 24..32]), [8, 8, 8, 4]),
            call!(rt_sigprocmask: [SIG_BLOCK, SIG_UNBLOCK, SIG_SETMASK, 7], set(), output(8), 8)
                .times(3),
            call!(rt_sigpending: output(8), 8).times(2),
            call!(rt_sigtimedwait: set(), fields(128, &[0..12, 24..28]), no_time(), [8, 8, 8, 4]),
            to_itself(call!(kill: target(), signal())).times(3),
            to_itself(call!(tkill: SENDER, signal())),
            to_itself(call!(tgkill: target(), SENDER, signal())),
            to_itself(call!(rt_sigqueueinfo: target(), signal(), info())),
            to_itself(call!(rt_tgsigqueueinfo: target(), SENDER, signal(), info())),
            // The order shows only while several are pending.
            call!(rt_sigprocmask: SIG_BLOCK, all(), 0, 8)
                .and(to_itself(call!(kill: SENDER, SIGNALS)))
                .and(call!(kill: SENDER, SIGNALS))
                .and(call!(tkill: SENDER, SIGNALS))
                .and(call!(rt_sigtimedwait: set(), fields(128, &[0..12, 24..28]), no_time(), 8))
                .and(call!(rt_sigprocmask: SIG_UNBLOCK, set(), 0, 8)),
            // A call's own mask lets Linux drop a signal that has no effect.
            call!(rt_sigprocmask: SIG_BLOCK, all(), 0, 8)
                .and(to_itself(call!(kill: SENDER, [SIGCHLD, SIGWINCH])))
                .and(call!(ppoll: 0, 0, no_time(), set(), 8))
                .and(call!(rt_sigpending: output(8), 8)),
            call!(signalfd4: [-1, 3, 4], set(), 8, flags(SFD_NONBLOCK, &[SFD_CLOEXEC, 1])),
            call!(signalfd: 3, set(), [8, 4]),
            call!(read: 3..5, fields(256, &[0..12, 40..48, 128..140]), [8, 128, 256]),
            call!(ppoll: words(choices![3_i64 | 1 << 32], &[4..6, 6..8]), 1, no_time(), set(), 8),
            handled(SIGALRM)
                .and(call!(rt_sigprocmask: SIG_BLOCK, words(choices![1 << (SIGALRM - 1)], &[]), 0, 8))
                .and(call!(setitimer: ITIMER_REAL, words(choices![0, 0, 0, 100], &[]), 0))
                .and(call!(rt_sigsuspend: words(choices![!(1 << (SIGALRM - 1))], &[]), 8)),
            call!(rt_sigaction: SIGALRM, action(Argument::EmptyHandler, &[0]), 0, 8)
                .and(call!(rt_sigprocmask: SIG_UNBLOCK, words(choices![1 << (SIGALRM - 1)], &[]), 0, 8))
                .and(call!(setitimer: ITIMER_REAL, words(choices![0, 1000, 0, 1000], &[]), 0))
                .and(call!(pause))
                .and(call!(setitimer: ITIMER_REAL, words(choices![0, 0, 0, 0], &[]), 0)),
            call!(wait4: -1, output(4), WNOHANG).varies(),
            call!(close: fd()),
        ],
    }
}
