//! Calls that wait in a second thread, while the first one closes and replaces their descriptors.
//!
//! Each step opens its files anew. The call waits for descriptor 3, and 4 is its counterpart. There
//! is no TCP, since Linux may deliver a segment after the call that has sent it has returned.

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fields, halves, input, output, some, words,
};
use super::program::Variable;

const PROCESS: Variable = Variable(2);
const EPOLL: Variable = Variable(3);
/// What fills a pipe of the smallest size.
const PAGE: usize = 4096;

fn entry(fd: i32, events: i16) -> Choice {
    words(choices![halves(fd, i32::from(events))], std::slice::from_ref(&(4..8)))
}

/// `opens` makes the files, and `ends` are the calls that may end the wait.
fn step(opens: Description, waiting: Description, ends: Vec<Description>) -> Description {
    let disturbances = vec![
        call!(close: 3).times(2),
        call!(dup2: 9, 3),
        call!(close: 3).and(call!(dup: 9)),
        call!(poll: entry(4, POLLIN | POLLOUT), 1, 0),
    ];
    call!(close_range: 3, 8, 0)
        .and(opens)
        .and(waiting.waits())
        .and(some([disturbances, ends].concat()))
}

/// The calls that wait until descriptor 3 is readable. `read` takes what is there.
fn readers(opens: &Description, read: Description, ends: &[Description]) -> Vec<Description> {
    let set = words(choices![1 << 3], &[]);
    let with_epoll = opens
        .clone()
        .and(call!(epoll_create1: 0).saves(EPOLL))
        .and(call!(epoll_ctl: EPOLL, EPOLL_CTL_ADD, 3, words(choices![EPOLLIN, 0], &[])));
    vec![
        step(opens.clone(), read, ends.to_vec()).times(3),
        step(opens.clone(), call!(poll: entry(3, POLLIN), 1, -1), ends.to_vec()),
        // Kernels differ in what they do about a descriptor that is closed meanwhile.
        call!(close_range: 3, 8, 0)
            .and(opens.clone())
            .and(call!(select: 4, set, 0, 0, 0).waits())
            .and(some(ends.to_vec())),
        step(
            with_epoll,
            call!(epoll_wait: EPOLL, output(12), 1, -1),
            [ends, &[call!(close: EPOLL)]].concat(),
        ),
    ]
}

fn pipes() -> Vec<Description> {
    let pipe = call!(pipe: output(8));
    let ends = [call!(write: 4, input(3), 3).times(2), call!(close: 4)];
    // The ends change places, and the pipe is full.
    let full = call!(pipe: output(8))
        .and(call!(dup: 3))
        .and(call!(dup2: 4, 3))
        .and(call!(dup2: 5, 4))
        .and(call!(close: 5))
        .and(call!(fcntl: 4, F_SETFL, O_NONBLOCK))
        .and(call!(fcntl: 4, F_SETPIPE_SZ, PAGE as i64))
        .and(call!(write: 3, input(PAGE), PAGE as i64));
    let drain = call!(read: 4, fields(PAGE, &[0..4, 4..8]), PAGE as i64);
    let spliced = [&ends[..], &[call!(close: 6), call!(poll: entry(5, POLLIN), 1, 0)]].concat();
    let others = vec![
        step(full, call!(write: 3, input(5), 5), vec![drain, call!(close: 4)]).times(2),
        call!(close_range: 3, 8, 0).and(call!(open: "fifo", O_RDONLY).waits()).and(some(vec![
            call!(close: 3),
            call!(dup: 9),
            call!(open: "fifo", O_WRONLY | O_NONBLOCK),
        ])),
        step(pipe.clone().and(pipe.clone()), call!(splice: 3, 0, 6, 0, 8, 0), spliced),
    ];
    [readers(&pipe, call!(read: 3, output(8), 8), &ends), others].concat()
}

