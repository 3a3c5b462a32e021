//! A client of a service: it draws operations, records them, gives up on a server that does not
//! answer, and turns to another one.

use quorate_history::{ClientId, Op, OperationId, Recorder};

use super::Packet;
use crate::workload::Workload;
use crate::{Input, Io, Nanos, NodeId, TimerId};

/// A client's one timer ends its pause, or its wait for an answer.
const TIMER: TimerId = TimerId(0);
/// A client waits this many of the system's units of time for an answer.
const TIMEOUT_UNITS: u64 = 2;
/// A client sends at least this many requests per unit of time while it gets answers.
const MIN_REQUESTS_PER_UNIT: u64 = 3;
/// The share of answers after which a client switches servers anyway.
const SWITCH_PPM: u32 = 100_000;

/// The state that all clients of a run share.
pub(super) struct Clients {
    pub(super) servers: u32,
    pub(super) unit: Nanos,
    pub(super) workload: Workload,
    pub(super) seen: Recorder,
}

pub(super) struct Client {
    server: NodeId,
    open: Option<(OperationId, Op)>,
}

impl Clients {
    pub(super) fn boot<M: Clone>(&self, io: &mut Io<'_, Packet<M>>) -> Client {
        self.pause(io);
        Client { server: NodeId(io.node().0 % self.servers), open: None }
    }

    pub(super) fn handle<M: Clone>(
        &mut self,
        client: &mut Client,
        input: Input<Packet<M>>,
        io: &mut Io<'_, Packet<M>>,
    ) {
        let now = io.recorded_at();
        let is_served = match (input, client.open.take()) {
            (Input::Timer(_), None) => {
                let op = self.workload.draw(io.stream("operations"));
                let me = ClientId((io.node().0 - self.servers).into());
                let id = self.seen.invoke(now, me, op.clone());
                io.send(client.server, Packet::Request(id, op.clone()));
                io.set_timer(TIMER, self.unit * TIMEOUT_UNITS);
                client.open = Some((id, op));
                return;
            }
            (Input::Timer(_), Some((id, _))) => {
                self.seen.info(now, id, "no answer");
                false
            }
            (Input::Message { message: Packet::Reply(to, answer), .. }, Some((id, op)))
                if to == id =>
            {
                match &answer {
                    Ok(result) => {
                        self.workload.observe(&op, result);
                        self.seen.ok(now, id, result.clone());
                    }
                    Err(reason) => self.seen.fail(now, id, *reason),
                }
                answer.is_ok()
            }
            // An answer comes too late.
            (_, open) => return client.open = open,
        };
        let stream = io.stream("servers");
        let others = u64::from(self.servers - 1).max(1);
        if stream.chance(SWITCH_PPM) || !is_served {
            client.server =
                NodeId((client.server.0 + 1 + stream.below(others) as u32) % self.servers);
        }
        self.pause(io);
    }

    fn pause<M: Clone>(&self, io: &mut Io<'_, Packet<M>>) {
        let longest = Nanos::from_nanos(self.unit.as_nanos() / MIN_REQUESTS_PER_UNIT);
        let pause = io.stream("pauses").between(Nanos::from_nanos(1), longest);
        io.set_timer(TIMER, pause);
    }
}
