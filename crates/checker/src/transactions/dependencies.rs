//! The dependencies that the answers force, as a graph of linear size.
//!
//! The first nodes are the transactions. Where each of many transactions precedes each of many
//! others, the edges pass through an auxiliary node: a moment of real time, or the end of a
//! version.

use quorate_history::{Consistency, Isolation, Precedence};

use super::accesses_by_key::Txn;
use super::anomaly::DependencyKind::{self, Process, ReadWrite, RealTime, WriteRead, WriteWrite};
use super::graph::{Adjacency, Node};
use super::version_order::{Key, Observation, Read, Status};
use crate::hash_table::Table;

/// With more readers and more writers than this, their edges pass through an auxiliary node.
const MAX_DIRECT: usize = 4;

#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: Node,
    pub(super) to: Node,
    pub(super) kind: DependencyKind,
    /// The position among the observation's keys, for the kinds that have one.
    pub(super) key: u32,
}

impl Edge {
    /// Whether a level orders the two ends.
    pub(super) fn binds(&self, level: Consistency) -> bool {
        match self.kind {
            WriteWrite => true,
            WriteRead => level.isolation() >= Isolation::ReadCommitted,
            ReadWrite => level.isolation() >= Isolation::Snapshot,
            Process => level.precedence() == Precedence::Session,
            RealTime => level.precedence() == Precedence::RealTime,
        }
    }
}

#[derive(Debug)]
pub(super) struct Dependencies {
    pub(super) transactions: Node,
    pub(super) nodes: Node,
    pub(super) edges: Vec<Edge>,
    /// The committed transactions, in order of completion.
    committed: Vec<Txn>,
}

impl Dependencies {
    pub(super) fn of(observation: &Observation<'_>) -> Self {
        let transactions = observation.transactions.len() as Node;
        let mut committed: Vec<_> = observation.committed().collect();
        committed.sort_by_key(|&txn| observation.transaction(txn).completed);
        let mut graph = Self { transactions, nodes: transactions, edges: Vec::new(), committed };
        graph.add_precedence(observation);
        for (number, key) in (0..).zip(&observation.keys) {
            graph.add_key(number, key);
        }
        graph
    }

    fn add(&mut self, from: Node, to: Node, kind: DependencyKind, key: u32) {
        if from != to {
            self.edges.push(Edge { from, to, kind, key });
        }
    }

    const fn auxiliary_node(&mut self) -> Node {
        self.nodes += 1;
        self.nodes - 1
    }

    fn add_precedence(&mut self, observation: &Observation<'_>) {
        let mut sessions = Table::default();
        let (mut moment, mut completed) = (None, 0);
        for (txn, transaction) in (0..).zip(&observation.transactions) {
            let previous = match transaction.status {
                Status::Committed => sessions.insert(transaction.client, txn),
                Status::Unknown => sessions.get(&transaction.client).copied(),
                Status::Aborted => continue,
            };
            previous.into_iter().for_each(|previous| self.add(previous, txn, Process, 0));
            let is_over = |&&other: &&Txn| observation.ended_before(other, txn);
            let newly = self.committed[completed..].iter().take_while(is_over).count();
            if newly > 0 {
                let now = self.auxiliary_node();
                moment.replace(now).into_iter().for_each(|last| self.add(last, now, RealTime, 0));
                for index in completed..completed + newly {
                    self.add(self.committed[index], now, RealTime, 0);
                }
                completed += newly;
            }
            moment.into_iter().for_each(|moment| self.add(moment, txn, RealTime, 0));
        }
    }

    fn add_key(&mut self, number: u32, key: &Key<'_>) {
        for (index, version) in key.versions.iter().enumerate() {
            if let Some(previous) = key.writer(index.min(key.ordered) as u32) {
                self.add(previous, version.txn, WriteWrite, number);
            }
        }
        let mut later = Vec::new();
        for reads in key.reads_by_version() {
            if let Some(writer) = key.writer(reads[0].version) {
                reads.iter().for_each(|read| self.add(writer, read.txn, WriteRead, number));
            }
            let version = reads[0].version as usize;
            later.clear();
            if version < key.ordered {
                later.push(key.versions[version].txn);
            } else if version == key.ordered {
                later.extend(key.versions[version..].iter().map(|version| version.txn));
            } else {
                later.extend(reads.iter().filter(|read| read.is_update).map(|read| read.txn));
            }
            self.add_anti_dependencies(number, reads, &mut later);
        }
    }

    /// Orders the readers of a version before the writers of later ones.
    fn add_anti_dependencies(&mut self, key: u32, reads: &[Read], writers: &mut [Txn]) {
        let hub = (reads.len().min(writers.len()) > MAX_DIRECT).then(|| self.auxiliary_node());
        let mut direct = Vec::from_iter(hub);
        writers.sort_unstable();
        for read in reads {
            match hub {
                None => writers.iter().for_each(|&to| self.add(read.txn, to, ReadWrite, key)),
                // A reader that also writes would precede itself through the hub.
                Some(_) if writers.binary_search(&read.txn).is_ok() => direct.push(read.txn),
                Some(hub) => self.add(read.txn, hub, ReadWrite, key),
            }
        }
        // Two readers that write are a lost update already, so the graph can do without further
        // ones.
        for &from in direct.iter().take(MAX_DIRECT) {
            writers.iter().for_each(|&to| self.add(from, to, ReadWrite, key));
        }
    }

    pub(super) fn events(&self, level: Consistency) -> Events {
        let has_snapshots = level.isolation() == Isolation::Snapshot;
        let first_start = if has_snapshots { self.nodes + 1 } else { 0 };
        Events { transactions: self.transactions, end: self.nodes, first_start }
    }

    /// For each event, those that have to precede it at a level.
    pub(super) fn predecessors(&self, level: Consistency) -> Adjacency<Node> {
        let events = self.events(level);
        let edges = self.edges.iter().filter(|edge| edge.binds(level)).map(|edge| events.of(edge));
        let starts = if events.first_start > 0 { self.transactions } else { 0 };
        let within = (0..starts).map(|txn| (events.start(txn), txn));
        let to_end = self.committed.iter().map(|&txn| (txn, events.end));
        let all = edges.chain(within).chain(to_end);
        Adjacency::new((self.nodes + 1 + starts) as usize, all.map(|(from, to)| (to, from)))
    }
}

/// The events that a level puts in order. A transaction's node is its commit. Under snapshot
/// isolation it also has a start, at which it reads: a cycle of events then has no two
/// anti-dependencies in a row, which is the criterion of Cerone and Gotsman ("Analysing Snapshot
/// Isolation", 2016).
#[derive(Clone, Copy, Debug)]
pub(super) struct Events {
    transactions: Node,
    /// The end of the history. A transaction that comes after it has not taken effect.
    pub(super) end: Node,
    first_start: Node,
}

impl Events {
    pub(super) const fn start(self, node: Node) -> Node {
        if node < self.transactions { node + self.first_start } else { node }
    }

    /// The events that a dependency orders.
    pub(super) const fn of(self, edge: &Edge) -> (Node, Node) {
        match edge.kind {
            ReadWrite => (self.start(edge.from), edge.to),
            _ => (edge.from, self.start(edge.to)),
        }
    }

    pub(super) fn transaction(self, event: Node) -> Option<Txn> {
        if event > self.end {
            Some(event - self.first_start)
        } else {
            (event < self.transactions).then_some(event)
        }
    }
}
