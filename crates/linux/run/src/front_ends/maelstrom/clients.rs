//! The built-in clients. Each talks to one node, and waits for one reply at a time.
//!
//! A node may be silent under faults. But once they have ended, each client repeats the kinds of
//! requests of which the last got no reply, until the node says something, be it an error. So a
//! node that hangs fails the run, and one that only refuses does not.

use std::collections::{BTreeMap, VecDeque};

use quorate_engine::{Nanos, Stream};
use serde_json::{Map, Value, json};

use super::errors::Failure;
use super::figures::OperationCounts;
use super::message::{Address, Message};
use super::unanswered::Unanswered;
use super::{Effect, Effects, MaelstromPlan};
use crate::failures::early_exit::quote;
use crate::workloads::maelstrom::{Generator, Workload, check_reply, highest_offsets, name};

const TIMEOUT: Nanos = Nanos::from_secs(5);
/// A request of `lin-kv` times out after this long, or after ten latencies.
const REGISTER_TIMEOUT: Nanos = Nanos::from_secs(1);
/// After the faults, the pauses after an operation that has succeeded, and after one that has not.
const FINAL_PAUSE: Nanos = Nanos::from_millis(20);
const BACK_OFF: Nanos = Nanos::from_millis(500);
const LIST_COMMITTED_OFFSETS: &str = "list_committed_offsets";

#[derive(Clone, Copy, Debug)]
pub(crate) enum Timer {
    NextOperation,
    /// A client goes on with what it has to do after the faults.
    Continue(u32),
    Timeout {
        client: u32,
        msg_id: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    Working,
    /// An operation is due, and all clients are busy.
    Saturated,
    /// The clients repeat what has had no reply.
    Recovery,
    FinalReads,
}

#[derive(Clone, Debug)]
pub(super) struct Clients {
    plan: MaelstromPlan,
    nodes: u32,
    generator: Generator,
    chance: Stream,
    phase: Phase,
    all: Vec<Client>,
    last_id: u64,
    /// By the operations' names.
    pub(super) counts: BTreeMap<String, OperationCounts>,
}

#[derive(Clone, Debug, Default)]
struct Client {
    last_msg_id: u64,
    open: Option<Operation>,
    /// The logs for which it has last got the committed offsets.
    assigned: Vec<String>,
    unanswered: Unanswered,
    final_answers: u32,
    is_done: bool,
    last_error: String,
}

#[derive(Clone, Debug)]
struct Operation {
    id: u64,
    operation: Value,
    /// The requests that it still takes. The first is under way.
    requests: VecDeque<Value>,
    result: Value,
    /// The last message that looked like a reply, and named no request.
    stray: Option<String>,
    /// Maelstrom would not have sent it, so it does not count in the figures.
    is_repetition: bool,
}

impl Clients {
    pub(super) fn new(plan: &MaelstromPlan, nodes: u32, chance: Stream) -> Clients {
        Clients {
            plan: plan.clone(),
            nodes,
            generator: Generator::new(plan.workload, plan.keys, nodes as usize),
            chance,
            phase: Phase::Idle,
            all: vec![Client::default(); plan.concurrency as usize],
            last_id: 0,
            counts: BTreeMap::new(),
        }
    }

    pub(super) fn begin(&mut self, effects: &mut Effects) {
        self.phase = Phase::Working;
        self.next_operation(effects);
    }

    pub(super) fn end(&mut self) {
        self.phase = Phase::Idle;
    }

    pub(super) fn begin_recovery(&mut self, effects: &mut Effects) {
        self.begin_round(Phase::Recovery, effects);
    }

    pub(super) fn begin_final_reads(&mut self, effects: &mut Effects) {
        self.begin_round(Phase::FinalReads, effects);
    }

    /// Begins a phase that lasts until each client is done.
    fn begin_round(&mut self, phase: Phase, effects: &mut Effects) {
        self.phase = phase;
        self.all.iter_mut().for_each(|client| client.is_done = false);
        for client in 0..self.plan.concurrency {
            if self.all[client as usize].open.is_none() {
                self.continue_round(client, effects);
            }
        }
    }

    pub(super) fn are_done(&self) -> bool {
        self.all.iter().all(|client| client.is_done)
    }

    pub(super) fn wake(&mut self, timer: Timer, effects: &mut Effects) {
        match timer {
            Timer::NextOperation if self.phase == Phase::Working => self.next_operation(effects),
            Timer::NextOperation => {}
            Timer::Continue(client) => self.continue_round(client, effects),
            Timer::Timeout { client, msg_id } => self.time_out(client, msg_id, effects),
        }
    }

