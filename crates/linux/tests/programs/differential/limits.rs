//! Calls that meet an exhausted limit or a bad address, and what they leave behind.
//!
//! Linux counts processes and pending signals for all of a user's programs, so those two limits are
//! only ever 0.

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fields, flags, halves, input, one_of, output, some,
    words,
};
use super::program::{Argument, SA_RESTORER, Variable};

const PROCESS: Variable = Variable(2);
const TIMER: Variable = Variable(3);
/// The descriptors that each sequence begins with.
const FILE: i32 = 3;
const LISTENER: i32 = 4;
const SENDER: i32 = 5;
const RECEIVER: i32 = 6;
const EPOLL: i32 = 7;
const FIRST_FREE: i32 = 8;
/// The hard limit of descriptors. Any machine grants that many.
const MAX_FILES: i32 = 64;
/// Nothing is mapped here.
const BAD_ADDRESS: i32 = 8;

fn limit(soft: impl Into<Choice>, hard: impl Into<Choice>) -> Choice {
    words(choices![soft.into(), hard.into()], &[])
}

/// The path is "s".
fn address() -> Choice {
    words(choices![AF_UNIX | i32::from(b's') << 16], &[])
}

/// The calls that need descriptors.
fn descriptors() -> Vec<Description> {
    let files = |soft: Choice| call!(setrlimit: RLIMIT_NOFILE as i32, limit(soft, MAX_FILES));
    let few_files = || files([0, 8, 8, 9, 10, MAX_FILES].into());
    let pair = || one_of(choices![output(8), output(8), BAD_ADDRESS]);
    let path = || Choice::from(["file", "new", "missing/new", "/dev/null", "/bin/sh"]);
    let message = |control: Choice, len: i32| {
        let part = words(choices![input(1), 1], &[]);
        words(choices![0, 0, part, 1, control, len, 0], &[40..48, 48..52])
    };
    let rights = words(choices![24, halves(SOL_SOCKET, SCM_RIGHTS), halves(FILE, FILE)], &[]);
    let room = one_of(choices![output(24), output(24), BAD_ADDRESS]);
    let entries = words(choices![-1, -1, -1, -1, -1, -1, -1, -1, -1, -1], &[]);
    vec![
        few_files().times(5),
        call!(close_range: FIRST_FREE, MAX_FILES, 0).times(2),
        call!(open: ["file", "new"], flags(O_RDWR, &[O_CREAT, O_CREAT | O_EXCL, O_TRUNC]), 0o600)
            .and(call!(access: "new", F_OK))
            .and(call!(lseek: FILE, 0, SEEK_END))
            .times(3),
        call!(open: path(), O_RDONLY),
        call!(unlink: "new"),
        call!(pipe: pair()),
        call!(socketpair: AF_UNIX, SOCK_STREAM, 0, pair()),
        call!(dup: FILE).and(call!(dup2: FILE, 8..11)).and(call!(fcntl: FILE, F_DUPFD, 8..11)),
        some(vec![
            call!(eventfd2: 0, 0),
            call!(epoll_create1: 0),
            call!(timerfd_create: CLOCK_MONOTONIC, 0),
            call!(memfd_create: "name", 0),
        ]),
        call!(socket: AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0)
            .and(call!(connect: FIRST_FREE, address(), 4))
            .times(2),
        call!(accept: LISTENER, 0, 0).times(3),
        // The limit also counts the descriptors that all of a user's programs have under way.
        files(MAX_FILES.into())
            .and(call!(sendmsg: SENDER, message(rights, 24), 0))
            .and(few_files())
            .and(call!(recvmsg: RECEIVER, message(room, 24), 0)),
        call!(poll: entries, [1, 9, 10], 0),
        call!(mmap: 0, 4096, PROT_READ, MAP_SHARED, FILE, 0).varies(),
    ]
}

/// The calls that make a file longer.
fn sizes() -> Vec<Description> {
    vec![
        call!(setrlimit: RLIMIT_FSIZE as i32, limit([0, 10, 25, 1000], 1000)).times(2),
        call!(write: FILE, input(16), [0, 4, 16]).times(2),
        call!(pwrite64: FILE, input(16), 16, 0..30),
        call!(fcntl: FILE, F_SETFL, [0, O_APPEND]),
        call!(ftruncate: FILE, 0..30),
        call!(truncate: "file", 0..30),
        call!(fallocate: FILE, 0, 0..20, 1..10),
        call!(pread64: FILE, output(40), 40, 0),
    ]
}

/// What a call cannot write is lost for some files, and stays for others.
fn bad_addresses() -> Vec<Description> {
    let buffer = || one_of(choices![output(12), BAD_ADDRESS]);
    vec![
        call!(write: SENDER, input(3), 3)
            .and(call!(epoll_wait: EPOLL, buffer(), 1, 0))
            .and(call!(epoll_wait: EPOLL, output(12), 1, 0))
            .and(call!(read: RECEIVER, buffer(), 12))
            .and(call!(read: RECEIVER, output(12), 12)),
    ]
}

fn others() -> Vec<Description> {
    let none = |resource: i32| call!(setrlimit: resource, limit(0, 0));
    let info = words(choices![0, SI_QUEUE, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], &[]);
    vec![
        none(RLIMIT_NPROC as i32).and(call!(fork)),
        none(RLIMIT_SIGPENDING as i32)
            .and(call!(getpid).saves(PROCESS))
            .and(call!(rt_sigqueueinfo: PROCESS, [SIGXFSZ, 34], info))
            .and(call!(timer_create: CLOCK_MONOTONIC, 0, Argument::Address(TIMER))),
        call!(prlimit64: 0, [RLIMIT_NOFILE as i32, 16], limit([9, 70], [MAX_FILES, 65]), one_of(choices![fields(16, &[0..8, 8..16]), BAD_ADDRESS])),
    ]
}

pub(super) fn area() -> Area {
    let action = words(choices![Argument::Handler, SA_RESTORER, Argument::Restorer, 0], &[]);
    Area {
        first: vec![
            call!(rt_sigaction: SIGXFSZ, action, 0, 8),
            call!(setrlimit: RLIMIT_NOFILE as i32, limit(MAX_FILES, MAX_FILES)),
            call!(open: "file", O_RDWR | O_CREAT, 0o600).and(call!(write: FILE, input(8), 8)),
            call!(socket: AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0)
                .and(call!(bind: LISTENER, address(), 4))
                .and(call!(listen: LISTENER, 100)),
            call!(socketpair: AF_UNIX, [SOCK_STREAM | SOCK_NONBLOCK, SOCK_DGRAM | SOCK_NONBLOCK], 0, output(8)),
            call!(epoll_create1: 0)
                .and(call!(epoll_ctl: EPOLL, EPOLL_CTL_ADD, RECEIVER, words(choices![halves(EPOLLIN | EPOLLET, 0), 0], &[]))),
        ],
        then: [descriptors(), sizes(), bad_addresses(), others()].concat(),
    }
}
