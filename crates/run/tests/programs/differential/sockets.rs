//! Sockets that never block. Those of the internet stay on loopback, with ports that Linux chooses.
//!
//! The sizes of buffers depend on the host's settings, so no sequence fills one.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::Range;

use nix::libc::*;

use super::description::{
    Area, Choice, Description, call, choices, fields, flags, halves, input, one_of, output, some,
    words,
};
use super::pipes::{handle_broken_pipes, parts, poll};
use super::program::{Argument, OWN_ID, Variable};

/// The descriptor that a call has just made.
const NEW: Variable = Variable(2);
/// The addresses that Linux has chosen.
const NAMES: [Variable; 2] = [Variable(3), Variable(4)];
/// These descriptors lie beyond those that are drawn.
const PORT_HOLDER: i32 = 90;
const PIPE_READER: i32 = 91;
const PIPE_WRITER: i32 = 92;
const FILE: i32 = 93;
const PASSED: i32 = 94;

/// A family, and what can be compared of it.
#[derive(Clone)]
struct Kind {
    fds: Range<i64>,
    address: Choice,
    address_len: Choice,
    /// The bytes of an address that are the same each time.
    stable: Vec<Range<usize>>,
}

fn int(values: impl Into<Choice>) -> Choice {
    words(vec![values.into()], &[])
}

/// A `socklen_t` that a call changes.
fn length(values: impl Into<Choice>) -> Choice {
    words(vec![values.into()], std::slice::from_ref(&(0..4)))
}

/// Linux may leave the packets of loopback to another thread.
fn settled(call: Description) -> Description {
    call.and(call!(nanosleep: words(choices![0, 200_000], &[]), 0))
}

fn move_to(fd: i32) -> Description {
    call!(dup2: NEW, fd).and(call!(close: NEW))
}

fn option(
    fds: Range<i64>,
    level: i32,
    name: impl Into<Choice>,
    values: impl Into<Choice>,
) -> Description {
    call!(setsockopt: fds, level, name.into(), int(values), [4, 4, 4, 0])
}

fn get_option(fds: Range<i64>, level: i32, name: impl Into<Choice>) -> Description {
    call!(getsockopt: fds, level, name.into(), output(16), length([16, 16, 4]))
}

impl Kind {
    fn name(&self) -> Choice {
        fields(32, &self.stable)
    }

    /// The fields of a `msghdr` to send, and the length in an `mmsghdr`.
    fn outgoing(&self, control: Choice, control_len: Choice) -> Vec<Choice> {
        let to = one_of(choices![0, 0, self.address.clone()]);
        choices![
            to,
            self.address_len.clone(),
            parts(input),
            [2, 2, 1, 0],
            control,
            control_len,
            0,
            0
        ]
    }

    fn incoming(&self, control: Choice) -> Vec<Choice> {
        choices![self.name(), 32, parts(output), [2, 2, 1], control, [0, 16, 20, 24, 64], 0, 0]
    }

