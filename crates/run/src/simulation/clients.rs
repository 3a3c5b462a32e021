//! Clients: programs that are handed operations and print answers, or that print the events of
//! their own.

use std::collections::BTreeMap;

use quorate_engine::trace::Entity;
use quorate_engine::trace::{Kind, excerpt};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Stream};
use quorate_linux::kernel::{ExitStatus, JobId};
use serde_json::{Map, Value, json};

use super::answers::check_result;
use super::command_execution::Role;
use super::{Phase, RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, LastLines, QUOTED_CHARACTERS};
use crate::plan::{Branch, Plan, Protocol};

/// The minimum pause after an error, and before a client that has ended starts again.
const BACK_OFF: Nanos = Nanos::from_millis(100);
/// A client that ends this often without ever printing a line is taken to be broken.
const MAX_SILENT_STARTS: u32 = 20;
/// A client leaves a node in the last reads after this many errors in a row.
const MAX_MISSES: u32 = 12;
pub(super) const FINISH: &[u8] = b"finish\n";

type Event = Map<String, Value>;

#[derive(Clone, Debug)]
pub(super) struct Client {
    node: NodeId,
    job: Option<JobId>,
    starts: u32,
    chance: Stream,
    /// Counts how often the client was scheduled. Only the last turn is valid.
    turn: u64,
    /// Its open operations by its own ids, each with the history's client and id, and its
    /// invocation.
    open: BTreeMap<u64, (u64, u64, Event)>,
    /// How many operations of its final round were answered, once that has begun.
    final_round: Option<u32>,
    /// The nodes at which it has yet to read in the last reads, the next one last.
    unvisited: Vec<NodeId>,
    /// While it reaches only one node, how many operations in a row have failed there.
    misses: Option<u32>,
    is_done: bool,
    has_succeeded: bool,
    has_printed: bool,
    /// The errors that it has answered with, and what its earlier processes printed.
    last_lines: LastLines,
}

impl Client {
    pub(super) fn new(plan: &Plan, id: u32) -> Client {
        Client {
            node: NodeId(plan.nodes.len() as u32 + id),
            job: None,
            starts: 0,
            chance: Stream::new(NoiseSeed(plan.workload_seed.0), "operations", id.into(), 0),
            turn: 0,
            open: BTreeMap::new(),
            final_round: None,
            unvisited: Vec::new(),
            misses: None,
            is_done: false,
            has_succeeded: false,
            has_printed: false,
            last_lines: LastLines::default(),
        }
    }
}

fn event(value: Value) -> Event {
    match value {
        Value::Object(event) => event,
        _ => Event::new(),
    }
}

