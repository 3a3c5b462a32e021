//! A socket's state.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};
use quorate_traffic::LiveConnection;
use quorate_world::{Nanos, NodeId, WorldTime};

use super::address::{Address, Addresses, Family};
use super::queue::{Queue, Ucred};
use crate::capture::EndId;
use crate::kernel::epoll::Events;
use crate::kernel::ids::FileId;

/// The events to signal when a connection ends.
pub(super) const ALL_EVENTS: Events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | EPOLLERR;

#[derive(Clone, Debug)]
pub(crate) struct Socket {
    pub(crate) node: NodeId,
    pub(crate) family: Family,
    pub(crate) protocol: Protocol,
    pub(crate) state: State,
    pub(super) stage: ConnectStage,
    /// Whether a program has it, or can still accept it.
    pub(super) is_open: bool,
    pub(super) is_unaccepted: bool,
    /// Linux 7.3 lets no TCP socket change between listening and connections, even after a
    /// disconnection.
    pub(super) has_listened: bool,
    pub(super) has_connected: bool,
    pub(super) local: Option<Address>,
    pub(super) binding: Binding,
    pub(super) remote: Option<Address>,
    /// The socket to which it is connected. That may be gone.
    pub(super) peer: Option<FileId>,
    /// Whose credentials `SO_PEERCRED` shows. A listener has those of its own process.
    pub(crate) peer_process: Option<Ucred>,
    pub(super) queue: Queue,
    /// How much of a Unix socket's buffer the messages take up that it has sent.
    pub(super) charged_bytes: usize,
    /// The connections that wait to be accepted.
    pub(super) backlog: VecDeque<FileId>,
    pub(super) max_backlog: usize,
    pub(super) is_read_shut: bool,
    pub(super) is_write_shut: bool,
    /// The pending error, which the next call reports.
    pub(crate) error: Option<Errno>,
    /// By level and name.
    pub(super) options: BTreeMap<(i32, i32), Vec<u8>>,
    pub(super) flow: Flow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    /// An end of the pipe with this number.
    Pipe {
        pipe: u32,
        access: OFlag,
    },
    UnixStream,
    UnixSeqpacket,
    UnixDatagram,
    Tcp,
    Udp,
    Netlink,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// A socket of TCP comes back to this when its connection has ended.
    Unconnected,
    Listening,
    Connecting,
    Connected,
}

/// What `connect` has told the program of a connection of TCP: Linux's `socket_state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectStage {
    Unconnected,
    Connecting,
    Connected,
    Disconnecting,
}

/// An internet socket keeps only the parts of its address beyond a connection that `bind` named.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Binding {
    /// Whether others find it by its port, or a Unix socket by its name.
    pub(super) is_listed: bool,
    pub(super) keeps_port: bool,
    pub(super) keeps_ip: bool,
}

