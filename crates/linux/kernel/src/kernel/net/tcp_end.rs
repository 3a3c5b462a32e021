//! How a connection of TCP ends: by a FIN from each side, by a reset, or by a timeout.

use nix::errno::Errno;
use quorate_world::trace::capture::Ending;
use quorate_world::{Nanos, NodeId, WorldTime};

use super::Network;
use super::links::gets_through;
use super::socket::{ALL_EVENTS, ConnectStage, Flow, Payload, Protocol, Segment, Socket, State};
use super::tcp::FIRST_RETRY;
use crate::kernel::ids::FileId;
use crate::kernel::world::{KernelEvent, NetworkEvent, World};

const TIME_WAIT: Nanos = Nanos::from_secs(60);

impl Socket {
    /// Keeps only the segments that arrive without being sent again. Returns whether there are any.
    pub(super) fn stop_retransmission(&mut self) -> bool {
        let flow = &mut self.flow;
        let is_held_up = flow.stuck.is_some() || flow.waits_for_space || flow.to == self.node;
        let arrives = |it: &&Segment| !is_held_up && !it.is_lost && it.payload != Payload::Open;
        flow.segments.truncate(flow.segments.iter().take_while(arrives).count());
        (flow.is_abandoned, flow.keeps_alive, flow.has_closed_first) = (true, false, false);
        (self.state, self.is_open) = (State::Unconnected, false);
        !flow.segments.is_empty()
    }

    /// Whether both ends have sent their FIN.
    fn is_closing(&self) -> bool {
        self.is_write_shut && self.flow.has_fin
    }
}

impl Network {
    pub(super) fn send_close(&mut self, world: &mut World, id: FileId) {
        let socket = &mut self[id];
        if !std::mem::replace(&mut socket.is_write_shut, true) {
            socket.flow.has_closed_first = !socket.flow.has_fin;
            self.send_segment(world, id, Payload::Close);
        }
    }

    pub(super) fn close_tcp(&mut self, world: &mut World, id: FileId, loses_data: bool) {
        let ending =
            if world.has_power(self[id].node) { Ending::Closed } else { Ending::PowerLoss };
        self[id].capture_ending(world, ending);
        self.drop_queue(id);
        match self[id].state {
            State::Connected if loses_data || self[id].is_aborting() => self.abort(world, id),
            State::Connected => self.send_close(world, id),
            State::Unconnected => {}
            State::Listening | State::Connecting => return self.remove(id),
        }
        self.finish_if_drained(world, id);
    }

    /// Resets the connection of a closed socket, behind the segments that have left.
    pub(super) fn abort(&mut self, world: &mut World, id: FileId) {
        let (node, peer) = (self[id].node, self.peer(id));
        self[id].stop_retransmission();
        self.release_port(id);
        let arrivals = self[id].flow.segments.iter().map(|it| it.arrives + Nanos::from_micros(1));
        let earliest = arrivals.fold(world.now, WorldTime::max);
        peer.into_iter().for_each(|peer| self.send_reset(world, node, peer, earliest));
    }

    /// Ends a connection that has nothing more to send or to receive. A socket that nobody has open
    /// is then removed, at once or after TIME_WAIT.
    pub(super) fn finish_if_drained(&mut self, world: &mut World, id: FileId) {
        let Some(socket) = self.sockets.get_mut(&id).filter(|it| it.flow.segments.is_empty())
        else {
            return;
        };
        if socket.state == State::Connected && (socket.is_closing() || !socket.is_open) {
            (socket.state, socket.flow.keeps_alive) = (State::Unconnected, false);
            socket.binding.is_listed &= socket.binding.keeps_port;
        }
        if !socket.is_open && socket.flow.has_closed_first {
            world
                .events
                .push(world.now + TIME_WAIT, KernelEvent::Network(NetworkEvent::TimeWaitOver(id)));
        } else if !socket.is_open {
            self.remove(id);
        }
    }

