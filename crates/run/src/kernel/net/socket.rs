//! A socket's state.

use std::collections::{BTreeMap, VecDeque};

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};
use quorate_engine::{Nanos, NodeId, WorldTime};

use super::address::Address;
use crate::kernel::epoll::Events;
use crate::kernel::ids::FileId;

/// The sizes of a connection's buffers for sending and for receiving.
pub(crate) const BUFFER_BYTES: usize = 256 << 10;
pub(crate) const PIPE_BYTES: usize = 64 << 10;
/// The events to signal when a connection ends.
pub(super) const ALL_EVENTS: Events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | EPOLLERR;

#[derive(Clone, Debug)]
pub(crate) struct Socket {
    pub(crate) node: NodeId,
    pub(crate) protocol: Protocol,
    pub(crate) state: State,
    /// Whether a program has it, or can still accept it.
    pub(super) is_open: bool,
    pub(super) local: Option<Address>,
    pub(super) remote: Option<Address>,
    /// The other end of its connection. That may be gone.
    pub(super) peer: Option<FileId>,
    pub(super) bytes: VecDeque<u8>,
    pub(super) datagrams: VecDeque<(Address, Vec<u8>)>,
    /// The connections that wait to be accepted.
    pub(super) backlog: VecDeque<FileId>,
    pub(crate) is_read_shut: bool,
    pub(crate) is_write_shut: bool,
    /// The pending error, which the next call reports.
    pub(crate) error: Option<Errno>,
    /// By level and name.
    pub(super) options: BTreeMap<(i32, i32), Vec<u8>>,
    pub(super) flow: Flow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    PipeReader,
    PipeWriter,
    UnixStream,
    UnixDatagram,
    Tcp,
    Udp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    Unconnected,
    Listening,
    Connecting,
    Connected,
    /// A reset or a timeout has ended its connection.
    Broken,
}

/// The segments that one end of a connection has sent and the other has not received.
#[derive(Clone, Debug, Default)]
pub(super) struct Flow {
    pub(super) to: NodeId,
    pub(super) segments: VecDeque<Segment>,
    pub(super) bytes: usize,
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
    /// Whether `connect` has yet to report that the connection is established.
    pub(super) connect_unreported: bool,
    /// Whether the sender has lost its power, so that no segment is sent again.
    pub(super) is_abandoned: bool,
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
    /// The end for reading, and the end for writing.
    pub(crate) const PIPE: [Protocol; 2] = [Protocol::PipeReader, Protocol::PipeWriter];

    pub(crate) fn of(family: i32, kind: i32) -> Result<Protocol, Errno> {
        match (family, kind) {
            (libc::AF_INET, libc::SOCK_STREAM) => Ok(Protocol::Tcp),
            (libc::AF_INET, libc::SOCK_DGRAM) => Ok(Protocol::Udp),
            (libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_SEQPACKET) => Ok(Protocol::UnixStream),
            (libc::AF_UNIX, libc::SOCK_DGRAM) => Ok(Protocol::UnixDatagram),
            (libc::AF_INET | libc::AF_UNIX, _) => Err(Errno::EPROTONOSUPPORT),
            _ => Err(Errno::EAFNOSUPPORT),
        }
    }

    pub(crate) fn has_datagrams(self) -> bool {
        matches!(self, Protocol::Udp | Protocol::UnixDatagram)
    }

    pub(crate) fn is_internet(self) -> bool {
        matches!(self, Protocol::Tcp | Protocol::Udp)
    }

    pub(crate) fn is_pipe(self) -> bool {
        Protocol::PIPE.contains(&self)
    }

    pub(crate) fn access(self) -> OFlag {
        match self {
            Protocol::PipeReader => OFlag::O_RDONLY,
            Protocol::PipeWriter => OFlag::O_WRONLY,
            _ => OFlag::O_RDWR,
        }
    }
}

impl Socket {
    pub(super) fn new(node: NodeId, protocol: Protocol) -> Socket {
        Socket {
            node,
            protocol,
            state: State::Unconnected,
            is_open: true,
            local: None,
            remote: None,
            peer: None,
            bytes: VecDeque::new(),
            datagrams: VecDeque::new(),
            backlog: VecDeque::new(),
            is_read_shut: false,
            is_write_shut: false,
            error: None,
            options: BTreeMap::new(),
            flow: Flow::default(),
        }
    }

    /// The local address, or the unspecified one.
    pub(crate) fn name(&self) -> Address {
        let none =
            if self.protocol.is_internet() { Address::ANY } else { Address::Abstract(Vec::new()) };
        self.local.clone().unwrap_or(none)
    }

    pub(crate) fn remote(&self) -> Option<&Address> {
        self.remote.as_ref()
    }

    pub(crate) fn is_bound(&self) -> bool {
        self.local.is_some()
    }

    /// Whether other machines can reach it by its address.
    pub(crate) fn is_public(&self) -> bool {
        self.name().internet().is_some_and(|address| !address.ip().is_loopback())
    }

    /// Whether it is a stream that has never had a connection.
    pub(crate) fn lacks_connection(&self) -> bool {
        matches!(self.state, State::Unconnected | State::Listening)
    }

    pub(crate) fn check_family(&self, address: &Address) -> Result<(), Errno> {
        let is_same = self.protocol.is_internet() == address.internet().is_some();
        is_same.then_some(()).ok_or(Errno::EAFNOSUPPORT)
    }

    /// The bytes of a stream that wait to be read.
    pub(crate) fn received(&mut self) -> &[u8] {
        self.bytes.make_contiguous()
    }

    /// How many bytes the next read could return.
    pub(crate) fn unread_bytes(&self) -> usize {
        self.datagrams.front().map_or(self.bytes.len(), |(_, bytes)| bytes.len())
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.flow.bytes
    }

    /// The next datagram, and its sender.
    pub(crate) fn next_datagram(&mut self, is_peeking: bool) -> Option<(Address, Vec<u8>)> {
        if is_peeking { self.datagrams.front().cloned() } else { self.datagrams.pop_front() }
    }

    /// The next connection of a listener.
    pub(crate) fn accept(&mut self) -> Option<FileId> {
        self.backlog.pop_front()
    }

    /// Whether `connect` has yet to report that the connection is established. It is asked once.
    pub(crate) fn take_connected(&mut self) -> bool {
        std::mem::take(&mut self.flow.connect_unreported)
    }

    pub(crate) fn disconnect(&mut self) {
        (self.state, self.remote, self.peer) = (State::Unconnected, None, None);
    }
}
