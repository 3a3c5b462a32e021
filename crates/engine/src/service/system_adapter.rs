//! Servers and their clients as a [`System`]: it carries out the effects of each server in their
//! order.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_history::{History, Op, OpResult, OperationId, Recorder};
use serde_json::{Value, json};

use super::client::{Client, Clients};
use super::server_context::Effect;
use super::{Context, Event, Files, Request, Server};
use crate::fuzz::Fuzz;
use crate::trace::Entity;
use crate::workload::Workload;
use crate::{Input, Io, NoStart, NodeId, NoiseSeed, Stream, System, TimerId};

/// Timer 0 reports connection changes. Named timers have the following ids.
const CONNECTIONS: TimerId = TimerId(0);

type Boot<S> = Box<dyn Fn(&mut Context<<S as Server>::Message>) -> S>;

/// The servers and the clients of one run of [`Fuzz::of_servers`].
pub struct Service<S: Server> {
    boot: Boot<S>,
    has_disks: bool,
    clients: Clients,
    /// The names of timers, by their numbers.
    timers: Vec<&'static str>,
    /// Each client's last request that has arrived. A network of packets may bring one twice.
    arrived: BTreeMap<NodeId, OperationId>,
}

/// A message between the nodes of a [`Service`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Packet<M> {
    /// From a server to a server.
    Peer(M),
    /// From a client to a server.
    Request(OperationId, Op),
    /// From a server to a client: the result, or the reason for a refusal.
    Reply(OperationId, Result<OpResult, &'static str>),
}

/// A running server or client of a [`Service`].
pub struct Process<S: Server>(Role<S>);

enum Role<S: Server> {
    Server(Box<RunningServer<S>>),
    Client(Client),
}

struct RunningServer<S: Server> {
    server: S,
    context: Context<S::Message>,
    waits_for_disk: bool,
    /// The events that arrived while the server waited for its disk.
    inbox: VecDeque<Event<S::Message>>,
}

impl<S: Server + 'static> Fuzz<Service<S>> {
    /// Fuzzes servers that `boot` starts, and starts again, from their [files](Context::files). A
    /// run has three of them, with disks that may fail, and three clients whose history is judged.
    /// A client waits two [units of time](Fuzz::time_unit) for an answer.
    pub fn of_servers(
        boot: impl Fn(&mut Context<S::Message>) -> S + Clone + Sync + 'static,
        workload: Workload,
    ) -> Fuzz<Service<S>> {
        let build = move |fuzz: &Fuzz<Service<S>>| Service {
            boot: Box::new(boot.clone()),
            has_disks: !fuzz.faults.diskless,
            clients: Clients {
                servers: fuzz.servers,
                unit: fuzz.faults.unit_of(fuzz.lasts),
                workload: workload.clone(),
                seen: Recorder::new(workload.model(), workload.source()),
            },
            timers: vec!["connections"],
            arrived: BTreeMap::new(),
        };
        Fuzz::new(Box::new(build))
            .servers(3)
            .clients(3)
            .with_failing_disks()
            .judging(Service::into_history)
    }
}

impl<S: Server> Service<S> {
    /// The clients' history.
    pub fn into_history(self) -> History {
        self.clients.seen.into_history()
    }

    /// Carries out a server's effects and lets it handle its events, until it has to wait.
    fn advance(&mut self, running: &mut RunningServer<S>, io: &mut Io<'_, Packet<S::Message>>) {
        let RunningServer { server, context, waits_for_disk, inbox } = running;
        while !*waits_for_disk {
            context.collect_disk_operations();
            match context.effects.pop_front() {
                Some(Effect::Disk(operations)) => {
                    io.submit(0, operations);
                    *waits_for_disk = true;
                }
                Some(Effect::Send(to, packet)) => io.send(to, packet),
                Some(Effect::Timer(name, after)) => {
                    inbox.retain(|event| !matches!(event, Event::Timer(due) if *due == name));
                    let timer = self.timer(name);
                    match after {
                        Some(after) => io.set_timer(timer, after),
                        None => io.cancel_timer(timer),
                    }
                }
                Some(Effect::Moment(name)) => io.moment(name),
                Some(Effect::Note(text)) => io.note(|| text.into()),
                None => {
                    let Some(event) = inbox.pop_front() else { return };
                    context.now = io.now();
                    server.handle(event, context);
                }
            }
        }
    }

