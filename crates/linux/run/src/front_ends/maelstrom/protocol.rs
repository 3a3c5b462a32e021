//! Maelstrom's protocol: nodes print their messages, and read those of others. This module is all
//! that they talk to, as plain data: clients, services, and the latency between them.
//!
//! It starts no process and knows no fault. It asks for [`Effect`]s, and `network` carries them out.

use quorate_engine::campaign::Outcome;
use quorate_engine::{Nanos, NoiseSeed, Seed, Stream, WorldTime};
use quorate_history::History;

use super::clients::{Clients, Timer};
use super::figures::{self, MessageCounts};
use super::message::{Address, Addresses, Message};
use super::node_setup::NodeSetup;
use super::services::Services;
use super::{Effect, Effects, MaelstromPlan};
use crate::failures::early_exit::quote;
use crate::failures::headline;
use crate::workloads::maelstrom::Workload;

/// Servers may exchange this many messages, and for each pair of them as many more as follows from
/// the seconds and the operations so far. Flooding takes two a pair for an operation.
const MESSAGE_BUDGET: u64 = 50_000;
const MESSAGES_PER_SECOND: u64 = 200;
const MESSAGES_PER_OPERATION: u64 = 10;

/// All of a run but its nodes.
#[derive(Clone, Debug)]
pub(crate) struct Maelstrom {
    plan: MaelstromPlan,
    pub(crate) addresses: Addresses,
    latencies: Stream,
    setup: NodeSetup,
    clients: Clients,
    services: Services,
    messages: MessageCounts,
    pub(crate) effects: Effects,
}

impl Maelstrom {
    pub(crate) fn new(plan: &MaelstromPlan, nodes: u32, seed: Seed) -> Maelstrom {
        let stream = |purpose| Stream::new(NoiseSeed(seed.0), purpose, 0, 0);
        Maelstrom {
            plan: plan.clone(),
            // One more client sets the nodes up.
            addresses: Addresses { nodes, clients: plan.concurrency + 1 },
            latencies: stream("maelstrom/latencies"),
            setup: NodeSetup::new(plan, nodes),
            clients: Clients::new(plan, nodes, stream("maelstrom/operations")),
            services: Services::new(stream("maelstrom/services")),
            messages: MessageCounts::default(),
            effects: Effects::new(),
        }
    }

    /// Sends a node's new process its first message.
    pub(crate) fn init(&mut self, node: u32) {
        self.effects.push_back(Effect::Send(self.setup.begin(node)));
    }

    pub(crate) fn begin_operations(&mut self) {
        self.clients.begin(&mut self.effects);
    }

    pub(crate) fn end_operations(&mut self) {
        self.clients.end();
    }

    pub(crate) fn begin_recovery(&mut self) {
        self.clients.begin_recovery(&mut self.effects);
    }

    /// Whether the nodes have answered all that the clients have asked after the faults.
    pub(crate) fn has_recovered(&self) -> bool {
        self.clients.are_done()
    }

    pub(crate) fn begin_final_reads(&mut self) {
        self.clients.begin_final_reads(&mut self.effects);
    }

    pub(crate) fn wake(&mut self, timer: Timer) {
        self.clients.wake(timer, &mut self.effects);
    }

    /// Numbers a message, and draws its latency. Clients have none, since it would hide anomalies.
    pub(crate) fn send(&mut self, message: &mut Message) -> Nanos {
        message.id = self.messages.servers + self.messages.clients;
        if message.is_between_servers() {
            self.messages.servers += 1;
            self.plan.draw_latency(&mut self.latencies)
        } else {
            self.messages.clients += 1;
            Nanos::ZERO
        }
    }

    /// Ends a storm long before the budget of system calls would. The error describes it.
    pub(crate) fn check_budget(&self, now: WorldTime) -> Result<(), String> {
        let operations: u64 = self.clients.counts.values().map(|counts| counts.invoked).sum();
        let (messages, time) = (self.messages.servers, now.since(WorldTime::ZERO));
        let per_pair =
            MESSAGES_PER_SECOND * time.as_millis() / 1000 + MESSAGES_PER_OPERATION * operations;
        // The services count as one more server.
        if messages <= MESSAGE_BUDGET + u64::from(self.addresses.nodes + 1).pow(2) * per_pair {
            return Ok(());
        }
        Err(format!(
            "the servers have sent {messages} messages in {time}, for {operations} operations\n  \
             A node may be passing on what it has seen before, or retrying without a pause."
        ))
    }

    /// Whether the receiver takes this message now.
    pub(crate) fn is_awaited(&self, message: &Message) -> bool {
        self.setup.admits(message)
    }

    /// A message has found its node down. A client learns that at once, as from a refused
    /// connection, and so is back at work when the node is.
    pub(crate) fn refuse(&mut self, request: &Message) {
        if let Address::Client(id) = request.sender
            && id < self.plan.concurrency
        {
            self.clients.refuse(id, &mut self.effects);
        }
    }

    /// Hands a message to its client or service. The error describes a malformed reply.
    pub(crate) fn receive(&mut self, message: &Message) -> Result<(), String> {
        let effects = &mut self.effects;
        let received = match message.dest {
            Address::Node(_) => Ok(()),
            Address::Service(service) => {
                effects.push_back(Effect::Send(self.services.answer(service, message)));
                Ok(())
            }
            Address::Client(id) if id == self.plan.concurrency => {
                self.setup.receive(message, effects)
            }
            Address::Client(id) => self.clients.receive(id, message, effects),
        };
        received.map_err(|why| malformed(message.sender, &message.line, &why))
    }

    /// Reads a line of a node's standard output.
    pub(crate) fn parse(&self, node: u32, line: &str) -> Result<Message, String> {
        Message::parse(node, line, self.addresses)
            .map_err(|why| malformed(Address::Node(node), line, &why))
    }

    /// Why a node is not ready.
    pub(crate) fn missing_setup(&self, node: u32) -> (String, String) {
        self.setup.missing(node)
    }

    /// What a client that is not done waits for, and a further line about its last error.
    pub(crate) fn missing_answer(&self) -> Option<(String, String)> {
        self.clients.missing_answer()
    }

    /// Judges a run by its history and its availability, and logs its figures.
    pub(crate) fn judge(
        &self,
        history: History,
        seed: Seed,
        has_only_partitions: bool,
        outcome: &mut Outcome,
    ) {
        let has_failed_before = outcome.failure.is_some();
        // The run has waited for the answers after the faults.
        outcome.judge(history, WorldTime::ZERO);
        if let Some(failure) = outcome.failure.as_mut().filter(|_| !has_failed_before)
            && let Some(start) = outcome.history.as_ref().and_then(History::suggested_initial)
        {
            let right = self.plan.workload.answer_for_unwritten_key();
            failure.message += &format!(
                "\n  A read of a key that nobody has written has to get {right}, and not {start}."
            );
        }
        // Maelstrom's checker rejects an echo without its answer, but it never stops a node.
        let is_total = self.plan.workload == Workload::Echo && has_only_partitions;
        let required_ppm = self.plan.availability_ppm.or(is_total.then_some(1_000_000));
        let figures = figures::conclude(required_ppm, &self.clients.counts, self.messages, outcome);
        self.plan.figures.add(seed, figures);
    }
}

fn malformed(sender: Address, line: &str, why: &str) -> String {
    let what = headline::with_reason(&format!("{sender} has printed a malformed message"), why);
    format!("{what}\n  | {}", quote(line))
}
