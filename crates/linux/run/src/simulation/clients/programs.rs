//! Clients with a model: programs that are handed operations and print answers, or that print the
//! events of their own.

use std::collections::BTreeMap;

use quorate_engine::campaign::Outcome;
use quorate_engine::trace::{Entity, Kind, excerpt};
use quorate_engine::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};
use quorate_history::{History, Problem};
use quorate_linux::kernel::{ExitStatus, JobId};
use serde_json::{Map, Value, json};

use super::answers::check_result;
use super::workload::Workload;
use super::{Clients, FINISH, Report};
use crate::failures::early_exit::{EarlyExit, LastLines, QUOTED_CHARACTERS};
use crate::plan::{Branch, Plan, Protocol};
use crate::simulation::agenda::{ClientEvent, Phase, ScheduledEvent};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Job, Role};

/// The minimum pause after an error, and before a client that has ended starts again.
const BACK_OFF: Nanos = Nanos::from_millis(100);
/// A client that ends this often without ever printing a line is taken to be broken.
const MAX_SILENT_STARTS: u32 = 20;
/// A client leaves a node in the last reads after this many errors in a row.
const MAX_MISSES: u32 = 12;
/// Why a run that misses its floor is empty.
const FEW_ANSWERS: &str = "too few operations were answered while faults struck";

type JsonEvent = Map<String, Value>;

#[derive(Clone, Debug)]
pub(in crate::simulation) struct Programs {
    all: Vec<Client>,
    workload: Workload,
    /// The longest pause of a client, and its command. Branches change both.
    think: Nanos,
    command: String,
    answered_under_faults: u32,
}

