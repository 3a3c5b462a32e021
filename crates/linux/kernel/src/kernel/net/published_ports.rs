//! The ports that containers publish on their host.
//!
//! Each machine that is on no network of containers stands for the host. Its packets to such a port go
//! straight to the container, as with Docker's address translation. So they meet the faults of that
//! link, and are decoded like any others.

use std::net::{IpAddr, SocketAddr};

use nix::errno::Errno;
use quorate_world::NodeId;

use super::Network;
use super::address::Addresses;
use super::interfaces::route_with_source;
use super::socket::Protocol;
use crate::container::PublishedPort;
use crate::kernel::ids::FileId;
use crate::kernel::world::{NameStatus, World};

/// The way to a published port.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forwarding {
    /// As the caller sees them.
    pub(super) outer: Addresses,
    pub(super) node: NodeId,
    /// The caller's address, as the container sees it.
    pub(super) source: IpAddr,
    pub(super) target: SocketAddr,
}

impl PublishedPort {
    /// `is_own` says whether the caller's machine has the address.
    fn covers(&self, ip: IpAddr, is_own: bool) -> bool {
        match self.address {
            None => is_own,
            Some(any) if any.is_unspecified() => is_own && any.is_ipv4() == ip.is_ipv4(),
            Some(address) => address == ip,
        }
    }
}

impl Network {
    /// `None` unless a container publishes the address. A server on the caller's own machine keeps
    /// its port.
    pub(super) fn forwarding(
        &self,
        world: &World,
        id: FileId,
        to: SocketAddr,
    ) -> Option<Forwarding> {
        let socket = &self[id];
        if !world.config.machines[socket.node.index()].attachments().is_empty() {
            return None;
        }
        let (from, to) = match self.path(world, id, to) {
            Ok((from, to, node)) if node == socket.node => (Some(from), to),
            // The host may have addresses that no machine of the run has.
            Err(_) if !to.ip().is_loopback() => (None, to),
            _ => return None,
        };
        let target = published_target(world, socket.protocol, to, from.is_some())?;
        if from.is_some_and(|it| {
            self.receiver(world, (socket.node, socket.protocol), it, to).is_some()
        }) {
            return None;
        }
        let (node, source) = route_with_source(world, socket.node, target.ip())?;
        let from = from.unwrap_or((source, socket.endpoint().port()).into());
        Some(Forwarding { outer: (from, to), node, source, target })
    }

    pub(in crate::kernel) fn is_published(
        &self,
        world: &World,
        id: FileId,
        to: SocketAddr,
    ) -> bool {
        self.forwarding(world, id, to).is_some()
    }

    /// Like [`Network::require_path`] for a datagram. It remembers how to translate the answer.
    pub(super) fn path_of_datagram(
        &mut self,
        world: &mut World,
        id: FileId,
        to: SocketAddr,
    ) -> Result<(SocketAddr, SocketAddr, NodeId), Errno> {
        let forwarding = self.forwarding(world, id, to);
        let port = self[id].endpoint().port();
        let forwarded = &mut self.ports[self.sockets[id].node.index()].forwarded;
        let Some(Forwarding { outer, node, source, target }) = forwarding else {
            forwarded.remove(&(port, to));
            return self.require_path(world, id, to);
        };
        forwarded.insert((port, target), outer);
        Ok(((source, port).into(), target, node))
    }

    /// The addresses of a datagram that arrives at a machine, as its programs see them.
    pub(super) fn as_seen_on(&self, node: NodeId, (source, destination): Addresses) -> Addresses {
        let outer = self.ports[node.index()].forwarded.get(&(destination.port(), source));
        outer.map_or((source, destination), |&(own, published)| (published, own))
    }
}

/// An upgrade may hand a port from one service to another, so the one that runs comes first.
fn published_target(
    world: &World,
    protocol: Protocol,
    to: SocketAddr,
    is_own: bool,
) -> Option<SocketAddr> {
    let is_meant = |it: &&PublishedPort| {
        it.port == to.port()
            && it.is_udp == (protocol == Protocol::Udp)
            && it.covers(to.ip(), is_own)
    };
    let machines = world.config.machines.iter().enumerate();
    let targets = machines.filter_map(|(index, machine)| {
        let published = machine.container.as_ref()?.published.iter().find(is_meant)?;
        let is_down = world.machines[index].name_status != NameStatus::Registered;
        Some((is_down, SocketAddr::from((machine.address, published.target))))
    });
    targets.min_by_key(|(is_down, _)| *is_down).map(|(_, target)| target)
}
