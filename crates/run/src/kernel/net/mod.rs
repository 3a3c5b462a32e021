//! Pipes, Unix sockets, TCP and UDP over IPv4. No packet leaves the simulation.

mod address;
mod connect;
mod datagram;
mod links;
mod options;
mod socket;
mod stream;
mod tcp;

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Index, IndexMut};

use quorate_engine::NodeId;

pub(crate) use self::address::Address;
use self::datagram::Datagram;
use self::links::Links;
pub(crate) use self::socket::{PIPE_BYTES, Protocol, Socket, State};
use super::epoll::Events;
use super::ids::{FileId, IdMap};
use super::world::{NetworkEvent, World};

/// The sockets of all machines, and what is under way between them.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    /// A socket that nobody has open stays until it has sent all its data.
    sockets: IdMap<FileId, Socket>,
    /// By machine.
    ports: Vec<Ports>,
    links: Links,
    /// The datagrams that are under way, by the numbers of their events.
    datagrams: BTreeMap<u64, Datagram>,
    last_datagram: u64,
    /// The events that may have become ready, and of which the waiters do not know yet.
    notifications: VecDeque<(FileId, Events)>,
}

#[derive(Clone, Debug, Default)]
struct Ports {
    /// The sockets that have an address.
    bound: Vec<FileId>,
    last_ephemeral: u16,
}

impl Network {
    pub(super) fn new(machines: usize) -> Network {
        Network {
            sockets: IdMap::default(),
            ports: vec![Ports::default(); machines],
            links: Links::default(),
            datagrams: BTreeMap::new(),
            last_datagram: 0,
            notifications: VecDeque::new(),
        }
    }

    pub(crate) fn add_socket(
        &mut self,
        world: &mut World,
        node: NodeId,
        protocol: Protocol,
    ) -> FileId {
        let id = FileId(world.new_id());
        self.sockets.insert(id, Socket::new(node, protocol));
        id
    }

    pub(super) fn handle(&mut self, world: &mut World, event: NetworkEvent) {
        match event {
            NetworkEvent::Segment(socket, attempt) => self.transmit(world, socket, attempt),
            NetworkEvent::Reset { from, to } => self.receive_reset(world, from, to),
            NetworkEvent::KeepAlive(socket) => self.keep_alive(world, socket),
            NetworkEvent::Datagram(number) => self.deliver_datagram(world, number),
        }
    }

    /// Forgets a machine's sockets, all of which are closed. The packets that have left it go on.
    pub(super) fn lose_power(&mut self, node: NodeId) {
        self.sockets.retain(|_, socket| socket.node != node || socket.stop_retransmission());
    }

    pub(super) fn next_notification(&mut self) -> Option<(FileId, Events)> {
        self.notifications.pop_front()
    }

    fn notify(&mut self, id: FileId, events: Events) {
        self.notifications.push_back((id, events));
    }

    /// The other end of a socket's connection, if that still exists.
    fn peer(&self, id: FileId) -> Option<FileId> {
        self[id].peer.filter(|peer| self.sockets.contains_key(peer))
    }
}

impl Index<FileId> for Network {
    type Output = Socket;

    fn index(&self, id: FileId) -> &Socket {
        &self.sockets[id]
    }
}

impl IndexMut<FileId> for Network {
    fn index_mut(&mut self, id: FileId) -> &mut Socket {
        &mut self.sockets[id]
    }
}

#[cfg(test)]
mod tests;
