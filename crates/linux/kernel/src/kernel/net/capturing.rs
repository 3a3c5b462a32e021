//! Tells the capture of a traced run what happens to a connection of TCP.

use nix::errno::Errno;
use quorate_world::NodeId;
use quorate_world::trace::Kind;
use quorate_world::trace::capture::Ending;

use super::socket::{Payload, Socket};
use crate::capture::{Capture, EndId};
use crate::kernel::world::World;

/// The step in which `node` has just sent or received a packet. One that stays on its machine is no
/// message of the trace, so it gets its step here.
pub(super) fn step_of_packet(world: &mut World, node: NodeId, other: NodeId) -> u64 {
    if node == other {
        world.trace.step(world.now, node, Kind::Run, |_| {});
    }
    world.trace.last_step()
}

impl Socket {
    /// Changes the capture, if that has this socket's connection.
    pub(super) fn capture<T>(
        &self,
        world: &mut World,
        change: impl FnOnce(&mut Capture, EndId) -> T,
    ) -> Option<T> {
        Some(change(world.trace.capture.as_mut()?, self.flow.captured?))
    }

    pub(super) fn capture_sent(&self, world: &mut World, number: u64, payload: &Payload) {
        if self.flow.captured.is_none() || !matches!(payload, Payload::Open | Payload::Data(_)) {
            return;
        }
        let step = step_of_packet(world, self.node, self.flow.to);
        self.capture(world, |capture, end| match payload {
            Payload::Data(bytes) => capture.send(end, number, bytes, step),
            _ => _ = capture.connection(end).opened_in.get_or_insert(step),
        });
    }

    /// This socket's request for a connection has reached the other machine.
    pub(super) fn capture_open_arrival(&self, world: &mut World) {
        let step = step_of_packet(world, self.flow.to, self.node);
        self.capture(world, |capture, end| capture.connection(end).reached_in = Some(step));
    }

    /// This socket's data has reached an open socket.
    pub(super) fn capture_data_arrival(&self, world: &mut World, number: u64) {
        let step = step_of_packet(world, self.flow.to, self.node);
        self.capture(world, |capture, end| capture.arrive(end, number, step));
    }

    /// Only the first ending counts.
    pub(super) fn capture_ending(&self, world: &mut World, ending: Ending) {
        self.capture(world, |capture, end| _ = capture.peer(end).ending.get_or_insert(ending));
    }

    /// Resets and timeouts are no messages of the trace, so they get their step here.
    pub(super) fn capture_error(&self, world: &mut World, errno: Errno) {
        if self.capture(world, |capture, end| capture.peer(end).ending.is_none()) != Some(true) {
            return;
        }
        let ending = match errno {
            Errno::ECONNREFUSED => Ending::Refused,
            Errno::ETIMEDOUT => Ending::TimedOut,
            _ => Ending::Reset,
        };
        self.capture_ending(world, ending);
        world.trace.step(world.now, self.node, Kind::Run, |_| {});
        let step = world.trace.last_step();
        self.capture(world, |capture, end| capture.peer(end).failed_in = Some(step));
    }
}