#[derive(Clone, Debug)]
struct Client {
    node: NodeId,
    job: Option<JobId>,
    starts: u32,
    chance: Stream,
    /// Counts how often the client was scheduled. Only the last turn is valid.
    turn: u64,
    /// Its open operations by its own ids, each with the history's client and id, and its
    /// invocation.
    open: BTreeMap<u64, (u64, u64, JsonEvent)>,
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
    fn new(plan: &Plan, id: u32) -> Client {
        Client {
            node: NodeId(plan.nodes.len() as u32 + id),
            job: None,
            starts: 0,
            chance: Stream::new(NoiseSeed(plan.workload.seed.0), "operations", id.into(), 0),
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

    /// Whether it has not yet got the answers that the cluster owes it.
    fn is_waiting(&self) -> bool {
        !self.is_done && self.misses.is_none()
    }
}

impl Programs {
    pub(super) fn new(plan: &Plan) -> Programs {
        Programs {
            all: plan.clients.running.iter().map(|id| Client::new(plan, *id)).collect(),
            workload: Workload::new(plan),
            think: plan.clients.think,
            command: plan.clients.command.clone(),
            answered_under_faults: 0,
        }
    }

    /// Wakes the clients that pause, if a branch has made that last longer.
    fn end_long_pauses(&mut self, cx: &mut Context<'_>) {
        let plan = &cx.plan.clients;
        let may_pause = self.think > plan.think && plan.protocol == Protocol::Operations;
        for index in 0..self.all.len() {
            if may_pause && self.all[index].open.is_empty() {
                self.wake_after(cx, index, Nanos::ZERO);
            }
        }
        self.think = plan.think;
    }

    fn wake_after(&mut self, cx: &mut Context<'_>, index: usize, time: Nanos) {
        self.all[index].turn += 1;
        cx.after(time, ClientEvent::Turn(index, self.all[index].turn));
    }

    /// Starts a client unless it runs, and hands it its next operation.
    fn advance(&mut self, cx: &mut Context<'_>, index: usize) -> RunResult<Report> {
        let plan = &cx.plan.clients;
        let client = &mut self.all[index];
        let job = match client.job {
            Some(job) => job,
            None => {
                client.starts += 1;
                cx.start_job(client.node, Role::Client(index), &self.command, client.starts - 1)?
            }
        };
        client.job = Some(job);
        if cx.phase() == Phase::Recovery {
            client.final_round.get_or_insert(0);
        }
        let operation = match (plan.protocol, client.final_round) {
            (Protocol::Events, None) => return Ok(Report::Nothing),
            (Protocol::Events, Some(_)) => {
                cx.kernel.write_input(job, FINISH);
                return Ok(Report::Nothing);
            }
            (Protocol::Operations, None) => Some(self.workload.draw(index, &mut client.chance)),
            (Protocol::Operations, Some(number)) => {
                let is_write = number == plan.keys && plan.workload.is_none();
                let leaves = client.misses.is_some_and(|misses| is_write || misses >= MAX_MISSES);
                let is_settled =
                    cx.phase() > Phase::Recovery || cx.plan.settling.time == Nanos::ZERO;
                self.workload
                    .final_operation(index, number, is_settled, &mut client.chance)
                    .filter(|_| !leaves)
            }
        };
        let Some(operation) = operation else { return Ok(self.visit_next_node(cx, index)) };
        cx.kernel.write_input(job, format!("{operation}\n").as_bytes());
        self.invoke(cx, index, 0, 0, event("invoke", "op", operation)).map_err(|problem| {
            let what = format!("the plan's operations do not fit its model: {problem}");
            EarlyExit::cannot_run(what, "restore the repro file as quorate wrote it")
        })?;
        self.wake_after(cx, index, plan.timeout);
        Ok(Report::Nothing)
    }

    fn visit_next_node(&mut self, cx: &mut Context<'_>, index: usize) -> Report {
        let client = &mut self.all[index];
        let Some(next) = client.unvisited.pop() else { return self.set_done(index) };
        client.final_round = Some(0);
        client.misses = Some(0);
        cx.kernel.confine(client.node, next);
        let text = format!("reaches only {} from now on", cx.plan.name_of(next));
        cx.note_step(client.node, text, vec![Entity::topic("reach"), Entity::Node(next.0)]);
        self.wake_after(cx, index, BACK_OFF);
        Report::Nothing
    }

    /// Whether a client has not yet got the answers that the cluster owes it.
    pub(in crate::simulation) fn has_waiting_client(&self) -> bool {
        self.all.iter().any(Client::is_waiting)
    }

    /// The time for the last reads is over, while clients read at single nodes.
    pub(in crate::simulation) fn end_visits(&mut self) {
        for client in &mut self.all {
            client.unvisited.clear();
            client.misses = Some(MAX_MISSES);
        }
    }

    fn set_done(&mut self, index: usize) -> Report {
        self.all[index].is_done = true;
        match self.all.iter().all(|client| client.is_done) {
            true => Report::RoundDone,
            false => Report::Nothing,
        }
    }

    /// `own_client` and `own_id` are the numbers that the program uses.
    fn invoke(
        &mut self,
        cx: &mut Context<'_>,
        index: usize,
        own_client: u64,
        own_id: u64,
        invocation: JsonEvent,
    ) -> Result<(), Problem> {
        let nodes = cx.plan.nodes.len();
        let machines = (cx.plan.world.nodes.len() - nodes) as u64;
        let machine = (self.all[index].node.index() - nodes) as u64;
        let number = own_client.wrapping_mul(machines).wrapping_add(machine);
        let id = cx.history.new_id();
        self.record(cx, index, number, id, &invocation)?;
        self.all[index].open.insert(own_id, (number, id, invocation));
        Ok(())
    }

    /// `number` and `id` are those of the client and of the operation in the history.
    fn record(
        &mut self,
        cx: &mut Context<'_>,
        index: usize,
        number: u64,
        id: u64,
        event: &JsonEvent,
    ) -> Result<(), Problem> {
        cx.history.push(cx.kernel.now(), number, id, event)?;
        if event.get("type").is_some_and(|it| it == "ok") {
            self.count_success(cx, index);
        }
        cx.trace_step(self.all[index].node, Kind::Operation { id }, |_| {});
        Ok(())
    }

    fn count_success(&mut self, cx: &mut Context<'_>, index: usize) {
        self.answered_under_faults += u32::from(cx.phase() == Phase::Faults);
        self.all[index].has_succeeded = true;
        if cx.phase() == Phase::WarmUp && self.all.iter().all(|client| client.has_succeeded) {
            cx.after(Nanos::ZERO, ScheduledEvent::EndOf(Phase::WarmUp));
        }
    }

    /// Leaves the outcomes of a client's open operations unknown.
    fn give_up(&mut self, cx: &mut Context<'_>, index: usize, why: &str) {
        let client = &mut self.all[index];
        client.last_lines.push(why);
        for (number, id, _) in std::mem::take(&mut client.open).into_values() {
            let recorded = self.record(cx, index, number, id, &event("info", "error", why.into()));
            recorded.expect("any text can end an operation");
        }
    }

    fn handle_answer(
        &mut self,
        cx: &mut Context<'_>,
        index: usize,
        mut answer: JsonEvent,
    ) -> Result<(), String> {
        let client = &mut self.all[index];
        let (number, id, invocation) =
            client.open.remove(&0).ok_or("it had no operation to answer")?;
        let operation = &invocation["op"];
        let given = answer.remove("type").unwrap_or_default();
        let Some(kind @ ("ok" | "fail" | "info")) = given.as_str() else {
            return Err("its \"type\" is not \"ok\", \"fail\" or \"info\"".to_owned());
        };
        let is_ok = kind == "ok";
        let (field, empty) = if is_ok { ("result", json!({})) } else { ("error", json!("")) };
        let content = answer.remove(field).filter(|content| !content.is_null()).unwrap_or(empty);
        if is_ok {
            check_result(cx.plan, operation, &content)?;
        }
        match content.as_str() {
            Some(error) => client.last_lines.push(error),
            None => self.workload.observe(index, operation, &content),
        }
        let recorded = self.record(cx, index, number, id, &event(kind, field, content));
        recorded.map_err(|problem| format!("that does not answer {operation}: {problem}"))?;
        let client = &mut self.all[index];
        client.final_round.iter_mut().for_each(|answered| *answered += u32::from(is_ok));
        client.misses = client.misses.map(|it| if is_ok && it < MAX_MISSES { 0 } else { it + 1 });
        let think = if client.final_round.is_some() { Nanos::ZERO } else { self.think };
        let pause = client.chance.between(Nanos::ZERO, think);
        self.wake_after(cx, index, if is_ok { pause } else { pause + BACK_OFF });
        Ok(())
    }

    fn handle_event(
        &mut self,
        cx: &mut Context<'_>,
        index: usize,
        event: JsonEvent,
    ) -> Result<(), String> {
        let number = |name| {
            event.get(name).and_then(Value::as_u64).ok_or(format!("it has no number \"{name}\""))
        };
        let client = &mut self.all[index];
        let recorded = match event.get("type").and_then(Value::as_str) {
            Some("note") => Ok(()),
            Some("invoke") => self.invoke(cx, index, number("client")?, number("id")?, event),
            kind => {
                let own_id = number("id")?;
                let &(number, id, ref invocation) =
                    client.open.get(&own_id).ok_or("no operation with this id is open")?;
                if let (Some("ok"), Some(operation)) = (kind, invocation.get("op")) {
                    let result = event.get("result").unwrap_or(&Value::Null);
                    check_result(cx.plan, operation, result)?;
                }
                if kind != Some("watch") {
                    client.open.remove(&own_id);
                }
                if let Some(error) = event.get("error").and_then(Value::as_str) {
                    client.last_lines.push(error);
                }
                self.record(cx, index, number, id, &event)
            }
        };
        recorded.map_err(|problem| problem.to_string())
    }
}

impl Clients for Programs {
    /// Starts them. The faults begin once each has got an answer, or after the plan's time for that.
    fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        cx.after(cx.plan.clients.warm_up, ScheduledEvent::EndOf(Phase::WarmUp));
        (0..self.all.len()).try_for_each(|index| self.advance(cx, index).map(drop))?;
        Ok(Report::Nothing)
    }

    /// Gives them the operations and the pauses of a branch.
    fn begin_branch(&mut self, cx: &mut Context<'_>, branch: &Branch) {
        self.end_long_pauses(cx);
        self.think = branch.think;
        self.workload.operations.clone_from(&branch.operations);
        for index in 0..self.all.len() {
            let client = &mut self.all[index];
            client.chance = Stream::new(NoiseSeed(branch.seed.0), "operations", index as u64, 0);
            if let Some(job) = client.job.take_if(|_| branch.command.is_some()) {
                cx.kill_job(job);
                self.give_up(cx, index, "the client starts again with other operations");
                self.wake_after(cx, index, Nanos::ZERO);
            }
        }
        if let Some(command) = &branch.command {
            self.command.clone_from(command);
        }
    }

    fn end_faults(&mut self, cx: &mut Context<'_>) {
        self.end_long_pauses(cx);
    }

    /// Clients that are handed operations begin their final round with their next turn.
    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        if cx.plan.clients.protocol == Protocol::Events {
            for client in &mut self.all {
                client.final_round = Some(0);
                client.job.inspect(|job| cx.kernel.write_input(*job, FINISH));
            }
        }
        Report::Nothing
    }

