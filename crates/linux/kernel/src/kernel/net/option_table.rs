//! Which options each kind of socket has, with their defaults.

use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};

use super::address::Family;
use super::socket::{Protocol, Socket, State};

const HOP_LIMIT: i32 = 64;
const ANY: RangeInclusive<i32> = i32::MIN..=i32::MAX;

pub(super) enum Kind {
    Flag,
    /// The default, and the values that can be set.
    Number(i32, RangeInclusive<i32>),
    /// Linux doubles the size, and makes it at least this.
    Buffer(i32),
    /// A structure of this size that begins as zeros.
    Structure(usize),
    Bytes(&'static [u8]),
    ReadOnly(i32),
}

impl Socket {
    /// Fails for an option that the socket does not have.
    pub(super) fn kind_of(&self, level: i32, name: i32) -> Result<Kind, Errno> {
        let (protocol, is_tcp) = (self.protocol, self.protocol == Protocol::Tcp);
        let is_local = self.remote().and_then(|it| it.internet()).map(|it| it.ip().is_loopback());
        Ok(match (level, name) {
            (SOL_SOCKET, _) => return self.kind_at_socket_level(name),
            _ if protocol.is_unix() => return Err(Errno::EOPNOTSUPP),
            (libc::SOL_NETLINK, libc::NETLINK_PKTINFO..=libc::NETLINK_GET_STRICT_CHK)
                if protocol == Protocol::Netlink =>
            {
                Kind::Flag
            }
            _ if protocol == Protocol::Netlink => return Err(Errno::ENOPROTOOPT),
            (IPPROTO_TCP, _) if is_tcp => match name {
                libc::TCP_NODELAY | libc::TCP_CORK => Kind::Flag,
                libc::TCP_MAXSEG => Kind::Number(
                    is_local.map_or(536, |it| if it { 32_768 } else { 1448 }),
                    0..=32_767,
                ),
                libc::TCP_KEEPIDLE => Kind::Number(7200, 1..=32_767),
                libc::TCP_KEEPINTVL => Kind::Number(75, 1..=32_767),
                libc::TCP_KEEPCNT => Kind::Number(9, 1..=127),
                libc::TCP_SYNCNT => Kind::Number(6, 1..=127),
                libc::TCP_LINGER2 => Kind::Number(60, ANY),
                libc::TCP_QUICKACK => Kind::Number(1, ANY),
                libc::TCP_USER_TIMEOUT | libc::TCP_FASTOPEN => Kind::Number(0, 0..=i32::MAX),
                libc::TCP_DEFER_ACCEPT
                | libc::TCP_WINDOW_CLAMP
                | libc::TCP_NOTSENT_LOWAT
                | libc::TCP_THIN_LINEAR_TIMEOUTS => Kind::Number(0, ANY),
                libc::TCP_CONGESTION => Kind::Bytes(b"cubic\0\0\0\0\0\0\0\0\0\0\0"),
                _ => return Err(Errno::ENOPROTOOPT),
            },
            (IPPROTO_IP, libc::IP_TTL) => Kind::Number(HOP_LIMIT, 1..=255),
            (IPPROTO_IP, libc::IP_TOS) => Kind::Number(0, ANY),
            (IPPROTO_IP, libc::IP_MULTICAST_TTL) => Kind::Number(1, -1..=255),
            (IPPROTO_IP, libc::IP_MULTICAST_LOOP | libc::IP_MULTICAST_ALL)
            | (IPPROTO_IP, libc::IP_MTU_DISCOVER) => Kind::Number(1, ANY),
            (IPPROTO_IP, libc::IP_OPTIONS | libc::IP_MULTICAST_IF..=libc::MCAST_MSFILTER) => {
                Kind::Bytes(b"")
            }
            (IPPROTO_IP, libc::IP_MTU) => {
                Kind::ReadOnly(if is_local.ok_or(Errno::ENOTCONN)? { 65_535 } else { 1500 })
            }
            (
                IPPROTO_IP,
                libc::IP_PKTINFO
                | libc::IP_RECVERR..=libc::IP_RECVTOS
                | libc::IP_FREEBIND
                | libc::IP_RECVORIGDSTADDR
                | libc::IP_BIND_ADDRESS_NO_PORT,
            ) => Kind::Flag,
            (IPPROTO_IPV6, _) if self.family == Family::Ipv6 => match name {
                libc::IPV6_UNICAST_HOPS => Kind::Number(HOP_LIMIT, 0..=255),
                libc::IPV6_TCLASS => Kind::Number(0, 0..=255),
                libc::IPV6_MULTICAST_HOPS
                | libc::IPV6_MULTICAST_LOOP
                | libc::IPV6_MTU_DISCOVER
                | libc::IPV6_MULTICAST_ALL => Kind::Number(1, -1..=255),
                libc::IPV6_MULTICAST_IF | libc::IPV6_ADDR_PREFERENCES => Kind::Number(0, ANY),
                libc::IPV6_ADD_MEMBERSHIP
                | libc::IPV6_DROP_MEMBERSHIP
                | libc::MCAST_JOIN_GROUP..=libc::MCAST_MSFILTER => Kind::Bytes(b""),
                libc::IPV6_V6ONLY
                | libc::IPV6_RECVERR
                | libc::IPV6_RECVPKTINFO
                | libc::IPV6_RECVHOPLIMIT
                | libc::IPV6_RECVTCLASS
                | libc::IPV6_DONTFRAG
                | libc::IPV6_FREEBIND
                | libc::IPV6_FLOWINFO_SEND => Kind::Flag,
                _ => return Err(Errno::ENOPROTOOPT),
            },
            _ => return Err(Errno::ENOPROTOOPT),
        })
    }

