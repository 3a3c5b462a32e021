//! A client: asks what the schedule says, one thing after the other, and writes down what it saw.

use quorate_history::{ClientId, OperationId, Recorder, RegisterOp, RegisterResult, Time, Value};
use quorate_sim::engine::{Input, Io, LocalTime, Nanos, TimerId, WorldTime};

use crate::cluster::{Answer, Message, Request};
use crate::schedule::Operation;

const NEXT_REQUEST_TIMER: TimerId = TimerId(0);
const TIMEOUT_TIMER: TimerId = TimerId(1);

/// So long it waits for an answer.
const REQUEST_TIMEOUT: Nanos = Nanos::from_millis(400);

pub(crate) struct Client {
    operations: std::vec::IntoIter<Operation>,
    /// Its requests are numbered from 1.
    requests: u32,
    open: Option<OperationId>,
}

impl Client {
    pub(crate) fn boot(operations: Vec<Operation>, io: &mut Io<'_, Message>) -> Client {
        let client = Client { operations: operations.into_iter(), requests: 0, open: None };
        client.wait_for_next(io);
        client
    }

    fn wait_for_next(&self, io: &mut Io<'_, Message>) {
        if let Some(next) = self.operations.as_slice().first() {
            let now = WorldTime::ZERO + io.now().since(LocalTime::EPOCH);
            io.set_timer(NEXT_REQUEST_TIMER, next.at.since(now));
        }
    }

    pub(crate) fn handle(
        &mut self,
        input: Input<Message>,
        seen: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) {
        let now = Time(io.now().since(LocalTime::EPOCH).as_nanos());
        match input {
            Input::Timer(NEXT_REQUEST_TIMER) => {
                let next = self.operations.next().expect("the timer is for the next one");
                self.requests += 1;
                let client = ClientId(u64::from(next.client));
                self.open = Some(seen.invoke(now, client, operation(&next.request)));
                io.send(next.member, Message::Ask { request: self.requests, what: next.request });
                io.set_timer(TIMEOUT_TIMER, REQUEST_TIMEOUT);
                return;
            }
            Input::Timer(_) => {
                let id = self.open.take().expect("it waits for an answer");
                seen.info(now, id, "no answer");
            }
            Input::Message { message: Message::Answer { request, answer }, .. } => {
                // Answers to earlier requests, and second ones, come too late.
                let is_awaited = request == self.requests;
                let Some(id) = self.open.take_if(|_| is_awaited) else { return };
                match answer {
                    Answer::Written => seen.ok(now, id, RegisterResult::Write {}),
                    Answer::Value(value) => {
                        let value = Some(value.map_or(Value::Null, Value::Integer));
                        seen.ok(now, id, RegisterResult::Read { value });
                    }
                    // A copy of the request may have been luckier.
                    Answer::NoLeader => seen.info(now, id, "no leader"),
                }
                io.cancel_timer(TIMEOUT_TIMER);
            }
            _ => unreachable!("nobody asks clients, and they have no disk"),
        }
        self.wait_for_next(io);
    }
}

fn operation(request: &Request) -> RegisterOp {
    match request.clone() {
        Request::Read { key } => RegisterOp::Read { key: key.into() },
        Request::Write { key, value } => {
            RegisterOp::Write { key: key.into(), value: Value::Integer(value) }
        }
    }
}