    fn timer(&mut self, name: &'static str) -> TimerId {
        let known = self.timers.iter().skip(1).position(|known| *known == name);
        if known.is_none() {
            self.timers.push(name);
        }
        TimerId(known.map_or(self.timers.len() - 1, |index| index + 1) as u32)
    }
}

impl<S: Server> System for Service<S> {
    type Node = Process<S>;
    type Message = Packet<S::Message>;
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, Self::Message>) -> Result<Process<S>, NoStart> {
        let servers = self.clients.servers;
        if io.node().0 >= servers {
            return Ok(Process(Role::Client(self.clients.boot(io))));
        }
        let mut context = Context {
            node: io.node(),
            servers,
            now: io.now(),
            stream: Stream::new(NoiseSeed(io.stream("server").next_u64()), "server", 0, 0),
            files: if self.has_disks { Files::of(io.contents()) } else { Files::default() },
            open: BTreeSet::new(),
            effects: VecDeque::new(),
        };
        let server = (self.boot)(&mut context);
        let mut running =
            RunningServer { server, context, waits_for_disk: false, inbox: VecDeque::new() };
        io.watch_connections(CONNECTIONS);
        self.advance(&mut running, io);
        Ok(Process(Role::Server(Box::new(running))))
    }

    fn handle(
        &mut self,
        process: &mut Process<S>,
        input: Input<Self::Message>,
        io: &mut Io<'_, Self::Message>,
    ) {
        let running = match &mut process.0 {
            Role::Client(client) => return self.clients.handle(client, input, io),
            Role::Server(running) => running,
        };
        match input {
            Input::Message { from, message: Packet::Peer(message) } => {
                running.inbox.push_back(Event::Message(from, message));
            }
            Input::Message { from: client, message: Packet::Request(operation, op) }
                if self.arrived.get(&client) < Some(&operation) =>
            {
                self.arrived.insert(client, operation);
                running.context.open.insert(Request { client, operation });
                running.inbox.push_back(Event::Request(Request { client, operation }, op));
            }
            Input::Message { .. } => {}
            Input::Timer(CONNECTIONS) => {
                let changes = io.take_connection_changes().into_iter();
                for (peer, is_up) in changes.filter(|(peer, _)| peer.0 < self.clients.servers) {
                    if let Some(step) = io.traced_step() {
                        let (topic, verb) = if is_up {
                            ("connect", "connects to")
                        } else {
                            ("disconnect", "loses")
                        };
                        step.note(
                            format!("{verb} {peer}"),
                            vec![Entity::topic(topic), Entity::Node(peer.0)],
                        );
                    }
                    let event = if is_up { Event::Connected } else { Event::Disconnected };
                    running.inbox.push_back(event(peer));
                }
            }
            Input::Timer(timer) => {
                running.inbox.push_back(Event::Timer(self.timers[timer.0 as usize]))
            }
            Input::Disk { result: Ok(()), .. } => running.waits_for_disk = false,
            Input::Disk { result: Err(_), .. } => io.halt(),
        }
        self.advance(running, io);
    }

    fn describe_message(&self, packet: &Self::Message) -> Value {
        match packet {
            Packet::Peer(message) => format!("{message:?}"),
            Packet::Request(id, op) => format!("operation {id}: {}", json!(op)),
            Packet::Reply(id, Ok(result)) => format!("answer to {id}: {}", json!(result)),
            Packet::Reply(id, Err(reason)) => format!("refusal of {id}: {reason}"),
        }
        .into()
    }

    fn describe_node(&self, process: &Process<S>) -> Value {
        match &process.0 {
            Role::Server(running) => running.server.describe(),
            Role::Client(_) => Value::Null,
        }
    }

    fn node_name(&self, node: NodeId) -> Option<String> {
        node.0.checked_sub(self.clients.servers).map(|client| format!("client {client}"))
    }

    fn timer_name(&self, node: NodeId, timer: TimerId) -> Option<String> {
        let name = self.timers.get(timer.0 as usize).filter(|_| node.0 < self.clients.servers);
        name.map(|name| (*name).to_owned())
    }
}