    pub(super) fn send_reset(
        &mut self,
        world: &mut World,
        from: NodeId,
        to: FileId,
        earliest: WorldTime,
    ) {
        let Some(socket) = self.sockets.get(&to).filter(|_| world.has_power(from)) else { return };
        let delay = self.links.outcome(world, from, socket.node).arrives.unwrap_or(FIRST_RETRY);
        let event = NetworkEvent::Reset { from, to, connection: socket.flow.connection };
        world.events.push(earliest.max(world.now + delay), KernelEvent::Network(event));
    }

    pub(super) fn receive_reset(
        &mut self,
        world: &mut World,
        from: NodeId,
        id: FileId,
        connection: u32,
    ) {
        let Some(socket) = self.sockets.get(&id).filter(|it| it.flow.connection == connection)
        else {
            return;
        };
        let is_through = gets_through(world, from, socket.node);
        match socket.state {
            State::Connecting if is_through => {
                self.break_connection(world, id, Errno::ECONNREFUSED);
                self.forget_source(id);
            }
            State::Connected if is_through => self.reset(world, id),
            // Linux would send again what was not acknowledged, and get the same answer.
            State::Connecting if socket.peer.is_none() => self.send_open(world, id),
            State::Connecting | State::Connected if socket.flow.segments.is_empty() => {
                self.send_segment(world, id, Payload::Probe);
            }
            State::Unconnected if is_through && !socket.is_open && !socket.flow.is_abandoned => {
                self.remove(id);
            }
            _ => {}
        }
    }

    pub(super) fn reset(&mut self, world: &mut World, id: FileId) {
        let is_in_close_wait = self[id].flow.has_fin && !self[id].is_write_shut;
        self.break_connection(
            world,
            id,
            if is_in_close_wait { Errno::EPIPE } else { Errno::ECONNRESET },
        );
    }

    pub(super) fn break_connection(&mut self, world: &mut World, id: FileId, errno: Errno) {
        self[id].capture_error(world, errno);
        self.clear_flow(id);
        self[id].error = Some(errno);
        self.shut(id, true, true);
        if !self[id].is_open {
            self.remove(id);
        } else if !self[id].binding.keeps_port {
            self.release_port(id);
        }
    }

    fn clear_flow(&mut self, id: FileId) {
        let socket = &mut self[id];
        let Flow { attempt, connection, has_fin, .. } = socket.flow;
        socket.flow =
            Flow { attempt: attempt + 1, connection: connection + 1, has_fin, ..Flow::default() };
        (socket.state, socket.peer) = (State::Unconnected, None);
    }

    /// Makes a socket ready for another `connect` or `listen`.
    pub(super) fn disconnect(&mut self, world: &mut World, id: FileId) {
        self[id].capture_ending(world, Ending::Closed);
        self.drop_backlog(world, id);
        if matches!(self[id].state, State::Connecting | State::Connected) {
            self[id].error = Some(Errno::ECONNRESET);
            if let Some(peer) = self.peer(id) {
                self.send_reset(world, self[id].node, peer, world.now);
            }
        }
        self.clear_flow(id);
        self.drop_queue(id);
        self.forget_source(id);
        let socket = &mut self[id];
        (socket.stage, socket.remote) = (ConnectStage::Unconnected, None);
        (socket.is_read_shut, socket.is_write_shut, socket.flow.has_fin) = (false, false, false);
        self.notify(id, ALL_EVENTS);
    }

    /// Resets the connections between a machine and others at both ends, as a middlebox does.
    /// Returns their number.
    pub fn reset_connections(&mut self, world: &mut World, node: NodeId) -> usize {
        let ends = self.sockets.ids(|socket| {
            (socket.protocol, socket.state) == (Protocol::Tcp, State::Connected)
                && socket.node != socket.flow.to
                && [socket.node, socket.flow.to].contains(&node)
        });
        ends.iter().for_each(|id| self.break_connection(world, *id, Errno::ECONNRESET));
        self.repeat_unanswered_opens(world);
        ends.len().div_ceil(2)
    }
}
