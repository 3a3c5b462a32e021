//! Finds the requests and answers in what programs write to TCP, and injects the faults that wait
//! for them.
//!
//! A fault affects a whole write, since that mostly travels as one packet. Delays and error answers
//! are injected here. Resets and deaths are left to the simulation, which gets a notice when the
//! writer's call is over, and before any packet moves.

use nix::errno::Errno;
use quorate_traffic::{Boundary, LiveConnection, Refusal, Relayed, Request, Side, Stage};
use quorate_world::Nanos;

use super::Network;
use super::links::{describe, note_arrival};
use super::socket::{Payload, State};
use crate::capture::Capture;
use crate::kernel::ids::FileId;
use crate::kernel::notices::{Connection, Notice};
use crate::kernel::requests::RequestTrigger;
use crate::kernel::start_log::StartStep;
use crate::kernel::world::World;
use crate::request_points::{
    CallEventKind, FiredTrigger, RequestFault, RequestPoint, RequestStep, Route,
};

/// One write to a watched connection.
#[derive(Clone, Copy)]
struct Write {
    socket: FileId,
    side: Side,
    /// The caller's socket, which holds the decoder.
    client: FileId,
    machines: Route,
}

impl Network {
    /// Any later run may go on from a checkpoint of this one, so each connection is decoded from its
    /// first byte, whether or not a trigger waits.
    pub(super) fn watch_requests(&mut self, world: &mut World, client: FileId, port: u16) {
        self.note_call(world, client, CallEventKind::Connect);
        self[client].flow.called_port = port;
        self.note_port(world, client, false);
        let socket = &mut self[client];
        let is_watched = world.requests.are_watched() && socket.node != socket.flow.to;
        socket.flow.decoder = is_watched.then(|| Box::new(LiveConnection::new(port)));
    }

    pub(super) fn note_established(&self, world: &mut World, client: FileId) {
        let is_watched = self[client].flow.decoder.is_some();
        let kind =
            if is_watched { CallEventKind::Established } else { CallEventKind::OpaqueRequest };
        self.note_call(world, client, kind);
        self.note_port(world, client, true);
    }

    fn note_port(&self, world: &mut World, client: FileId, has_accepted: bool) {
        let socket = &self[client];
        if !socket.asks_name_server(world) {
            let machines = Route { caller: socket.node, callee: socket.flow.to };
            let tried = world.requests.tried_ports.entry((machines, socket.flow.called_port));
            *tried.or_default() |= has_accepted;
        }
    }

    fn note_call(&self, world: &mut World, client: FileId, kind: CallEventKind) {
        let socket = &self[client];
        if !socket.asks_name_server(world) {
            let machines = Route { caller: socket.node, callee: socket.flow.to };
            world.requests.note(world.now, machines, kind);
        }
    }

    pub(super) fn write_tcp(&mut self, world: &mut World, id: FileId, bytes: &[u8]) {
        if self[id].flow.is_writer_dead {
            return;
        }
        let Some(write) = self.watched_write(id) else { return self.send_data(world, id, bytes) };
        let relayed = self.decode(world, write, bytes);
        write.note_calls(world, &relayed);
        // Such a request fails anyway, so a fault would be spent on it and test nothing.
        let is_callee_gone = self.peer(write.client).is_none_or(|it| !self[it].is_open);
        if is_callee_gone {
            return self.relay(world, write, bytes, &relayed);
        }
        let trigger = write.pass_boundaries(world, &relayed.boundaries);
        match trigger.map(|it| (it.fault, it.lasts)) {
            Some((RequestFault::CallerCrashBefore | RequestFault::CalleePowerLoss, _)) => {
                self[id].flow.is_writer_dead = true;
            }
            Some((RequestFault::LateAnswer, delay)) => {
                let first = self[id].flow.segments.len();
                self.relay(world, write, bytes, &relayed);
                self.delay_segment(id, first, delay);
            }
            _ => self.relay(world, write, bytes, &relayed),
        }
    }

    fn watched_write(&self, socket: FileId) -> Option<Write> {
        let has_decoder = |id: &FileId| self[*id].flow.decoder.is_some();
        let client = [socket].into_iter().chain(self.peer(socket)).find(has_decoder)?;
        let side = if client == socket { Side::Client } else { Side::Server };
        let machines = Route { caller: self[client].node, callee: self[client].flow.to };
        Some(Write { socket, side, client, machines })
    }

    fn decode(&mut self, world: &mut World, write: Write, bytes: &[u8]) -> Relayed {
        let can_answer = self.answering_end(write).is_some();
        let decoder = self[write.client].flow.decoder.as_mut().expect("the connection is watched");
        decoder.feed_refusing(write.side, bytes, |request| {
            if can_answer && request.can_be_refused {
                write.refusal_of(world, request)
            } else {
                None
            }
        })
    }

    /// The callee's socket, if it can still send.
    fn answering_end(&self, write: Write) -> Option<FileId> {
        self.peer(write.client).filter(|it| self[*it].is_open && !self[*it].is_write_shut)
    }

    /// Sends what is left of the `written` bytes, and the error answers.
    fn relay(&mut self, world: &mut World, write: Write, written: &[u8], relayed: &Relayed) {
        let id = write.socket;
        if write.side == Side::Client && relayed.bytes != written {
            // A report shows the connection as the caller sees it.
            self.trace_refused(world, write, written);
            let captured = self[id].flow.captured.take();
            self.send_data(world, id, &relayed.bytes);
            self[id].flow.captured = captured;
        } else {
            self.send_data(world, id, &relayed.bytes);
        }
        let Some(server) = self.answering_end(write) else { return };
        if !relayed.to_client.is_empty() {
            self.send_data(world, server, &relayed.to_client);
        }
        if relayed.closes {
            self.send_segment(world, server, Payload::Close);
        }
    }

