//! Checks compactions against refusals and against reads of old revisions.
//!
//! The writes are already in order. Compactions are ordered by their revision, since each must be
//! above the last. That leaves precedence constraints between writes, compactions and the
//! operations that depend on them, each with its time interval. The constraints are satisfiable if
//! and only if they have no cycle, and no operation completed before the latest invocation among
//! its predecessors.
//!
//! A compaction of unknown outcome is assumed to take effect only where a refusal needs it. The
//! search tries the lowest first, since a higher one forbids more reads.

use quorate_history::{EtcdOp, EtcdResponse};

use super::real_time::RealTimeBounds;
use crate::budget::Budget;
use crate::etcd::model::revision_indexed_list::ByRevision;
use crate::etcd::model::store::Store;
use crate::etcd::prepare::indexed_history::{Compaction, IndexedHistory, Item, Refusal};
use crate::etcd::report::findings::{CheckError, CompactionFault, Finding, UnknownReason};
use crate::operation_intervals::NEVER;

/// Checks that each refusal has a compaction, invoked in time, that may explain it. Without one the
/// refusal is wrong, whichever operations made the revisions.
pub(crate) fn check_refusals<'a>(history: &IndexedHistory<'a>) -> Result<(), Box<Finding<'a>>> {
    if history.refused_as_compacted.is_empty() {
        return Ok(());
    }
    // The invocation times of the compactions, each with the highest revision requested until then.
    let all = history.compactions.iter().chain(&history.unknown_compactions);
    let mut requested: Vec<_> = all.map(|it| (history.items[it.item].invoked, it.at)).collect();
    requested.sort_unstable();
    let mut highest = 0;
    for (_, at) in &mut requested {
        highest = highest.max(*at);
        *at = highest;
    }
    for refusal in &history.refused_as_compacted {
        let item = &history.items[refusal.item];
        let before = requested.partition_point(|(invoked, _)| *invoked <= item.completed);
        let highest = before.checked_sub(1).map_or(0, |last| requested[last].1);
        if refusal.bound > highest {
            return Err(unexplained(history, refusal));
        }
    }
    Ok(())
}

/// The finding that no compaction explains a refusal.
fn unexplained<'a>(history: &IndexedHistory<'a>, refusal: &Refusal) -> Box<Finding<'a>> {
    let (refused, needed) = (history.items[refusal.item].op_ref(), refusal.bound);
    Finding::Compaction(CompactionFault::UnexplainedRefusal { refused, needed }).into()
}

/// Checks that the compactions of a history can be ordered among its revisions.
pub(crate) fn check<'a>(
    history: &IndexedHistory<'a>,
    real_time: &RealTimeBounds,
    chain: &ByRevision<Option<usize>>,
    store: &Store<'_, '_>,
    budget: &mut Budget<'_>,
) -> Result<(), CheckError<'a>> {
    let refused = &history.refused_as_compacted;
    if history.compactions.is_empty() && refused.is_empty() {
        return Ok(());
    }
    let mut used = history.compactions.clone();
    used.sort_by_key(|compaction| (compaction.at, history.items[compaction.item].completed));
    for compaction in &used {
        let item = &history.items[compaction.item];
        // An answer without a header revision shows only that the requested revision existed.
        if item.revision != 0 && compaction.at > item.revision {
            return Err(Finding::Compaction(CompactionFault::FutureRevision(item.op_ref())).into());
        }
    }
    if let Some(pair) = used.windows(2).find(|pair| pair[0].at == pair[1].at) {
        let (first, second) = (&history.items[pair[0].item], &history.items[pair[1].item]);
        let (first, second) = (first.op_ref(), second.op_ref());
        return Err(Finding::Compaction(CompactionFault::Twice { first, second }).into());
    }
    let search =
        CompactionSearch { history, real_time, chain, reads: old_reads(history, chain, store) };
    search.search(&mut used, budget)
}

