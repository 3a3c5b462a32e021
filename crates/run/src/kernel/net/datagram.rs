//! UDP and Unix datagrams. Between machines they are lost, repeated and reordered.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::{Count, NodeId};

use super::Network;
use super::address::Address;
use super::links::{describe, gets_through, note_arrival};
use super::socket::{Protocol, Socket};
use crate::kernel::ids::FileId;
use crate::kernel::world::{Event, NetworkEvent, World};

const MAX_UDP_BYTES: usize = 65_507;
/// A socket drops new datagrams while this many datagrams wait in it.
const MAX_QUEUED_DATAGRAMS: usize = 256;

#[derive(Clone, Debug)]
pub(super) struct Datagram {
    sender: FileId,
    from: (NodeId, Address),
    to: (NodeId, Address),
    number: u64,
    bytes: Vec<u8>,
}

impl Network {
    /// Sends to an address, or else to the other socket of a pair. A path is absolute.
    pub(crate) fn send_datagram(
        &mut self,
        world: &mut World,
        id: FileId,
        to: Option<Address>,
        bytes: Vec<u8>,
    ) -> Result<(), Errno> {
        let Socket { node: from, protocol, .. } = self[id];
        let Some(to) = to else {
            self[id].peer.ok_or(Errno::EDESTADDRREQ)?;
            self.add_datagram(self.peer(id).ok_or(Errno::ECONNREFUSED)?, self[id].name(), bytes);
            return Ok(());
        };
        let (to, node) = self.destination(world, id, to)?;
        if protocol == Protocol::UnixDatagram {
            let receiver = self.bound_to(node, protocol, &to).ok_or(Errno::ECONNREFUSED)?;
            self.add_datagram(receiver, self[id].name(), bytes);
            return Ok(());
        } else if bytes.len() > MAX_UDP_BYTES {
            return Err(Errno::EMSGSIZE);
        }
        let port = to.internet().map_or(0, |to| to.port());
        let text = || format!("UDP to port {port}, {}", describe(&bytes));
        let number = self.links.note_sent(world, (from, node), text);
        let source = self.source(world, id, &to);
        let datagram = Datagram { sender: id, from: (from, source), to: (node, to), number, bytes };
        let outcome = self.links.outcome(world, from, node);
        world.faults.count(Count::MessageDuplicated, outcome.duplicate.is_some().into());
        world.faults.count(Count::MessageReplayed, outcome.replay.is_some().into());
        for delay in [outcome.arrives, outcome.duplicate, outcome.replay].into_iter().flatten() {
            self.last_datagram += 1;
            self.datagrams.insert(self.last_datagram, datagram.clone());
            let event = NetworkEvent::Datagram(self.last_datagram);
            world.events.push(world.now + delay, Event::Network(event));
        }
        Ok(())
    }

    /// The address to which a socket sends if a call names none. A socket of a pair needs none.
    pub(crate) fn default_destination(&self, id: FileId) -> Option<Address> {
        self[id].remote.clone().filter(|_| self[id].peer.is_none())
    }

    pub(super) fn deliver_datagram(&mut self, world: &mut World, event: u64) {
        let Datagram { sender, from: (from, source), to: (to, address), number, bytes } =
            self.datagrams.remove(&event).expect("each datagram has one event");
        let has_arrived = gets_through(world, from, to);
        note_arrival(world, (from, to), number, has_arrived);
        let is_connected = self.sockets.get(&sender).is_some_and(|socket| socket.remote.is_some());
        match self.bound_to(to, Protocol::Udp, &address) {
            _ if !has_arrived => {}
            Some(id) if self[id].remote.as_ref().is_some_and(|remote| *remote != source) => {}
            Some(id) if self[id].datagrams.len() >= MAX_QUEUED_DATAGRAMS => {}
            Some(id) => self.add_datagram(id, source, bytes),
            None if is_connected && gets_through(world, to, from) => {
                self[sender].error = Some(Errno::ECONNREFUSED);
                self.notify(sender, libc::EPOLLERR);
            }
            None => {}
        }
    }

    fn add_datagram(&mut self, id: FileId, from: Address, bytes: Vec<u8>) {
        self[id].datagrams.push_back((from, bytes));
        self.notify(id, libc::EPOLLIN);
    }
}
