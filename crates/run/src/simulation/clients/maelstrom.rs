//! The network of Maelstrom's nodes: carries each line that one prints to its receiver.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::trace::{Kind, SendOutcome, Sent};
use quorate_engine::{Count, Nanos, NodeId};

use super::Report;
use crate::failures::early_exit::EarlyExit;
use crate::maelstrom::{Address, Effect, Maelstrom, MaelstromPlan, Message};
use crate::plan::Plan;
use crate::simulation::agenda::ClientEvent;
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::Role;

#[derive(Clone, Debug)]
pub(in crate::simulation) struct MessageNetwork {
    pub(in crate::simulation) maelstrom: Maelstrom,
    /// How many messages each link has carried.
    sent: BTreeMap<(NodeId, NodeId), u64>,
    /// The clients and services that the trace has named.
    named: BTreeSet<Address>,
}

impl MessageNetwork {
    pub(super) fn new(plan: &Plan, settings: &MaelstromPlan) -> MessageNetwork {
        let maelstrom = Maelstrom::new(settings, plan.nodes.len() as u32, plan.workload_seed);
        MessageNetwork { maelstrom, sent: BTreeMap::new(), named: BTreeSet::new() }
    }

    /// Changes Maelstrom's state, and carries out what follows from that.
    pub(super) fn change(
        &mut self,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut Maelstrom),
    ) -> Report {
        change(&mut self.maelstrom);
        self.carry_out_effects(cx)
    }

    /// One change makes at most one node ready, or else ends a round of the clients.
    fn carry_out_effects(&mut self, cx: &mut Context<'_>) -> Report {
        let mut report = Report::Nothing;
        while let Some(effect) = self.maelstrom.effects.pop_front() {
            match effect {
                Effect::Send(message) => self.send(cx, message),
                Effect::Wake(time, timer) => cx.after(time, ClientEvent::Timer(timer)),
                Effect::Record { client, id, event } => {
                    let node = self.in_trace(cx, Address::Client(client));
                    cx.history.push(cx.kernel.now(), client.into(), id, event);
                    cx.trace_step(node, Kind::Operation { id }, |_| {});
                }
                Effect::Ready(node) => report = Report::NodeAnswered(NodeId(node)),
                Effect::Done => report = Report::RoundDone,
            }
        }
        report
    }

    /// Sends the message in a line of a node's standard output.
    pub(in crate::simulation) fn handle_line(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        line: &str,
    ) -> RunResult {
        let message = self.maelstrom.parse(node.0, line).map_err(EarlyExit::MalformedMessage)?;
        self.send(cx, message);
        self.maelstrom.check_budget(cx.now()).map_err(EarlyExit::Storm)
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
            cx.after(latency.saturating_add(delay), ClientEvent::Arrival(message.clone(), number));
        }
    }

    pub(super) fn deliver(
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
