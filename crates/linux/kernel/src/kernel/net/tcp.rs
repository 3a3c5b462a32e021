//! TCP, as far as programs can observe it.
//!
//! Each end of a connection has a queue of segments, which arrive in order. One that is lost or
//! blocked holds up the others, and is tried again after a time that doubles. A machine that does
//! not know the connection answers with a reset. One without power does not answer, so the other
//! end notices only when it sends.

use nix::errno::Errno;
use nix::libc;
use quorate_world::trace::capture::Ending;
use quorate_world::{Nanos, WorldTime};

use super::Network;
use super::address::{Address, Addresses};
use super::links::{describe, gets_through, note_arrival};
use super::queue::{Envelope, Message};
use super::socket::{Binding, ConnectStage, Payload, Protocol, Segment, Socket, State};
use crate::capture::Capture;
use crate::kernel::ids::FileId;
use crate::kernel::world::{KernelEvent, NetworkEvent, World};
use crate::observations::Observation;
use crate::sysctls::Sysctl;

const MAX_SEGMENT_BYTES: usize = 64 << 10;
/// A reader that waits has time for a few dozen system calls in it.
const SEGMENT_GAP: Nanos = Nanos::from_micros(100);
/// How many of a million writes arrive in two parts, as a program must expect.
const SPLIT_PPM: u32 = 20_000;
/// Linux's defaults.
pub(super) const FIRST_RETRY: Nanos = Nanos::from_millis(200);
const FIRST_RETRY_OF_OPEN: Nanos = Nanos::from_secs(1);
const MAX_RETRY: Nanos = Nanos::from_secs(120);
const OPEN_TIMEOUT: Nanos = Nanos::from_secs(127);
const DATA_TIMEOUT: Nanos = Nanos::from_secs(925);
/// How many segments arrive while no acknowledgement gets back.
const MAX_UNACKNOWLEDGED: u32 = 10;

impl Socket {
    pub(super) fn addresses_at_callee(&self) -> Option<Addresses> {
        self.flow.forwarded.or_else(|| Some((self.endpoint(), self.remote()?.internet()?)))
    }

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

    /// How long the socket retransmits a segment before it gives up.
    fn retransmit_timeout(&self, world: &World, payload: &Payload) -> Nanos {
        let machine = &world.config.machines[self.node.index()];
        let option = |name| self.number(libc::IPPROTO_TCP, name) as u64;
        let probes = option(libc::TCP_KEEPINTVL) * option(libc::TCP_KEEPCNT);
        let own = Some(option(libc::TCP_USER_TIMEOUT)).filter(|it| *it > 0);
        own.map(Nanos::from_millis).unwrap_or(match payload {
            Payload::Open => machine
                .own_sysctl(Sysctl::TcpSynRetries)
                .map_or(OPEN_TIMEOUT, |retries| time_of_retries(FIRST_RETRY_OF_OPEN, retries)),
            Payload::Probe => Nanos::from_secs(probes),
            _ => machine
                .own_sysctl(Sysctl::TcpRetries2)
                .map_or(DATA_TIMEOUT, |retries| time_of_retries(FIRST_RETRY, retries)),
        })
    }
}

/// Linux turns a number of retries into a time, which includes the wait after the last one.
fn time_of_retries(first: Nanos, retries: u32) -> Nanos {
    let waits = std::iter::successors(Some(first), |last| Some((*last * 2).min(MAX_RETRY)));
    waits.take(retries as usize + 1).fold(Nanos::ZERO, Nanos::saturating_add)
}

impl Network {
    pub(super) fn send_open(&mut self, world: &mut World, id: FileId) {
        self.send_segment(world, id, Payload::Open);
    }

    /// Lets sockets ask again whose request was accepted by an end that is gone before its answer
    /// could arrive. Otherwise they would wait for ever.
    pub(super) fn repeat_unanswered_opens(&mut self, world: &mut World) {
        let waits = |it: &Socket| {
            (it.protocol, it.state) == (Protocol::Tcp, State::Connecting) && it.peer.is_some()
        };
        for id in self.sockets.ids(waits) {
            if self.peer(id).is_none_or(|peer| self[peer].flow.segments.is_empty()) {
                self[id].peer = None;
                self.send_open(world, id);
                self.transmit_at(world, id, world.now + FIRST_RETRY_OF_OPEN);
            }
        }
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
        let is_long = bytes.len() > MAX_SEGMENT_BYTES;
        if is_long {
            world.observations.note(Observation::LongWrite);
        }
        if world.config.conditions.short_reads
            && is_long
            && let Some(last) = self[id].flow.segments.back_mut()
        {
            last.arrives = last.arrives.saturating_add(SEGMENT_GAP);
        }
        self[id].capture(world, Capture::end_write);
    }