fn sockets() -> Vec<Description> {
    let pair = call!(socketpair: AF_UNIX, [SOCK_STREAM, SOCK_SEQPACKET], 0, output(8));
    let ends = [call!(sendto: 4, input(3), 3, MSG_NOSIGNAL, 0, 0).times(2), call!(close: 4)];
    // The path is "s".
    let address = || words(choices![AF_UNIX | i32::from(b's') << 16], &[]);
    let listener = |backlog: i32| {
        call!(unlink: "s")
            .and(call!(socket: AF_UNIX, SOCK_STREAM, 0))
            .and(call!(socket: AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0))
            .and(call!(bind: 3 + i32::from(backlog == 0), address(), 4))
            .and(call!(listen: 3 + i32::from(backlog == 0), backlog))
    };
    let connect = call!(connect: 4, address(), 4).times(2);
    // The number of the new descriptor is taken from the beginning of the wait.
    let on_number = call!(fcntl: 5, F_GETFD).and(call!(dup2: 9, 5)).and(call!(close: 5));
    let around_number = call!(close_range: 5, 8, 0).and(call!(dup: 9));
    let full_backlog = listener(0)
        .and(call!(socket: AF_UNIX, SOCK_STREAM, 0))
        .and(call!(connect: 5, address(), 4));
    let accept = call!(accept4: 3, 0, 0, [0, SOCK_CLOEXEC]);
    let others = vec![
        step(listener(5), accept, vec![connect, on_number, around_number]).times(4),
        step(
            full_backlog,
            call!(connect: 3, address(), 4),
            vec![call!(accept: 4, 0, 0), call!(close: 4)],
        ),
    ];
    [readers(&pair, call!(recvfrom: 3, output(8), 8, [0, MSG_PEEK], 0, 0), &ends), others].concat()
}

/// Files whose counterpart is a copy of their descriptor, or no descriptor at all.
fn events() -> Vec<Description> {
    let read = |len: usize| call!(read: 3, fields(len, &[0..4, 4..8]), len as i64);
    let counter = call!(eventfd2: 0, 0).and(call!(dup: 3));
    let add = call!(write: 4, words(choices![1..9], &[]), 8);
    let signals = call!(signalfd4: -1, words(choices![1 << (SIGUSR1 - 1)], &[]), 8, 0);
    let send = call!(getpid).saves(PROCESS).and(call!(kill: PROCESS, SIGUSR1));
    let watch = call!(inotify_init).and(call!(inotify_add_watch: 3, "lock", IN_ATTRIB));
    [
        readers(&counter, read(8), &[add]),
        vec![step(signals, read(128), vec![send])],
        vec![step(watch, read(64), vec![call!(chmod: "lock", 0o600)])],
    ]
    .concat()
}

fn locks() -> Vec<Description> {
    let twice = || call!(open: "lock", O_RDWR).and(call!(open: "lock", O_RDWR));
    let lock = |kind: i32| words(choices![kind, 0, 0, 0], &[]);
    let ask = call!(fcntl: 4, F_OFD_GETLK, words(choices![F_WRLCK, 0, 0, 0], &[0..1, 1..2]));
    vec![
        step(
            twice().and(call!(flock: 4, LOCK_EX | LOCK_NB)),
            call!(flock: 3, [LOCK_SH, LOCK_EX]),
            vec![call!(flock: 4, LOCK_UN).times(2), call!(close: 4)],
        ),
        step(
            twice().and(call!(fcntl: 4, F_OFD_SETLK, lock(F_WRLCK))),
            call!(fcntl: 3, [F_SETLKW, F_OFD_SETLKW], lock(F_WRLCK)),
            vec![call!(fcntl: 4, F_OFD_SETLK, lock(F_UNLCK)).times(2), ask],
        ),
    ]
}

pub(super) fn area() -> Area {
    let blocked = words(choices![1 << (SIGUSR1 - 1) | 1 << (SIGPIPE - 1)], &[]);
    Area {
        first: vec![
            call!(rt_sigprocmask: SIG_BLOCK, blocked, 0, 8),
            call!(creat: "lock", 0o600),
            call!(mknod: "fifo", S_IFIFO | 0o600),
            // It takes the place of other files, and is never readable.
            call!(eventfd2: 0, EFD_NONBLOCK).and(call!(dup2: 4, 9)),
        ],
        then: [pipes(), sockets(), events(), locks()].concat(),
    }
}
