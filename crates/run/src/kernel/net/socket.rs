//! A socket's state, from its creation to its end.

use std::collections::{BTreeMap, VecDeque};

use nix::errno::Errno;
use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT, EPOLLRDHUP};
use quorate_engine::NodeId;

use super::address::Address;
use super::tcp::Flow;
use crate::kernel::Kernel;
use crate::kernel::descriptors::{FileId, FileKind};
use crate::kernel::syscall_result::{Answer, Call, fail, require};

/// The events to signal when a connection ends.
pub(super) const ALL_EVENTS: i32 = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | EPOLLERR;

#[derive(Debug)]
pub(in crate::kernel) struct Socket {
    pub(super) protocol: Protocol,
    pub(super) state: State,
    pub(super) local: Option<Address>,
    pub(super) remote: Option<Address>,
    /// The other end of its connection. That may be gone.
    pub(super) peer: Option<FileId>,
    pub(super) bytes: VecDeque<u8>,
    pub(super) datagrams: VecDeque<(Address, Vec<u8>)>,
    /// The connections that wait to be accepted. Each has one reference.
    pub(super) backlog: VecDeque<FileId>,
    pub(super) is_read_shut: bool,
    pub(super) is_write_shut: bool,
    /// The pending error, which the next call reports.
    pub(super) error: Option<Errno>,
    /// By level and name.
    pub(super) options: BTreeMap<(i32, i32), Vec<u8>>,
    pub(super) flow: Flow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    PipeReader,
    PipeWriter,
    UnixStream,
    UnixDatagram,
    Tcp,
    Udp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unconnected,
    Listening,
    Connecting,
    Connected,
    /// A reset or a timeout has ended its connection.
    Broken,
}

impl Protocol {
    fn of(family: u64, kind: u64) -> Answer<Protocol> {
        match (family as i32, kind as i32 & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC)) {
            (libc::AF_INET, libc::SOCK_STREAM) => Ok(Protocol::Tcp),
            (libc::AF_INET, libc::SOCK_DGRAM) => Ok(Protocol::Udp),
            (libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_SEQPACKET) => Ok(Protocol::UnixStream),
            (libc::AF_UNIX, libc::SOCK_DGRAM) => Ok(Protocol::UnixDatagram),
            (libc::AF_INET | libc::AF_UNIX, _) => fail(Errno::EPROTONOSUPPORT),
            _ => fail(Errno::EAFNOSUPPORT),
        }
    }

    pub(super) fn has_datagrams(self) -> bool {
        matches!(self, Protocol::Udp | Protocol::UnixDatagram)
    }

    pub(super) fn is_internet(self) -> bool {
        matches!(self, Protocol::Tcp | Protocol::Udp)
    }
}

impl Socket {
    pub(in crate::kernel) fn is_pipe(&self) -> bool {
        matches!(self.protocol, Protocol::PipeReader | Protocol::PipeWriter)
    }

    /// The local address, or the unspecified one.
    pub(super) fn name(&self) -> Address {
        let none =
            if self.protocol.is_internet() { Address::ANY } else { Address::Abstract(Vec::new()) };
        self.local.clone().unwrap_or(none)
    }
}

impl Kernel {
    pub(super) fn add_socket(&mut self, node: NodeId, protocol: Protocol) -> FileId {
        let socket = Socket {
            protocol,
            state: State::Unconnected,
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
        };
        let access = match protocol {
            Protocol::PipeReader => libc::O_RDONLY,
            Protocol::PipeWriter => libc::O_WRONLY,
            _ => libc::O_RDWR,
        };
        self.add_file(node, FileKind::Socket(Box::new(socket)), access)
    }

    /// `None` if the socket no longer exists.
    pub(super) fn find_socket(&self, id: FileId) -> Option<&Socket> {
        match &self.files.get(&id)?.kind {
            FileKind::Socket(socket) => Some(socket),
            _ => None,
        }
    }

    pub(super) fn socket(&mut self, id: FileId) -> &mut Socket {
        match &mut self.files[id].kind {
            FileKind::Socket(socket) => socket,
            _ => unreachable!("the file is a socket"),
        }
    }

    /// The other end of a socket's connection, if a program still has that open.
    pub(super) fn open_peer(&self, socket: &Socket) -> Option<FileId> {
        socket.peer.filter(|peer| self.files.get(peer).is_some_and(|file| file.references > 0))
    }

    pub(in crate::kernel) fn socket_file(&self, call: Call, descriptor: u64) -> Answer<FileId> {
        let file = self.file(call, descriptor)?;
        require(self.find_socket(file).is_some_and(|socket| !socket.is_pipe()), Errno::ENOTSOCK)?;
        Ok(file)
    }

    pub(in crate::kernel) fn new_socket(
        &mut self,
        call: Call,
        [family, kind, protocol]: [u64; 3],
    ) -> Answer {
        let chosen = Protocol::of(family, kind)?;
        require(
            matches!(protocol as i32, 0 | libc::IPPROTO_TCP | libc::IPPROTO_UDP),
            Errno::EPROTONOSUPPORT,
        )?;
        let file = self.add_socket(call.node, chosen);
        self.add_descriptor(call, file, kind)
    }

