//! Decides one level: executes the transactions in the solver's order, and hands the first read or
//! write that the level does not allow there to the solver. It goes on from the first event that
//! the solver has moved.

use quorate_history::{Consistency, Isolation, Precedence};

use super::accesses_by_key::Txn;
use super::anomaly::DependencyKind;
use super::cdcl_order_solver::Atom::{Before, ReadsFrom};
use super::cdcl_order_solver::{Constraint, Solver, UnsatisfiableCore};
use super::dependencies::{Dependencies, Events};
use super::graph::{Adjacency, Node};
use super::topological_order::Order;
use super::version_order::{Key, Observation, Read, Status};
use crate::budget::{Budget, Exhausted};
use crate::hash_table::Table;

/// Following this many edges, or executing this many events, takes about as long as one step of the
/// other searches.
const WORK_PER_STEP: u64 = 64;

#[derive(Debug)]
pub(super) enum Solution {
    /// The transactions that took effect, in the order of their commits.
    Order(Vec<Txn>),
    /// Transactions that have no valid order by themselves, sorted.
    Core(Vec<Txn>),
}

pub(super) fn solve(
    observation: &Observation<'_>,
    graph: &Dependencies,
    level: Consistency,
    budget: &mut Budget<'_>,
) -> Result<Solution, Exhausted> {
    let events = graph.events(level);
    let core = |nodes: Vec<Node>| {
        let mut core: Vec<Txn> =
            nodes.into_iter().filter_map(|it| events.transaction(it)).collect();
        core.sort_unstable();
        // An anti-dependency on an update of a register also rests on the write that the update
        // read.
        let is_in_core = |read: &&Read| read.is_update && core.binary_search(&read.txn).is_ok();
        let sources = observation.keys.iter().flat_map(|key| {
            key.reads.iter().filter(is_in_core).filter_map(|read| key.writer(read.version))
        });
        core.append(&mut sources.collect());
        core.sort_unstable();
        core.dedup();
        Solution::Core(core)
    };
    let order = match Order::new(graph.predecessors(level), events.end) {
        Ok(order) => order,
        Err(cycle) => return Ok(core(cycle)),
    };
    let mut execution = Execution::new(
        observation,
        graph,
        level,
        Solver::new(order, level.precedence() == Precedence::RealTime),
    );
    let result = execution.run(budget);
    budget.forget(execution.charged_bytes);
    Ok(match result? {
        Err(UnsatisfiableCore(nodes)) => core(nodes),
        Ok(()) => {
            let executed =
                execution.solver.order.nodes.into_iter().take_while(|&it| it != events.end);
            Solution::Order(executed.filter(|&event| event < graph.transactions).collect())
        }
    })
}

struct Execution<'o, 'a> {
    observation: &'o Observation<'a>,
    level: Consistency,
    events: Events,
    solver: Solver,
    /// For each transaction, keys with the version that it read, and that it wrote.
    reads: Adjacency<(u32, u32)>,
    writes: Adjacency<(u32, u32)>,
    /// Its ambiguous reads: the key and the position there, and a number among all of them.
    ambiguous: Adjacency<((u32, u32), u32)>,
    /// For `causal`, the predecessors of each node by session or real time.
    precedence: Option<Adjacency<Node>>,
    /// For each key, the versions that the executed transactions have installed.
    installed: Vec<Vec<u32>>,
    /// The position and the transaction of each executed commit.
    commits: Vec<(u32, Txn)>,
    charged_bytes: u64,
}

impl<'o, 'a> Execution<'o, 'a> {
    fn new(
        observation: &'o Observation<'a>,
        graph: &Dependencies,
        level: Consistency,
        solver: Solver,
    ) -> Self {
        let (count, keys) = (observation.transactions.len(), observation.keys.iter().zip(0..));
        let reads = keys.clone().flat_map(|(key, number)| {
            key.reads.iter().map(move |read| (read.txn, (number, read.version)))
        });
        let writes = keys.clone().flat_map(|(key, number)| {
            key.versions.iter().zip(1..).map(move |(write, version)| (write.txn, (number, version)))
        });
        let ambiguous = keys.flat_map(|(key, number)| {
            key.ambiguous.iter().zip(0..).map(move |(read, index)| (read.txn, (number, index)))
        });
        let ambiguous = ambiguous.zip(0..).map(|((txn, read), number)| (txn, (read, number)));
        let precedence = (level.isolation() == Isolation::Causal).then(|| {
            let edges = graph
                .edges
                .iter()
                .filter(|it| it.kind >= DependencyKind::Process && it.binds(level));
            Adjacency::new(graph.nodes as usize, edges.map(|edge| (edge.to, edge.from)))
        });
        Self {
            observation,
            level,
            events: graph.events(level),
            solver,
            reads: Adjacency::new(count, reads),
            writes: Adjacency::new(count, writes),
            ambiguous: Adjacency::new(count, ambiguous),
            precedence,
            installed: vec![Vec::new(); observation.keys.len()],
            commits: Vec::new(),
            charged_bytes: 0,
        }
    }