    /// Traces a packet that reaches the callee's machine, but not its socket.
    fn trace_refused(&mut self, world: &mut World, write: Write, bytes: &[u8]) {
        let link = (write.machines.caller, write.machines.callee);
        let number = self.links.note_sent(world, link, || describe(bytes));
        let socket = &self[write.socket];
        socket.capture_sent(world, number, &Payload::Data(bytes.to_vec()));
        socket.capture(world, Capture::end_write);
        note_arrival(world, link, number, true);
        socket.capture_data_arrival(world, number);
    }

    /// Only a late retransmission of the segment arrives, and those behind it have to wait.
    fn delay_segment(&mut self, id: FileId, position: usize, delay: Nanos) {
        let flow = &mut self[id].flow;
        if let Some(segment) = flow.segments.get_mut(position) {
            segment.arrives = segment.arrives.saturating_add(delay);
            segment.is_lost = true;
            flow.has_late_answer = true;
        }
    }

    /// Lets late answers arrive now, and refuses no more requests.
    pub(in crate::kernel) fn end_request_faults(&mut self, world: &mut World) {
        world.requests.end_outages();
        for id in self.sockets.ids(|it| it.flow.has_late_answer && !it.flow.segments.is_empty()) {
            let flow = &mut self[id].flow;
            flow.has_late_answer = false;
            flow.segments.iter_mut().for_each(|it| it.arrives = it.arrives.min(world.now));
            self.transmit_at(world, id, world.now);
        }
    }

    /// Resets both ends, as a middlebox does. What is under way between them is lost.
    pub fn reset_connection(&mut self, world: &mut World, Connection(id): Connection) {
        if self.sockets.get(&id).is_none() {
            return;
        }
        for end in [id].into_iter().chain(self.peer(id)) {
            if self[end].state == State::Connected {
                self.break_connection(world, end, Errno::ECONNRESET);
            }
        }
    }
}

impl Write {
    fn note_calls(self, world: &mut World, relayed: &Relayed) {
        for boundary in &relayed.boundaries {
            let kind = match (boundary.stage, relayed.is_opaque) {
                (Stage::RequestBegins, false) => CallEventKind::Request,
                (Stage::RequestBegins, true) => CallEventKind::OpaqueRequest,
                (Stage::AnswerBegins, true) => CallEventKind::OpaqueReply,
                _ => continue,
            };
            world.requests.note(world.now, self.machines, kind);
        }
        for reply in &relayed.replies {
            world.requests.note(world.now, self.machines, CallEventKind::Reply(reply.clone()));
        }
    }

    fn refusal_of(self, world: &mut World, request: &Request) -> Option<Refusal> {
        let point = world.requests.point(self.machines, &request.shape, RequestStep::Admission);
        let fault = world.requests.outage_at(&point, world.now).or_else(|| {
            let RequestTrigger { fault, lasts, .. } =
                self.pass(world, std::slice::from_ref(&point))?;
            world.requests.begin_outage(point, fault, world.now.saturating_add(lasts));
            Some(fault)
        });
        Some(match fault? {
            RequestFault::TooManyRequests => Refusal::TooManyRequests,
            _ => Refusal::Unavailable,
        })
    }

    fn pass_boundaries(self, world: &mut World, boundaries: &[Boundary]) -> Option<RequestTrigger> {
        let points = Vec::from_iter(boundaries.iter().filter_map(|it| {
            Some(world.requests.point(self.machines, &it.request.shape, step_at(it.stage)?))
        }));
        self.pass(world, &points)
    }

    /// Reports points to the search and the triggers. Returns the first trigger that is due.
    fn pass(self, world: &mut World, points: &[RequestPoint]) -> Option<RequestTrigger> {
        let bounded = match world.features.faults_began {
            Some(_) => Vec::from_iter(points.iter().map(|it| world.requests.bounded(it))),
            // A migration names every table, and would leave no shapes for the workload.
            None => points.to_vec(),
        };
        bounded.iter().for_each(|it| world.note_request_point(it));
        let trigger = points.iter().find_map(|it| self.fire_at(world, it))?;
        // The requests of a pipeline meet the fault together, so the search need not try each.
        let affected = bounded.into_iter().filter(|it| it.step == trigger.fault.step());
        world.features.struck_requests.extend(affected.map(|it| (it, trigger.fault)));
        Some(trigger)
    }

    fn fire_at(self, world: &mut World, point: &RequestPoint) -> Option<RequestTrigger> {
        if point.step == RequestStep::Answer {
            world.note_start_step(self.machines.caller, || StartStep::Answer(point.clone()));
        }
        let spared = &world.file_operations.spared;
        let (number, trigger) = world.requests.take_due(point, self.machines, spared)?;
        let fired = FiredTrigger {
            number,
            time: world.now,
            fault: trigger.fault,
            point: point.clone(),
            machines: self.machines,
        };
        world.requests.fired.push(fired.clone());
        world.notices.push_back(Notice::RequestTriggered(fired, Connection(self.socket)));
        Some(trigger)
    }
}

fn step_at(stage: Stage) -> Option<RequestStep> {
    match stage {
        Stage::RequestBegins => Some(RequestStep::Request),
        Stage::RequestEnds => None,
        Stage::AnswerBegins => Some(RequestStep::Answer),
        Stage::AnswerEnds => Some(RequestStep::EndOfAnswer),
    }
}