/// The segments that one end of a connection has sent and the other has not received.
#[derive(Clone, Debug, Default)]
pub(super) struct Flow {
    pub(super) to: NodeId,
    /// The port that the socket has connected to, if it is the caller.
    pub(super) called_port: u16,
    /// What the callee sees, if the socket has connected to a published port.
    pub(super) forwarded: Option<Addresses>,
    pub(super) segments: VecDeque<Segment>,
    pub(super) bytes: usize,
    /// Counts the socket's connections, so that a late reset does not end the next one.
    pub(super) connection: u32,
    /// Counts the events queued for this flow. Only the last one is valid.
    pub(super) attempt: u64,
    /// Since when the oldest segment fails to arrive, and how long the last wait was.
    pub(super) stuck: Option<(WorldTime, Nanos)>,
    pub(super) unacknowledged: u32,
    /// Whether the sender waits for the receiver's window to open.
    pub(super) waits_for_space: bool,
    pub(super) keeps_alive: bool,
    /// Whether it has been idle for its first interval, after which the probes begin.
    pub(super) has_waited: bool,
    /// Whether the other end's FIN has arrived.
    pub(super) has_fin: bool,
    /// Whether this end has sent its FIN first, and so ends in TIME_WAIT.
    pub(super) has_closed_first: bool,
    /// Whether the sender is gone, so that no segment is sent again.
    pub(super) is_abandoned: bool,
    /// The beginning of a query for the name server, which has no socket to hold it.
    pub(super) partial_query: Vec<u8>,
    /// This end in the capture of a traced run.
    pub(super) captured: Option<EndId>,
    /// Finds the requests and their answers, if this end has opened the connection.
    pub(super) decoder: Option<Box<LiveConnection>>,
    pub(super) has_late_answer: bool,
    /// Whether a trigger ends the writer within its present call, so that nothing more leaves.
    pub(super) is_writer_dead: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Segment {
    pub(super) payload: Payload,
    pub(super) arrives: WorldTime,
    pub(super) number: u64,
    /// Whether the network has lost it, so that only its retransmission arrives.
    pub(super) is_lost: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Payload {
    Open,
    Accept,
    Data(Vec<u8>),
    Close,
    Probe,
}

impl Protocol {
    /// What the arguments of `socket` ask for.
    pub(crate) fn of(family: i32, kind: i32, number: i32) -> Result<(Family, Protocol), Errno> {
        use libc::{SOCK_DGRAM, SOCK_RAW, SOCK_SEQPACKET, SOCK_STREAM};
        const SOCK_PACKET: i32 = 10;
        let families = [Family::Unix, Family::Ipv4, Family::Ipv6, Family::Netlink];
        let family = families.into_iter().find(|it| *it as i32 == family);
        let protocol = match (family, kind, number) {
            (_, ..=-1 | 11.., _) => return Err(Errno::EINVAL),
            (None, ..) => return Err(Errno::EAFNOSUPPORT),
            (Some(Family::Unix), _, ..=-1 | 2..) => return Err(Errno::EPROTONOSUPPORT),
            (Some(Family::Unix), SOCK_STREAM, _) => Protocol::UnixStream,
            (Some(Family::Unix), SOCK_SEQPACKET, _) => Protocol::UnixSeqpacket,
            (Some(Family::Unix), SOCK_DGRAM | SOCK_RAW, _) => Protocol::UnixDatagram,
            (Some(Family::Netlink), SOCK_DGRAM | SOCK_RAW, libc::NETLINK_ROUTE) => {
                Protocol::Netlink
            }
            (Some(Family::Netlink), SOCK_DGRAM | SOCK_RAW, _) => {
                return Err(Errno::EPROTONOSUPPORT);
            }
            (Some(Family::Unix | Family::Netlink), ..) => return Err(Errno::ESOCKTNOSUPPORT),
            (_, _, ..=-1 | 263..) => return Err(Errno::EINVAL),
            (_, SOCK_STREAM, 0 | libc::IPPROTO_TCP) => Protocol::Tcp,
            (_, SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => Protocol::Udp,
            (_, SOCK_RAW, 1..) | (_, SOCK_PACKET, _) => return Err(Errno::EPERM),
            (_, SOCK_STREAM | SOCK_DGRAM | SOCK_RAW, _) => return Err(Errno::EPROTONOSUPPORT),
            _ => return Err(Errno::ESOCKTNOSUPPORT),
        };
        family.map(|family| (family, protocol)).ok_or(Errno::EAFNOSUPPORT)
    }

    /// Whether it keeps the boundaries of messages.
    pub(crate) fn has_datagrams(self) -> bool {
        self == Protocol::UnixSeqpacket || !(self.has_connections() || self.is_pipe())
    }

    pub(crate) fn has_connections(self) -> bool {
        matches!(self, Protocol::Tcp | Protocol::UnixStream | Protocol::UnixSeqpacket)
    }

    pub(crate) fn is_internet(self) -> bool {
        matches!(self, Protocol::Tcp | Protocol::Udp)
    }

    pub(crate) fn is_unix(self) -> bool {
        matches!(self, Protocol::UnixStream | Protocol::UnixSeqpacket | Protocol::UnixDatagram)
    }

    pub(crate) fn is_pipe(self) -> bool {
        matches!(self, Protocol::Pipe { .. })
    }

    pub(crate) fn access(self) -> OFlag {
        if let Protocol::Pipe { access, .. } = self { access } else { OFlag::O_RDWR }
    }
}

impl Socket {
    pub(super) fn new(node: NodeId, family: Family, protocol: Protocol) -> Socket {
        Socket {
            node,
            family,
            protocol,
            state: State::Unconnected,
            stage: ConnectStage::Unconnected,
            is_open: true,
            is_unaccepted: false,
            has_listened: false,
            has_connected: false,
            local: None,
            binding: Binding::default(),
            remote: None,
            peer: None,
            peer_process: None,
            queue: Queue::default(),
            charged_bytes: 0,
            backlog: VecDeque::new(),
            max_backlog: 0,
            is_read_shut: false,
            is_write_shut: false,
            error: None,
            options: BTreeMap::new(),
            flow: Flow::default(),
        }
    }

    /// The local address, or the unspecified one.
    pub(crate) fn name(&self) -> Address {
        self.local.clone().unwrap_or(self.family.unspecified())
    }

    pub(super) fn endpoint(&self) -> SocketAddr {
        self.name().internet().unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into())
    }

    /// Whether packets for an address are for its own one.
    pub(super) fn covers(&self, ip: IpAddr) -> bool {
        match self.endpoint().ip() {
            own if !own.is_unspecified() => own == ip,
            IpAddr::V4(_) => ip.is_ipv4(),
            IpAddr::V6(_) => ip.is_ipv6() || !self.is_ipv6_only(),
        }
    }

    /// The address to which it is or was connected.
    pub(crate) fn remote(&self) -> Option<&Address> {
        self.remote.as_ref()
    }

    pub(crate) fn is_bound(&self) -> bool {
        if self.protocol.is_internet() { self.binding.is_listed } else { self.local.is_some() }
    }

    /// Whether other machines can reach it by its address.
    pub(crate) fn is_public(&self) -> bool {
        let ip = self.endpoint().ip();
        // A server that has a socket for each version of IP is reached by the one of IPv4.
        let is_second = ip.is_unspecified() && self.is_ipv6_only();
        self.protocol.is_internet() && !ip.is_loopback() && !is_second
    }

    pub(crate) fn is_read_shut(&self) -> bool {
        self.is_read_shut
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.flow.bytes + self.charged_bytes
    }

    /// Fails with the pending error, which is then gone.
    pub(crate) fn take_error(&mut self) -> Result<(), Errno> {
        self.error.take().map_or(Ok(()), Err)
    }

    pub(super) fn is_backlog_full(&self) -> bool {
        self.backlog.len() > self.max_backlog
    }
}