    fn run(&mut self, budget: &mut Budget<'_>) -> Result<Result<(), UnsatisfiableCore>, Exhausted> {
        let mut position = 0;
        while self.solver.order.nodes[position] != self.events.end {
            if self.solver.order.work >= WORK_PER_STEP {
                budget.spend(std::mem::take(&mut self.solver.order.work) / WORK_PER_STEP)?;
            }
            let Some(constraint) = self.execute(self.solver.order.nodes[position]) else {
                position += 1;
                continue;
            };
            self.solver.order.unchanged = position;
            self.solver.order.work += WORK_PER_STEP;
            if let Err(core) = self.solver.enforce(constraint) {
                return Ok(Err(core));
            }
            let grown = self.solver.bytes().saturating_sub(self.charged_bytes);
            self.charged_bytes += grown;
            budget.remember(grown)?;
            position = self.solver.order.unchanged;
            while let Some((_, txn)) = self.commits.pop_if(|(at, _)| *at as usize >= position) {
                for &(key, _) in &self.writes[txn] {
                    self.installed[key as usize].pop();
                }
            }
        }
        Ok(Ok(()))
    }

    fn key(&self, key: u32) -> &'o Key<'a> {
        &self.observation.keys[key as usize]
    }

    fn position(&self, event: Node) -> u32 {
        self.solver.order.position(event)
    }

    fn latest(&self, key: u32) -> u32 {
        self.installed[key as usize].last().copied().unwrap_or(0)
    }

    /// Executes an event, or returns the constraint that it violates.
    fn execute(&mut self, event: Node) -> Option<Constraint> {
        let txn = self.events.transaction(event)?;
        self.solver.order.work += (1 + self.reads[txn].len() + self.writes[txn].len()) as u64;
        if event == self.events.start(txn)
            && let Some(constraint) = self.check_reads(txn)
        {
            return Some(constraint);
        }
        if event == txn {
            if let Some(constraint) = self.check_write_conflicts(txn) {
                return Some(constraint);
            }
            self.commits.push((self.position(txn), txn));
            for &(key, version) in &self.writes[txn] {
                self.installed[key as usize].push(version);
            }
        }
        None
    }

    fn check_reads(&mut self, txn: Txn) -> Option<Constraint> {
        let found = match self.level.isolation() {
            Isolation::ReadUncommitted => return None,
            Isolation::ReadCommitted => None,
            Isolation::ReadAtomic | Isolation::Causal => self.check_visible_writes(txn),
            Isolation::Snapshot | Isolation::Serializable => self.reads[txn]
                .iter()
                .find_map(|&(key, version)| self.check_latest(txn, key, version)),
        };
        found
            .or_else(|| (0..self.ambiguous[txn].len()).find_map(|it| self.check_ambiguous(txn, it)))
    }

    /// No write of the key may commit between the version's and the read.
    fn check_latest(&self, reader: Txn, key: u32, version: u32) -> Option<Constraint> {
        let writer = self.key(key).writer(version);
        let other =
            self.key(key).writer(self.latest(key)).filter(|&other| Some(other) != writer)?;
        let mut constraint = overwritten_before(other, writer, vec![reader]);
        constraint.alternatives.push(Before(self.events.start(reader), other));
        let ended_before = |first, second| self.observation.ended_before(first, second);
        constraint.likely = match writer {
            Some(writer) if ended_before(other, writer) => Some(constraint.alternatives[0]),
            Some(writer) if ended_before(writer, other) => Some(constraint.alternatives[1]),
            _ => None,
        };
        Some(constraint)
    }

    /// Of two transactions that write one key, one commits before the other starts.
    fn check_write_conflicts(&self, txn: Txn) -> Option<Constraint> {
        let start = Some(self.events.start(txn)).filter(|&start| start != txn)?;
        let mut writers =
            self.writes[txn].iter().filter_map(|&(key, _)| self.key(key).writer(self.latest(key)));
        let other = writers.find(|&other| self.position(other) > self.position(start))?;
        let alternatives = vec![Before(other, start), Before(txn, self.events.start(other))];
        Some(Constraint::new(alternatives, vec![txn, other]))
    }

