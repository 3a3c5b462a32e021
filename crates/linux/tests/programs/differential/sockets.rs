//! The calls of all sockets, and the areas of Unix sockets. None waits for another socket.
//!
//! The sizes of buffers depend on the host's settings, so no sequence fills one.

use std::ops::Range;

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fields, flags, halves, input, one_of, output, words,
};
use super::pipes::{handle, parts, poll};
use super::program::{Argument, OWN_ID, Variable};

/// The descriptor that a call has just made.
pub(super) const NEW: Variable = Variable(2);
/// These descriptors lie beyond those that are drawn.
pub(super) const PIPE_READER: i32 = 91;
pub(super) const PIPE_WRITER: i32 = 92;
pub(super) const FILE: i32 = 93;
const PASSED: i32 = 94;

/// A family, and what can be compared of it.
#[derive(Clone)]
pub(super) struct Kind {
    pub(super) fds: Range<i64>,
    pub(super) address: Choice,
    pub(super) address_len: Choice,
    /// The bytes of an address beyond its family that are the same each time.
    pub(super) stable: Range<usize>,
}

pub(super) fn int(values: impl Into<Choice>) -> Choice {
    words(vec![values.into()], &[])
}

/// A `socklen_t` that a call changes.
fn length(values: impl Into<Choice>) -> Choice {
    words(vec![values.into()], std::slice::from_ref(&(0..4)))
}

/// Linux may leave the packets of loopback to another thread.
pub(super) fn settled(call: Description) -> Description {
    call.and(call!(nanosleep: words(choices![0, 200_000], &[]), 0))
}

pub(super) fn move_to(fd: i32) -> Description {
    call!(dup2: NEW, fd).and(call!(close: NEW))
}

pub(super) fn option(
    fds: Range<i64>,
    level: i32,
    name: impl Into<Choice>,
    values: impl Into<Choice>,
) -> Description {
    call!(setsockopt: fds, level, name.into(), int(values), [4, 4, 4, 0])
}

pub(super) fn get_option(fds: Range<i64>, level: i32, name: impl Into<Choice>) -> Description {
    call!(getsockopt: fds, level, name.into(), output(16), length([16, 16, 4]))
}

impl Kind {
    fn name(&self) -> Choice {
        fields(32, &[0..2, self.stable.clone()])
    }

    /// The fields of a `msghdr` to send, and the length in an `mmsghdr`.
    fn outgoing(&self, control: Choice, control_len: Choice) -> Vec<Choice> {
        let to = one_of(choices![0, 0, self.address.clone()]);
        choices![to, self.address_len.clone(), parts(input), [2, 2, 1], control, control_len, 0, 0]
    }

    fn incoming(&self, control: Choice) -> Vec<Choice> {
        choices![self.name(), 32, parts(output), [2, 2, 1], control, [0, 16, 20, 24, 64], 0, 0]
    }

