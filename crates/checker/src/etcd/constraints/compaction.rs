//! Compactions, compared with the refusals and the answers about old revisions.
//!
//! The writes are in order already; compactions are ordered by the revision they compact at, since each
//! must be above the last. There remains a set of 'comes before' relations between writes, compactions and
//! the operations that depend on them, each with its interval in time. It can be kept exactly if it has no
//! cycle and if no operation completed before the latest invocation of those that come before it.
//!
//! A compaction of unknown outcome is only taken to have taken effect where a refusal needs it,
//! and the lowest first: the higher, the more reads it would forbid.

use quorate_history::{EtcdOp, EtcdResponse};

use super::real_time::Timeline;
use crate::budget::Budget;
use crate::etcd::model::by_revision::ByRevision;
use crate::etcd::model::store::Store;
use crate::etcd::prepare::indexed_history::{Compaction, Item, Plan, Refusal};
use crate::etcd::report::findings::{CompactionFault, Finding, Obstacle, Stop};
use crate::operations::NEVER;

/// Whether a compaction had been asked for that explains each refusal. Without one the refusal is wrong,
/// whichever operations made the revisions.
pub(crate) fn check_refusals<'a>(plan: &Plan<'a>) -> Result<(), Box<Finding<'a>>> {
    if plan.refused_as_compacted.is_empty() {
        return Ok(());
    }
    // When they were asked for, and the highest revision that any was asked for until then.
    let all = plan.compactions.iter().chain(&plan.unknown_compactions);
    let mut asked: Vec<_> = all.map(|it| (plan.items[it.item].invoked, it.at)).collect();
    asked.sort_unstable();
    let mut highest = 0;
    for (_, at) in &mut asked {
        highest = highest.max(*at);
        *at = highest;
    }
    for refusal in &plan.refused_as_compacted {
        let item = &plan.items[refusal.item];
        let before = asked.partition_point(|(invoked, _)| *invoked <= item.completed);
        let highest = before.checked_sub(1).map_or(0, |last| asked[last].1);
        if refusal.bound > highest {
            return Err(unexplained(plan, refusal));
        }
    }
    Ok(())
}

/// No compaction explains a refusal.
fn unexplained<'a>(plan: &Plan<'a>, refusal: &Refusal) -> Box<Finding<'a>> {
    let (refused, needed) = (plan.items[refusal.item].named(), refusal.bound);
    Finding::Compaction(CompactionFault::RefusedWithoutOne { refused, needed }).into()
}

/// Whether the compactions of a history can be placed among its revisions.
pub(crate) fn check<'a>(
    plan: &Plan<'a>,
    timeline: &Timeline,
    chain: &ByRevision<Option<usize>>,
    store: &Store<'_, '_>,
    budget: &mut Budget<'_>,
) -> Result<(), Stop<'a>> {
    let refused = &plan.refused_as_compacted;
    if plan.compactions.is_empty() && refused.is_empty() {
        return Ok(());
    }
    let mut used = plan.compactions.clone();
    used.sort_by_key(|compaction| (compaction.at, plan.items[compaction.item].completed));
    for compaction in &used {
        let item = &plan.items[compaction.item];
        // Without an answer's revision it is only known that there was the one it asked for.
        if item.revision != 0 && compaction.at > item.revision {
            return Err(Finding::Compaction(CompactionFault::OfTheFuture(item.named())).into());
        }
    }
    if let Some(pair) = used.windows(2).find(|pair| pair[0].at == pair[1].at) {
        let (first, second) = (&plan.items[pair[0].item], &plan.items[pair[1].item]);
        let (first, second) = (first.named(), second.named());
        return Err(Finding::Compaction(CompactionFault::Twice { first, second }).into());
    }
    let placing = Placing { plan, timeline, chain, reads: old_reads(plan, chain, store) };
    placing.search(&mut used, budget)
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

/// Operations that took effect and read an old revision.
fn old_reads(
    plan: &Plan<'_>,
    chain: &ByRevision<Option<usize>>,
    store: &Store<'_, '_>,
) -> Vec<OldRead> {
    let mut reads = Vec::new();
    for (index, item) in plan.items.iter().enumerate() {
        if let Some(response) = item.response {
            let lowest = lowest_read(item.op, response);
            if lowest < item.revision {
                reads.push(OldRead { item: index, revision: item.revision, lowest });
            }
        }
    }
    // A transaction of unknown outcome that took effect was not refused for the revisions that it read.
    for (revision, maker) in chain.iter() {
        let maker = maker.filter(|&maker| plan.items[maker].response.is_none());
        if let Some(item) = maker {
            let lowest = store.lowest_read(&plan.items[item].call, revision - 1);
            if lowest < revision {
                reads.push(OldRead { item, revision, lowest });
            }
        }
    }
    reads
}

/// The lowest revision that an operation asked for and was answered; [`NEVER`] for none.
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
                // Its reads are not known, so that they forbid no compaction.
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

struct Placing<'p, 'a> {
    plan: &'p Plan<'a>,
    timeline: &'p Timeline,
    chain: &'p ByRevision<Option<usize>>,
    reads: Vec<OldRead>,
}

/// Why compactions cannot be placed.
enum Misfit<'a> {
    /// A refusal that no compaction in use explains in time.
    Refusal(Refusal),
    Other(CompactionFault<'a>),
}

/// A moment to be found in an interval.
#[derive(Clone, Copy, Debug)]
struct Node {
    item: usize,
    /// The earliest possible moment, and the operation that forces it.
    earliest: u64,
    because: usize,
    latest: u64,
}