/// An operation that took effect and read an old revision.
#[derive(Clone, Copy, Debug)]
struct OldRead {
    item: usize,
    /// The revision that it made, or at which it was answered.
    revision: u64,
    /// The lowest revision that it read.
    lowest: u64,
}

fn old_reads(
    history: &IndexedHistory<'_>,
    chain: &ByRevision<Option<usize>>,
    store: &Store<'_, '_>,
) -> Vec<OldRead> {
    let mut reads = Vec::new();
    for (index, item) in history.items.iter().enumerate() {
        if let Some(response) = item.response {
            let lowest = lowest_read(item.op, response);
            if lowest < item.revision {
                reads.push(OldRead { item: index, revision: item.revision, lowest });
            }
        }
    }
    // A transaction of unknown outcome that took effect was not refused for the revisions that it
    // read.
    for (revision, writer) in chain.iter() {
        let writer = writer.filter(|&writer| history.items[writer].response.is_none());
        if let Some(item) = writer {
            let lowest = store.lowest_read(&history.items[item].call, revision - 1);
            if lowest < revision {
                reads.push(OldRead { item, revision, lowest });
            }
        }
    }
    reads
}

/// The lowest revision that an operation requested and read successfully; [`NEVER`] for none.
fn lowest_read(op: &EtcdOp, response: &EtcdResponse) -> u64 {
    match (op, response) {
        (EtcdOp::Range(range), _) => {
            let at = range.at.filter(|at| at.0 != 0);
            at.map_or(NEVER, |at| at.0)
        }
        (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => {
            let branch = match answer.succeeded {
                Some(true) => &txn.then,
                Some(false) => &txn.or_else,
                // The branch is unknown, so its reads forbid no compaction.
                None => return NEVER,
            };
            let responses = answer.responses.iter().flatten();
            let reads = branch.iter().zip(responses);
            let reads = reads.map(|(op, response)| lowest_read(op, response));
            reads.min().unwrap_or(NEVER)
        }
        _ => NEVER,
    }
}

struct CompactionSearch<'p, 'a> {
    history: &'p IndexedHistory<'a>,
    real_time: &'p RealTimeBounds,
    chain: &'p ByRevision<Option<usize>>,
    reads: Vec<OldRead>,
}

/// Why a set of compactions has no valid order.
enum Conflict<'a> {
    /// A refusal that no compaction in use explains in time.
    Refusal(Refusal),
    Other(CompactionFault<'a>),
}

/// An event that has to happen within a time interval.
#[derive(Clone, Copy, Debug)]
struct Node {
    item: usize,
    /// The earliest possible moment, and the operation that forces it.
    earliest: u64,
    because: usize,
    latest: u64,
}

impl<'a> CompactionSearch<'_, 'a> {
    /// Adds compactions of unknown outcome until all refusals are explained.
    fn search(
        &self,
        used: &mut Vec<Compaction>,
        budget: &mut Budget<'_>,
    ) -> Result<(), CheckError<'a>> {
        budget.step().map_err(|limit| CheckError::Unknown(UnknownReason::Compactions(limit)))?;
        let refusal = match self.try_order(used) {
            Ok(()) => return Ok(()),
            // More compactions can only help a refusal.
            Err(Conflict::Other(fault)) => return Err(Finding::Compaction(fault).into()),
            Err(Conflict::Refusal(refusal)) => refusal,
        };
        let mut candidates = self.history.unknown_compactions.clone();
        candidates.sort_by_key(|compaction| (compaction.at, compaction.item));
        candidates.dedup_by_key(|compaction| compaction.at);
        let completed = self.history.items[refusal.item].completed;
        candidates.retain(|candidate| {
            candidate.at >= refusal.bound
                && candidate.at <= self.history.max_revision
                && self.history.items[candidate.item].invoked <= completed
                && used.iter().all(|compaction| compaction.at != candidate.at)
        });
        for candidate in candidates {
            let position = used.partition_point(|compaction| compaction.at < candidate.at);
            used.insert(position, candidate);
            match self.search(used, budget) {
                Ok(()) => return Ok(()),
                Err(CheckError::Invalid(_)) => {}
                Err(stop) => return Err(stop),
            }
            used.remove(position);
        }
        Err(unexplained(self.history, &refusal).into())
    }

    /// Checks whether the `used` compactions, in this order, explain all answers.
    fn try_order(&self, used: &[Compaction]) -> Result<(), Conflict<'a>> {
        let mut graph = Graph::default();
        let max_revision = self.history.max_revision;
        for revision in 1..=max_revision {
            let node = self.revision_node(revision);
            let position = graph.add(node);
            if revision > 1 {
                graph.before(position - 1, position);
            }
        }
        let revision = |revision: u64| revision as usize - 1;
        let first = graph.nodes.len();
        for (index, compaction) in used.iter().enumerate() {
            let position = graph.add(self.node(compaction.item, false));
            if index > 0 {
                graph.before(position - 1, position);
            }
            graph.before(revision(compaction.at.max(1)), position);
            // etcd reads the header's revision after the work, so later writes may have raised it.
            let header = self.history.items[compaction.item].revision;
            if header > 0 && header < max_revision {
                graph.before(position, revision(header + 1));
            }
        }
        let lowest_at_least = |bound: u64| {
            let index = used.partition_point(|compaction| compaction.at < bound);
            (index < used.len()).then_some(first + index)
        };
        for &OldRead { item, revision: header, lowest } in &self.reads {
            let Some(forbidding) = lowest_at_least(lowest + 1) else {
                continue;
            };
            if self.chain[header] == Some(item) {
                graph.before(revision(header), forbidding);
                continue;
            }
            let position = graph.add(self.node(item, true));
            graph.before(revision(header), position);
            graph.before(position, forbidding);
            if header < max_revision {
                graph.before(position, revision(header + 1));
            }
        }
        let refusals = graph.nodes.len();
        for refusal in &self.history.refused_as_compacted {
            match lowest_at_least(refusal.bound) {
                _ if refusal.bound == 0 => {}
                Some(compaction) => {
                    let position = graph.add(self.node(refusal.item, true));
                    graph.before(compaction, position);
                }
                None => return Err(Conflict::Refusal(*refusal)),
            }
        }
        self.solve(graph, first..first + used.len(), refusals)
    }

    fn revision_node(&self, revision: u64) -> Node {
        let call = self.real_time.latest_call(revision);
        let mut node = Node {
            item: call.item,
            earliest: call.time,
            because: call.item,
            latest: self.real_time.deadline(revision).time,
        };
        if let Some(Some(writer)) = self.chain.get(revision) {
            node.item = *writer;
            let invoked = self.history.items[*writer].invoked;
            if invoked > node.earliest {
                (node.earliest, node.because) = (invoked, *writer);
            }
        }
        node
    }

    fn node(&self, item: usize, may_be_past: bool) -> Node {
        let operation = &self.history.items[item];
        let past = may_be_past && operation.serializable;
        Node {
            item,
            earliest: if past { 0 } else { operation.invoked },
            because: item,
            latest: operation.completed,
        }
    }

    fn solve(
        &self,
        mut graph: Graph,
        compactions: std::ops::Range<usize>,
        refusals: usize,
    ) -> Result<(), Conflict<'a>> {
        let late = match graph.schedule() {
            Schedule::InTime => return Ok(()),
            Schedule::Late(late) => late,
            Schedule::Cycle(cycle) => {
                return Err(Conflict::Other(self.explain_cycle(&graph, compactions, &cycle)));
            }
        };
        let node = graph.nodes[late];
        if late >= refusals {
            let refusal = self.history.refused_as_compacted.iter();
            let refusal = refusal.clone().find(|refusal| refusal.item == node.item);
            return Err(Conflict::Refusal(*refusal.expect("the node belongs to a refusal")));
        }
        let operation = self.history.items[node.item].op_ref();
        let because = self.history.items.get(node.because).map(Item::op_ref);
        let reads = |index: usize| self.reads.iter().any(|read| read.item == index);
        let is_compaction = compactions.contains(&late);
        Err(Conflict::Other(match because {
            Some(read) if is_compaction && reads(node.because) => {
                CompactionFault::ReadOfCompacted { read, compaction: operation }
            }
            Some(first) => CompactionFault::Order { first, second: operation },
            None => unreachable!("a node is late because of some operation"),
        }))
    }

    /// Compactions are ordered by their target revision, and everything else by header revision. So
    /// a cycle contains a compaction on which the two orders disagree.
    fn explain_cycle(
        &self,
        graph: &Graph,
        compactions: std::ops::Range<usize>,
        cycle: &[bool],
    ) -> CompactionFault<'a> {
        let on_cycle = |range: std::ops::Range<usize>| range.filter(|&node| cycle[node]);
        let item = |node: usize| self.history.items[graph.nodes[node].item].op_ref();
        for read in on_cycle(0..cycle.len()) {
            let index = graph.nodes[read].item;
            let is_read = self.reads.iter().any(|read| read.item == index);
            let mut forbidding = on_cycle(compactions.clone());
            let edge = |compaction: &usize| graph.edges.contains(&(read, *compaction));
            if let (true, Some(compaction)) = (is_read, forbidding.find(edge)) {
                let (read, compaction) = (item(read), item(compaction));
                return CompactionFault::ReadOfCompacted { read, compaction };
            }
        }
        let mut pair = on_cycle(compactions);
        let first = pair.next().expect("a cycle passes a compaction");
        let second = pair.next().unwrap_or(first);
        CompactionFault::Order { first: item(first), second: item(second) }
    }
}

