//! TCP, as far as programs can observe it.
//!
//! Each end of a connection has a queue of segments, which arrive in order. One that is lost or
//! blocked holds up the others, and is tried again after a time that doubles. A machine that does
//! not know the connection answers with a reset. One without power does not answer, so the other
//! end notices only when it sends.

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;
use quorate_engine::{Nanos, NodeId, WorldTime};

use super::Event;
use super::address::Address;
use super::links::describe;
use super::socket::{ALL_EVENTS, Protocol, Socket, State};
use crate::kernel::Kernel;
use crate::kernel::descriptors::{FileId, FileKind, OpenFile};

/// The sizes of a connection's buffers for sending and for receiving.
pub(super) const BUFFER_BYTES: usize = 256 << 10;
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

/// The segments that one end of a connection has sent and the other has not received.
#[derive(Debug, Default)]
pub(super) struct Flow {
    to: NodeId,
    segments: VecDeque<Segment>,
    pub(super) bytes: usize,
    /// Counts the events queued for this flow. Only the last one is valid.
    attempt: u64,
    /// Since when the oldest segment fails to arrive, and how long the last wait was.
    stuck: Option<(WorldTime, Nanos)>,
    unacknowledged: u32,
    /// Whether the sender waits for the receiver's window to open.
    waits_for_space: bool,
    keeps_alive: bool,
    /// Whether it has been idle for its first interval, after which the probes begin.
    has_waited: bool,
    /// Whether `connect` has yet to report that the connection is established.
    pub(super) connect_unreported: bool,
}

#[derive(Debug)]
struct Segment {
    payload: Payload,
    arrives: WorldTime,
    number: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Payload {
    Open,
    Accept,
    Data(Vec<u8>),
    Close,
    Probe,
}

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

impl Kernel {
    pub(super) fn send_open(&mut self, id: FileId, to: NodeId) {
        let socket = self.socket(id);
        (socket.state, socket.flow.to) = (State::Connecting, to);
        self.send_segment(id, Payload::Open);
    }

    pub(super) fn send_close(&mut self, id: FileId) {
        self.send_segment(id, Payload::Close);
    }

    pub(super) fn send_data(&mut self, id: FileId, bytes: &[u8]) {
        let (from, to) = (self.files[id].node, self.socket(id).flow.to);
        let chance = self.link_chance(from, to);
        let cut = if chance.chance(SPLIT_PPM) {
            chance.below(bytes.len() as u64 + 1) as usize
        } else {
            0
        };
        for part in
            bytes[..cut].chunks(MAX_SEGMENT_BYTES).chain(bytes[cut..].chunks(MAX_SEGMENT_BYTES))
        {
            self.socket(id).flow.bytes += part.len();
            self.send_segment(id, Payload::Data(part.to_vec()));
        }
    }

    fn send_segment(&mut self, id: FileId, payload: Payload) {
        let (from, to) = (self.files[id].node, self.socket(id).flow.to);
        if !self.machine(from).has_power {
            return;
        }
        let retry = if payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let arrives = self.now + self.packet_outcome(from, to).arrives.unwrap_or(retry);
        let describe = |kernel: &Kernel| {
            kernel.find_socket(id).map(|it| it.describe(&payload)).unwrap_or_default()
        };
        let number = self.note_sent(from, to, describe);
        let segments = &mut self.socket(id).flow.segments;
        segments.push_back(Segment { payload, arrives, number });
        if segments.len() == 1 {
            self.transmit_at(id, arrives);
        }
    }

    fn transmit_at(&mut self, id: FileId, at: WorldTime) {
        let flow = &mut self.socket(id).flow;
        flow.attempt += 1;
        let event = Event::Segment(id, flow.attempt);
        self.queue_network_event(at, event);
    }

