//! The network of Maelstrom's nodes: carries each line that one prints to its receiver.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::campaign::Outcome;
use quorate_engine::trace::{Kind, SendOutcome, Sent};
use quorate_engine::{Count, Fault, Nanos, NodeId, WorldTime};
use quorate_history::History;

use super::clients::Timer;
use super::message::{Address, Message};
use super::protocol::Maelstrom;
use super::{Effect, MaelstromPlan};
use crate::failures::early_exit::EarlyExit;
use crate::plan::Plan;
use crate::simulation::{ClientEvent, Clients, Context, Report, Role, RunResult};

#[derive(Clone, Debug)]
pub(super) struct MessageNetwork {
    maelstrom: Maelstrom,
    /// How many messages each link has carried.
    sent: BTreeMap<(NodeId, NodeId), u64>,
    /// The clients and services that the trace has named.
    named: BTreeSet<Address>,
    /// By the keys that they have in the run's agenda.
    scheduled: BTreeMap<u64, MaelstromEvent>,
}

#[derive(Clone, Debug)]
enum MaelstromEvent {
    /// The message has this number on its link.
    Arrival(Message, u64),
    Timer(Timer),
}

impl Clients for MessageNetwork {
    fn handle_start_of_node(&mut self, cx: &mut Context<'_>, node: NodeId) {
        self.change(cx, |maelstrom| maelstrom.init(node.0));
    }

    fn warm_up(&mut self, _: &mut Context<'_>) -> RunResult<Report> {
        Ok(Report::WarmedUp)
    }

    fn begin_faults(&mut self, cx: &mut Context<'_>) -> RunResult {
        self.change(cx, Maelstrom::begin_operations);
        Ok(())
    }

    fn end_faults(&mut self, _: &mut Context<'_>) {
        self.maelstrom.end_operations();
    }

    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        self.change(cx, Maelstrom::begin_recovery)
    }

    fn wait_only_for_nodes(&self, _: &Context<'_>) -> bool {
        self.maelstrom.has_recovered()
    }

    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        Ok(self.change(cx, Maelstrom::begin_final_reads))
    }

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        let ClientEvent::Own(key) = event else { unreachable!("it never schedules {event:?}") };
        match self.scheduled.remove(&key).expect("each event comes once") {
            MaelstromEvent::Arrival(message, number) => self.deliver(cx, &message, number),
            MaelstromEvent::Timer(timer) => Ok(self.change(cx, |maelstrom| maelstrom.wake(timer))),
        }
    }

    fn read_output_of(&self, role: Role) -> bool {
        role == Role::Program(0)
    }

    fn handle_line(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        _: Role,
        line: &str,
    ) -> RunResult {
        let message = self.maelstrom.parse(node.0, line).map_err(EarlyExit::MalformedMessage)?;
        self.send(cx, message);
        self.maelstrom.check_budget(cx.now()).map_err(EarlyExit::Storm)
    }

    fn missing_setup(&self, node: NodeId) -> Option<(String, String)> {
        Some(self.maelstrom.missing_setup(node.0))
    }

    fn unfinished(&self, _: &Context<'_>) -> RunResult<Option<(String, String)>> {
        Ok(self.maelstrom.missing_answer())
    }

    fn judge(&self, plan: &Plan, history: History, _: WorldTime, outcome: &mut Outcome) {
        let has_only_partitions = plan.actions.is_empty()
            && plan.triggers.is_empty()
            && plan.world.faults.iter().all(|it| matches!(it.fault, Fault::Partition { .. }));
        self.maelstrom.judge(history, plan.origin.seed, has_only_partitions, outcome);
    }
}

impl MessageNetwork {
    pub(super) fn new(plan: &Plan, settings: &MaelstromPlan) -> MessageNetwork {
        let maelstrom = Maelstrom::new(settings, plan.nodes.len() as u32, plan.workload.seed);
        MessageNetwork {
            maelstrom,
            sent: BTreeMap::new(),
            named: BTreeSet::new(),
            scheduled: BTreeMap::new(),
        }
    }

    /// Changes Maelstrom's state, and carries out what follows from that.
    fn change(&mut self, cx: &mut Context<'_>, change: impl FnOnce(&mut Maelstrom)) -> Report {
        change(&mut self.maelstrom);
        self.carry_out_effects(cx)
    }