/// A precedence graph.
#[derive(Debug, Default)]
struct Graph {
    nodes: Vec<Node>,
    edges: Vec<(usize, usize)>,
}

impl Graph {
    fn add(&mut self, node: Node) -> usize {
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    fn before(&mut self, first: usize, second: usize) {
        self.edges.push((first, second));
    }

    /// Gives each node its earliest moment.
    fn schedule(&mut self) -> Schedule {
        self.edges.sort_unstable();
        let mut waiting = vec![0_usize; self.nodes.len()];
        for (_, second) in &self.edges {
            waiting[*second] += 1;
        }
        let mut ready: Vec<usize> = (0..self.nodes.len()).filter(|&n| waiting[n] == 0).collect();
        let mut scheduled = 0;
        let mut late = None;
        while let Some(first) = ready.pop() {
            scheduled += 1;
            let Node { earliest, because, latest, .. } = self.nodes[first];
            if earliest > latest {
                late = Some(late.map_or(first, |late: usize| late.min(first)));
            }
            let from = self.edges.partition_point(|edge| edge.0 < first);
            for index in from..self.edges.len() {
                let (origin, second) = self.edges[index];
                if origin != first {
                    break;
                }
                let node = &mut self.nodes[second];
                if earliest > node.earliest {
                    (node.earliest, node.because) = (earliest, because);
                }
                waiting[second] -= 1;
                if waiting[second] == 0 {
                    ready.push(second);
                }
            }
        }
        if scheduled < self.nodes.len() {
            return Schedule::Cycle(waiting.iter().map(|&count| count > 0).collect());
        }
        late.map_or(Schedule::InTime, Schedule::Late)
    }
}

/// The result of assigning a time to each node.
enum Schedule {
    InTime,
    /// The first node whose earliest moment is after its latest.
    Late(usize),
    /// The graph has a cycle. The nodes on and after it are marked.
    Cycle(Vec<bool>),
}