    /// The calls that are alike for all sockets.
    pub(super) fn calls(&self, control: Choice) -> Vec<Description> {
        let (fd, to, to_len) =
            (|| self.fds.clone(), || self.address.clone(), || self.address_len.clone());
        let sending = || flags(0, &[MSG_NOSIGNAL, MSG_DONTWAIT]);
        let receiving =
            || flags(0, &[MSG_PEEK, MSG_TRUNC, MSG_WAITALL, MSG_DONTWAIT, MSG_CMSG_CLOEXEC]);
        let (plain, written) = (|| self.outgoing(0.into(), 0.into()), [8..12, 40..52, 56..60]);
        let twice =
            [written.clone(), written.clone().map(|it| it.start + 64..it.end + 64)].concat();
        let incoming = || self.incoming(control.clone());
        let shown = [
            SO_TYPE,
            SO_DOMAIN,
            SO_PROTOCOL,
            SO_ACCEPTCONN,
            SO_KEEPALIVE,
            SO_REUSEADDR,
            SO_LINGER,
            SO_RCVTIMEO,
            SO_RCVLOWAT,
            999,
        ];
        vec![
            settled(call!(write: fd(), input(9), [1, 9, 9])).times(4),
            settled(call!(writev: fd(), parts(input), 2)),
            settled(call!(sendto: fd(), input(5), 5, sending(), 0, 0)).times(2),
            settled(call!(sendto: fd(), input(5), 5, sending(), to(), to_len())).times(2),
            settled(call!(sendmsg: fd(), words(plain(), &[]), sending())),
            settled(call!(sendmmsg: fd(), words(plain(), &written[2..]), [0, 1], sending())),
            call!(read: fd(), output(16), [0, 4, 16]).times(3),
            call!(readv: fd(), parts(output), 2),
            call!(pread64: fd(), output(4), 4, 0),
            call!(recvfrom: fd(), output(16), [0, 4, 16], receiving(), self.name(), length([32, 2])).times(3),
            call!(recvmsg: fd(), words(incoming(), &written), receiving()).times(3),
            call!(recvmmsg: fd(), words([incoming(), incoming()].concat(), &twice), 2, [0, MSG_WAITFORONE], 0),
            call!(getsockname: fd(), self.name(), length([32, 32, 2, -1])),
            call!(getpeername: fd(), self.name(), length(32)).times(2),
            call!(ioctl: fd(), FIONREAD, output(4)),
            poll(fd().into()).times(6),

            get_option(fd(), SOL_SOCKET, SO_ERROR),
            get_option(fd(), SOL_SOCKET, shown),
            option(fd(), SOL_SOCKET, [SO_KEEPALIVE, SO_RCVLOWAT, SO_TYPE, 999], [0, 1, 4]),
            call!(setsockopt: fd(), SOL_SOCKET, SO_RCVTIMEO, words(choices![[0, 2], [0, 0, 1_000_000]], &[]), [16, 16, 8]),
            call!(setsockopt: self.fds.start, SOL_SOCKET, SO_SNDBUF, int([90_000, 100_000]), 4)
                .and(call!(getsockopt: self.fds.start, SOL_SOCKET, SO_SNDBUF, output(4), length(4))),
        ]
    }

    /// Versions of Linux differ in whether a close that drops an empty message resets a connection.
    pub(super) fn empty_send(&self) -> Description {
        settled(
            call!(write: self.fds.clone(), input(1), 0)
                .and(call!(writev: self.fds.clone(), parts(input), 0)),
        )
    }

    pub(super) fn shutdown(&self) -> Description {
        settled(call!(shutdown: self.fds.clone(), [SHUT_RD, SHUT_WR, SHUT_WR, SHUT_RDWR, 3]))
    }

    /// The calls of sockets that have connections.
    pub(super) fn connection_calls(&self) -> Vec<Description> {
        let listener = || one_of(choices![self.fds.start, self.fds.start, self.fds.clone()]);
        vec![
            call!(accept4: listener(), self.name(), length(32), flags(SOCK_NONBLOCK, &[SOCK_CLOEXEC, 0, 0, 1])).times(3),
            call!(accept: listener(), 0, 0).saves(NEW).and(call!(fcntl: NEW, F_SETFL, O_NONBLOCK)),
            call!(listen: listener(), 64),
 self.shutdown().times(2),
            settled(call!(close: self.fds.start + 1..self.fds.end)).times(2),
        ]
    }

    /// Linux cuts what it takes from a socket into pages as it likes, so the pipe is kept empty.
    pub(super) fn splices(&self) -> Vec<Description> {
        let drain = call!(read: PIPE_READER, output(64), 64);
        vec![
            call!(splice: self.fds.clone(), 0, PIPE_WRITER, 0, 1, 0).and(drain.clone()),
            settled(
                call!(write: PIPE_WRITER, input(6), 6)
                    .and(call!(splice: PIPE_READER, 0, self.fds.clone(), 0, [4, 64], 0)),
            )
            .and(drain),
            settled(call!(sendfile: self.fds.clone(), FILE, length([0, 15]), [3, 64])),
        ]
    }
}

pub(super) fn prepare() -> Vec<Description> {
    let pipe = |reader: i32, writer: i32| {
        let ends = call!(pipe2: output(8), O_NONBLOCK)
            .and(call!(dup2: 3, reader))
            .and(call!(dup2: 4, writer));
        ends.and(call!(close: 3)).and(call!(close: 4))
    };
    vec![
        handle(SIGPIPE, Argument::Handler),
        pipe(PIPE_READER, PIPE_WRITER),
        pipe(PASSED + 1, PASSED),
        call!(open: "file", O_CREAT | O_RDWR, 0o600).saves(NEW).and(move_to(FILE)),
        call!(write: FILE, input(20), 20),
    ]
}

fn path(name: u8) -> Choice {
    int(i64::from(AF_UNIX) | i64::from(name) << 16)
}

