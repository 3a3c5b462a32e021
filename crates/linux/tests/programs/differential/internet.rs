//! TCP and UDP on loopback, with ports that Linux chooses.

use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::Range;

use nix::libc::*;

use super::description::{Area, Choice, Description, call, halves, input, one_of, output, some};
use super::program::{Argument, Variable};
use super::sockets::{
    FILE, Kind, NEW, PIPE_READER, PIPE_WRITER, get_option, int, move_to, option, prepare, settled,
};

/// The addresses that Linux has chosen.
const NAMES: [Variable; 2] = [Variable(3), Variable(4)];
/// An address of loopback with the port 0.
const LOOPBACK: Variable = Variable(5);
/// It lies beyond the descriptors that are drawn.
const PORT_HOLDER: i32 = 90;

/// Sets [`LOOPBACK`] to an address of IPv4, or if the host has IPv6, maybe to one of that or a
/// mapped one.
fn choose_loopback() -> Description {
    let address = |family: i32, at: usize, ip: &[u8]| {
        let mut bytes = [&[family as u8][..], &[0; 27]].concat();
        bytes[at..at + ip.len()].copy_from_slice(ip);
        Choice::from(Argument::Bytes(bytes, Vec::new()))
    };
    let mut addresses = vec![address(AF_INET, 4, &Ipv4Addr::LOCALHOST.octets()); 2];
    let is_dual = |ip: &Ipv6Addr| UdpSocket::bind((*ip, 0)).is_ok();
    let ipv6 =
        [Ipv6Addr::LOCALHOST, Ipv4Addr::LOCALHOST.to_ipv6_mapped()].into_iter().filter(is_dual);
    addresses.extend(ipv6.map(|ip| address(AF_INET6, 8, &ip.octets())));
    call!(write: PIPE_WRITER, one_of(addresses), 28)
        .and(call!(read: PIPE_READER, Argument::Address(LOOPBACK), 28))
}

fn internet(fds: Range<i64>, names: &[Variable]) -> Kind {
    let address = one_of(names.iter().map(|name| Argument::Address(*name).into()).collect());
    Kind { fds, address, address_len: [28, 28, 28, 28, 8].into(), stable: 4..32 }
}

/// The first four bytes of the address are its family.
fn internet_socket(kind: i32) -> Description {
    call!(socket: LOOPBACK, kind | SOCK_NONBLOCK, 0).saves(NEW)
}

fn bind_any_port() -> Description {
    call!(bind: NEW, Argument::Address(LOOPBACK), 28)
}

fn ip_options(fds: Range<i64>) -> Vec<Description> {
    vec![
        option(fds.clone(), IPPROTO_IP, IP_TTL, [1, 9, 256]),
        option(fds.clone(), IPPROTO_IPV6, [IPV6_UNICAST_HOPS, IPV6_TCLASS], [4, 8, 256]),
        get_option(fds.clone(), IPPROTO_IP, [IP_TOS, IP_PKTINFO, 999]),
        get_option(fds.clone(), IPPROTO_IPV6, [IPV6_TCLASS, 999]),
        get_option(fds, IPPROTO_TCP, [TCP_NODELAY, 999]),
    ]
}

/// One socket holds the port all the time, so that no other program gets it. The listener is always
/// the first descriptor, and each socket is bound to loopback before it could listen.
pub(super) fn tcp() -> Area {
    let (kind, name) = (internet(3..8, &NAMES[..1]), || Argument::Address(NAMES[0]));
    let on =
        |level: i32, name: i32, values: Choice| call!(setsockopt: NEW, level, name, int(values), 4);
    // Nagle's algorithm would hold bytes back until a timer sends an acknowledgement.
    let socket = |reuses: Choice| {
        let options =
            on(IPPROTO_TCP, TCP_NODELAY, 1.into()).and(on(SOL_SOCKET, SO_REUSEADDR, reuses));
        internet_socket(SOCK_STREAM).and(options)
    };
    let listener = |reuses: Choice| {
        socket(reuses)
            .and(call!(bind: NEW, name(), 28))
            .and(bind_any_port())
            .and(call!(listen: NEW, 64))
    };
    let client = || socket(0.into()).and(bind_any_port());
    let then = vec![
        kind.empty_send(),
        client(),
        settled(client().and(call!(connect: NEW, name(), 28))).times(2),
        settled(call!(connect: 4..8, name(), [28, 28, 28, 8])).times(3),
        settled(call!(connect: 3..8, int(AF_UNSPEC), 8)),
        settled(call!(dup2: FILE, 3).and(listener([0, 1, 1].into())).and(move_to(3))),
        call!(setsockopt: 3..8, SOL_SOCKET, SO_LINGER, int(halves([0, 1], 0)), [8, 8, 4]),
        option(3..8, IPPROTO_TCP, [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT], [0, 100, 40_000]),
        call!(setsockopt: 4, IPPROTO_TCP, TCP_KEEPCNT, int(3), 4).and(get_option(
            4..5,
            IPPROTO_TCP,
            TCP_KEEPCNT,
        )),
        call!(socket: [AF_INET, AF_INET, 99], [SOCK_STREAM, SOCK_RDM, 77], [IPPROTO_UDP, -1]),
    ];
    let holder =
        socket(1.into()).and(bind_any_port()).and(call!(getsockname: NEW, name(), int(28)));
    let first = vec![
        choose_loopback(),
        holder.and(move_to(PORT_HOLDER)),
        listener(1.into()),
        settled(client().and(call!(connect: NEW, name(), 28))),
        call!(accept4: 3, 0, 0, SOCK_NONBLOCK),
    ];
    let others = [kind.calls(0.into()), kind.connection_calls(), kind.splices(), ip_options(3..8)];
    Area { first: [prepare(), first].concat(), then: [then, others.concat()].concat() }
}

/// The sockets to which others send keep their ports. One that is connected refuses the others.
pub(super) fn udp() -> Area {
    let kind = internet(3..6, &NAMES);
    let (to, bound) =
        (|| kind.address.clone(), || internet_socket(SOCK_DGRAM).and(bind_any_port()));
    let named = |name| bound().and(call!(getsockname: NEW, Argument::Address(name), int(28)));
    let then = vec![
        call!(connect: 3..6, to(), kind.address_len.clone()).times(2),
        call!(connect: 5, int(AF_UNSPEC), 8),
        call!(bind: 3..5, to(), 28),
        internet_socket(SOCK_DGRAM).and(call!(bind: NEW, to(), 28)).and(call!(close: NEW)),
        // No datagram is this long, so Linux does not read it.
        internet_socket(SOCK_DGRAM)
            .and(bind_any_port())
            .and(call!(sendto: NEW, input(1), 66_000, 0, to(), 28))
            .and(call!(close: NEW)),
        settled(call!(sendto: 3..6, input(7), 7, 0, to(), 28)).times(6),
        call!(listen: 3..6, 1),
        call!(accept: 3..6, 0, 0),
        kind.shutdown(),
        kind.empty_send(),
    ];
    // Linux notes some fields of a packet only if the socket has asked for them before it came.
    let asks = some(vec![
        option(3..6, IPPROTO_IP, [IP_PKTINFO, IP_RECVTOS], 1),
        option(3..6, IPPROTO_IPV6, [IPV6_RECVPKTINFO, IPV6_RECVTCLASS], 1),
    ]);
    let first = vec![choose_loopback(), named(NAMES[0]), named(NAMES[1]), bound(), asks];
    Area {
        first: [prepare(), first].concat(),
        then: [then, kind.calls(output(64)), ip_options(3..6)].concat(),
    }
}
