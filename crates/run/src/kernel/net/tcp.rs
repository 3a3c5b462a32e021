//! TCP, as far as programs can observe it.
//!
//! Each end of a connection has a queue of segments, which arrive in order. One that is lost or
//! blocked holds up the others, and is tried again after a time that doubles. A machine that does
//! not know the connection answers with a reset. One without power does not answer, so the other
//! end notices only when it sends.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::{Nanos, NodeId, WorldTime};

use super::Network;
use super::address::Address;
use super::links::{describe, gets_through, note_arrival};
use super::socket::{ALL_EVENTS, BUFFER_BYTES, Flow, Payload, Protocol, Segment, Socket, State};
use crate::kernel::ids::FileId;
use crate::kernel::world::{Event, NetworkEvent, World};

const MAX_SEGMENT_BYTES: usize = 64 << 10;
/// How many of a million writes arrive in two parts, as a program must expect.
const SPLIT_PPM: u32 = 20_000;
/// Linux's defaults.
const FIRST_RETRY: Nanos = Nanos::from_millis(200);
const FIRST_RETRY_OF_OPEN: Nanos = Nanos::from_secs(1);
const MAX_RETRY: Nanos = Nanos::from_secs(120);
const OPEN_TIMEOUT: Nanos = Nanos::from_secs(127);
const DATA_TIMEOUT: Nanos = Nanos::from_secs(925);
/// How many segments arrive while no acknowledgement gets back.
const MAX_UNACKNOWLEDGED: u32 = 10;

impl Socket {
    fn describe(&self, payload: &Payload) -> String {
        let port = |address: &Option<Address>| {
            address.as_ref().and_then(Address::internet).map_or(0, |it| it.port())
        };
        let what = match payload {
            Payload::Open => "opens a connection".to_owned(),
            Payload::Accept => "accepts the connection".to_owned(),
            Payload::Data(bytes) => describe(bytes),
            Payload::Close => "closes the connection".to_owned(),
            Payload::Probe => "keeps the connection alive".to_owned(),
        };
        format!("port {} to {}, {what}", port(&self.local), port(&self.remote))
    }

    /// Keeps only the segments that arrive without being sent again. Returns whether there are any.
    pub(super) fn stop_retransmission(&mut self) -> bool {
        let flow = &mut self.flow;
        let is_held_up = flow.stuck.is_some() || flow.waits_for_space || flow.to == self.node;
        let arrives = |it: &&Segment| !is_held_up && !it.is_lost && it.payload != Payload::Open;
        flow.segments.truncate(flow.segments.iter().take_while(arrives).count());
        (flow.is_abandoned, flow.keeps_alive) = (true, false);
        (self.state, self.is_open) = (State::Broken, false);
        !flow.segments.is_empty()
    }

    /// How long the socket retransmits a segment before it gives up.
    fn retransmit_timeout(&self, payload: &Payload) -> Nanos {
        let option = |name| {
            self.number_option(libc::IPPROTO_TCP, name).filter(|value| *value > 0).map(u64::from)
        };
        let probes =
            option(libc::TCP_KEEPINTVL).unwrap_or(75) * option(libc::TCP_KEEPCNT).unwrap_or(9);
        option(libc::TCP_USER_TIMEOUT).map(Nanos::from_millis).unwrap_or(match payload {
            Payload::Open => OPEN_TIMEOUT,
            Payload::Probe => Nanos::from_secs(probes.min(1 << 20)),
            _ => DATA_TIMEOUT,
        })
    }
}

impl Network {
    pub(super) fn send_open(&mut self, world: &mut World, id: FileId, to: NodeId) {
        (self[id].state, self[id].flow.to) = (State::Connecting, to);
        self.send_segment(world, id, Payload::Open);
    }

    pub(super) fn send_close(&mut self, world: &mut World, id: FileId) {
        self.send_segment(world, id, Payload::Close);
    }

    pub(super) fn send_data(&mut self, world: &mut World, id: FileId, bytes: &[u8]) {
        let (from, to) = (self[id].node, self[id].flow.to);
        let chance = self.links.chance(world, from, to);
        let cut = if chance.chance(SPLIT_PPM) { chance.below(bytes.len() as u64 + 1) } else { 0 };
        let (first, second) = bytes.split_at(cut as usize);
        for part in first.chunks(MAX_SEGMENT_BYTES).chain(second.chunks(MAX_SEGMENT_BYTES)) {
            self[id].flow.bytes += part.len();
            self.send_segment(world, id, Payload::Data(part.to_vec()));
        }
    }