    fn kind_at_socket_level(&self, name: i32) -> Result<Kind, Errno> {
        let (kind, number) = match self.protocol {
            Protocol::Tcp => (libc::SOCK_STREAM, libc::IPPROTO_TCP),
            Protocol::Udp => (libc::SOCK_DGRAM, libc::IPPROTO_UDP),
            Protocol::UnixSeqpacket => (libc::SOCK_SEQPACKET, 0),
            Protocol::UnixDatagram => (libc::SOCK_DGRAM, 0),
            Protocol::Netlink => (libc::SOCK_RAW, 0),
            Protocol::UnixStream | Protocol::Pipe { .. } => (libc::SOCK_STREAM, 0),
        };
        Ok(match name {
            libc::SO_TYPE => Kind::ReadOnly(kind),
            libc::SO_PROTOCOL => Kind::ReadOnly(number),
            libc::SO_DOMAIN => Kind::ReadOnly(self.family as i32),
            libc::SO_ACCEPTCONN => Kind::ReadOnly((self.state == State::Listening).into()),
            libc::SO_ERROR => Kind::ReadOnly(self.error.map_or(0, |errno| errno as i32)),
            libc::SO_SNDLOWAT => Kind::ReadOnly(1),
            libc::SO_SNDBUF => Kind::Buffer(4608),
            libc::SO_RCVBUF => Kind::Buffer(2304),
            libc::SO_RCVLOWAT => Kind::Number(1, ANY),
            libc::SO_LINGER => Kind::Structure(8),
            libc::SO_RCVTIMEO | libc::SO_SNDTIMEO => Kind::Structure(16),
            libc::SO_BINDTODEVICE => Kind::Bytes(b""),
            libc::SO_PRIORITY
            | libc::SO_MARK
            | libc::SO_INCOMING_CPU
            | libc::SO_BUSY_POLL
            | libc::SO_MAX_PACING_RATE => Kind::Number(0, ANY),
            libc::SO_DEBUG
            | libc::SO_REUSEADDR
            | libc::SO_REUSEPORT
            | libc::SO_KEEPALIVE
            | libc::SO_BROADCAST
            | libc::SO_DONTROUTE
            | libc::SO_OOBINLINE
            | libc::SO_NO_CHECK
            | libc::SO_PASSCRED
            | libc::SO_PASSSEC
            | libc::SO_TIMESTAMP
            | libc::SO_TIMESTAMPNS
            | libc::SO_RXQ_OVFL => Kind::Flag,
            _ => return Err(Errno::ENOPROTOOPT),
        })
    }
}
