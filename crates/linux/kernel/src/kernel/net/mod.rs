//! Pipes, Unix sockets, TCP and UDP over IPv4 and IPv6, netlink, and a name server. No packet
//! leaves the simulation.

mod address;
mod capturing;
mod channels;
mod closing;
mod connect;
mod interfaces;
mod links;
mod name_server;
mod names;
mod netlink;
mod option_table;
mod options;
mod outside_messages;
mod pipe;
mod port_draws;
mod ports;
mod proc_tables;
mod published_ports;
mod queue;
mod readiness;
mod request_faults;
mod services;
mod socket;
mod tcp;
mod tcp_end;
mod transfer;
mod udp;
mod unix;

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Index, IndexMut};

use quorate_world::NodeId;

pub(crate) use self::address::{Address, Family};
pub(crate) use self::interfaces::{Interface, interfaces, route};
use self::links::Links;
pub(crate) use self::names::{addresses_of, name_files, reason_for_absence};
pub(crate) use self::pipe::PIPE_BYTES;
use self::pipe::{Pipe, PipeId};
use self::ports::Ports;
pub(crate) use self::proc_tables::PROC_TABLES;
pub(crate) use self::queue::{Envelope, IpHeader, PassedFile, Ucred};
pub(crate) use self::socket::{Protocol, Socket, State};
use self::udp::Datagram;
use super::epoll::Events;
use super::ids::{FileId, IdMap};
use super::world::{NetworkEvent, World};

/// The sockets of all machines, and what is under way between them.
#[derive(Clone, Debug)]
pub struct Network {
    /// A socket of TCP that nobody has open stays until it has sent all its data, and in TIME_WAIT.
    sockets: IdMap<FileId, Socket>,
    pipes: IdMap<PipeId, Pipe>,
    /// By machine.
    ports: Vec<Ports>,
    /// They reach each other's Unix sockets through the volumes that they share.
    containers: Vec<NodeId>,
    links: Links,
    /// The datagrams that are under way, by the numbers of their events.
    datagrams: BTreeMap<u64, Datagram>,
    last_datagram: u64,
    /// The events that may have become ready, and of which the waiters do not know yet.
    notifications: VecDeque<(FileId, Events)>,
    /// The references to open files that messages have held until they were read or dropped.
    released: VecDeque<FileId>,
    /// The names and addresses that the current call has asked for in vain.
    unknown_hosts: VecDeque<String>,
}

impl Network {
    pub(super) fn new(machines: usize, containers: Vec<NodeId>) -> Network {
        Network {
            sockets: IdMap::default(),
            pipes: IdMap::default(),
            ports: vec![Ports::default(); machines],
            containers,
            links: Links::default(),
            datagrams: BTreeMap::new(),
            last_datagram: 0,
            notifications: VecDeque::new(),
            released: VecDeque::new(),
            unknown_hosts: VecDeque::new(),
        }
    }

    pub(crate) fn add_socket(
        &mut self,
        world: &mut World,
        node: NodeId,
        family: Family,
        protocol: Protocol,
    ) -> FileId {
        let id = FileId(world.new_id());
        let mut socket = Socket::new(node, family, protocol);
        socket.apply_sysctls(&world.config.machines[node.index()]);
        self.sockets.insert(id, socket);
        if protocol.is_unix() {
            self.ports[node.index()].unix.insert(id);
        }
        id
    }

    pub(super) fn handle(&mut self, world: &mut World, event: NetworkEvent) {
        match event {
            NetworkEvent::Segment(socket, attempt) => self.transmit(world, socket, attempt),
            NetworkEvent::Reset { from, to, connection } => {
                self.receive_reset(world, from, to, connection);
            }
            NetworkEvent::KeepAlive(socket) => self.keep_alive(world, socket),
            NetworkEvent::TimeWaitOver(socket) => self.remove(socket),
            NetworkEvent::Datagram(number) => self.deliver_datagram(world, number),
        }
    }

    /// Forgets a machine's sockets, all of which are closed. The packets that have left it go on.
    pub(super) fn lose_power(&mut self, world: &mut World, node: NodeId) {
        self.forget_sockets(world, |socket| socket.node == node);
    }

    /// A container starts without the connections that it has closed before: none is in TIME_WAIT,
    /// and none sends again what was lost.
    pub(super) fn renew_namespace(&mut self, world: &mut World, node: NodeId) {
        self.forget_sockets(world, |socket| socket.node == node && !socket.is_open);
    }

    fn forget_sockets(&mut self, world: &mut World, is_meant: impl Fn(&Socket) -> bool) {
        for id in self.sockets.ids(is_meant) {
            self.release_port(id);
            if !self[id].stop_retransmission() {
                self.remove(id);
            }
        }
        self.repeat_unanswered_opens(world);
    }

    pub(super) fn next_notification(&mut self) -> Option<(FileId, Events)> {
        self.notifications.pop_front()
    }

    pub(super) fn next_released(&mut self) -> Option<FileId> {
        self.released.pop_front()
    }

    pub(super) fn next_unknown_host(&mut self) -> Option<String> {
        self.unknown_hosts.pop_front()
    }

    fn notify(&mut self, id: FileId, events: Events) {
        self.notifications.push_back((id, events));
    }

    /// The socket to which one is connected, if that still exists. A socket of TCP may have gone on
    /// to another connection.
    fn peer(&self, id: FileId) -> Option<FileId> {
        let is_current = |it: &Socket| it.protocol != Protocol::Tcp || it.peer == Some(id);
        self[id].peer.filter(|peer| self.sockets.get(peer).is_some_and(is_current))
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
