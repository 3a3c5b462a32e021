//! Connections of TCP that the simulation itself has on a machine, without any program there.
//!
//! To the network they are like all others. Nothing here waits: a [`Notice::ConnectionReady`] says
//! when to try again.
//!
//! [`Notice::ConnectionReady`]: super::Notice::ConnectionReady

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::errno::Errno;
use quorate_world::NodeId;

use super::net::{Address, Envelope, Family, Protocol, addresses_of, reason_for_absence, route};
use super::{Connection, Kernel};

impl Kernel {
    /// The addresses that a host name has for a machine now. `None` if it never has any.
    pub fn look_up(&self, asker: NodeId, host: &str) -> Option<Vec<IpAddr>> {
        let host = host.to_ascii_lowercase();
        if let Ok(address) = host.parse() {
            return Some(vec![address]);
        }
        // RFC 6761 gives these to the loopback interface, and so do curl and browsers.
        if host == "localhost" || host.ends_with(".localhost") {
            return Some(vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]);
        }
        let addresses = addresses_of(&self.world, asker, &host);
        let is_known =
            !addresses.is_empty() || reason_for_absence(&self.world, asker, &host).is_some();
        is_known.then(|| addresses.into_iter().map(IpAddr::from).collect())
    }

    /// Begins to connect.
    pub fn open_connection(&mut self, node: NodeId, to: SocketAddr) -> Result<Connection, Errno> {
        let family = if to.is_ipv4() { Family::Ipv4 } else { Family::Ipv6 };
        let id = self.network.add_socket(&mut self.world, node, family, Protocol::Tcp);
        self.own_connections.insert(id);
        let result = self.with_network(|net, world| {
            // `connect` would blame the program that has run last for an unknown address.
            if route(world, node, to.ip()).is_none() && !net.is_published(world, id, to) {
                return Err(Errno::ENETUNREACH);
            }
            net.connect(world, id, Ok(Some(Address::Internet(to))), [0; 3])
        });
        match result {
            Ok(()) | Err(Errno::EINPROGRESS) => Ok(Connection(id)),
            Err(errno) => {
                self.close_connection(Connection(id));
                Err(errno)
            }
        }
    }

    /// Returns how many of the bytes it has sent, which is none until the connection is there.
    pub fn write_connection(
        &mut self,
        Connection(id): Connection,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        self.with_network(|net, world| {
            let len = net.space_to_send(id, bytes.len(), true)?;
            if len > 0 {
                world.hash.mix(len as u64);
                net.send(world, id, &bytes[..len], Envelope::default());
            }
            Ok(len)
        })
    }

    /// Appends all that has arrived. Returns whether the other end has closed the connection.
    pub fn read_connection(
        &mut self,
        Connection(id): Connection,
        received: &mut Vec<u8>,
    ) -> Result<bool, Errno> {
        self.with_network(|net, world| {
            while let Some(incoming) = net.peek(id, 1 << 20).filter(|it| !it.bytes.is_empty()) {
                world.hash.mix(incoming.bytes.len() as u64);
                net.consume(world, id, incoming.bytes.len());
                received.extend(incoming.bytes);
            }
            net.has_ended(id, true)
        })
    }

    pub fn close_connection(&mut self, Connection(id): Connection) {
        self.own_connections.remove(&id);
        self.with_network(|net, world| net.close(world, id));
    }
}
