//! The causal links between the events of a trace: the cause of each event, the outcomes of
//! messages and disk operations, and the steps that belong to the clients' operations.
//!
//! An event is identified by its position in the trace, and a message by the position of its
//! sender's step and its index in `sent`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::{ClientId, EventKind, History, Op, OperationId, Step};
use serde_json::Value;

use crate::trace::{DiskAction, DiskOperation, DiskOutcome, Kind, SendOutcome, Sent, TraceEvent};

/// A trace and its history, with the links between their events.
pub(crate) struct CausalLinks<'a> {
    pub(crate) events: &'a [TraceEvent],
    /// For each event, the step that sent its message, armed its timer or submitted its disk
    /// operations; the fault that struck it; or the end of the process that starts again.
    pub(crate) causes: Vec<Option<usize>>,
    /// For each step, the fields of its node's state that it changed, with their old values. A
    /// state that is no object is one field without a name.
    pub(crate) changes: Vec<Vec<(&'a str, &'a Value)>>,
    /// For each message, the step in which it first arrived.
    pub(crate) arrived: BTreeMap<(usize, usize), usize>,
    /// The messages that never arrive, each with the fault that dropped it.
    pub(crate) undelivered: BTreeMap<(usize, usize), Option<usize>>,
    /// For each step whose disk operations a fault undid, the step in which that happened, and how.
    pub(crate) undone: BTreeMap<usize, (usize, DiskOutcome)>,
    /// For the event that begins a fault, the event that ends it.
    pub(crate) fault_ends: BTreeMap<usize, usize>,
    /// The events of the history, by the step of a client in which they happened.
    pub(crate) observed: BTreeMap<usize, Vec<(OperationId, &'a Step)>>,
    /// The request of each operation.
    pub(crate) requests: BTreeMap<OperationId, &'a Op>,
    /// The nodes that take a step.
    pub(crate) nodes: BTreeSet<u32>,
    /// The nodes that use a disk.
    with_disks: BTreeSet<u32>,
    /// The names of the nodes that are not called `n0`, `n1` and so on.
    names: BTreeMap<u32, String>,
    /// Maps sender, receiver and sequence number to the message.
    messages: BTreeMap<(u32, u32, u64), (usize, usize)>,
    /// Maps the number of a step to its position.
    steps: BTreeMap<u64, usize>,
    /// The faults that have ended a process, or have struck a disk.
    shown_by_steps: BTreeSet<usize>,
}