    /// The calls that are alike for all sockets.
    fn calls(&self, control: Choice) -> Vec<Description> {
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
            settled(call!(write: fd(), input(9), [0, 1, 9, 9])).times(4),
            settled(call!(writev: fd(), parts(input), 2)),
            settled(call!(sendto: fd(), input(5), [0, 5, 5], sending(), 0, 0)).times(2),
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
            settled(call!(shutdown: fd(), [SHUT_RD, SHUT_WR, SHUT_WR, SHUT_RDWR, 3])).times(2),
            get_option(fd(), SOL_SOCKET, SO_ERROR),
            get_option(fd(), SOL_SOCKET, shown),
            option(fd(), SOL_SOCKET, [SO_KEEPALIVE, SO_RCVLOWAT, SO_TYPE, 999], [0, 1, 4]),
            call!(setsockopt: fd(), SOL_SOCKET, SO_RCVTIMEO, words(choices![[0, 2], [0, 0, 1_000_000]], &[]), [16, 16, 8]),
            call!(setsockopt: self.fds.start, SOL_SOCKET, SO_SNDBUF, int([90_000, 100_000]), 4)
                .and(call!(getsockopt: self.fds.start, SOL_SOCKET, SO_SNDBUF, output(4), length(4))),
        ]
    }

    /// The calls of sockets that have connections.
    fn connection_calls(&self) -> Vec<Description> {
        let listener = || one_of(choices![self.fds.start, self.fds.start, self.fds.clone()]);
        vec![
            call!(accept4: listener(), self.name(), length(32), flags(SOCK_NONBLOCK, &[SOCK_CLOEXEC, 0, 0, 1])).times(3),
            call!(accept: listener(), 0, 0).saves(NEW).and(call!(fcntl: NEW, F_SETFL, O_NONBLOCK)),
            call!(listen: listener(), 64),
            settled(call!(close: self.fds.start + 1..self.fds.end)).times(2),
        ]
    }

    /// Only streams are spliced alike by every Linux, and in as many pages as it likes.
    fn splices(&self) -> Vec<Description> {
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

fn prepare() -> Vec<Description> {
    let pipe = |reader: i32, writer: i32| {
        let ends = call!(pipe2: output(8), O_NONBLOCK)
            .and(call!(dup2: 3, reader))
            .and(call!(dup2: 4, writer));
        ends.and(call!(close: 3)).and(call!(close: 4))
    };
    vec![
        handle_broken_pipes(),
        pipe(PIPE_READER, PIPE_WRITER),
        pipe(PASSED + 1, PASSED),
        call!(open: "file", O_CREAT | O_RDWR, 0o600).saves(NEW).and(move_to(FILE)),
        call!(write: FILE, input(20), 20),
    ]
}

pub(super) fn unix_streams() -> Area {
    unix([SOCK_STREAM, SOCK_STREAM], true)
}

pub(super) fn unix_datagrams() -> Area {
    unix([SOCK_DGRAM, SOCK_SEQPACKET], false)
}

fn unix([named, other]: [i32; 2], are_streams: bool) -> Area {
    let path = |name: u8| int(i64::from(AF_UNIX) | i64::from(name) << 16);
    // Tests that run side by side share the abstract names.
    let unique = words(choices![AF_UNIX, OWN_ID], &[]);
    let any_name = || one_of(choices![path(b'a'), path(b'a'), path(b'b'), path(b'c')]);
    let kind = Kind {
        fds: 3..10,
        address: any_name(),
        address_len: [8, 8, 8, 8, 1].into(),
        stable: Vec::from([0..3, 8..8]),
    };
    let (fd, kinds) =
        (|| kind.fds.clone(), || Choice::from([named, other].map(|it| it | SOCK_NONBLOCK)));
    let rights = words(
        choices![
            [20, 24, 24, 8],
            halves(SOL_SOCKET, SCM_RIGHTS),
            halves([PASSED, PASSED, FILE], [FILE, FILE, 99])
        ],
        &[],
    );
    let mut then = vec![
        call!(socket: AF_UNIX, kinds(), [0, 0, 0, 6]).times(2),
        call!(socketpair: [AF_UNIX, AF_UNIX, AF_INET], kinds(), 0, fields(8, &[])),
        call!(bind: fd(), any_name(), [8, 8, 2, 120]),
        call!(bind: fd(), unique.clone(), 16),
        call!(listen: fd(), [0, 1]),
        call!(connect: fd(), any_name(), [8, 8, 8, 2]).times(3),
        call!(connect: fd(), unique, 16),
        call!(connect: fd(), int(AF_UNSPEC), 8),
        call!(unlink: ["a", "b", "c", "c"]),
        call!(rename: "b", "c"),
        call!(sendmsg: fd(), words(kind.outgoing(rights, 24.into()), &[]), 0).times(3),
        call!(close: PASSED),
        poll((PASSED + 1).into()),
        call!(getsockopt: fd(), SOL_SOCKET, SO_PEERCRED, fields(16, &[]), length(16)),
        get_option(fd(), IPPROTO_TCP, TCP_NODELAY),
    ];
    then.extend([kind.calls(output(64)), kind.connection_calls()].concat());
    then.extend(kind.splices().into_iter().skip(1).filter(|_| are_streams));
    let first = vec![
        call!(socket: AF_UNIX, other | SOCK_NONBLOCK, 0)
            .and(call!(bind: 3, path(b'b'), 8))
            .and(call!(listen: 3, 2)),
        call!(socket: AF_UNIX, named | SOCK_NONBLOCK, 0)
            .and(call!(bind: 4, path(b'a'), 8))
            .and(call!(listen: 4, 1)),
        call!(socketpair: AF_UNIX, kinds(), 0, output(8)),
        call!(socket: AF_UNIX, kinds(), 0),
    ];
    Area { first: [prepare(), first].concat(), then }
}

/// A version of IP.
#[derive(Clone, Copy)]
struct Internet {
    family: i32,
    loopback: IpAddr,
}

impl Internet {
    const IPV4: Internet = Internet { family: AF_INET, loopback: IpAddr::V4(Ipv4Addr::LOCALHOST) };

    /// IPv4 stands in on a host that has no IPv6.
    fn ipv6() -> Internet {
        let loopback = IpAddr::V6(Ipv6Addr::LOCALHOST);
        UdpSocket::bind((loopback, 0))
            .map_or(Internet::IPV4, |_| Internet { family: AF_INET6, loopback })
    }

    fn kind(self, fds: Range<i64>, names: &[Variable]) -> Kind {
        let address = one_of(names.iter().map(|name| Argument::Address(*name).into()).collect());
        Kind { fds, address, address_len: [28, 28, 28, 28, 8].into(), stable: vec![0..2, 4..32] }
    }

    /// Binds the new socket to any port. One of IPv6 may get the address of IPv4.
    fn bind(self, may_be_mapped: bool) -> Description {
        let address = |ip: &[u8], at: usize| {
            let mut bytes = [&[self.family as u8][..], &[0; 27]].concat();
            bytes[at..at + ip.len()].copy_from_slice(ip);
            Choice::from(Argument::Bytes(bytes, Vec::new()))
        };
        let mapped = Ipv4Addr::LOCALHOST.to_ipv6_mapped();
        let address = match self.loopback {
            IpAddr::V4(ip) => address(&ip.octets(), 4),
            IpAddr::V6(ip) => {
                let other = if may_be_mapped { mapped } else { ip };
                one_of([ip, other].map(|ip| address(&ip.octets(), 8)).into())
            }
        };
        call!(bind: NEW, address, 28)
    }

    fn socket(self, kind: i32) -> Description {
        call!(socket: self.family, kind | SOCK_NONBLOCK, 0).saves(NEW)
    }

    fn options(self, fds: Range<i64>) -> Vec<Description> {
        let (level, hops, class) = match self.family {
            AF_INET => (IPPROTO_IP, IP_TTL, IP_TOS),
            _ => (IPPROTO_IPV6, IPV6_UNICAST_HOPS, IPV6_TCLASS),
        };
        vec![
            option(fds.clone(), level, hops, [1, 9, 256]),
            get_option(fds.clone(), level, [hops, class, 999]),
            option(fds.clone(), IPPROTO_IPV6, IPV6_V6ONLY, 0),
            get_option(fds, IPPROTO_TCP, [TCP_NODELAY, 999]),
        ]
    }
}

pub(super) fn tcp() -> Area {
    tcp_over(Internet::IPV4)
}

pub(super) fn tcp_over_ipv6() -> Area {
    tcp_over(Internet::ipv6())
}

/// One socket holds the port all the time, so that no other program gets it. The listener is always
/// the first descriptor, and each socket is bound to loopback before it could listen.
fn tcp_over(ip: Internet) -> Area {
    let (kind, name) = (ip.kind(3..8, &NAMES[..1]), || Argument::Address(NAMES[0]));
    let on =
        |level: i32, name: i32, values: Choice| call!(setsockopt: NEW, level, name, int(values), 4);
    // Nagle's algorithm would hold bytes back until a timer sends an acknowledgement.
    let socket = |reuses: Choice| {
        let options =
            on(IPPROTO_TCP, TCP_NODELAY, 1.into()).and(on(SOL_SOCKET, SO_REUSEADDR, reuses));
        ip.socket(SOCK_STREAM).and(options)
    };
    let listener = |reuses: Choice| {
        socket(reuses)
            .and(call!(bind: NEW, name(), 28))
            .and(ip.bind(false))
            .and(call!(listen: NEW, 64))
    };
    let client = || socket(0.into()).and(ip.bind(false));
    let keep_alive = [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT];
    let mut then = vec![
        client(),
        settled(client().and(call!(connect: NEW, name(), 28))).times(2),
        settled(call!(connect: 4..8, name(), [28, 28, 28, 8])).times(3),
        settled(call!(connect: 3..8, int(AF_UNSPEC), 8)),
        settled(call!(dup2: FILE, 3).and(listener([0, 1, 1].into())).and(move_to(3))),
        call!(setsockopt: 3..8, SOL_SOCKET, SO_LINGER, int(halves([0, 1], 0)), [8, 8, 4]),
        option(3..8, IPPROTO_TCP, keep_alive, [0, 100, 40_000]),
        call!(setsockopt: 4, IPPROTO_TCP, TCP_KEEPCNT, int(3), 4).and(get_option(
            4..5,
            IPPROTO_TCP,
            TCP_KEEPCNT,
        )),
        call!(socket: [ip.family, ip.family, 99], [SOCK_STREAM, SOCK_RDM, 77], [IPPROTO_UDP, -1]),
    ];
    then.extend(
        [kind.calls(0.into()), kind.connection_calls(), kind.splices(), ip.options(3..8)].concat(),
    );
    let first = vec![
        socket(1.into())
            .and(ip.bind(false))
            .and(call!(getsockname: NEW, name(), int(28)))
            .and(move_to(PORT_HOLDER)),
        listener(1.into()),
        settled(client().and(call!(connect: NEW, name(), 28))),
        call!(accept4: 3, 0, 0, SOCK_NONBLOCK),
    ];
    Area { first: [prepare(), first].concat(), then }
}

pub(super) fn udp() -> Area {
    udp_over(Internet::IPV4)
}

pub(super) fn udp_over_ipv6() -> Area {
    udp_over(Internet::ipv6())
}

/// The sockets to which others send keep their ports. One that is connected refuses the others.
fn udp_over(ip: Internet) -> Area {
    let kind = ip.kind(3..6, &NAMES);
    let bound = || ip.socket(SOCK_DGRAM).and(ip.bind(false));
    let named = |name| bound().and(call!(getsockname: NEW, Argument::Address(name), int(28)));
    let (level, asked) = match ip.family {
        AF_INET => (IPPROTO_IP, [IP_PKTINFO, IP_RECVTTL, IP_RECVTOS]),
        _ => (IPPROTO_IPV6, [IPV6_RECVPKTINFO, IPV6_RECVHOPLIMIT, IPV6_RECVTCLASS]),
    };
    let mut then = vec![
        call!(connect: 3..6, kind.address.clone(), kind.address_len.clone()).times(2),
        call!(connect: 5, int(AF_UNSPEC), 8),
        call!(bind: 3..5, kind.address.clone(), 28),
        ip.socket(SOCK_DGRAM)
            .and(call!(bind: NEW, kind.address.clone(), 28))
            .and(ip.bind(true))
            .and(call!(getsockname: NEW, kind.name(), length(32)))
            .and(call!(close: NEW)),
        call!(sendto: 3..6, input(66_000), [65_528, 66_000], 0, kind.address.clone(), 28),
        settled(call!(sendto: 3..6, input(7), 7, 0, kind.address.clone(), 28)).times(6),
        call!(listen: 3..6, 1),
        call!(accept: 3..6, 0, 0),
    ];
    then.extend([kind.calls(output(64)), ip.options(3..6)].concat());
    // Linux notes some fields of a packet only if the socket has asked for them before it came.
    let last = vec![bound(), some(vec![option(3..6, level, asked, 1)])];
    Area { first: [prepare(), NAMES.map(named).into(), last].concat(), then }
}