    /// Below snapshot isolation this asks only what read committed does.
    fn check_ambiguous(&mut self, txn: Txn, index: usize) -> Option<Constraint> {
        let ((key_number, index), number) = self.ambiguous[txn][index];
        let (key, start) = (self.key(key_number), self.events.start(txn));
        let read = &key.ambiguous[index as usize];
        let readable = if self.level.isolation() >= Isolation::Snapshot { 1 } else { usize::MAX };
        let installed = self.installed[key_number as usize].iter().rev().chain(&[0]).take(readable);
        let mut installed = installed.inspect(|_| self.solver.order.work += 1);
        if installed.any(|&version| key.fits(read, version)) {
            return None;
        }
        if let Some(version) = self.solver.source(number) {
            let constraint = match key.writer(version) {
                Some(writer) if self.position(writer) > self.position(start) => {
                    let (alternatives, support) = (vec![Before(writer, start)], vec![writer, txn]);
                    Constraint::new(alternatives, support)
                }
                _ => self
                    .check_latest(txn, key_number, version)
                    .expect("another version is the latest"),
            };
            return Some(Constraint { premise: Some(ReadsFrom(number, version)), ..constraint });
        }
        self.solver.order.work += key.versions.len() as u64;
        let mut versions: Vec<u32> = key.candidates(read).collect();
        // Databases return stale values, but none from the future.
        versions.sort_by_cached_key(|&version| {
            let (writer, position) =
                (key.writer(version), |event| self.solver.order.initial_position(event));
            let is_future = writer.is_some_and(|writer| self.observation.ended_before(txn, writer));
            (is_future, writer.map_or(0, position).abs_diff(position(start)))
        });
        let support =
            versions.iter().filter_map(|&version| key.writer(version)).chain([txn]).collect();
        let mut alternatives: Vec<_> = versions.iter().map(|&it| ReadsFrom(number, it)).collect();
        if self.observation.transaction(txn).status != Status::Committed {
            alternatives.push(Before(self.events.end, start));
        }
        Some(Constraint::new(alternatives, support))
    }

    /// A read returns no version from before a write that its transaction sees (Biswas and Enea,
    /// "On the Complexity of Checking Transactional Consistency", 2019).
    fn check_visible_writes(&mut self, reader: Txn) -> Option<Constraint> {
        let mut missed = Vec::new();
        for &(key, version) in &self.reads[reader] {
            let (installed, key) = (&self.installed[key as usize], self.key(key));
            let writer = key.writer(version);
            let others = installed.iter().rev().filter_map(|&version| key.writer(version));
            missed.extend(others.take_while(|&it| Some(it) != writer).map(|other| (other, writer)));
        }
        self.solver.order.work += missed.len() as u64;
        let earliest = missed.iter().map(|&(other, _)| self.position(other)).min()?;
        let seen_by = self.visible_since(reader, earliest);
        let is_visible = |other: Txn| seen_by.contains_key(&other) || self.precedes(other, reader);
        let (other, writer) = missed.into_iter().find(|&(other, _)| is_visible(other))?;
        let path = std::iter::successors(Some(other), |node| seen_by.get(node).copied());
        Some(overwritten_before(other, writer, path.chain([reader]).collect()))
    }

    fn precedes(&self, first: Txn, second: Txn) -> bool {
        let (earlier, later) =
            (self.observation.transaction(first), self.observation.transaction(second));
        earlier.status == Status::Committed
            && match self.level.precedence() {
                Precedence::Unordered => false,
                Precedence::Session => earlier.client == later.client && first < second,
                Precedence::RealTime => self.observation.ended_before(first, second),
            }
    }

    /// The nodes from a position on that a transaction sees, each with the next node on the way to
    /// it.
    fn visible_since(&mut self, reader: Txn, earliest: u32) -> Table<Node, Node> {
        let (mut seen_by, mut open, mut work) = (Table::default(), vec![reader], 0);
        let is_recent = |node: &Node| self.position(*node) >= earliest;
        while let Some(node) = open.pop() {
            let reads = self.events.transaction(node).map_or(&[][..], |txn| &self.reads[txn]);
            let writers = reads.iter().flat_map(|&(key, version)| {
                let key = self.key(key);
                key.shown_by(version).rev().filter_map(|it| key.writer(it)).take_while(is_recent)
            });
            let earlier =
                self.precedence.iter().flat_map(|all| &all[node]).copied().filter(is_recent);
            for seen in writers.chain(earlier) {
                work += 2;
                if seen_by.try_insert(seen, node).is_ok() && self.precedence.is_some() {
                    open.push(seen);
                }
            }
        }
        self.solver.order.work += work;
        seen_by
    }
}

/// `other` commits before `writer`, which is impossible if that stands for the initial version.
fn overwritten_before(other: Txn, writer: Option<Txn>, mut support: Vec<Node>) -> Constraint {
    support.extend(writer.into_iter().chain([other]));
    let alternatives = writer.map(|writer| Before(other, writer)).into_iter().collect();
    Constraint::new(alternatives, support)
}