impl<'a> CausalLinks<'a> {
    pub(crate) fn new(events: &'a [TraceEvent], history: &'a History) -> CausalLinks<'a> {
        let on_disk = events.iter().filter(|event| !event.disk.is_empty());
        let mut links = CausalLinks {
            events,
            with_disks: on_disk.filter_map(|event| event.node).collect(),
            arrived: BTreeMap::new(),
            causes: vec![None; events.len()],
            changes: changes(events),
            undelivered: BTreeMap::new(),
            undone: BTreeMap::new(),
            fault_ends: BTreeMap::new(),
            observed: BTreeMap::new(),
            requests: BTreeMap::new(),
            nodes: BTreeSet::new(),
            names: BTreeMap::new(),
            messages: BTreeMap::new(),
            steps: BTreeMap::new(),
            shown_by_steps: BTreeSet::new(),
        };
        links.link_steps();
        links.link_faults();
        links.link_operations(history);
        links
    }

    pub(crate) fn name(&self, node: u32) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| crate::trace::name_of(self.events, node))
    }

    /// A node counts as a server if it uses a disk or has no name of its own. Clients have names.
    pub(crate) fn is_server(&self, node: u32) -> bool {
        self.with_disks.contains(&node) || !self.names.contains_key(&node)
    }

    /// The sender's record of the message that arrives in this step.
    pub(crate) fn arrival(&self, position: usize) -> Option<&'a Sent> {
        let event = &self.events[position];
        let Kind::Message { from, number, .. } = event.kind else { return None };
        let (step, index) = self.messages.get(&(from, event.node?, number))?;
        Some(&self.events[*step].sent[*index])
    }

    /// Whether the nodes are simulated Linux machines. Only their traces list names.
    pub(crate) fn has_machines(&self) -> bool {
        self.events.first().is_some_and(|first| !first.names.is_empty())
    }

    pub(crate) fn position_of(&self, step: u64) -> Option<usize> {
        self.steps.get(&step).copied()
    }

    /// Whether a step of a node, such as its crash, tells of the fault that begins in this event.
    pub(crate) fn is_shown_by_a_step(&self, position: usize) -> bool {
        self.shown_by_steps.contains(&position)
    }

    /// Whether a step has no effect other than sending messages to servers.
    pub(crate) fn only_sends(&self, position: usize) -> bool {
        let event = &self.events[position];
        self.changes[position].is_empty()
            && event.sent.iter().all(|sent| self.is_server(sent.to))
            && event.disk.is_empty()
            && event.output.is_empty()
            && event.notes.is_empty()
    }

    /// Whether this step sends or receives a packet of TCP or UDP.
    pub(crate) fn is_packet(&self, position: usize) -> bool {
        self.events[position].sent.iter().chain(self.arrival(position)).any(|it| it.is_packet)
    }

    /// Whether the network drops such a packet in this event.
    pub(crate) fn drops_packet(&self, position: usize) -> bool {
        let Kind::Dropped { from, to, number, .. } = self.events[position].kind else {
            return false;
        };
        self.messages.get(&(from, to, number)).is_some_and(|(step, _)| self.is_packet(*step))
    }

    fn link_steps(&mut self) {
        let mut ended = BTreeMap::new();
        for (position, event) in self.events.iter().enumerate() {
            let Some(node) = event.node else { continue };
            self.nodes.insert(node);
            self.causes[position] = match &event.kind {
                Kind::Message { from, number, .. } => {
                    let message = self.messages.get(&(*from, node, *number));
                    message.map(|message| {
                        self.arrived.entry(*message).or_insert(position);
                        message.0
                    })
                }
                Kind::Boot { name, .. } => {
                    self.names.extend(name.clone().map(|name| (node, name)));
                    ended.remove(&node)
                }
                _ => None,
            }
            .or_else(|| self.position_of(event.cause?));
            if event.kind.ends_process() {
                ended.insert(node, position);
            }
            self.steps.extend(event.step.map(|step| (step, position)));
            for (index, sent) in event.sent.iter().enumerate() {
                self.messages.insert((node, sent.to, sent.number), (position, index));
            }
            for operation in &event.disk {
                let Some(fate) = operation.fate else { continue };
                let origins = match (fate, &event.kind) {
                    (DiskOutcome::Failed, Kind::Disk { .. }) => {
                        Vec::from_iter(self.causes[position])
                    }
                    (DiskOutcome::Failed, _) => Vec::new(),
                    _ => self.origins(position, operation),
                };
                for origin in origins {
                    self.undone.entry(origin).or_insert((position, fate));
                }
            }
        }
    }

    /// The earlier steps that submitted the operation which a fault has undone. One power loss may
    /// undo all writes since the file's last sync.
    fn origins(&self, position: usize, dropped: &DiskOperation) -> Vec<usize> {
        let bytes = |it: &DiskOperation| {
            let start = it.offset.unwrap_or(0);
            start..start.saturating_add(it.bytes.unwrap_or(u64::MAX))
        };
        let is_origin = |it: &DiskOperation| {
            // Appends change a length too. Losing theirs undoes no rename or earlier truncation.
            if dropped.action == DiskAction::SetLen {
                return it.action == DiskAction::SetLen && it.bytes == dropped.bytes;
            }
            let is_renamed = dropped.action != DiskAction::Write && it.action == DiskAction::Rename;
            let overlaps =
                bytes(it).start < bytes(dropped).end && bytes(dropped).start < bytes(it).end;
            it.action == dropped.action && (overlaps || it.action != DiskAction::Write)
                || is_renamed
        };
        let earlier = self.events[..position].iter().enumerate().rev();
        let earlier = earlier.filter(|(_, event)| event.node == self.events[position].node);
        let submitted = earlier.flat_map(|(at, event)| event.disk.iter().map(move |it| (at, it)));
        let submitted = submitted.filter(|(_, it)| {
            it.fate.is_none() && (it.path == dropped.path || it.to.as_ref() == Some(&dropped.path))
        });
        let (is_lost, mut origins) = (dropped.fate == Some(DiskOutcome::Lost), Vec::new());
        for (at, operation) in submitted {
            if is_origin(operation) {
                origins.push(at);
                if !is_lost || bytes(operation).start <= bytes(dropped).start {
                    break;
                }
            }
        }
        origins
    }

    /// Finds the end of each fault, and the fault that caused each lost message, crash or damage.
    fn link_faults(&mut self) {
        // The faults that have begun, the latest last. One without a duration has no end.
        let mut active: Vec<(usize, &Value, &str)> = Vec::new();
        for (position, event) in self.events.iter().enumerate() {
            let latest = |kinds: &[&str], nodes: &[u32]| {
                let mut struck = active.iter().rev().filter(|(_, fault, _)| {
                    let named = nodes_of(fault);
                    kinds.iter().any(|kind| fault["kind"] == *kind)
                        && (named.is_empty() || nodes.iter().all(|node| named.contains(node)))
                });
                struck.next().map(|(position, ..)| *position)
            };
            let blocker = |from, to| {
                latest(&["partition", "one_way"], &[from, to])
                    .or_else(|| latest(&["intercept"], &[to]))
            };
            let node = event.node.unwrap_or_default();
            for (index, sent) in event.sent.iter().enumerate() {
                let fault = match sent.fate {
                    SendOutcome::Blocked => blocker(node, sent.to),
                    SendOutcome::Lost => latest(&["noise"], &[]),
                    _ => continue,
                };
                self.undelivered.insert((position, index), fault);
            }
            let fault = match &event.kind {
                Kind::Crash => latest(&["crash"], &[node]),
                Kind::PowerLoss => latest(&["power_loss"], &[node]),
                Kind::Damage { .. } => {
                    latest(&["bit_rot", "bad_sector", "misdirected_write"], &[node])
                }
                Kind::Run => event
                    .disk
                    .iter()
                    .find_map(kind_of_fault)
                    .and_then(|kind| latest(&[kind], &[node])),
                Kind::Dropped { why, from, to, number } => {
                    let link = (*from, *to, *number);
                    let fault = (why == "message_blocked").then(|| blocker(*from, *to)).flatten();
                    let message =
                        self.messages.get(&link).filter(|it| !self.arrived.contains_key(it));
                    self.undelivered.extend(message.map(|message| (*message, fault)));
                    continue;
                }
                Kind::Fault { fault, text } => {
                    active.push((position, fault, text));
                    continue;
                }
                Kind::FaultOver { text, .. } => {
                    if let Some(index) = active.iter().position(|(.., begun)| begun == text) {
                        self.fault_ends.insert(active.remove(index).0, position);
                    }
                    continue;
                }
                _ => continue,
            };
            self.causes[position] = self.causes[position].or(fault);
            self.shown_by_steps.extend(fault);
        }
    }

    /// Matches the history's events to steps by their time. If several nodes take a step at that
    /// time, the client's node is the one that coincides with its events most often.
    fn link_operations(&mut self, history: &'a History) {
        let events = self.events;
        let steps_at = |time: u64| {
            let first = events.partition_point(|event| event.time < time);
            let at_once = (first..events.len()).take_while(move |at| events[*at].time == time);
            at_once.filter_map(|at| Some((at, events[at].node?)))
        };
        let operations = history.events().iter().filter_map(|event| match &event.kind {
            EventKind::Operation { client, id, step } => Some((event.time.0, *client, *id, step)),
            _ => None,
        });
        let mut votes: BTreeMap<ClientId, BTreeMap<u32, u64>> = BTreeMap::new();
        for (time, client, id, step) in operations.clone().filter(|_| !events.is_empty()) {
            if let Step::Invoke(op) = step {
                self.requests.insert(id, op);
            }
            for (at, node) in steps_at(time) {
                *votes.entry(client).or_default().entry(node).or_default() += match &events[at] {
                    TraceEvent { kind: Kind::Operation { id: named }, .. } => {
                        4 * u64::from(*named == id.0)
                    }
                    // Every node starts at the same time, and a client has no disk.
                    TraceEvent { kind: Kind::Boot { .. }, .. } => 1,
                    _ => 2,
                };
            }
        }
        let mut clients = BTreeMap::new();
        for (client, nodes) in votes {
            let nodes = nodes.into_iter().filter(|(node, _)| !self.with_disks.contains(node));
            let Some((node, _)) = nodes.max_by_key(|(_, votes)| *votes) else { continue };
            self.names.entry(node).or_insert_with(|| format!("client {}", client.0));
            clients.insert(client, node);
        }
        for (time, client, id, step) in operations {
            let Some(node) = clients.get(&client) else { continue };
            let own: Vec<usize> =
                steps_at(time).filter(|it| it.1 == *node).map(|it| it.0).collect();
            let named: Vec<usize> = (own.iter().copied())
                .filter(|at| events[*at].kind == Kind::Operation { id: id.0 })
                .collect();
            // A client may complete one operation and invoke the next in two steps at one time.
            let position = match step {
                Step::Invoke(_) => named.first().or(own.last()),
                _ => named.last().or(own.first()),
            };
            if let Some(position) = position {
                self.observed.entry(*position).or_default().push((id, step));
            }
        }
    }
}