    /// Connects two sockets of one machine.
    pub(super) fn join(&mut self, one: FileId, other: FileId) {
        for (id, peer) in [(one, other), (other, one)] {
            let remote = self.socket(peer).name();
            let socket = self.socket(id);
            (socket.state, socket.peer, socket.remote) =
                (State::Connected, Some(peer), Some(remote));
        }
    }

    /// The end for reading, and the end for writing.
    pub(in crate::kernel) fn new_pipe(&mut self, node: NodeId) -> [FileId; 2] {
        let ends =
            [Protocol::PipeReader, Protocol::PipeWriter].map(|end| self.add_socket(node, end));
        self.join(ends[0], ends[1]);
        ends
    }

    pub(in crate::kernel) fn pipe(&mut self, call: Call, result: u64, flags: u64) -> Answer {
        let ends = self.new_pipe(call.node);
        self.add_descriptors(call, ends, flags, result)
    }

    pub(in crate::kernel) fn socketpair(
        &mut self,
        call: Call,
        [family, kind, _, result]: [u64; 4],
    ) -> Answer {
        let protocol = Protocol::of(family, kind)?;
        require(!protocol.is_internet(), Errno::EOPNOTSUPP)?;
        let ends = [protocol; 2].map(|protocol| self.add_socket(call.node, protocol));
        self.join(ends[0], ends[1]);
        self.add_descriptors(call, ends, kind, result)
    }

    fn add_descriptors(
        &mut self,
        call: Call,
        ends: [FileId; 2],
        flags: u64,
        result: u64,
    ) -> Answer {
        let [first, second] = ends.map(|end| self.add_descriptor(call, end, flags));
        call.memory.write_words(result, [first? | second? << 32])?;
        Ok(0)
    }

    pub(in crate::kernel) fn socket_readiness(&self, socket: &Socket) -> i32 {
        let event = |holds: bool, event: i32| if holds { event } else { 0 };
        let error = event(socket.error.is_some(), EPOLLERR);
        let has_data = event(!socket.bytes.is_empty() || !socket.datagrams.is_empty(), EPOLLIN);
        let has_space = event(socket.is_write_shut || self.space_to_send(socket) > 0, EPOLLOUT);
        match (socket.protocol, socket.state) {
            (Protocol::PipeReader, _) => has_data | event(socket.is_read_shut, EPOLLHUP),
            (Protocol::PipeWriter, _) => has_space | event(socket.is_write_shut, EPOLLERR),
            (Protocol::Udp | Protocol::UnixDatagram, _) => has_data | EPOLLOUT | error,
            (_, State::Unconnected) => EPOLLOUT | EPOLLHUP,
            (_, State::Listening) => event(!socket.backlog.is_empty(), EPOLLIN),
            (_, State::Connecting) => 0,
            (_, State::Connected | State::Broken) => {
                let is_over = event(socket.is_read_shut && socket.is_write_shut, EPOLLHUP);
                has_data
                    | has_space
                    | event(socket.is_read_shut, EPOLLIN | EPOLLRDHUP)
                    | is_over
                    | error
            }
        }
    }

    pub(in crate::kernel) fn shutdown(&mut self, id: FileId, how: i32) -> Answer {
        let socket = self.socket(id);
        require(matches!(socket.state, State::Connected | State::Listening), Errno::ENOTCONN)?;
        socket.is_read_shut |= how != libc::SHUT_WR;
        if socket.state == State::Listening {
            socket.state = State::Unconnected;
            self.drop_backlog(id);
        } else if how != libc::SHUT_RD {
            self.finish_writing(id);
        }
        self.notify(id, ALL_EVENTS);
        Ok(0)
    }

    /// Tells the other end that no more bytes will come.
    fn finish_writing(&mut self, id: FileId) {
        let socket = self.socket(id);
        if std::mem::replace(&mut socket.is_write_shut, true) || socket.protocol.has_datagrams() {
            return;
        }
        match (socket.protocol, socket.peer) {
            (Protocol::Tcp, _) => self.send_close(id),
            (_, Some(peer)) if self.files.contains_key(&peer) => {
                self.socket(peer).is_read_shut = true;
                self.notify(peer, ALL_EVENTS);
            }
            _ => {}
        }
    }

    fn drop_backlog(&mut self, id: FileId) {
        for connection in std::mem::take(&mut self.socket(id).backlog) {
            self.socket(connection).set_aborting();
            self.release_file(connection);
        }
    }

    /// Ends a socket that nobody has open any more.
    pub(in crate::kernel) fn close_socket(&mut self, id: FileId) {
        let node = self.files[id].node;
        self.machine(node).bound.retain(|bound| *bound != id);
        self.drop_backlog(id);
        let socket = self.socket(id);
        match (socket.protocol, socket.state, socket.peer) {
            (Protocol::Tcp, State::Connected, _)
                if socket.bytes.is_empty() && !socket.is_aborting() =>
            {
                self.finish_writing(id);
                return self.remove_if_drained(id);
            }
            (Protocol::Tcp, State::Connected, Some(peer)) => self.send_reset(node, peer),
            (protocol, State::Connected, Some(peer))
                if !protocol.has_datagrams() && self.files.contains_key(&peer) =>
            {
                let peer_socket = self.socket(peer);
                (peer_socket.is_read_shut, peer_socket.is_write_shut) = (true, true);
                self.notify(peer, ALL_EVENTS);
            }
            _ => {}
        }
        self.files.remove(&id);
    }
}