    pub(super) fn send_segment(&mut self, world: &mut World, id: FileId, payload: Payload) {
        let socket = &mut self.sockets[id];
        let (from, to) = (socket.node, socket.flow.to);
        if !world.has_power(from) {
            return;
        }
        let retry = if payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let delay = self.links.outcome(world, from, to).arrives;
        let (arrives, is_lost) = (world.now + delay.unwrap_or(retry), delay.is_none());
        let number = self.links.note_sent(world, (from, to), || socket.describe(&payload));
        socket.capture_sent(world, number, &payload);
        socket.flow.segments.push_back(Segment { payload, arrives, number, is_lost });
        if socket.flow.segments.len() == 1 {
            self.transmit_at(world, id, arrives);
        }
    }

    pub(super) fn transmit_at(&mut self, world: &mut World, id: FileId, at: WorldTime) {
        let flow = &mut self[id].flow;
        flow.attempt += 1;
        world.events.push(at, KernelEvent::Network(NetworkEvent::Segment(id, flow.attempt)));
    }

    /// Delivers a connection's segments that are due.
    pub(super) fn transmit(&mut self, world: &mut World, id: FileId, attempt: u64) {
        if self.sockets.get(&id).is_none_or(|socket| socket.flow.attempt != attempt) {
            return;
        }
        let (from, to, now) = (self[id].node, self[id].flow.to, world.now);
        while let Some(&Segment { arrives, number, .. }) =
            self.sockets.get(&id).and_then(|socket| socket.flow.segments.front())
        {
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
            let is_full = |peer: FileId| self[peer].queue.bytes >= self[peer].receive_buffer();
            let lacks_space = is_data && peer.is_some_and(is_full);
            // A listener whose backlog is full drops the request.
            let is_dropped = flow.segments[0].payload == Payload::Open
                && self.listener(world, id).is_some_and(|it| self[it].is_backlog_full());
            if is_dropped || lacks_space && flow.is_abandoned {
                return self.retry_later(world, id);
            } else if lacks_space {
                self[id].flow.waits_for_space = true;
                // The other end may vanish meanwhile.
                return self.transmit_at(world, id, now + FIRST_RETRY);
            }
            let flow = &mut self[id].flow;
            (flow.stuck, flow.waits_for_space, flow.unacknowledged) =
                (None, false, if is_answered { 0 } else { flow.unacknowledged + 1 });
            let segment = flow.segments.pop_front().expect("it has one");
            note_arrival(world, (from, to), number, true);
            self.receive_segment(world, id, number, segment.payload);
        }
        self.finish_if_drained(world, id);
    }

    fn retry_later(&mut self, world: &mut World, id: FileId) {
        let (now, socket) = (world.now, &mut self[id]);
        let payload = &socket.flow.segments[0].payload;
        let first = if *payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let doubled = |(since, last): (WorldTime, Nanos)| (since, (last * 2).min(MAX_RETRY));
        let (since, wait) = socket.flow.stuck.map_or((now, first), doubled);
        let gives_up = since + socket.retransmit_timeout(world, payload);
        if now >= gives_up || socket.flow.is_abandoned {
            self.break_connection(world, id, Errno::ETIMEDOUT);
            return self.repeat_unanswered_opens(world);
        }
        socket.flow.stuck = Some((since, wait));
        self.transmit_at(world, id, gives_up.min(now + wait));
    }

    /// Handles a segment of the socket `id` at the other machine.
    fn receive_segment(&mut self, world: &mut World, id: FileId, number: u64, payload: Payload) {
        if let Payload::Data(bytes) = &payload {
            let was_full = self[id].flow.bytes >= self[id].send_buffer();
            self[id].flow.bytes -= bytes.len();
            if was_full {
                self.notify(id, libc::EPOLLOUT);
            }
        }
        let (to, other) = (self[id].flow.to, self.peer(id));
        let peer = other.filter(|it| self[*it].is_open && self[*it].state != State::Unconnected);
        match (payload, peer) {
            (payload, None) if self[id].asks_name_server(world) => {
                self.answer_segment(world, id, &payload)
            }
            (Payload::Open, _) => self.receive_open(world, id),
            (Payload::Accept, Some(peer)) => self.establish(world, peer),
            (Payload::Data(_), Some(peer))
                if self[peer].is_read_shut && self[peer].is_write_shut =>
            {
                self.reset(world, peer);
                self.send_reset(world, to, id, world.now);
            }
            (Payload::Data(bytes), Some(peer)) => {
                self[id].capture_data_arrival(world, number);
                self[peer].queue.push(Message::new(bytes, Envelope::default()));
                self.notify(peer, libc::EPOLLIN);
            }
            (Payload::Close, Some(peer)) => {
                self[peer].capture_ending(world, Ending::ClosedByPeer);
                self[peer].flow.has_fin = true;
                self.shut(peer, true, false);
                self.finish_if_drained(world, peer);
            }
            (Payload::Probe, Some(_)) | (Payload::Close, None) => {}
            (_, None) => match other.filter(|it| !self[*it].is_open) {
                Some(closed) => {
                    self.abort(world, closed);
                    self.finish_if_drained(world, closed);
                }
                None => self.send_reset(world, to, id, world.now),
            },
        }
    }