    fn time_out(&mut self, id: u32, msg_id: u64, effects: &mut Effects) {
        let timeout = self.timeout();
        let client = &mut self.all[id as usize];
        let Some(open) = client.open.as_ref().filter(|_| client.last_msg_id == msg_id) else {
            return;
        };
        let request = open.requests.front().unwrap_or(&open.operation);
        client.unanswered.note_timeout(self.plan.workload, msg_id, request, open.is_repetition);
        let stray =
            open.stray.iter().map(|it| format!(", only `{it}` without in_reply_to {msg_id}"));
        let other = open.requests.front().filter(|request| **request != open.operation);
        let request = other.map(|it| format!(" to {}", name(it))).unwrap_or_default();
        let text = format!("no reply{request} within {timeout}{}", String::from_iter(stray));
        self.complete(id, Some(Failure::of_timeout(text)), effects);
    }

    fn timeout(&self) -> Nanos {
        match self.plan.workload {
            Workload::LinKv => REGISTER_TIMEOUT.max(self.plan.latency * 10),
            _ => TIMEOUT,
        }
    }

    fn next_operation(&mut self, effects: &mut Effects) {
        let Some(interval) = self.plan.interval else { return };
        let idle = Vec::from_iter((0..self.all.len()).filter(|at| self.all[*at].open.is_none()));
        if idle.is_empty() {
            self.phase = Phase::Saturated;
            return;
        }
        let client = *self.chance.pick(&idle);
        let operation = self.generator.draw(client, &mut self.chance);
        self.invoke(client as u32, operation, None, effects);
        let pause = self.chance.between(Nanos::ZERO, interval * 2);
        effects.push_back(Effect::Wake(pause, Timer::NextOperation));
    }

    fn continue_round(&mut self, id: u32, effects: &mut Effects) {
        let client = &mut self.all[id as usize];
        let chance = &mut self.chance;
        let next = if self.phase == Phase::Recovery {
            let generator = &mut self.generator;
            client.unanswered.next_repetition(self.plan.workload, generator, id as usize, chance)
        } else if self.plan.workload.has_final_reads() {
            let read = self.generator.final_operation(id as usize, client.final_answers, chance);
            read.map(|read| (read, None))
        } else {
            None
        };
        if let Some((operation, first_request)) = next {
            return self.invoke(id, operation, first_request, effects);
        }
        client.is_done = true;
        effects.extend(self.are_done().then_some(Effect::Done));
    }

    fn invoke(
        &mut self,
        id: u32,
        operation: Value,
        first_request: Option<Value>,
        effects: &mut Effects,
    ) {
        let client = &mut self.all[id as usize];
        let mut requests = VecDeque::from([operation.clone()]);
        // A consumer of logs asks for the committed offsets when it turns to other logs.
        let keys = logs_of(&operation);
        if !keys.is_empty() && keys != client.assigned && operation["final"] != true {
            requests.push_front(json!({ "f": LIST_COMMITTED_OFFSETS, "keys": keys }));
        }
        if let Some(request) = first_request {
            requests.push_front(request);
        }
        self.last_id += 1;
        let is_repetition = self.phase == Phase::Recovery;
        if !is_repetition {
            self.counts.entry(name(&operation).to_owned()).or_default().invoked += 1;
        }
        effects.push_back(record(id, self.last_id, "invoke", "op", operation.clone()));
        client.open = Some(Operation {
            id: self.last_id,
            operation,
            requests,
            result: Value::Null,
            stray: None,
            is_repetition,
        });
        self.proceed(id, effects);
    }

    /// Sends the next request of a client's operation, or completes it.
    fn proceed(&mut self, id: u32, effects: &mut Effects) {
        let (timeout, client) = (self.timeout(), &mut self.all[id as usize]);
        let request = client.open.as_ref().and_then(|open| open.requests.front()?.as_object());
        let Some(mut body) = request.cloned() else { return self.complete(id, None, effects) };
        client.last_msg_id += 1;
        let (kind, msg_id) = (body.remove("f").unwrap_or_default(), client.last_msg_id);
        body.remove("final");
        body.extend([("type".to_owned(), kind), ("msg_id".to_owned(), msg_id.into())]);
        let request =
            Message::new(Address::Client(id), Address::Node(id % self.nodes), json!(body));
        effects.push_back(Effect::Send(request));
        effects.push_back(Effect::Wake(timeout, Timer::Timeout { client: id, msg_id }));
    }