    fn send_segment(&mut self, world: &mut World, id: FileId, payload: Payload) {
        let socket = &mut self.sockets[id];
        let (from, to) = (socket.node, socket.flow.to);
        if !world.has_power(from) {
            return;
        }
        let retry = if payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let delay = self.links.outcome(world, from, to).arrives;
        let (arrives, is_lost) = (world.now + delay.unwrap_or(retry), delay.is_none());
        let number = self.links.note_sent(world, (from, to), || socket.describe(&payload));
        socket.flow.segments.push_back(Segment { payload, arrives, number, is_lost });
        if socket.flow.segments.len() == 1 {
            self.transmit_at(world, id, arrives);
        }
    }

    fn transmit_at(&mut self, world: &mut World, id: FileId, at: WorldTime) {
        let flow = &mut self[id].flow;
        flow.attempt += 1;
        world.events.push(at, Event::Network(NetworkEvent::Segment(id, flow.attempt)));
    }

    /// Delivers a connection's segments that are due.
    pub(super) fn transmit(&mut self, world: &mut World, id: FileId, attempt: u64) {
        if self.sockets.get(&id).is_none_or(|socket| socket.flow.attempt != attempt) {
            return;
        }
        let (from, to, now) = (self[id].node, self[id].flow.to, world.now);
        while let Some(&Segment { arrives, number, .. }) = self[id].flow.segments.front() {
            if arrives > now {
                return self.transmit_at(world, id, arrives);
            }
            let is_open = gets_through(world, from, to);
            let is_answered = !world.faults.active().any(|it| it.blocks(to, from));
            let (flow, peer) = (&self[id].flow, self.peer(id));
            let is_data = matches!(flow.segments[0].payload, Payload::Data(_));
            let needs_no_answer =
                is_data && peer.is_some() && flow.unacknowledged < MAX_UNACKNOWLEDGED;
            if !is_open || !(is_answered || needs_no_answer) {
                note_arrival(world, (from, to), number, false);
                return self.retry_later(world, id);
            }
            if is_data && peer.is_some_and(|peer| self[peer].bytes.len() >= BUFFER_BYTES) {
                if self[id].flow.is_abandoned {
                    return self.retry_later(world, id);
                }
                self[id].flow.waits_for_space = true;
                // The other end may vanish meanwhile.
                return self.transmit_at(world, id, now + FIRST_RETRY);
            }
            let flow = &mut self[id].flow;
            (flow.stuck, flow.unacknowledged) =
                (None, if is_answered { 0 } else { flow.unacknowledged + 1 });
            let segment = flow.segments.pop_front().expect("it has one");
            note_arrival(world, (from, to), number, true);
            self.receive_segment(world, id, segment.payload);
        }
        self.remove_if_drained(id);
    }

    fn retry_later(&mut self, world: &mut World, id: FileId) {
        let (now, socket) = (world.now, &mut self[id]);
        let payload = &socket.flow.segments[0].payload;
        let first = if *payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let doubled = |(since, last): (WorldTime, Nanos)| (since, (last * 2).min(MAX_RETRY));
        let (since, wait) = socket.flow.stuck.map_or((now, first), doubled);
        let gives_up = since + socket.retransmit_timeout(payload);
        if now >= gives_up || socket.flow.is_abandoned {
            return self.break_connection(id, Errno::ETIMEDOUT);
        }
        socket.flow.stuck = Some((since, wait));
        self.transmit_at(world, id, gives_up.min(now + wait));
    }

    /// Handles a segment of the socket `id` at the other machine.
    fn receive_segment(&mut self, world: &mut World, id: FileId, payload: Payload) {
        let (from, to) = (self[id].node, self[id].flow.to);
        let peer = self.peer(id).filter(|it| self[*it].is_open && self[*it].state != State::Broken);
        if let Payload::Data(bytes) = &payload {
            let flow = &mut self[id].flow;
            let was_full = flow.bytes >= BUFFER_BYTES;
            flow.bytes -= bytes.len();
            if was_full {
                self.notify(id, libc::EPOLLOUT);
            }
        }
        match (payload, peer) {
            (Payload::Open, _) => {
                let (local, remote) = (self[id].local.clone(), self[id].remote.clone());
                let remote = remote.unwrap_or(Address::ANY);
                let Some(listener) = self.bound_to(to, Protocol::Tcp, &remote) else {
                    return self.send_reset(world, to, id);
                };
                let accepted = self.add_to_backlog(world, listener, remote);
                let socket = &mut self[accepted];
                (socket.state, socket.remote, socket.peer, socket.flow.to) =
                    (State::Connected, local, Some(id), from);
                self[id].peer = Some(accepted);
                self.send_segment(world, accepted, Payload::Accept);
                self.start_keep_alive(world, accepted);
            }
            (Payload::Accept, Some(peer)) => {
                (self[peer].state, self[peer].flow.connect_unreported) = (State::Connected, true);
                self.notify(peer, libc::EPOLLOUT);
                self.start_keep_alive(world, peer);
            }
            (Payload::Data(bytes), Some(peer)) => {
                self[peer].bytes.extend(bytes);
                self.notify(peer, libc::EPOLLIN);
            }
            (Payload::Close, Some(peer)) => {
                self[peer].is_read_shut = true;
                self.notify(peer, ALL_EVENTS);
            }
            (Payload::Probe, Some(_)) | (Payload::Close, None) => {}
            (_, None) => self.send_reset(world, to, id),
        }
    }