/// The kind of fault that has made a machine's operation fail.
fn kind_of_fault(operation: &DiskOperation) -> Option<&'static str> {
    match (operation.action, operation.error.as_deref()?) {
        (DiskAction::Read, _) => None,
        (_, "ENOSPC") => Some("disk_full"),
        (DiskAction::Sync | DiskAction::SyncDir, _) => Some("sync_error"),
        _ => Some("write_error"),
    }
}

/// The nodes that a fault names; none if it strikes the whole world.
pub(crate) fn nodes_of(fault: &Value) -> Vec<u32> {
    fn collect(value: &Value, nodes: &mut Vec<u32>) {
        match value {
            Value::Array(all) => all.iter().for_each(|value| collect(value, nodes)),
            _ => nodes.extend(value.as_u64().and_then(|node| u32::try_from(node).ok())),
        }
    }
    let mut nodes = Vec::new();
    for field in ["node", "nodes", "from", "to", "groups"] {
        collect(&fault[field], &mut nodes);
    }
    nodes
}

fn changes(events: &[TraceEvent]) -> Vec<Vec<(&str, &Value)>> {
    let mut states: BTreeMap<u32, &Value> = BTreeMap::new();
    let changed = events.iter().map(|event| {
        let Some((node, state)) = event.node.zip(event.state.as_ref()) else { return Vec::new() };
        match (states.insert(node, state).filter(|before| *before != state), state) {
            (None, _) => Vec::new(),
            (Some(before), Value::Object(fields)) => (fields.iter())
                .filter(|(name, value)| before[*name] != **value)
                .map(|(name, _)| (name.as_str(), &before[name]))
                .collect(),
            (Some(before), _) => vec![("", before)],
        }
    });
    changed.collect()
}