pub(super) fn unix_connections() -> Area {
    unix([SOCK_STREAM, SOCK_SEQPACKET], |kind| {
        [kind.connection_calls(), kind.splices().split_off(1)].concat()
    })
}

/// Versions of Linux differ in the error of a socket that has no peer, and is shut for writing or
/// has a pending error.
pub(super) fn unix_datagrams() -> Area {
    unix([SOCK_DGRAM; 2], |kind| {
        let shut =
            call!(socket: AF_UNIX, SOCK_DGRAM, 0).saves(NEW).and(call!(shutdown: NEW, SHUT_WR));
        vec![
            shut.and(call!(sendto: NEW, input(1), 1, 0, path(b'a'), 8)).and(call!(close: NEW)),
            call!(shutdown: kind.fds.clone(), SHUT_RD),
            get_option(5..6, SOL_SOCKET, SO_ERROR).and(call!(connect: 5, int(AF_UNSPEC), 8)),
            call!(accept: kind.fds.clone(), 0, 0),
            kind.empty_send(),
            interrupted_read(),
            call!(close: kind.fds.clone()).times(2),
        ]
    })
}

/// A call with a timeout fails after a signal, even if the handler asks that calls begin again.
fn interrupted_read() -> Description {
    let timer =
        |micros: i32| call!(setitimer: ITIMER_REAL, words(choices![0, micros, 0, micros], &[]), 0);
    let socket = call!(socket: AF_UNIX, SOCK_DGRAM, 0).saves(NEW);
    let timeout = call!(setsockopt: NEW, SOL_SOCKET, SO_RCVTIMEO, words(choices![30, 0], &[]), 16);
    let read = timer(1000).and(call!(read: NEW, output(1), 1)).and(timer(0));
    handle(SIGALRM, Argument::EmptyHandler)
        .and(socket)
        .and(timeout)
        .and(read)
        .and(call!(close: NEW))
}

fn unix([one, other]: [i32; 2], own_calls: fn(&Kind) -> Vec<Description>) -> Area {
    // Tests that run side by side share the abstract names.
    let unique = words(choices![AF_UNIX, OWN_ID], &[]);
    let any_name = || one_of(choices![path(b'a'), path(b'a'), path(b'b'), path(b'c')]);
    let kind =
        Kind { fds: 3..10, address: any_name(), address_len: [8, 8, 8, 8, 1].into(), stable: 2..3 };
    let (fd, kinds) =
        (|| kind.fds.clone(), || Choice::from([one, one, other].map(|it| it | SOCK_NONBLOCK)));
    let files = halves([PASSED, PASSED, FILE], [FILE, FILE, 99]);
    let rights = words(choices![[20, 24, 24, 8], halves(SOL_SOCKET, SCM_RIGHTS), files], &[]);
    let then = vec![
        call!(socket: AF_UNIX, kinds(), [0, 0, 0, 6]).times(2),
        call!(socketpair: [AF_UNIX, AF_UNIX, AF_INET], kinds(), 0, fields(8, &[])),
        call!(bind: fd(), any_name(), [8, 8, 2, 120]),
        call!(bind: fd(), unique.clone(), 16),
        call!(listen: fd(), [0, 1]),
        call!(connect: fd(), any_name(), [8, 8, 8, 2]).times(3),
        call!(connect: fd(), unique, 16),
        call!(unlink: ["a", "b", "c", "c"]),
        call!(rename: "b", "c"),
        call!(sendmsg: fd(), words(kind.outgoing(rights, 24.into()), &[]), 0).times(3),
        call!(close: PASSED),
        poll((PASSED + 1).into()),
        call!(getsockopt: fd(), SOL_SOCKET, SO_PEERCRED, fields(16, &[]), length(16)),
        get_option(fd(), IPPROTO_TCP, TCP_NODELAY),
    ];
    let named = |fd: i32, kind: i32, name: u8| {
        let socket = call!(socket: AF_UNIX, kind | SOCK_NONBLOCK, 0);
        socket.and(call!(bind: fd, path(name), 8)).and(call!(listen: fd, 1))
    };
    let first = vec![
        named(3, one, b'a'),
        named(4, other, b'b'),
        call!(socketpair: AF_UNIX, kinds(), 0, output(8)),
        call!(socket: AF_UNIX, kinds(), 0),
    ];
    Area {
        first: [prepare(), first].concat(),
        then: [then, kind.calls(output(64)), own_calls(&kind)].concat(),
    }
}
