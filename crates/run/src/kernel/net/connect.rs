//! Binding, listening, connecting and accepting.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;
use quorate_engine::NodeId;

use super::address::{Address, write_sized};
use super::socket::{Protocol, State};
use crate::kernel::descriptors::FileId;
use crate::kernel::fs::{Follow, Target};
use crate::kernel::scheduler::{OnSignal, WaitKey};
use crate::kernel::syscall_result::{Answer, Call, fail, require};
use crate::kernel::{Kernel, Notice};

/// The range of ephemeral ports.
const FIRST_FREE_PORT: u16 = 32_768;
const FREE_PORTS: u16 = 28_232;

impl Kernel {
    /// The socket of a machine that receives packets for an address.
    pub(super) fn bound_to(
        &self,
        node: NodeId,
        protocol: Protocol,
        address: &Address,
    ) -> Option<FileId> {
        let takes_it = |id: &&FileId| {
            self.find_socket(**id).is_some_and(|socket| {
                socket.protocol == protocol
                    && socket.name().covers(address)
                    && (protocol.has_datagrams() || socket.state == State::Listening)
            })
        };
        self.machines[node.index()].bound.iter().rfind(takes_it).copied()
    }

    fn is_in_use(&self, node: NodeId, protocol: Protocol, address: &Address) -> bool {
        let mut sockets =
            self.machines[node.index()].bound.iter().filter_map(|id| self.find_socket(*id));
        sockets.any(|socket| {
            let may_share = socket.number_option(libc::SOL_SOCKET, libc::SO_REUSEPORT) == Some(1);
            socket.protocol == protocol
                && !may_share
                && (socket.name().covers(address) || address.covers(&socket.name()))
        })
    }

