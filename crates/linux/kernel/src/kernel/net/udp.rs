//! UDP. Between machines its datagrams are lost, repeated and reordered.

use std::net::SocketAddr;

use nix::errno::Errno;
use nix::libc;
use quorate_world::{Count, NodeId};

use super::Network;
use super::address::Address;
use super::capturing::step_of_packet;
use super::interfaces::{ethernets, route};
use super::links::{describe, gets_through, note_arrival};
use super::name_server::is_name_server;
use super::queue::{IpHeader, MESSAGE_OVERHEAD_BYTES, Message};
use super::socket::{Protocol, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::{KernelEvent, NetworkEvent, World};
use crate::request_points::{CallEventKind, Route};

const MAX_IPV4_BYTES: usize = 65_507;
const MAX_IPV6_BYTES: usize = 65_527;

#[derive(Clone, Debug)]
pub(super) struct Datagram {
    from: (NodeId, SocketAddr),
    to: (NodeId, SocketAddr),
    number: u64,
    message: Message,
}

impl Network {
    pub(super) fn connect_udp(
        &mut self,
        world: &mut World,
        id: FileId,
        address: Result<Option<Address>, Errno>,
    ) -> Result<(), Errno> {
        if address == Ok(None) {
            (self[id].state, self[id].remote) = (State::Unconnected, None);
            self.forget_source(id);
            return Ok(());
        }
        self.ensure_port(world, id)?;
        let to = address?.and_then(|it| it.internet()).ok_or(Errno::EAFNOSUPPORT)?;
        let (from, to, _) = match self.source_for_outside(world, id, to) {
            Some(from) => (from, to, self[id].node),
            // Resolvers ask in this way whether IPv6 leads anywhere.
            None if to.is_ipv6() => self.path(world, id, to)?,
            None => self.require_path(world, id, to)?,
        };
        let socket = &mut self[id];
        (socket.state, socket.local, socket.remote) =
            (State::Connected, Some(Address::Internet(from)), Some(Address::Internet(to)));
        Ok(())
    }

    /// The source of packets that would take the default route. Programs learn their own address by
    /// connecting to a public one, so only sending there fails.
    fn source_for_outside(&self, world: &World, id: FileId, to: SocketAddr) -> Option<SocketAddr> {
        let socket = &self[id];
        let interface = ethernets(world, socket.node).find(|it| it.gateway().is_some())?;
        let source = interface.address_like(to.ip()).filter(|it| socket.covers(*it))?;
        let is_outside = route(world, socket.node, to.ip()).is_none();
        is_outside.then(|| (source, socket.endpoint().port()).into())
    }

    pub(super) fn send_udp(
        &mut self,
        world: &mut World,
        id: FileId,
        to: Result<Option<Address>, Errno>,
        mut message: Message,
    ) -> Result<(), Errno> {
        self.ensure_port(world, id)?;
        let to = match to?.and_then(|it| it.internet()) {
            Some(to) if to.port() == 0 => return Err(Errno::EINVAL),
            to => to.or(self[id].remote().and_then(Address::internet)),
        };
        let to = to.ok_or(Errno::EDESTADDRREQ)?;
        let (mut from, to, node) = self.path_of_datagram(world, id, to)?;
        let (socket, wanted) = (&mut self.sockets[id], message.envelope.ip);
        if let Some(ip) = wanted.local.filter(|ip| !ip.is_unspecified()) {
            if route(world, socket.node, ip) != Some(socket.node) || ip.is_ipv4() != to.is_ipv4() {
                return Err(Errno::EINVAL);
            }
            from.set_ip(ip);
        }
        if message.bytes.len() > if to.is_ipv4() { MAX_IPV4_BYTES } else { MAX_IPV6_BYTES } {
            return Err(Errno::EMSGSIZE);
        }
        socket.take_error()?;
        if socket.is_write_shut {
            return Err(Errno::EPIPE);
        } else if is_name_server(world, socket.node, to) {
            self.answer_datagram(world, id, from, &message.bytes);
            return Ok(());
        }
        let (hop_limit, traffic_class) = socket.ip_fields(to.is_ipv4());
        message.envelope.from = Some(Address::Internet(from));
        message.envelope.ip = IpHeader {
            local: Some(to.ip()),
            hop_limit: wanted.hop_limit.or(Some(hop_limit)),
            traffic_class: wanted.traffic_class.or(Some(traffic_class)),
        };
        let text = || format!("UDP to port {}, {}", to.port(), describe(&message.bytes));
        let number = self.links.note_sent(world, (socket.node, node), text);
        let machines = Route { caller: socket.node, callee: node };
        world.requests.note(world.now, machines, CallEventKind::OpaqueRequest);
        let outcome = self.links.outcome(world, socket.node, node);
        let datagram = Datagram { from: (socket.node, from), to: (node, to), number, message };
        let step = step_of_packet(world, socket.node, node);
        if let Some(capture) = &mut world.trace.capture {
            let sender = capture.datagram_sender(datagram.from, datagram.to);
            capture.send(sender, number, &datagram.message.bytes, step);
        }
        world.faults.count(Count::MessageDuplicated, outcome.duplicate.is_some().into());
        world.faults.count(Count::MessageReplayed, outcome.replay.is_some().into());
        for delay in [outcome.arrives, outcome.duplicate, outcome.replay].into_iter().flatten() {
            self.last_datagram += 1;
            self.datagrams.insert(self.last_datagram, datagram.clone());
            let event = NetworkEvent::Datagram(self.last_datagram);
            world.events.push(world.now + delay, KernelEvent::Network(event));
        }
        Ok(())
    }

    /// A socket whose buffer is full drops it.
    pub(super) fn enqueue_datagram(&mut self, id: FileId, message: Message) {
        let queue = &self[id].queue;
        if queue.bytes + queue.messages.len() * MESSAGE_OVERHEAD_BYTES < self[id].receive_buffer() {
            self[id].queue.push(message);
            self.notify(id, libc::EPOLLIN);
        }
    }

    pub(super) fn deliver_datagram(&mut self, world: &mut World, event: u64) {
        let Datagram { from: (from, source), to: (to, destination), number, mut message } =
            self.datagrams.remove(&event).expect("each datagram has one event");
        let has_arrived = gets_through(world, from, to);
        note_arrival(world, (from, to), number, has_arrived);
        if !has_arrived {
            return;
        }
        let (seen_source, seen_destination) = self.as_seen_on(to, (source, destination));
        message.envelope.from = Some(Address::Internet(seen_source));
        message.envelope.ip.local = Some(seen_destination.ip());
        let (refuser, refused) = self.as_seen_on(from, (destination, source));
        let receiver = self.receiver(world, (to, Protocol::Udp), seen_source, seen_destination);
        if receiver.is_none() {
            self.note_unserved(world, to, &Address::Internet(destination));
        }
        if let Some(id) = receiver.filter(|_| !world.refuses(from, to)) {
            let step = step_of_packet(world, to, from);
            if let Some(capture) = &mut world.trace.capture {
                let sender = capture.datagram_sender((from, source), (to, destination));
                capture.arrive(sender, number, step);
            }
            self.enqueue_datagram(id, message);
        } else if let Some(sender) = self.receiver(world, (from, Protocol::Udp), refuser, refused)
            && self[sender].state == State::Connected
            && gets_through(world, to, from)
        {
            self[sender].error = Some(Errno::ECONNREFUSED);
            self.notify(sender, libc::EPOLLERR);
        }
    }
}