impl Simulation<'_> {
    fn wake_after(&mut self, index: usize, time: Nanos) {
        self.clients[index].turn += 1;
        self.after(time, ScheduledEvent::Client(index, self.clients[index].turn));
    }

    /// Gives the clients the operations and the pauses of a branch.
    pub(super) fn branch_clients(&mut self, branch: &Branch) {
        self.end_long_pauses();
        (self.think, self.workload.operations) = (branch.think, branch.operations.clone());
        for index in 0..self.clients.len() {
            let client = &mut self.clients[index];
            client.chance = Stream::new(NoiseSeed(branch.seed.0), "operations", index as u64, 0);
            if let Some(job) = client.job.take_if(|_| branch.command.is_some()) {
                self.kernel.kill_job(job);
                self.jobs.remove(&job);
                self.give_up(index, "the client starts again with other operations");
                self.wake_after(index, Nanos::ZERO);
            }
        }
        branch.command.iter().for_each(|command| self.client_command.clone_from(command));
    }

    /// Wakes the clients that pause, if a branch has made that last longer.
    pub(super) fn end_long_pauses(&mut self) {
        let may_pause = self.think > self.plan.clients.think
            && self.plan.clients.protocol == Protocol::Operations;
        for index in 0..self.clients.len() {
            if may_pause && self.clients[index].open.is_empty() {
                self.wake_after(index, Nanos::ZERO);
            }
        }
        self.think = self.plan.clients.think;
    }

    pub(super) fn wake_client(&mut self, index: usize, turn: u64) -> RunResult {
        let client = &mut self.clients[index];
        if client.turn != turn {
            return Ok(());
        }
        if let Some(job) = client.job.take_if(|_| !client.open.is_empty()) {
            // A late answer would be mistaken for that of the next operation.
            self.kernel.kill_job(job);
            self.jobs.remove(&job);
            client.misses = client.misses.map(|_| MAX_MISSES);
            self.give_up(index, &format!("no answer within {}", self.plan.clients.timeout));
        }
        self.advance_client(index)
    }

    /// Starts a client unless it runs, and hands it its next operation.
    pub(super) fn advance_client(&mut self, index: usize) -> RunResult {
        let (plan, client) = (&self.plan.clients, &mut self.clients[index]);
        let job = match client.job {
            Some(job) => job,
            None => {
                client.starts += 1;
                let (node, start) = (client.node, client.starts - 1);
                self.start_job(node, Role::Client(index), &self.client_command.clone(), start)?
            }
        };
        let client = &mut self.clients[index];
        client.job = Some(job);
        if self.phase == Phase::Recovery {
            client.final_round.get_or_insert(0);
        }
        let operation = match (plan.protocol, client.final_round) {
            (Protocol::Events, None) => return Ok(()),
            (Protocol::Events, Some(_)) => {
                self.kernel.write_input(job, FINISH);
                return Ok(());
            }
            (Protocol::Operations, None) => Some(self.workload.draw(index, &mut client.chance)),
            (Protocol::Operations, Some(number)) => {
                let is_write = number == plan.keys && plan.workload.is_none();
                let leaves = client.misses.is_some_and(|misses| is_write || misses >= MAX_MISSES);
                let is_settled = self.phase > Phase::Recovery || self.plan.settle == Nanos::ZERO;
                self.workload
                    .final_operation(index, number, is_settled, &mut client.chance)
                    .filter(|_| !leaves)
            }
        };
        let Some(operation) = operation else { return self.visit_next_node(index) };
        self.kernel.write_input(job, format!("{operation}\n").as_bytes());
        self.invoke(index, 0, 0, event(json!({ "type": "invoke", "op": operation })));
        self.wake_after(index, plan.timeout);
        Ok(())
    }

    pub(super) fn begin_final_round(&mut self) {
        for client in
            self.clients.iter_mut().filter(|_| self.plan.clients.protocol == Protocol::Events)
        {
            client.final_round = Some(0);
            client.job.inspect(|job| self.kernel.write_input(*job, FINISH));
        }
    }

    /// Repeats the final round, and then reads at each node. A client chooses its node itself, so
    /// all others refuse it meanwhile. That is only a fault of the network, and so suits any client.
    pub(super) fn read_again(&mut self) -> RunResult {
        let (nodes, count) = (self.node_ids(), self.clients.len());
        let visits = self.nodes.len() > 1 && self.plan.clients.protocol == Protocol::Operations;
        for node in nodes.filter(|_| visits) {
            self.clients[node.index() % count].unvisited.push(node);
        }
        for index in 0..count {
            (self.clients[index].final_round, self.clients[index].is_done) = (Some(0), false);
            self.wake_after(index, Nanos::ZERO);
        }
        Ok(())
    }

    fn visit_next_node(&mut self, index: usize) -> RunResult {
        let client = &mut self.clients[index];
        let Some(next) = client.unvisited.pop() else { return self.set_done(index) };
        (client.final_round, client.misses) = (Some(0), Some(0));
        let node = client.node;
        self.kernel.confine(node, next);
        let text = format!("reaches only {} from now on", self.plan.name_of(next));
        self.note_step(node, text, vec![Entity::topic("reach"), Entity::Node(next.0)]);
        self.wake_after(index, BACK_OFF);
        Ok(())
    }

    /// Whether a client has not yet got the answers that the cluster owes it.
    pub(super) fn has_waiting_client(&self) -> bool {
        self.clients.iter().any(|client| !client.is_done && client.misses.is_none())
    }

    /// The time for the last reads is over, while clients read at single nodes.
    pub(super) fn end_visits(&mut self) -> RunResult {
        for client in &mut self.clients {
            (client.unvisited, client.misses) = (Vec::new(), Some(MAX_MISSES));
        }
        self.after(self.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::LastReads));
        Ok(())
    }

    fn set_done(&mut self, index: usize) -> RunResult {
        self.clients[index].is_done = true;
        if self.clients.iter().all(|client| client.is_done) { self.end_round() } else { Ok(()) }
    }

    fn count_success(&mut self, index: usize) {
        self.answered_under_faults += u32::from(self.phase == Phase::Faults);
        self.clients[index].has_succeeded = true;
        if self.phase == Phase::WarmUp && self.clients.iter().all(|client| client.has_succeeded) {
            self.after(Nanos::ZERO, ScheduledEvent::EndOf(Phase::WarmUp));
        }
    }

    /// `own_client` and `own_id` are the numbers that the program uses.
    fn invoke(&mut self, index: usize, own_client: u64, own_id: u64, invocation: Event) {
        let node = self.clients[index].node;
        let machines = (self.plan.world.nodes.len() - self.nodes.len()) as u64;
        let number = own_client
            .wrapping_mul(machines)
            .wrapping_add((node.index() - self.nodes.len()) as u64);
        let id = self.history.new_id();
        self.record(node, number, id, invocation.clone());
        self.clients[index].open.insert(own_id, (number, id, invocation));
    }

    fn record(&mut self, node: NodeId, client: u64, id: u64, event: Event) {
        let index = self.clients.iter().position(|client| client.node == node);
        index
            .filter(|_| event.get("type").is_some_and(|it| it == "ok"))
            .into_iter()
            .for_each(|it| self.count_success(it));
        self.history.push(self.kernel.now(), client, id, event);
        self.kernel.world.trace.step(self.kernel.now(), node, Kind::Operation { id }, |_| {});
    }

    /// Leaves the outcomes of a client's open operations unknown.
    fn give_up(&mut self, index: usize, why: &str) {
        let client = &mut self.clients[index];
        let (node, open) = (client.node, std::mem::take(&mut client.open));
        client.last_lines.push(why);
        for (number, id, _) in open.into_values() {
            self.record(node, number, id, event(json!({ "type": "info", "error": why })));
        }
    }

    pub(super) fn handle_client_line(&mut self, index: usize, line: &str) -> RunResult {
        // .NET begins its output with a byte-order mark.
        let line = line.trim_start_matches('\u{feff}');
        if line.trim().is_empty() {
            return Ok(());
        }
        self.clients[index].has_printed = true;
        let handled = serde_json::from_str(line)
            .map_err(|_| "it is no JSON object".to_owned())
            .and_then(|event: Event| match self.plan.clients.protocol {
                _ if count_fields(line) != count_fields(&json!(event).to_string()) => {
                    Err("it has a field twice".to_owned())
                }
                Protocol::Operations => self.handle_answer(index, event),
                Protocol::Events => self.handle_event(index, event),
            });
        handled.map_err(|why| {
            let node = self.clients[index].node;
            // An excerpt leaves out the codes of colors, which may be the cause here.
            let line = line.replace('\u{1b}', "\\u{1b}");
            let (name, line) = (self.plan.name_of(node), excerpt(&line, QUOTED_CHARACTERS));
            EarlyExit::cannot_run(
                format!("the client {name} has printed `{line}`, but {why}"),
                "a client answers each line of its input with one line such as \
                 {\"type\":\"ok\",\"result\":{\"value\":1}} or {\"type\":\"info\",\"error\":\"timeout\"}, \
                 and prints all else to standard error",
            )
        })
    }

    fn handle_answer(&mut self, index: usize, mut answer: Event) -> Result<(), String> {
        let client = &mut self.clients[index];
        let (number, id, invocation) =
            client.open.remove(&0).ok_or("it had no operation to answer")?;
        let (operation, kind) = (&invocation["op"], answer.get("type").and_then(Value::as_str));
        let is_ok = kind == Some("ok");
        if !matches!(kind, Some("ok" | "fail" | "info")) {
            return Err("its \"type\" is not \"ok\", \"fail\" or \"info\"".to_owned());
        }
        let (field, empty) = if is_ok { ("result", json!({})) } else { ("error", json!("")) };
        let content = answer.remove(field).filter(|content| !content.is_null()).unwrap_or(empty);
        if is_ok {
            check_result(self.plan, operation, &content)?;
        }
        match content.as_str() {
            Some(error) => client.last_lines.push(error),
            None => self.workload.observe(index, operation, &content),
        }
        let answer = event(json!({ "type": answer["type"], field: content }));
        let checked = self.history.check_answer(invocation.clone(), answer.clone());
        checked.map_err(|problem| format!("that does not answer {operation}: {problem}"))?;
        client.final_round.iter_mut().for_each(|answered| *answered += u32::from(is_ok));
        client.misses = client.misses.map(|it| if is_ok && it < MAX_MISSES { 0 } else { it + 1 });
        let think = if client.final_round.is_some() { Nanos::ZERO } else { self.think };
        let (node, pause) = (client.node, client.chance.between(Nanos::ZERO, think));
        self.record(node, number, id, answer);
        self.wake_after(index, if is_ok { pause } else { pause + BACK_OFF });
        Ok(())
    }

    fn handle_event(&mut self, index: usize, event: Event) -> Result<(), String> {
        let number = |name| {
            event.get(name).and_then(Value::as_u64).ok_or(format!("it has no number \"{name}\""))
        };
        let client = &mut self.clients[index];
        match event.get("type").and_then(Value::as_str) {
            Some("note") => {}
            Some("invoke") => self.invoke(index, number("client")?, number("id")?, event),
            kind => {
                let (node, own_id) = (client.node, number("id")?);
                let &(number, id, ref invocation) =
                    client.open.get(&own_id).ok_or("no operation with this id is open")?;
                if let (Some("ok"), Some(operation)) = (kind, invocation.get("op")) {
                    let result = event.get("result").unwrap_or(&Value::Null);
                    check_result(self.plan, operation, result)?;
                }
                if kind != Some("watch") {
                    client.open.remove(&own_id);
                }
                event
                    .get("error")
                    .and_then(Value::as_str)
                    .inspect(|error| client.last_lines.push(error));
                self.record(node, number, id, event);
            }
        }
        Ok(())
    }

    pub(super) fn handle_end_of_client(
        &mut self,
        index: usize,
        lines: LastLines,
        status: ExitStatus,
    ) -> RunResult {
        let client = &mut self.clients[index];
        let (node, is_finished) =
            (client.node, client.final_round.is_some() && status.is_success());
        client.job = None;
        self.kernel.world.trace.step(self.kernel.now(), node, Kind::Halt, |step| {
            step.error = Some(status.to_string())
        });
        if !client.has_printed && client.starts >= MAX_SILENT_STARTS {
            let name = self.plan.name_of(node);
            let lines = lines.quoted();
            let what =
                format!("the client {name} keeps ending with {status}, and never answers{lines}");
            return Err(EarlyExit::cannot_run(what, "correct its command"));
        }
        if client.is_done || (is_finished && self.plan.clients.protocol == Protocol::Events) {
            return self.set_done(index);
        }
        (client.last_lines, client.misses) = (lines, client.misses.map(|_| MAX_MISSES));
        self.give_up(index, &format!("the client has ended with {status}"));
        self.wake_after(index, BACK_OFF * 5);
        Ok(())
    }

    /// What a client waits for, and what it has printed. The error says that it is broken.
    pub(super) fn unfinished_client(&self) -> Result<(String, String), EarlyExit> {
        let client = self.clients.iter().find(|client| !client.is_done && client.misses.is_none());
        let client = client.expect("the run would be over");
        let name = self.plan.name_of(client.node);
        let printed = client.job.and_then(|job| self.jobs.get(&job)).map(|job| &job.last_lines);
        let lines =
            printed.filter(|lines| !lines.is_empty()).unwrap_or(&client.last_lines).quoted();
        if !client.has_printed {
            let what = format!("the client {name} has never answered{lines}");
            return Err(EarlyExit::cannot_run(what, "let it flush its output after each line"));
        }
        Ok((format!("the client {name} had not got its last answers"), lines))
    }
}

/// Counts the colons of valid JSON that stand outside of texts.
fn count_fields(json: &str) -> usize {
    let unescaped = json.replace("\\\\", "").replace("\\\"", "");
    unescaped.split('"').step_by(2).map(|outside| outside.matches(':').count()).sum()
}