impl<'a> Placing<'_, 'a> {
    /// Adds compactions of unknown outcome until all refusals are explained.
    fn search(&self, used: &mut Vec<Compaction>, budget: &mut Budget<'_>) -> Result<(), Stop<'a>> {
        budget.step().map_err(|limit| Stop::Unknown(Obstacle::Compactions(limit)))?;
        let refusal = match self.place(used) {
            Ok(()) => return Ok(()),
            // More compactions can only help a refusal.
            Err(Misfit::Other(fault)) => return Err(Finding::Compaction(fault).into()),
            Err(Misfit::Refusal(refusal)) => refusal,
        };
        let mut candidates = self.plan.unknown_compactions.clone();
        candidates.sort_by_key(|compaction| (compaction.at, compaction.item));
        candidates.dedup_by_key(|compaction| compaction.at);
        let completed = self.plan.items[refusal.item].completed;
        candidates.retain(|candidate| {
            candidate.at >= refusal.bound
                && candidate.at <= self.plan.top
                && self.plan.items[candidate.item].invoked <= completed
                && used.iter().all(|compaction| compaction.at != candidate.at)
        });
        for candidate in candidates {
            let place = used.partition_point(|compaction| compaction.at < candidate.at);
            used.insert(place, candidate);
            match self.search(used, budget) {
                Ok(()) => return Ok(()),
                Err(Stop::Invalid(_)) => {}
                Err(stop) => return Err(stop),
            }
            used.remove(place);
        }
        Err(unexplained(self.plan, &refusal).into())
    }

    /// Whether these compactions, in this order, explain all.
    fn place(&self, used: &[Compaction]) -> Result<(), Misfit<'a>> {
        let mut graph = Graph::default();
        let top = self.plan.top;
        for revision in 1..=top {
            let node = self.revision_node(revision);
            let place = graph.add(node);
            if revision > 1 {
                graph.before(place - 1, place);
            }
        }
        let revision = |revision: u64| revision as usize - 1;
        let first = graph.nodes.len();
        for (index, compaction) in used.iter().enumerate() {
            let place = graph.add(self.node(compaction.item, false));
            if index > 0 {
                graph.before(place - 1, place);
            }
            let header = self.plan.items[compaction.item].revision;
            graph.before(revision(header.max(compaction.at)), place);
            if header > 0 && header < top {
                graph.before(place, revision(header + 1));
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
            let place = graph.add(self.node(item, true));
            graph.before(revision(header), place);
            graph.before(place, forbidding);
            if header < top {
                graph.before(place, revision(header + 1));
            }
        }
        let refusals = graph.nodes.len();
        for refusal in &self.plan.refused_as_compacted {
            match lowest_at_least(refusal.bound) {
                _ if refusal.bound == 0 => {}
                Some(compaction) => {
                    let place = graph.add(self.node(refusal.item, true));
                    graph.before(compaction, place);
                }
                None => return Err(Misfit::Refusal(*refusal)),
            }
        }
        self.solve(graph, first..first + used.len(), refusals)
    }

    fn revision_node(&self, revision: u64) -> Node {
        let call = self.timeline.latest_call(revision);
        let mut node = Node {
            item: call.item,
            earliest: call.time,
            because: call.item,
            latest: self.timeline.deadline(revision).time,
        };
        if let Some(Some(maker)) = self.chain.get(revision) {
            node.item = *maker;
            let invoked = self.plan.items[*maker].invoked;
            if invoked > node.earliest {
                (node.earliest, node.because) = (invoked, *maker);
            }
        }
        node
    }

    fn node(&self, item: usize, may_be_past: bool) -> Node {
        let operation = &self.plan.items[item];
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
    ) -> Result<(), Misfit<'a>> {
        let late = match graph.schedule() {
            Schedule::InTime => return Ok(()),
            Schedule::Late(late) => late,
            Schedule::Cycle(cycle) => {
                return Err(Misfit::Other(self.explain_cycle(&graph, compactions, &cycle)));
            }
        };
        let node = graph.nodes[late];
        if late >= refusals {
            let refusal = self.plan.refused_as_compacted.iter();
            let refusal = refusal.clone().find(|refusal| refusal.item == node.item);
            return Err(Misfit::Refusal(*refusal.expect("its node was made from it")));
        }
        let operation = self.plan.items[node.item].named();
        let because = self.plan.items.get(node.because).map(Item::named);
        let reads = |index: usize| self.reads.iter().any(|read| read.item == index);
        let is_compaction = compactions.contains(&late);
        Err(Misfit::Other(match because {
            Some(read) if is_compaction && reads(node.because) => {
                CompactionFault::ReadOfCompacted { read, compaction: operation }
            }
            Some(first) => CompactionFault::Order { first, second: operation },
            None => unreachable!("a node is late because of some operation"),
        }))
    }

    /// Compactions are in order of what they compact at, and everything else in order of
    /// revisions: a cycle holds a compaction that one of the two orders puts elsewhere.
    fn explain_cycle(
        &self,
        graph: &Graph,
        compactions: std::ops::Range<usize>,
        cycle: &[bool],
    ) -> CompactionFault<'a> {
        let on_cycle = |range: std::ops::Range<usize>| range.filter(|&node| cycle[node]);
        let item = |node: usize| self.plan.items[graph.nodes[node].item].named();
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

/// Nodes, and which of them come before which.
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

/// Whether all nodes of a graph have a moment.
enum Schedule {
    InTime,
    /// The first node whose earliest moment is after its latest.
    Late(usize),
    /// Some nodes come before themselves: those on, and after, a cycle are marked.
    Cycle(Vec<bool>),
}
