//! The built-in clients. Each talks to one node, and waits for one reply at a time.

use std::collections::{BTreeMap, VecDeque};

use quorate_engine::{Nanos, Stream};
use serde_json::{Map, Value, json};

use super::errors::Failure;
use super::figures::OperationCounts;
use super::generator::{Generator, highest_offsets};
use super::message::{Address, Message};
use super::results::{check_result, field_of};
use super::{Effect, Effects, MaelstromPlan, Workload};
use crate::early_exit::quote;

const TIMEOUT: Nanos = Nanos::from_secs(5);
/// A request of `lin-kv` times out after this long, or after ten latencies.
const REGISTER_TIMEOUT: Nanos = Nanos::from_secs(1);
/// The pauses after a final read that has succeeded, and after one that has not.
const FINAL_PAUSE: Nanos = Nanos::from_millis(20);
const BACK_OFF: Nanos = Nanos::from_millis(500);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Timer {
    NextOperation,
    FinalRead(u32),
    Timeout { client: u32, msg_id: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    Working,
    /// An operation is due, and all clients are busy.
    Saturated,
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
    /// The logs that it has polled last.
    assigned: Vec<String>,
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

    pub(super) fn begin_final_reads(&mut self, effects: &mut Effects) {
        self.phase = Phase::FinalReads;
        for client in 0..self.plan.concurrency {
            if self.all[client as usize].open.is_none() {
                self.final_read(client, effects);
            }
        }
    }

    pub(super) fn wake(&mut self, timer: Timer, effects: &mut Effects) {
        match timer {
            Timer::NextOperation if self.phase == Phase::Working => self.next_operation(effects),
            Timer::NextOperation => {}
            Timer::FinalRead(client) => self.final_read(client, effects),
            Timer::Timeout { client, msg_id } => {
                let Client { last_msg_id, open, .. } = &self.all[client as usize];
                let Some(open) = open.as_ref().filter(|_| *last_msg_id == msg_id) else { return };
                let stray = open
                    .stray
                    .iter()
                    .map(|it| format!(", only `{it}` without in_reply_to {msg_id}"));
                let other = open.requests.front().filter(|request| **request != open.operation);
                let request = other.map(|it| format!(" to {}", name(it))).unwrap_or_default();
                let text = format!(
                    "no reply{request} within {}{}",
                    self.timeout(),
                    String::from_iter(stray)
                );
                self.complete(client, Some(Failure::of_timeout(text)), effects);
            }
        }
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
        self.invoke(client as u32, operation, effects);
        let pause = self.chance.between(Nanos::ZERO, interval * 2);
        effects.push_back(Effect::Wake(pause, Timer::NextOperation));
    }

    fn final_read(&mut self, id: u32, effects: &mut Effects) {
        let client = &mut self.all[id as usize];
        let read =
            || self.generator.final_operation(id as usize, client.final_answers, &mut self.chance);
        if let Some(read) = self.plan.workload.has_final_reads().then(read).flatten() {
            return self.invoke(id, read, effects);
        }
        client.is_done = true;
        effects.extend(self.all.iter().all(|client| client.is_done).then_some(Effect::Done));
    }

    fn invoke(&mut self, id: u32, operation: Value, effects: &mut Effects) {
        let client = &mut self.all[id as usize];
        let mut requests = VecDeque::from([operation.clone()]);
        // A consumer of logs asks for the committed offsets when it turns to other logs.
        let keys = operation["offsets"].as_object().into_iter().flat_map(Map::keys);
        let keys = Vec::from_iter(keys.cloned());
        if !keys.is_empty() && keys != client.assigned && operation["final"] != true {
            requests.push_front(json!({ "f": "list_committed_offsets", "keys": keys }));
            client.assigned = keys;
        }
        self.last_id += 1;
        self.counts.entry(name(&operation).to_owned()).or_default().invoked += 1;
        effects.push_back(record(id, self.last_id, "invoke", "op", operation.clone()));
        let (result, stray) = (Value::Null, None);
        client.open = Some(Operation { id: self.last_id, operation, requests, result, stray });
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
        let Some(open) = &mut client.open else { return Ok(()) };
        if body["in_reply_to"] != client.last_msg_id {
            let is_late = body["in_reply_to"]
                .as_u64()
                .is_some_and(|it| (1..client.last_msg_id).contains(&it));
            open.stray = (!is_late).then(|| quote(&reply.line));
            return Ok(());
        }
        let request = open.requests.pop_front().unwrap_or_default();
        if body["type"] == "error" {
            self.complete(id, Some(Failure::of_error(&body)), effects);
            return Ok(());
        }
        check_reply(self.plan.workload, &request, &body)
            .map_err(|why| format!("as the reply to {}, {why}", name(&request)))?;
        if request == open.operation {
            // A consumer commits what it has polled.
            let offsets = Some(highest_offsets(&body)).filter(|offsets| !offsets.is_empty());
            open.requests.extend(offsets.map(|it| json!({ "f": "commit_offsets", "offsets": it })));
            open.result = body;
        }
        self.proceed(id, effects);
        Ok(())
    }

    pub(super) fn refuse(&mut self, id: u32, effects: &mut Effects) {
        self.complete(id, Some(Failure::of_down_node()), effects);
    }

    fn complete(&mut self, id: u32, failure: Option<Failure>, effects: &mut Effects) {
        let client = &mut self.all[id as usize];
        let Some(Operation { id: number, operation, result, .. }) = client.open.take() else {
            return;
        };
        let counts = self.counts.entry(name(&operation).to_owned()).or_default();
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
            Phase::FinalReads => effects.push_back(Effect::Wake(pause, Timer::FinalRead(id))),
            Phase::Idle | Phase::Working => {}
        }
    }

    pub(super) fn missing_read(&self) -> (String, String) {
        let late = self.all.iter().enumerate().find(|(_, client)| !client.is_done);
        let (id, error) = late.map_or((0, ""), |(id, client)| (id, &client.last_error));
        let cause = if error.is_empty() { "" } else { "\n  Its last error came from " };
        (format!("the client c{id} had not got its last answers"), format!("{cause}{error}"))
    }
}

fn name(operation: &Value) -> &str {
    operation["f"].as_str().unwrap_or_default()
}

fn record(client: u32, id: u64, kind: &str, field: &str, value: Value) -> Effect {
    let event = Map::from_iter([("type".to_owned(), kind.into()), (field.to_owned(), value)]);
    Effect::Record { client, id, event }
}

/// Maelstrom refuses a reply with a field too many, so a node that passes here passes there.
fn check_reply(workload: Workload, request: &Value, body: &Value) -> Result<(), String> {
    let kind = name(request);
    if body["type"] != format!("{kind}_ok") {
        return Err(format!("it needs the type \"{kind}_ok\" or \"error\""));
    }
    check_result(workload, request, body)?;
    let own = field_of(workload, kind).map(|field| field.name);
    let is_extra = |field: &&String| {
        !["type", "msg_id", "in_reply_to"].into_iter().chain(own).any(|known| known == *field)
    };
    let extra = body.as_object().into_iter().flat_map(Map::keys).find(is_extra);
    extra.map_or(Ok(()), |field| Err(format!("it must not have the field {}", json!(field))))
}
