//! The ports of TCP and UDP: who may have one, and who gets its packets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use nix::errno::Errno;
use nix::libc::{SO_REUSEADDR, SO_REUSEPORT, SOL_SOCKET};
use quorate_world::{NodeId, Stream};

use super::Network;
use super::address::{Address, Addresses};
use super::interfaces::{LOOPBACK, route, route_with_source};
use super::port_draws::{FIRST_FREE_PORT, FREE_PORTS, PortDraws, ports_from};
use super::socket::{Binding, Protocol, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::notices::Service;
use crate::kernel::world::World;
use crate::observations::Observation;

/// The sockets of a machine that can be found by an address.
#[derive(Clone, Debug, Default)]
pub(super) struct Ports {
    /// All that have a port, with connections that were accepted or are in TIME_WAIT.
    pub(super) holders: BTreeSet<(u16, FileId)>,
    /// Those that have listened, and those of UDP.
    pub(super) receivers: BTreeSet<(u16, FileId)>,
    /// All Unix sockets.
    pub(super) unix: BTreeSet<FileId>,
    /// What processes have left unserved by their ends, at any time.
    pub(super) abandoned: BTreeSet<Service>,
    /// For an own port of UDP and the container to which it has sent by a published port: the
    /// addresses that its program has used.
    pub(super) forwarded: BTreeMap<(u16, SocketAddr), Addresses>,
    last_ephemeral: u16,
    draws: PortDraws,
}

fn with_port(set: &BTreeSet<(u16, FileId)>, port: u16) -> impl Iterator<Item = FileId> {
    set.range((port, FileId(0))..=(port, FileId(u32::MAX))).map(|(_, id)| *id)
}

impl Socket {
    /// Whether it keeps another socket with the same port from its address.
    fn excludes(&self, new: &Socket) -> bool {
        let both = |name| self.is_on(SOL_SOCKET, name) && new.is_on(SOL_SOCKET, name);
        let may_share = both(SO_REUSEPORT) || both(SO_REUSEADDR) && self.state != State::Listening;
        !may_share && (self.covers(new.endpoint().ip()) || new.covers(self.endpoint().ip()))
    }
}

impl Network {
    /// The sockets of the same machine and protocol that have a port.
    fn holders(&self, id: FileId, port: u16) -> impl Iterator<Item = &Socket> {
        let others = with_port(&self.ports[self[id].node.index()].holders, port);
        let others = others.filter(move |it| *it != id).map(|it| &self[it]);
        others.filter(move |it| it.protocol == self[id].protocol)
    }

    pub(super) fn check_port(&self, id: FileId) -> Result<(), Errno> {
        let mut others = self.holders(id, self[id].endpoint().port());
        if others.any(|it| it.excludes(&self[id])) { Err(Errno::EADDRINUSE) } else { Ok(()) }
    }

    /// Whether another connection has both addresses that this one would get.
    pub(super) fn is_duplicate(&self, id: FileId, local: SocketAddr, remote: SocketAddr) -> bool {
        let is_same =
            |it: &Socket| it.endpoint() == local && it.remote == Some(Address::Internet(remote));
        self.holders(id, local.port()).any(|it| it.state != State::Unconnected && is_same(it))
    }

    fn free_port(&mut self, world: &mut World, id: FileId) -> Result<u16, Errno> {
        world.observations.note(Observation::FreePort);
        self.drawn_port(world, id).map_or_else(|| self.next_port(id), Ok)
    }

    /// `None` if the plan draws no ports, or if all of the preferred parity are taken.
    fn drawn_port(&mut self, world: &World, id: FileId) -> Option<u16> {
        let setting = world.config.conditions.free_ports?;
        let node = self[id].node.index();
        let mut released = self.ports[node].draws.unused.clone();
        released.retain(|port| self.is_free(id, *port));
        let first = self.ports[node].draws.next(setting, &self.sockets[id], &released);
        ports_from(first).find(|port| self.is_free(id, *port))
    }

    fn is_free(&self, id: FileId, port: u16) -> bool {
        self.holders(id, port).next().is_none()
    }

    /// A connection in TIME_WAIT is passed over only as long as there are other ports.
    fn next_port(&mut self, id: FileId) -> Result<u16, Errno> {
        for attempt in 0..2 * FREE_PORTS {
            let last = &mut self.ports[self.sockets[id].node.index()].last_ephemeral;
            *last = (*last + 1) % FREE_PORTS;
            let port = FIRST_FREE_PORT + *last;
            let takes_old = attempt >= FREE_PORTS || self[id].state == State::Connecting;
            if self.holders(id, port).all(|it| takes_old && !it.is_open) {
                return Ok(port);
            }
        }
        Err(Errno::EADDRINUSE)
    }

    pub(super) fn bind_port(
        &mut self,
        world: &mut World,
        id: FileId,
        address: SocketAddr,
    ) -> Result<(), Errno> {
        let (socket, ip) = (&self[id], address.ip());
        let is_connected = socket.protocol == Protocol::Tcp && socket.state != State::Unconnected;
        if route(world, socket.node, ip) != Some(socket.node) {
            return Err(Errno::EADDRNOTAVAIL);
        } else if socket.is_bound() || is_connected || ip.is_ipv4() && socket.is_ipv6_only() {
            return Err(Errno::EINVAL);
        }
        self.release_port(id);
        let old = self[id].local.replace(Address::Internet(address));
        let keeps_port = address.port() != 0;
        let port = if keeps_port {
            self.ports[self.sockets[id].node.index()].draws.unused.clear();
            self.check_port(id).map(|()| address.port())
        } else {
            self.free_port(world, id)
        };
        let port = port.inspect_err(|_| self[id].local = old)?;
        self.hold_port(id, port);
        self[id].binding = Binding { is_listed: true, keeps_port, keeps_ip: !ip.is_unspecified() };
        Ok(())
    }

    /// Gives a socket an ephemeral port, unless it has a port.
    pub(super) fn ensure_port(&mut self, world: &mut World, id: FileId) -> Result<(), Errno> {
        if !self[id].is_bound() {
            self.release_port(id);
            let port = self.free_port(world, id)?;
            self.hold_port(id, port);
        }
        Ok(())
    }

    pub(super) fn hold_port(&mut self, id: FileId, port: u16) {
        let socket = &mut self.sockets[id];
        socket.local = Some(Address::Internet((socket.endpoint().ip(), port).into()));
        socket.binding.is_listed = true;
        let ports = &mut self.ports[socket.node.index()];
        ports.holders.insert((port, id));
        ports.receivers.extend((socket.protocol == Protocol::Udp).then_some((port, id)));
    }

    pub(super) fn release_port(&mut self, id: FileId) {
        let socket = &mut self.sockets[id];
        let (ports, key) = (&mut self.ports[socket.node.index()], (socket.endpoint().port(), id));
        ports.holders.remove(&key);
        ports.receivers.remove(&key);
        socket.binding.is_listed = false;
    }

    /// Takes those parts of its address from a socket that only its connection has given it.
    pub(super) fn forget_source(&mut self, id: FileId) {
        let (Binding { keeps_port, keeps_ip, .. }, mut own) =
            (self[id].binding, self[id].endpoint());
        if !keeps_port {
            self.release_port(id);
        }
        if let Some(any) = self[id].family.unspecified().internet().filter(|_| !keeps_ip) {
            own.set_ip(any.ip());
        }
        // A socket of TCP goes on showing the port that it has had.
        if !keeps_port && self[id].protocol == Protocol::Udp {
            own.set_port(0);
        }
        self[id].local = Some(Address::Internet(own));
    }

    /// The socket of a machine that gets a datagram or a new connection. The closest match wins,
    /// and those with `SO_REUSEPORT` share by the sender's address.
    pub(super) fn receiver(
        &self,
        world: &World,
        (node, protocol): (NodeId, Protocol),
        from: SocketAddr,
        to: SocketAddr,
    ) -> Option<FileId> {
        let score = |id: FileId| {
            let (socket, own) = (&self[id], self[id].endpoint().ip());
            let takes_it = match protocol {
                Protocol::Tcp => socket.state == State::Listening,
                _ => socket.remote.as_ref().is_none_or(|it| it.internet() == Some(from)),
            };
            let score = (!own.is_unspecified(), socket.state == State::Connected, own.is_ipv4());
            (socket.protocol == protocol && takes_it && socket.covers(to.ip())).then_some(score)
        };
        let mut best = Vec::from_iter(with_port(&self.ports[node.index()].receivers, to.port()));
        let highest = best.iter().filter_map(|id| score(*id)).max()?;
        best.retain(|id| score(*id) == Some(highest));
        if best.len() == 1 || !self[best[0]].is_on(SOL_SOCKET, SO_REUSEPORT) {
            return best.pop();
        }
        let sender = route(world, node, from.ip()).unwrap_or(node).0;
        let mut hash = Stream::new(world.config.seed, "port", sender.into(), from.port().into());
        Some(best[hash.below(best.len() as u64) as usize])
    }

    /// Like [`Network::path`], and notes an address that is out of reach.
    pub(super) fn require_path(
        &mut self,
        world: &mut World,
        id: FileId,
        to: SocketAddr,
    ) -> Result<(SocketAddr, SocketAddr, NodeId), Errno> {
        world.observations.note_side_effect(self[id].node, world.now);
        let path = self.path(world, id, to);
        if path.is_err() && route(world, self[id].node, to.ip()).is_none() {
            self.unknown_hosts.push_back(to.to_string());
        }
        path
    }

    /// The source and the destination of a socket's packets to an address, and the machine there.
    pub(super) fn path(
        &self,
        world: &World,
        id: FileId,
        mut to: SocketAddr,
    ) -> Result<(SocketAddr, SocketAddr, NodeId), Errno> {
        let (socket, mut from) = (&self[id], self[id].endpoint());
        if to.ip().is_unspecified() {
            let has_own = from.is_ipv4() && !from.ip().is_unspecified();
            to.set_ip(LOOPBACK.address_like(to.ip()).filter(|_| !has_own).unwrap_or(from.ip()));
        }
        let (node, source) =
            route_with_source(world, socket.node, to.ip()).ok_or(Errno::ENETUNREACH)?;
        if from.ip().is_unspecified() && socket.covers(to.ip()) {
            from.set_ip(source);
        }
        if from.is_ipv4() != to.is_ipv4() {
            return Err(if from.is_ipv4() { Errno::EAFNOSUPPORT } else { Errno::ENETUNREACH });
        } else if from.ip().is_loopback() && node != socket.node {
            return Err(Errno::EINVAL);
        }
        Ok((from, to, node))
    }
}