    fn wait_only_for_nodes(&self, _: &Context<'_>) -> bool {
        false
    }

    /// Repeats the final round, and then reads at each node. A client chooses its node itself, so
    /// all others refuse it meanwhile. That is only a fault of the network, and so suits any client.
    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        let count = self.all.len();
        if cx.plan.nodes.len() > 1 && cx.plan.clients.protocol == Protocol::Operations {
            cx.plan.node_ids().for_each(|node| self.all[node.index() % count].unvisited.push(node));
        }
        for index in 0..count {
            self.all[index].final_round = Some(0);
            self.all[index].is_done = false;
            self.wake_after(cx, index, Nanos::ZERO);
        }
        Ok(Report::Nothing)
    }

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        let ClientEvent::Turn(index, turn) = event else {
            unreachable!("programs never schedule {event:?}")
        };
        let client = &mut self.all[index];
        if client.turn != turn {
            return Ok(Report::Nothing);
        }
        if let Some(job) = client.job.take_if(|_| !client.open.is_empty()) {
            // A late answer would be mistaken for that of the next operation.
            cx.kill_job(job);
            client.misses = client.misses.map(|_| MAX_MISSES);
            let why = format!("no answer within {}", cx.plan.clients.timeout);
            self.give_up(cx, index, &why);
        }
        self.advance(cx, index)
    }

    fn read_output_of(&self, role: Role) -> bool {
        matches!(role, Role::Client(_))
    }

    fn handle_line(
        &mut self,
        cx: &mut Context<'_>,
        _: NodeId,
        role: Role,
        line: &str,
    ) -> RunResult {
        let Role::Client(index) = role else { unreachable!("{role:?} is no client") };
        // .NET begins its output with a byte-order mark.
        let line = line.trim_start_matches('\u{feff}');
        if line.trim().is_empty() {
            return Ok(());
        }
        self.all[index].has_printed = true;
        let handled = serde_json::from_str(line)
            .map_err(|_| "it is not a JSON object".to_owned())
            .and_then(|event: JsonEvent| match cx.plan.clients.protocol {
                _ if count_colons(line) != count_fields(&event) => {
                    Err("it has a field twice".to_owned())
                }
                Protocol::Operations => self.handle_answer(cx, index, event),
                Protocol::Events => self.handle_event(cx, index, event),
            });
        handled.map_err(|why| {
            let name = cx.plan.name_of(self.all[index].node);
            // An excerpt leaves out the codes of colors, which may be the cause here.
            let line = line.replace('\u{1b}', "\\u{1b}");
            let line = excerpt(&line, QUOTED_CHARACTERS);
            let lines = cx.jobs.output.last_lines_of(cx.plan, self.all[index].node);
            EarlyExit::cannot_run(
                format!("the client {name} has printed `{line}`, but {why}{lines}"),
                "a client answers each line of its input with one line such as \
                 {\"type\":\"ok\",\"result\":{\"value\":1}} or {\"type\":\"info\",\"error\":\"timeout\"}, \
                 and prints all else to standard error",
            )
        })
    }

    fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: Job,
        status: ExitStatus,
    ) -> RunResult<Report> {
        let Role::Client(index) = job.role else { unreachable!("{:?} is no client", job.role) };
        let client = &mut self.all[index];
        let is_finished = client.final_round.is_some() && status.is_success();
        client.job = None;
        cx.trace_step(client.node, Kind::Halt, |step| step.error = Some(status.to_string()));
        if !client.has_printed && client.starts >= MAX_SILENT_STARTS {
            let name = cx.plan.name_of(client.node);
            let lines = job.last_lines.quoted();
            let what =
                format!("the client {name} keeps ending with {status}, and never answers{lines}");
            return Err(EarlyExit::cannot_run(what, "correct its command"));
        }
        if client.is_done || (is_finished && cx.plan.clients.protocol == Protocol::Events) {
            return Ok(self.set_done(index));
        }
        client.last_lines = job.last_lines;
        client.misses = client.misses.map(|_| MAX_MISSES);
        self.give_up(cx, index, &format!("the client has ended with {status}"));
        self.wake_after(cx, index, BACK_OFF * 5);
        Ok(Report::Nothing)
    }

    /// What a client waits for, and what it has printed. The error says that it is broken.
    fn unfinished(&self, cx: &Context<'_>) -> RunResult<Option<(String, String)>> {
        let client = self.all.iter().find(|it| it.is_waiting()).expect("the run would be over");
        let name = cx.plan.name_of(client.node);
        let printed = client.job.and_then(|job| cx.jobs.get(job)).map(|job| &job.last_lines);
        let lines = printed.filter(|lines| !lines.is_empty()).unwrap_or(&client.last_lines);
        if !client.has_printed {
            let what = format!("the client {name} has never answered{}", lines.quoted());
            return Err(EarlyExit::cannot_run(what, "let it flush its output after each line"));
        }
        Ok(Some((format!("the client {name} had not got its last answers"), lines.brief())))
    }

    fn judge(&self, plan: &Plan, history: History, healed: WorldTime, outcome: &mut Outcome) {
        outcome.judge(history, healed);
        if self.answered_under_faults < plan.clients.floor {
            outcome.empty.get_or_insert(FEW_ANSWERS);
        }
    }
}

fn event(kind: &str, field: &str, content: Value) -> JsonEvent {
    JsonEvent::from_iter([("type".to_owned(), kind.into()), (field.to_owned(), content)])
}

/// Counts the colons of valid JSON that stand outside of texts.
fn count_colons(json: &str) -> usize {
    let (mut bytes, mut is_in_text, mut count) = (json.bytes(), false, 0);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_text = !is_in_text,
            b':' if !is_in_text => count += 1,
            _ => {}
        }
    }
    count
}

/// Counts those of nested objects too.
fn count_fields(object: &JsonEvent) -> usize {
    fn within(value: &Value) -> usize {
        match value {
            Value::Object(object) => count_fields(object),
            Value::Array(items) => items.iter().map(within).sum(),
            _ => 0,
        }
    }
    object.len() + object.values().map(within).sum::<usize>()
}