    /// The error says what is wrong with the reply.
    pub(super) fn receive(
        &mut self,
        id: u32,
        reply: &Message,
        effects: &mut Effects,
    ) -> Result<(), String> {
        let (client, body) = (&mut self.all[id as usize], Value::from(reply.body()));
        if let Some(msg_id) = body["in_reply_to"].as_u64() {
            client.unanswered.note_late_reply(msg_id);
        }
        let Some(open) = &mut client.open else { return Ok(()) };
        if body["in_reply_to"] != client.last_msg_id {
            let is_late = body["in_reply_to"]
                .as_u64()
                .is_some_and(|it| (1..client.last_msg_id).contains(&it));
            open.stray = (!is_late).then(|| quote(&reply.line));
            return Ok(());
        }
        let request = open.requests.pop_front().unwrap_or_default();
        let failure = (body["type"] == "error").then(|| Failure::of_error(&body));
        let answered = [&request, &open.operation];
        client.unanswered.note_reply(self.plan.workload, answered, failure.as_ref());
        if failure.is_some() {
            self.complete(id, failure, effects);
            return Ok(());
        }
        check_reply(self.plan.workload, &request, &body)?;
        if request == open.operation {
            // A consumer commits what it has polled.
            let offsets = Some(highest_offsets(&body)).filter(|offsets| !offsets.is_empty());
            open.requests.extend(offsets.map(|it| json!({ "f": "commit_offsets", "offsets": it })));
            open.result = body;
        } else if name(&request) == LIST_COMMITTED_OFFSETS {
            // A consumer keeps its place in the logs that it had before.
            let keys = logs_of(&open.operation);
            let new = keys.iter().filter(|key| !client.assigned.contains(key));
            let committed = new.filter_map(|key| Some((key, body["offsets"][key].as_i64()?)));
            open.operation = self.generator.poll_from(id as usize, committed);
            open.requests = VecDeque::from([open.operation.clone()]);
            client.assigned = keys;
        }
        self.proceed(id, effects);
        Ok(())
    }

    pub(super) fn refuse(&mut self, id: u32, effects: &mut Effects) {
        self.complete(id, Some(Failure::of_down_node()), effects);
    }

    fn complete(&mut self, id: u32, failure: Option<Failure>, effects: &mut Effects) {
        let client = &mut self.all[id as usize];
        let Some(Operation { id: number, operation, result, is_repetition, .. }) =
            client.open.take()
        else {
            return;
        };
        let counts = match is_repetition {
            true => &mut OperationCounts::default(),
            false => self.counts.entry(name(&operation).to_owned()).or_default(),
        };
        let pause = if failure.is_some() { BACK_OFF } else { FINAL_PAUSE };
        effects.push_back(match failure {
            None => {
                counts.ok += 1;
                client.final_answers += u32::from(operation["final"] == true);
                self.generator.observe(id as usize, &operation, &result);
                record(id, number, "ok", "result", result)
            }
            Some(failure) => {
                let is_read = name(&operation) == "read";
                let is_of_register = self.plan.workload == Workload::LinKv;
                counts.failed += u64::from(is_read || failure.is_definite());
                counts.refusals += u64::from(is_of_register && failure.is_refusal());
                client.last_error = format!("n{}: {}", id % self.nodes, failure.text);
                counts.last_error.clone_from(&client.last_error);
                // Maelstrom does not judge this answer, and so misses a register that is lost.
                if is_of_register && is_read && failure.is_missing_key() {
                    record(id, number, "ok", "result", json!({ "value": null }))
                } else {
                    let kind = if is_read || failure.is_definite() { "fail" } else { "info" };
                    record(id, number, kind, "error", failure.text.into())
                }
            }
        });
        match self.phase {
            Phase::Saturated => self.begin(effects),
            Phase::Recovery | Phase::FinalReads => {
                effects.push_back(Effect::Wake(pause, Timer::Continue(id)));
            }
            Phase::Idle | Phase::Working => {}
        }
    }

    /// What a client that is not done waits for, and a further line about its last error.
    pub(super) fn missing_answer(&self) -> Option<(String, String)> {
        let (id, client) = (0..).zip(&self.all).find(|(_, client)| !client.is_done)?;
        let what = match client.unanswered.describe().filter(|_| self.phase == Phase::Recovery) {
            Some(kind) => format!("n{} still gave no reply to {kind}", id % self.nodes),
            None => format!("the client c{id} had not got its last answers"),
        };
        let error = &client.last_error;
        let cause = if error.is_empty() { "" } else { "\n  The last error came from " };
        Some((what, format!("{cause}{error}")))
    }
}

/// The logs that an operation polls.
fn logs_of(operation: &Value) -> Vec<String> {
    operation["offsets"].as_object().into_iter().flat_map(Map::keys).cloned().collect()
}

fn record(client: u32, id: u64, kind: &str, field: &str, value: Value) -> Effect {
    let event = Map::from_iter([("type".to_owned(), kind.into()), (field.to_owned(), value)]);
    Effect::Record { client, id, event }
}