    /// Delivers a connection's segments that are due.
    pub(super) fn transmit(&mut self, id: FileId, attempt: u64) {
        if self.find_socket(id).is_none_or(|socket| socket.flow.attempt != attempt) {
            return;
        }
        let (from, to, now) = (self.files[id].node, self.socket(id).flow.to, self.now);
        while let Some(&Segment { arrives, number, .. }) = self.socket(id).flow.segments.front() {
            if arrives > now {
                return self.transmit_at(id, arrives);
            }
            let (is_open, is_answered) =
                (self.gets_through(from, to), !self.active_faults().any(|it| it.blocks(to, from)));
            let socket = self.find_socket(id).expect("it was found");
            let peer = socket.peer.and_then(|peer| self.find_socket(peer));
            let is_data = matches!(socket.flow.segments[0].payload, Payload::Data(_));
            let needs_no_answer =
                is_data && peer.is_some() && socket.flow.unacknowledged < MAX_UNACKNOWLEDGED;
            if !is_open || !(is_answered || needs_no_answer) {
                self.note_arrival(from, to, number, false);
                return self.retry_later(id);
            }
            if is_data && peer.is_some_and(|peer| peer.bytes.len() >= BUFFER_BYTES) {
                self.socket(id).flow.waits_for_space = true;
                // The other end may vanish meanwhile.
                return self.transmit_at(id, now + FIRST_RETRY);
            }
            let flow = &mut self.socket(id).flow;
            (flow.stuck, flow.unacknowledged) =
                (None, if is_answered { 0 } else { flow.unacknowledged + 1 });
            let segment = flow.segments.pop_front().expect("it has one");
            self.note_arrival(from, to, number, true);
            self.receive_segment(id, segment.payload);
        }
        self.remove_if_drained(id);
    }

    fn retry_later(&mut self, id: FileId) {
        let (now, socket) = (self.now, self.socket(id));
        let payload = &socket.flow.segments[0].payload;
        let first = if *payload == Payload::Open { FIRST_RETRY_OF_OPEN } else { FIRST_RETRY };
        let (since, wait) = socket
            .flow
            .stuck
            .map_or((now, first), |(since, last)| (since, (last * 2).min(MAX_RETRY)));
        let gives_up = since + socket.retransmit_timeout(payload);
        if now >= gives_up {
            return self.break_connection(id, Errno::ETIMEDOUT);
        }
        socket.flow.stuck = Some((since, wait));
        self.transmit_at(id, gives_up.min(now + wait));
    }

    /// Handles a segment of the socket `id` at the other machine.
    fn receive_segment(&mut self, id: FileId, payload: Payload) {
        let (from, to) = (self.files[id].node, self.socket(id).flow.to);
        let socket = self.find_socket(id).expect("it has sent");
        let peer = self
            .open_peer(socket)
            .filter(|peer| self.find_socket(*peer).is_some_and(|it| it.state != State::Broken));
        let (local, remote) = (socket.local.clone(), socket.remote.clone().unwrap_or(Address::ANY));
        if let Payload::Data(bytes) = &payload {
            let flow = &mut self.socket(id).flow;
            let was_full = flow.bytes >= BUFFER_BYTES;
            flow.bytes -= bytes.len();
            if was_full {
                self.notify(id, libc::EPOLLOUT);
            }
        }
        match (payload, peer) {
            (Payload::Open, _) => {
                let Some(listener) = self.bound_to(to, Protocol::Tcp, &remote) else {
                    return self.send_reset(to, id);
                };
                let accepted = self.add_to_backlog(listener, remote);
                let socket = self.socket(accepted);
                (socket.state, socket.remote, socket.peer, socket.flow.to) =
                    (State::Connected, local, Some(id), from);
                self.socket(id).peer = Some(accepted);
                self.send_segment(accepted, Payload::Accept);
                self.start_keep_alive(accepted);
            }
            (Payload::Accept, Some(peer)) => {
                (self.socket(peer).state, self.socket(peer).flow.connect_unreported) =
                    (State::Connected, true);
                self.notify(peer, libc::EPOLLOUT);
                self.start_keep_alive(peer);
            }
            (Payload::Data(bytes), Some(peer)) => {
                self.socket(peer).bytes.extend(bytes);
                self.notify(peer, libc::EPOLLIN);
            }
            (Payload::Close, Some(peer)) => {
                self.socket(peer).is_read_shut = true;
                self.notify(peer, ALL_EVENTS);
            }
            (Payload::Probe, Some(_)) | (Payload::Close, None) => {}
            (_, None) => self.send_reset(to, id),
        }
    }

    /// Lets the other end go on, if it waits for space in this socket.
    pub(super) fn offer_space(&mut self, id: FileId) {
        let peer = self.socket(id).peer.filter(|peer| self.files.contains_key(peer));
        if let Some(peer) =
            peer.filter(|peer| std::mem::take(&mut self.socket(*peer).flow.waits_for_space))
        {
            self.transmit_at(peer, self.now);
        }
    }

