//! The network of Maelstrom's nodes: carries each line that one prints to its receiver.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::trace::{Kind, SendOutcome, Sent};
use quorate_engine::{Count, Nanos, NodeId};
use quorate_linux::machine_settings::Moment;

use super::{RunResult, ScheduledEvent, Simulation};
use crate::early_exit::EarlyExit;
use crate::maelstrom::{Address, Effect, Maelstrom, Message, Timer};
use crate::plan::Plan;

#[derive(Clone, Debug)]
pub(super) struct MessageNetwork {
    pub(super) maelstrom: Maelstrom,
    /// How many messages each link has carried.
    sent: BTreeMap<(NodeId, NodeId), u64>,
    /// The clients and services that the trace has named.
    named: BTreeSet<Address>,
}

#[derive(Clone, Debug)]
pub(super) enum MessageEvent {
    /// Has the message's number on its link.
    Arrival(Message, u64),
    Timer(Timer),
}

impl MessageNetwork {
    pub(super) fn of(plan: &Plan) -> Option<MessageNetwork> {
        let maelstrom =
            Maelstrom::new(plan.maelstrom.as_ref()?, plan.nodes.len() as u32, plan.workload_seed);
        Some(MessageNetwork { maelstrom, sent: BTreeMap::new(), named: BTreeSet::new() })
    }
}

impl Simulation<'_> {
    /// Changes Maelstrom's state, if the run has one, and carries out what follows from that.
    pub(super) fn with_maelstrom(&mut self, change: impl FnOnce(&mut Maelstrom)) -> RunResult {
        let Some(network) = &mut self.messages else { return Ok(()) };
        change(&mut network.maelstrom);
        while let Some(effect) = self.network().maelstrom.effects.pop_front() {
            match effect {
                Effect::Send(message) => self.send(message),
                Effect::Wake(time, timer) => {
                    self.after(time, ScheduledEvent::Message(MessageEvent::Timer(timer)));
                }
                Effect::Record { client, id, event } => {
                    let (now, node) = (self.kernel.now(), self.in_trace(Address::Client(client)));
                    self.history.push(now, client.into(), id, event);
                    self.kernel.world.trace.step(now, node, Kind::Operation { id }, |_| {});
                }
                Effect::Ready(node) => {
                    self.nodes[node as usize].has_listened = true;
                    self.go_on_if_ready()?;
                }
                Effect::Done => self.end_round()?,
            }
        }
        Ok(())
    }

    pub(super) fn handle_message_line(&mut self, node: NodeId, line: &str) -> RunResult {
        let message = self.network().maelstrom.parse(node.0, line);
        self.send(message.map_err(EarlyExit::MalformedMessage)?);
        let now = self.kernel.now();
        self.network().maelstrom.check_budget(now).map_err(EarlyExit::Storm)?;
        self.reach(node, |waiting| waiting.is_for(Moment::Send) || waiting.is_for_line(line))
    }

    pub(super) fn handle_message_event(&mut self, event: MessageEvent) -> RunResult {
        match event {
            MessageEvent::Arrival(message, number) => self.deliver(&message, number),
            MessageEvent::Timer(timer) => self.with_maelstrom(|maelstrom| maelstrom.wake(timer)),
        }
    }

    fn network(&mut self) -> &mut MessageNetwork {
        self.messages.as_mut().expect("only Maelstrom's nodes have such messages")
    }

    /// An address's number in the trace, which learns the name of a client or a service here.
    fn in_trace(&mut self, address: Address) -> NodeId {
        let network = self.network();
        let node = NodeId(network.maelstrom.addresses.number(address));
        if !matches!(address, Address::Node(_)) && network.named.insert(address) {
            let boot = Kind::Boot { incarnation: 1, name: Some(address.to_string()) };
            self.kernel.world.trace.step(self.kernel.now(), node, boot, |_| {});
        }
        node
    }

    fn send(&mut self, message: Message) {
        let (from, to) = (self.in_trace(message.sender), self.in_trace(message.dest));
        let latency = self.network().maelstrom.send(&message);
        let sent = self.network().sent.entry((from, to)).or_default();
        let number = std::mem::replace(sent, *sent + 1);
        let delays = match message.is_between_nodes() {
            true => self.kernel.draw_delays(from, to),
            false => vec![Nanos::ZERO],
        };
        let outcome = match delays.len() {
            0 => SendOutcome::Lost,
            1 => SendOutcome::Sent,
            _ => SendOutcome::Duplicated,
        };
        self.kernel.world.trace.step(self.kernel.now(), from, Kind::Run, |step| {
            step.sent.push(Sent::new(to.0, number, outcome, message.line.as_str()));
        });
        for delay in delays {
            let arrival = MessageEvent::Arrival(message.clone(), number);
            self.after(latency.saturating_add(delay), ScheduledEvent::Message(arrival));
        }
    }

    fn deliver(&mut self, message: &Message, number: u64) -> RunResult {
        let (from, to) = (self.in_trace(message.sender), self.in_trace(message.dest));
        let job = self.nodes.get(to.index()).map(|node| node.programs[0].job);
        let loss = if job == Some(None) || !self.network().maelstrom.is_awaited(message) {
            Some(Count::MessageToDownNode)
        } else {
            let is_cut = message.is_between_nodes() && !self.kernel.gets_through(from, to);
            is_cut.then_some(Count::MessageBlocked)
        };
        let (now, trace) = (self.kernel.now(), &mut self.kernel.world.trace);
        if let Some(why) = loss.map(Count::name) {
            trace.event(now, || Kind::Dropped { why: why.into(), from: from.0, to: to.0, number });
            return self.with_maelstrom(|maelstrom| maelstrom.refuse(message));
        }
        trace.step(now, to, Kind::message(from.0, number), |_| {});
        let Some(job) = job.flatten() else {
            self.network().maelstrom.receive(message).map_err(EarlyExit::MalformedMessage)?;
            return self.with_maelstrom(|_| {});
        };
        // The pipe takes any amount, so a slow node has a queue and stalls no other.
        self.kernel.write_input(job, format!("{}\n", message.line).as_bytes());
        self.reach(to, |waiting| waiting.is_for(Moment::Receive))
    }
}