    /// The listener to which a socket connects.
    pub(super) fn listener(&self, world: &World, id: FileId) -> Option<FileId> {
        let socket = &self[id];
        let (from, to) = socket.addresses_at_callee()?;
        self.receiver(world, (socket.flow.to, Protocol::Tcp), from, to)
            .filter(|_| !world.refuses(socket.node, socket.flow.to))
    }

    fn receive_open(&mut self, world: &mut World, id: FileId) {
        self[id].capture_open_arrival(world);
        let node = self[id].node;
        let (local, remote) = match self[id].flow.forwarded {
            Some((from, to)) => (Some(Address::Internet(from)), Some(Address::Internet(to))),
            None => (self[id].local.clone(), self[id].remote.clone()),
        };
        if local == remote {
            // A socket that connects to its own address gets its own bytes.
            self[id].peer = Some(id);
            return self.establish(world, id);
        }
        let Some(listener) = self.listener(world, id) else {
            remote.iter().for_each(|address| self.note_unserved(world, self[id].flow.to, address));
            return self.send_reset(world, self[id].flow.to, id, world.now);
        };
        let (accepted, binding) = (self.add_to_backlog(world, listener), self[listener].binding);
        let socket = &mut self[accepted];
        (socket.state, socket.stage) = (State::Connected, ConnectStage::Connected);
        (socket.local, socket.remote, socket.peer, socket.flow.to) =
            (remote, local, Some(id), node);
        socket.has_connected = true;
        socket.binding = Binding { keeps_port: false, ..binding };
        self.hold_port(accepted, self[accepted].endpoint().port());
        self[id].peer = Some(accepted);
        self[accepted].flow.captured = self[id].capture(world, Capture::accept);
        self.send_segment(world, accepted, Payload::Accept);
        self.start_keep_alive(world, accepted);
    }

    pub(super) fn establish(&mut self, world: &mut World, id: FileId) {
        self[id].state = State::Connected;
        self.note_established(world, id);
        self[id].capture(world, |capture, end| capture.connection(end).is_established = true);
        self.notify(id, libc::EPOLLOUT);
        self.start_keep_alive(world, id);
    }

    /// Lets the other end go on, if it waits for space in this socket.
    pub(super) fn offer_space(&mut self, world: &mut World, id: FileId) {
        if let Some(peer) = self.peer(id)
            && self[peer].flow.waits_for_space
        {
            self.transmit_at(world, peer, world.now);
        }
    }

    pub(in crate::kernel) fn retransmit_now(&mut self, world: &mut World) {
        for id in self.sockets.ids(|socket| socket.flow.stuck.is_some()) {
            self[id].flow.stuck = None;
            self.transmit_at(world, id, world.now);
        }
    }

    /// Begins to send probes, if the socket is connected and asks for them.
    pub(super) fn start_keep_alive(&mut self, world: &mut World, id: FileId) {
        let socket = &mut self[id];
        let is_wanted = socket.is_on(libc::SOL_SOCKET, libc::SO_KEEPALIVE);
        let is_connected = (socket.protocol, socket.state) == (Protocol::Tcp, State::Connected);
        if is_connected && is_wanted && !std::mem::replace(&mut socket.flow.keeps_alive, true) {
            // The program may be about to set the interval.
            let at = world.now + Nanos::from_secs(1);
            world.events.push(at, KernelEvent::Network(NetworkEvent::KeepAlive(id)));
        }
    }

    pub(super) fn keep_alive(&mut self, world: &mut World, id: FileId) {
        let Some(socket) = self.sockets.get_mut(&id).filter(|it| it.flow.keeps_alive) else {
            return;
        };
        if !socket.is_on(libc::SOL_SOCKET, libc::SO_KEEPALIVE) {
            socket.flow.keeps_alive = false;
            return;
        }
        let idle = socket.number(libc::IPPROTO_TCP, libc::TCP_KEEPIDLE) as u64;
        if std::mem::replace(&mut socket.flow.has_waited, true) && socket.flow.segments.is_empty() {
            self.send_segment(world, id, Payload::Probe);
        }
        let next = world.now + Nanos::from_secs(idle);
        world.events.push(next, KernelEvent::Network(NetworkEvent::KeepAlive(id)));
    }
}