    pub(super) fn send_reset(&mut self, from: NodeId, to: FileId) {
        let Some(node) = self
            .files
            .get(&to)
            .map(|file| file.node)
            .filter(|_| self.machines[from.index()].has_power)
        else {
            return;
        };
        let delay = self.packet_outcome(from, node).arrives.unwrap_or(FIRST_RETRY);
        self.queue_network_event(self.now + delay, Event::Reset { from, to });
    }

    pub(super) fn receive_reset(&mut self, from: NodeId, id: FileId) {
        let Some(node) = self.files.get(&id).map(|file| file.node) else { return };
        let is_through = self.gets_through(from, node);
        let socket = self.socket(id);
        match socket.state {
            State::Connecting if is_through => self.break_connection(id, Errno::ECONNREFUSED),
            State::Connected if is_through => {
                let errno = if socket.is_read_shut { Errno::EPIPE } else { Errno::ECONNRESET };
                self.break_connection(id, errno);
            }
            // Linux would send again what was not acknowledged, and get the same answer.
            State::Connecting if socket.peer.is_none() => self.send_segment(id, Payload::Open),
            State::Connecting | State::Connected if socket.flow.segments.is_empty() => {
                self.send_segment(id, Payload::Probe);
            }
            _ => {}
        }
    }

    fn break_connection(&mut self, id: FileId, errno: Errno) {
        let socket = self.socket(id);
        (socket.state, socket.error, socket.is_read_shut, socket.is_write_shut) =
            (State::Broken, Some(errno), true, true);
        socket.flow = Flow { attempt: socket.flow.attempt + 1, ..Flow::default() };
        self.notify(id, ALL_EVENTS);
        self.remove_if_drained(id);
    }

    /// Removes a socket that nobody has open, once it has nothing more to send.
    pub(super) fn remove_if_drained(&mut self, id: FileId) {
        if self.files[id].references == 0 && self.socket(id).flow.segments.is_empty() {
            self.files.remove(&id);
        }
    }

    fn connections(&self, condition: impl Fn(NodeId, &Socket) -> bool) -> Vec<FileId> {
        self.files.ids(|file: &OpenFile| match &file.kind {
            FileKind::Socket(socket) => {
                socket.protocol == Protocol::Tcp && condition(file.node, socket)
            }
            _ => false,
        })
    }

    /// Resets the connections between a machine and others at both ends, as a middlebox does.
    /// Returns their number.
    pub(crate) fn reset_connections(&mut self, node: NodeId) -> usize {
        let ends = self.connections(|own, socket| {
            socket.state == State::Connected
                && own != socket.flow.to
                && [own, socket.flow.to].contains(&node)
        });
        ends.iter().for_each(|id| self.break_connection(*id, Errno::ECONNRESET));
        ends.len().div_ceil(2)
    }

    pub(in crate::kernel) fn retransmit_now(&mut self) {
        for id in self.connections(|_, socket| socket.flow.stuck.is_some()) {
            self.socket(id).flow.stuck = None;
            self.transmit_at(id, self.now);
        }
    }

    /// Begins to send probes, if the socket is connected and asks for them.
    pub(super) fn start_keep_alive(&mut self, id: FileId) {
        let socket = self.socket(id);
        let is_wanted = socket
            .number_option(libc::SOL_SOCKET, libc::SO_KEEPALIVE)
            .is_some_and(|value| value != 0);
        if (socket.protocol, socket.state) == (Protocol::Tcp, State::Connected)
            && is_wanted
            && !socket.flow.keeps_alive
        {
            socket.flow.keeps_alive = true;
            // The program may be about to set the interval.
            self.queue_network_event(self.now + Nanos::from_secs(1), Event::KeepAlive(id));
        }
    }

    pub(super) fn keep_alive(&mut self, id: FileId) {
        let Some(socket) = self.find_socket(id).filter(|socket| socket.flow.keeps_alive) else {
            return;
        };
        let idle =
            socket.number_option(libc::IPPROTO_TCP, libc::TCP_KEEPIDLE).unwrap_or(7200).max(1);
        let next = self.now + Nanos::from_secs(idle.into());
        let flow = &mut self.socket(id).flow;
        if std::mem::replace(&mut flow.has_waited, true) && flow.segments.is_empty() {
            self.send_segment(id, Payload::Probe);
        }
        self.queue_network_event(next, Event::KeepAlive(id));
    }
}
