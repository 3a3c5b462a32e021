//! Finds a shortest cycle of one kind: a breadth-first search from each transaction of a strongly
//! connected component, over pairs of a node and a state of the kind's automaton.

use std::collections::VecDeque;

use quorate_history::{Consistency, Isolation, Precedence};

use super::anomaly::AnomalyKind::{self, G0, G1c, G2Item, GNonadjacent, GSingle};
use super::anomaly::DependencyKind::{self, Process, ReadWrite, RealTime, WriteRead, WriteWrite};
use super::dependencies::{Dependencies, Edge};
use super::graph::{Adjacency, Node};
use crate::hash_table::Set;

/// The kinds of cycles, each with the weakest level whose graph has them.
pub(super) const KINDS: [(AnomalyKind, Isolation); 5] = [
    (G0, Isolation::ReadUncommitted),
    (G1c, Isolation::ReadCommitted),
    (GSingle, Isolation::Snapshot),
    (GNonadjacent, Isolation::Snapshot),
    (G2Item, Isolation::Serializable),
];

/// Short cycles are sought everywhere before long ones anywhere, since a search for them ends soon.
const MAX_LENGTHS: [usize; 3] = [2, 4, usize::MAX];
/// The searches for one length follow at most `BASE_WORK` edges, plus `WORK_PER_EDGE` for each edge
/// on a cycle. A cycle that they miss still refutes its level, and is then explained from the
/// refutation.
const BASE_WORK: usize = 1_000_000;
const WORK_PER_EDGE: usize = 16;

type State = usize;
const STATES: usize = 5;
const ACCEPTING: State = 4;

/// The automaton of a kind of cycle. It starts in state 0, at the edge that gives the kind its
/// name.
const fn step(kind: AnomalyKind, state: State, edge: DependencyKind) -> Option<State> {
    Some(match (kind, state, edge) {
        (G0, 0, WriteWrite) | (G1c, 0, WriteRead) | (GSingle, 0, ReadWrite) => ACCEPTING,
        (GNonadjacent | G2Item, 0, ReadWrite) => 1,
        (G2Item, 1, ReadWrite) | (G2Item, ACCEPTING, _) => ACCEPTING,
        (GNonadjacent, 2 | ACCEPTING, ReadWrite) => 3,
        (_, 0, _) | (G2Item, ..) | (_, _, ReadWrite) => return None,
        (GNonadjacent, 1 | 2, _) => 2,
        _ => ACCEPTING,
    })
}

/// A shortest cycle of a kind. Its edges connect transactions, without auxiliary nodes.
pub(super) fn shortest(
    graph: &Dependencies,
    (kind, isolation): (AnomalyKind, Isolation),
    precedence: Precedence,
) -> Option<Vec<Edge>> {
    let level = Consistency::new(isolation, precedence);
    let (events, components) = (graph.events(level), graph.predecessors(level).components()?);
    let is_on_cycle = |edge: &Edge| {
        let (from, to) = events.of(edge);
        edge.binds(level) && components[from as usize] == components[to as usize]
    };
    let mut edges: Vec<Edge> = graph.edges.iter().copied().filter(is_on_cycle).collect();
    edges.sort_by_key(|edge| edge.kind);
    let mut search = Search {
        kind,
        transactions: graph.transactions,
        outgoing: Adjacency::new(graph.nodes as usize, edges.iter().map(|edge| edge.from).zip(0..)),
        edges: &edges,
        visited_in: vec![0; STATES * graph.nodes as usize],
        searches: 0,
        work: 0,
    };
    MAX_LENGTHS.into_iter().find_map(|mut max_length| {
        let mut best = None;
        search.work = 0;
        for start in 0..graph.transactions {
            if max_length < 2 || search.work > BASE_WORK + WORK_PER_EDGE * edges.len() {
                break;
            }
            if let Some(cycle) = search.through(start, max_length) {
                max_length = cycle.len() - 1;
                best = Some(cycle);
            }
        }
        best
    })
}

struct Search<'e> {
    kind: AnomalyKind,
    transactions: Node,
    edges: &'e [Edge],
    outgoing: Adjacency<u32>,
    /// For each node and state, the number of the last search that reached it.
    visited_in: Vec<u32>,
    searches: u32,
    work: usize,
}

/// An edge that a search has followed, and the position of the one before it.
type Trail = Vec<(Edge, Option<usize>)>;

impl Search<'_> {
    fn through(&mut self, start: Node, max_length: usize) -> Option<Vec<Edge>> {
        self.outgoing[start].first()?;
        self.searches += 1;
        let mut trail = Trail::new();
        let mut queue = VecDeque::from([(start, 0, 0, None::<usize>)]);
        while let Some((node, state, length, last)) = queue.pop_front() {
            for &index in &self.outgoing[node] {
                self.work += 1;
                let edge = self.edges[index as usize];
                let is_free = last.is_some_and(|last| self.continues(&trail[last].0, &edge));
                let length = length + usize::from(!is_free);
                let next = if is_free { Some(state) } else { step(self.kind, state, edge.kind) };
                let Some(next) = next.filter(|_| length <= max_length) else { continue };
                if edge.to == start {
                    let cycle =
                        (next == ACCEPTING).then(|| self.simple_cycle(&trail, (edge, last)));
                    match cycle.flatten() {
                        Some(cycle) => return Some(cycle),
                        None => continue,
                    }
                }
                let visited = &mut self.visited_in[STATES * edge.to as usize + next];
                if std::mem::replace(visited, self.searches) != self.searches {
                    let entry = (edge.to, next, length, Some(trail.len()));
                    trail.push((edge, last));
                    if is_free { queue.push_front(entry) } else { queue.push_back(entry) }
                }
            }
        }
        None
    }

    /// Whether two edges in a row are one dependency: sessions and real time are transitive. Writes
    /// of one key are not, since another transaction's appends may lie between those of one.
    fn continues(&self, first: &Edge, second: &Edge) -> bool {
        let is_transitive = matches!(first.kind, Process | RealTime);
        first.to >= self.transactions || is_transitive && first.kind == second.kind
    }

    /// The closed walk that ends with `last`, unless it passes a transaction twice.
    fn simple_cycle(&self, trail: &Trail, last: (Edge, Option<usize>)) -> Option<Vec<Edge>> {
        let walk = std::iter::successors(Some(last), |(_, before)| Some(trail[(*before)?]));
        let mut cycle: Vec<Edge> = Vec::new();
        for (edge, _) in walk {
            match cycle.last_mut() {
                Some(next) if self.continues(&edge, next) && edge.from != next.to => {
                    next.from = edge.from
                }
                _ => cycle.push(edge),
            }
        }
        cycle.reverse();
        let mut passed = Set::default();
        cycle.iter().all(|edge| passed.insert(edge.from)).then_some(cycle)
    }
}
