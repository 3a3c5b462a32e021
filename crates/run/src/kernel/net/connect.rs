//! Binding, listening and connecting.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;
use quorate_engine::NodeId;

use super::Network;
use super::address::Address;
use super::links::route;
use super::socket::{Protocol, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

/// The range of ephemeral ports.
const FIRST_FREE_PORT: u16 = 32_768;
const FREE_PORTS: u16 = 28_232;

impl Network {
    fn bound(
        &self,
        node: NodeId,
        protocol: Protocol,
    ) -> impl DoubleEndedIterator<Item = (FileId, &Socket)> {
        let bound = self.ports[node.index()].bound.iter().map(|id| (*id, &self[*id]));
        bound.filter(move |(_, socket)| socket.protocol == protocol)
    }

    /// The socket of a machine that receives packets for an address.
    pub(super) fn bound_to(
        &self,
        node: NodeId,
        protocol: Protocol,
        address: &Address,
    ) -> Option<FileId> {
        let takes_it = |(_, socket): &(FileId, &Socket)| {
            socket.name().covers(address)
                && (protocol.has_datagrams() || socket.state == State::Listening)
        };
        self.bound(node, protocol).rfind(takes_it).map(|(id, _)| id)
    }

    fn is_in_use(&self, node: NodeId, protocol: Protocol, address: &Address) -> bool {
        self.bound(node, protocol).any(|(_, socket)| {
            let may_share = socket.number_option(libc::SOL_SOCKET, libc::SO_REUSEPORT) == Some(1);
            !may_share && (socket.name().covers(address) || address.covers(&socket.name()))
        })
    }

    fn free_port(&mut self, node: NodeId, protocol: Protocol) -> Result<u16, Errno> {
        for _ in 0..FREE_PORTS {
            let last = &mut self.ports[node.index()].last_ephemeral;
            *last = (*last + 1) % FREE_PORTS;
            let address = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, FIRST_FREE_PORT + *last);
            if !self.is_in_use(node, protocol, &Address::Internet(address)) {
                return Ok(address.port());
            }
        }
        Err(Errno::EADDRINUSE)
    }

    /// Gives a socket an address, unless it has one. A path is absolute, and the caller has made its
    /// file.
    pub(crate) fn bind(
        &mut self,
        world: &World,
        id: FileId,
        mut address: Address,
    ) -> Result<(), Errno> {
        let Socket { node, protocol, .. } = self[id];
        if self[id].is_bound() {
            return Ok(());
        }
        self[id].check_family(&address)?;
        if let Address::Internet(address) = &mut address {
            if route(world, node, *address.ip()) != Some(node) {
                return Err(Errno::EADDRNOTAVAIL);
            } else if address.port() == 0 {
                address.set_port(self.free_port(node, protocol)?);
            }
        }
        if !matches!(address, Address::Path(_)) && self.is_in_use(node, protocol, &address) {
            return Err(Errno::EADDRINUSE);
        }
        self[id].local = Some(address);
        self.ports[node.index()].bound.push(id);
        Ok(())
    }

    pub(crate) fn listen(&mut self, world: &World, id: FileId) -> Result<(), Errno> {
        if self[id].protocol.has_datagrams() {
            return Err(Errno::EOPNOTSUPP);
        } else if !self[id].lacks_connection() {
            return Err(Errno::EINVAL);
        }
        self.bind(world, id, Address::ANY)?;
        (self[id].state, self[id].is_read_shut) = (State::Listening, false);
        Ok(())
    }

    /// Makes the listener's end of a new connection, which waits to be accepted.
    pub(super) fn add_to_backlog(
        &mut self,
        world: &mut World,
        listener: FileId,
        local: Address,
    ) -> FileId {
        let id = self.add_socket(world, self[listener].node, self[listener].protocol);
        (self[id].local, self[id].options) = (Some(local), self[listener].options.clone());
        self[listener].backlog.push_back(id);
        self.notify(listener, libc::EPOLLIN);
        id
    }

    /// Makes two connected sockets of one machine.
    pub(crate) fn pair(
        &mut self,
        world: &mut World,
        node: NodeId,
        ends: [Protocol; 2],
    ) -> [FileId; 2] {
        let ends = ends.map(|protocol| self.add_socket(world, node, protocol));
        self.join(ends[0], ends[1]);
        ends
    }

    fn join(&mut self, one: FileId, other: FileId) {
        for (id, peer) in [(one, other), (other, one)] {
            let remote = self[peer].name();
            let socket = &mut self[id];
            (socket.state, socket.peer, socket.remote) =
                (State::Connected, Some(peer), Some(remote));
        }
    }

    /// The address that a program means, and its machine. Binds an internet socket if necessary.
    pub(super) fn destination(
        &mut self,
        world: &World,
        id: FileId,
        address: Address,
    ) -> Result<(Address, NodeId), Errno> {
        self[id].check_family(&address)?;
        let Some(mut to) = address.internet() else { return Ok((address, self[id].node)) };
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST);
        }
        let node = route(world, self[id].node, *to.ip()).ok_or(Errno::ENETUNREACH)?;
        self.bind(world, id, Address::ANY)?;
        Ok((Address::Internet(to), node))
    }

    /// The address from which a socket sends to another one.
    pub(super) fn source(&self, world: &World, id: FileId, to: &Address) -> Address {
        let own = world.config.machines[self[id].node.index()].address;
        match (self[id].name(), to.internet()) {
            (Address::Internet(from), Some(to)) if from.ip().is_unspecified() => {
                let ip = if to.ip().is_loopback() { Ipv4Addr::LOCALHOST } else { own };
                Address::Internet(SocketAddrV4::new(ip, from.port()))
            }
            (name, _) => name,
        }
    }

    /// Connects a socket, or begins to if it is one of TCP. A path is absolute.
    pub(crate) fn connect(
        &mut self,
        world: &mut World,
        id: FileId,
        address: Address,
    ) -> Result<(), Errno> {
        let (protocol, (remote, node)) = (self[id].protocol, self.destination(world, id, address)?);
        let (local, receiver) =
            (self.source(world, id, &remote), self.bound_to(node, protocol, &remote));
        if !protocol.is_internet() && receiver.is_none() {
            return Err(Errno::ECONNREFUSED);
        }
        let socket = &mut self[id];
        (socket.state, socket.local, socket.remote) =
            (State::Connected, Some(local), Some(remote.clone()));
        match (protocol, receiver) {
            (Protocol::Tcp, _) => self.send_open(world, id, node),
            (Protocol::UnixStream, Some(listener)) => {
                let accepted = self.add_to_backlog(world, listener, remote);
                self.join(id, accepted);
            }
            _ => {}
        }
        Ok(())
    }
}