    fn schedule(&mut self, cx: &mut Context<'_>, delay: Nanos, event: MaelstromEvent) {
        let key = self.scheduled.last_key_value().map_or(0, |(last, _)| last + 1);
        self.scheduled.insert(key, event);
        cx.after(delay, ClientEvent::Own(key));
    }

    /// One change makes at most one node ready, or else ends a round of the clients.
    fn carry_out_effects(&mut self, cx: &mut Context<'_>) -> Report {
        let mut report = Report::Nothing;
        while let Some(effect) = self.maelstrom.effects.pop_front() {
            match effect {
                Effect::Send(message) => self.send(cx, message),
                Effect::Wake(time, timer) => self.schedule(cx, time, MaelstromEvent::Timer(timer)),
                Effect::Record { client, id, event } => {
                    let node = self.in_trace(cx, Address::Client(client));
                    let pushed = cx.history.push(cx.kernel.now(), client.into(), id, &event);
                    pushed.expect("the history of Maelstrom's workloads takes every event");
                    cx.trace_step(node, Kind::Operation { id }, |_| {});
                }
                Effect::Ready(node) => report = Report::NodeAnswered(NodeId(node)),
                Effect::Done => report = Report::RoundDone,
            }
        }
        report
    }

    /// An address's number in the trace, which learns the name of a client or a service here.
    fn in_trace(&mut self, cx: &mut Context<'_>, address: Address) -> NodeId {
        let node = NodeId(self.maelstrom.addresses.number(address));
        if !matches!(address, Address::Node(_)) && self.named.insert(address) {
            let boot = Kind::Boot { incarnation: 1, name: Some(address.to_string()) };
            cx.trace_step(node, boot, |_| {});
        }
        node
    }

    fn send(&mut self, cx: &mut Context<'_>, mut message: Message) {
        let from = self.in_trace(cx, message.sender);
        let to = self.in_trace(cx, message.dest);
        let latency = self.maelstrom.send(&mut message);
        let sent = self.sent.entry((from, to)).or_default();
        let number = std::mem::replace(sent, *sent + 1);
        let delays = match message.is_between_nodes() {
            true => cx.kernel.draw_delays(from, to),
            false => vec![Nanos::ZERO],
        };
        let outcome = match delays.len() {
            0 => SendOutcome::Lost,
            1 => SendOutcome::Sent,
            _ => SendOutcome::Duplicated,
        };
        cx.trace_step(from, Kind::Run, |step| {
            step.sent.push(Sent::new(to.0, number, outcome, message.line.as_str()));
        });
        for delay in delays {
            self.schedule(
                cx,
                latency.saturating_add(delay),
                MaelstromEvent::Arrival(message.clone(), number),
            );
        }
    }

    fn deliver(
        &mut self,
        cx: &mut Context<'_>,
        message: &Message,
        number: u64,
    ) -> RunResult<Report> {
        let from = self.in_trace(cx, message.sender);
        let to = self.in_trace(cx, message.dest);
        let job = cx.jobs.with_role(to, Role::Program(0));
        let is_down = to.index() < cx.plan.nodes.len() && job.is_none();
        let loss = if is_down || !self.maelstrom.is_awaited(message) {
            Some(Count::MessageToDownNode)
        } else {
            let is_cut = message.is_between_nodes() && !cx.kernel.gets_through(from, to);
            is_cut.then_some(Count::MessageBlocked)
        };
        if let Some(why) = loss.map(Count::name) {
            cx.trace_event(|| Kind::Dropped { why: why.into(), from: from.0, to: to.0, number });
            return Ok(self.change(cx, |maelstrom| maelstrom.refuse(message)));
        }
        cx.trace_step(to, Kind::message(from.0, number), |_| {});
        let Some(job) = job else {
            self.maelstrom.receive(message).map_err(EarlyExit::MalformedMessage)?;
            return Ok(self.carry_out_effects(cx));
        };
        // The pipe takes any amount, so a slow node has a queue and stalls no other.
        cx.kernel.write_input(job, message.as_input().as_bytes());
        Ok(Report::Delivered(to))
    }
}