    /// Lets the other end go on, if it waits for space in this socket.
    pub(super) fn offer_space(&mut self, world: &mut World, id: FileId) {
        if let Some(peer) = self.peer(id)
            && std::mem::take(&mut self[peer].flow.waits_for_space)
        {
            self.transmit_at(world, peer, world.now);
        }
    }

    pub(super) fn send_reset(&mut self, world: &mut World, from: NodeId, to: FileId) {
        let Some(socket) = self.sockets.get(&to).filter(|_| world.has_power(from)) else { return };
        let delay = self.links.outcome(world, from, socket.node).arrives.unwrap_or(FIRST_RETRY);
        world.events.push(world.now + delay, Event::Network(NetworkEvent::Reset { from, to }));
    }

    pub(super) fn receive_reset(&mut self, world: &mut World, from: NodeId, id: FileId) {
        let Some(socket) = self.sockets.get(&id) else { return };
        let is_through = gets_through(world, from, socket.node);
        match socket.state {
            State::Connecting if is_through => self.break_connection(id, Errno::ECONNREFUSED),
            State::Connected if is_through => {
                let errno = if socket.is_read_shut { Errno::EPIPE } else { Errno::ECONNRESET };
                self.break_connection(id, errno);
            }
            // Linux would send again what was not acknowledged, and get the same answer.
            State::Connecting if socket.peer.is_none() => {
                self.send_segment(world, id, Payload::Open)
            }
            State::Connecting | State::Connected if socket.flow.segments.is_empty() => {
                self.send_segment(world, id, Payload::Probe);
            }
            _ => {}
        }
    }

    fn break_connection(&mut self, id: FileId, errno: Errno) {
        let socket = &mut self[id];
        (socket.state, socket.error) = (State::Broken, Some(errno));
        (socket.is_read_shut, socket.is_write_shut) = (true, true);
        socket.flow = Flow { attempt: socket.flow.attempt + 1, ..Flow::default() };
        self.notify(id, ALL_EVENTS);
        self.remove_if_drained(id);
    }

    /// Removes a socket that nobody has open, once it has nothing more to send.
    pub(super) fn remove_if_drained(&mut self, id: FileId) {
        if !self[id].is_open && self[id].flow.segments.is_empty() {
            self.sockets.remove(&id);
        }
    }

    /// Resets the connections between a machine and others at both ends, as a middlebox does.
    /// Returns their number.
    pub(crate) fn reset_connections(&mut self, node: NodeId) -> usize {
        let ends = self.sockets.ids(|socket| {
            (socket.protocol, socket.state) == (Protocol::Tcp, State::Connected)
                && socket.node != socket.flow.to
                && [socket.node, socket.flow.to].contains(&node)
        });
        ends.iter().for_each(|id| self.break_connection(*id, Errno::ECONNRESET));
        ends.len().div_ceil(2)
    }

    pub(in crate::kernel) fn retransmit_now(&mut self, world: &mut World) {
        for id in self.sockets.ids(|socket| socket.flow.stuck.is_some()) {
            self[id].flow.stuck = None;
            self.transmit_at(world, id, world.now);
        }
    }

    /// Begins to send probes, if the socket is connected and asks for them.
    pub(crate) fn start_keep_alive(&mut self, world: &mut World, id: FileId) {
        let socket = &mut self[id];
        let is_wanted =
            socket.number_option(libc::SOL_SOCKET, libc::SO_KEEPALIVE).unwrap_or(0) != 0;
        let is_connected = (socket.protocol, socket.state) == (Protocol::Tcp, State::Connected);
        if is_connected && is_wanted && !std::mem::replace(&mut socket.flow.keeps_alive, true) {
            // The program may be about to set the interval.
            let at = world.now + Nanos::from_secs(1);
            world.events.push(at, Event::Network(NetworkEvent::KeepAlive(id)));
        }
    }

    pub(super) fn keep_alive(&mut self, world: &mut World, id: FileId) {
        let Some(socket) = self.sockets.get_mut(&id).filter(|it| it.flow.keeps_alive) else {
            return;
        };
        let idle =
            socket.number_option(libc::IPPROTO_TCP, libc::TCP_KEEPIDLE).unwrap_or(7200).max(1);
        if std::mem::replace(&mut socket.flow.has_waited, true) && socket.flow.segments.is_empty() {
            self.send_segment(world, id, Payload::Probe);
        }
        let next = world.now + Nanos::from_secs(idle.into());
        world.events.push(next, Event::Network(NetworkEvent::KeepAlive(id)));
    }
}