    fn free_port(&mut self, node: NodeId, protocol: Protocol) -> Answer<u16> {
        for _ in 0..FREE_PORTS {
            let machine = self.machine(node);
            machine.last_port = (machine.last_port + 1) % FREE_PORTS;
            let address =
                SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, FIRST_FREE_PORT + machine.last_port);
            if !self.is_in_use(node, protocol, &Address::Internet(address)) {
                return Ok(address.port());
            }
        }
        fail(Errno::EADDRINUSE)
    }

    pub(in crate::kernel) fn bind(
        &mut self,
        call: Call,
        id: FileId,
        address: u64,
        len: u64,
    ) -> Answer {
        require(self.socket(id).local.is_none(), Errno::EINVAL)?;
        let address = Address::read(call.memory, address, len)?.ok_or(Errno::EAFNOSUPPORT)?;
        let names_port = address.internet().is_some_and(|address| address.port() != 0);
        self.bind_to(call, id, address)?;
        if names_port && self.socket(id).protocol == Protocol::Udp {
            self.note_listening(call, id);
        }
        Ok(0)
    }

    /// Gives a socket an address, unless it has one.
    pub(super) fn bind_to(&mut self, call: Call, id: FileId, mut address: Address) -> Answer<()> {
        let protocol = self.socket(id).protocol;
        if self.socket(id).local.is_some() {
            return Ok(());
        }
        require(protocol.is_internet() == address.internet().is_some(), Errno::EAFNOSUPPORT)?;
        match &mut address {
            Address::Path(path) => *path = self.create_socket(call, path)?,
            Address::Internet(address) => {
                require(
                    self.route(call.node, *address.ip()) == Some(call.node),
                    Errno::EADDRNOTAVAIL,
                )?;
                if address.port() == 0 {
                    address.set_port(self.free_port(call.node, protocol)?);
                }
            }
            Address::Abstract(_) => {}
        }
        require(
            matches!(address, Address::Path(_)) || !self.is_in_use(call.node, protocol, &address),
            Errno::EADDRINUSE,
        )?;
        self.socket(id).local = Some(address);
        self.machine(call.node).bound.push(id);
        Ok(())
    }

    pub(in crate::kernel) fn listen(&mut self, call: Call, id: FileId) -> Answer {
        let socket = self.socket(id);
        require(!socket.protocol.has_datagrams(), Errno::EOPNOTSUPP)?;
        require(matches!(socket.state, State::Unconnected | State::Listening), Errno::EINVAL)?;
        self.bind_to(call, id, Address::ANY)?;
        let socket = self.socket(id);
        (socket.state, socket.is_read_shut) = (State::Listening, false);
        self.note_listening(call, id);
        Ok(0)
    }

    fn note_listening(&mut self, call: Call, id: FileId) {
        if self.socket(id).name().internet().is_some_and(|address| !address.ip().is_loopback()) {
            self.notices.push_back(Notice::Listening { job: self.processes[call.process].job });
        }
    }

    /// Makes the listener's end of a new connection, which waits to be accepted.
    pub(super) fn add_to_backlog(&mut self, listener: FileId, local: Address) -> FileId {
        let (node, socket) = (self.files[listener].node, self.socket(listener));
        let (protocol, options) = (socket.protocol, socket.options.clone());
        let id = self.add_socket(node, protocol);
        (self.socket(id).local, self.socket(id).options) = (Some(local), options);
        self.socket(listener).backlog.push_back(id);
        self.notify(listener, libc::EPOLLIN);
        id
    }

    pub(in crate::kernel) fn accept(
        &mut self,
        call: Call,
        id: FileId,
        [address, len_at, flags]: [u64; 3],
    ) -> Answer {
        let socket = self.socket(id);
        require(socket.state == State::Listening, Errno::EINVAL)?;
        let timeout = socket.timeout(libc::SO_RCVTIMEO);
        let Some(connection) = socket.backlog.pop_front() else {
            self.set_timeout(call, timeout);
            return self.block_on_file(call, id, true);
        };
        let remote =
            self.socket(connection).remote.as_ref().map(Address::encode).unwrap_or_default();
        let descriptor = self.add_descriptor(call, connection, flags)?;
        write_sized(call.memory, address, len_at, &remote)?;
        Ok(descriptor)
    }

    /// Resolves the address that a program passed, and its machine. Binds an internet socket if
    /// necessary.
    pub(super) fn destination(
        &mut self,
        call: Call,
        id: FileId,
        address: Address,
    ) -> Answer<(Address, NodeId)> {
        require(
            self.socket(id).protocol.is_internet() == address.internet().is_some(),
            Errno::EAFNOSUPPORT,
        )?;
        match address {
            Address::Path(path) => {
                match self.resolve_path(call, libc::AT_FDCWD as u64, &path, Follow::Yes)? {
                    Target::Entry(entry) if entry.node.is_some() => {
                        Ok((Address::Path(entry.path), call.node))
                    }
                    _ => fail(Errno::ENOENT),
                }
            }
            Address::Abstract(_) => Ok((address, call.node)),
            Address::Internet(mut to) => {
                if to.ip().is_unspecified() {
                    to.set_ip(Ipv4Addr::LOCALHOST);
                }
                let node = self.route(call.node, *to.ip()).ok_or(Errno::ENETUNREACH)?;
                self.bind_to(call, id, Address::ANY)?;
                Ok((Address::Internet(to), node))
            }
        }
    }

    /// The address from which a socket sends to another one.
    pub(super) fn source(&mut self, id: FileId, to: &Address) -> Address {
        let own = self.machines[self.files[id].node.index()].address;
        match (self.socket(id).name(), to.internet()) {
            (Address::Internet(from), Some(to)) if from.ip().is_unspecified() => {
                let ip = if to.ip().is_loopback() { Ipv4Addr::LOCALHOST } else { own };
                Address::Internet(SocketAddrV4::new(ip, from.port()))
            }
            (name, _) => name,
        }
    }

    pub(in crate::kernel) fn connect(
        &mut self,
        call: Call,
        id: FileId,
        address: u64,
        len: u64,
    ) -> Answer {
        let socket = self.socket(id);
        match socket.state {
            State::Broken => return fail(socket.error.take().unwrap_or(Errno::ECONNABORTED)),
            State::Connecting => return self.wait_for_connection(call, id, Errno::EALREADY),
            State::Connected if std::mem::take(&mut socket.flow.connect_unreported) => {
                return Ok(0);
            }
            State::Connected | State::Listening if !socket.protocol.has_datagrams() => {
                return fail(Errno::EISCONN);
            }
            _ => {}
        }
        let Some(address) = Address::read(call.memory, address, len)? else {
            (socket.state, socket.remote, socket.peer) = (State::Unconnected, None, None);
            return Ok(0);
        };
        let (protocol, (remote, node)) = (socket.protocol, self.destination(call, id, address)?);
        let (local, receiver) = (self.source(id, &remote), self.bound_to(node, protocol, &remote));
        require(protocol.is_internet() || receiver.is_some(), Errno::ECONNREFUSED)?;
        let socket = self.socket(id);
        (socket.state, socket.local, socket.remote) =
            (State::Connected, Some(local), Some(remote.clone()));
        match (protocol, receiver) {
            (Protocol::Tcp, _) => {
                self.send_open(id, node);
                return self.wait_for_connection(call, id, Errno::EINPROGRESS);
            }
            (Protocol::UnixStream, Some(listener)) => {
                let accepted = self.add_to_backlog(listener, remote);
                self.join(id, accepted);
            }
            _ => {}
        }
        Ok(0)
    }

    fn wait_for_connection(&mut self, call: Call, id: FileId, otherwise: Errno) -> Answer {
        let timeout = self.socket(id).timeout(libc::SO_SNDTIMEO);
        self.set_timeout(call, timeout);
        require(!self.files[id].is_nonblocking(), otherwise)?;
        require(!self.is_timed_out(call), Errno::EINPROGRESS)?;
        self.block(call, &[WaitKey::File(id)], OnSignal::Restart)
    }

    pub(in crate::kernel) fn getsockname(
        &mut self,
        call: Call,
        id: FileId,
        address: u64,
        len_at: u64,
    ) -> Answer {
        write_sized(call.memory, address, len_at, &self.socket(id).name().encode())
    }

    pub(in crate::kernel) fn getpeername(
        &mut self,
        call: Call,
        id: FileId,
        address: u64,
        len_at: u64,
    ) -> Answer {
        let socket = self.socket(id);
        let remote = socket
            .remote
            .as_ref()
            .filter(|_| socket.state == State::Connected)
            .ok_or(Errno::ENOTCONN)?;
        write_sized(call.memory, address, len_at, &remote.encode())
    }
}
