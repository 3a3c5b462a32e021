//! A topological order that follows a growing graph (Marchetti-Spaccamela, Nanni and Rohnert,
//! 1996). An edge against the order moves only nodes between its ends, and the removal of an edge
//! moves none.

use std::collections::VecDeque;

use super::graph::{Adjacency, Node};

/// Identifies an added edge.
pub(super) type Label = u32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Backward,
    Forward,
}

/// The nodes of a path, and the labels of its added edges.
#[derive(Debug, Default)]
pub(super) struct Path {
    pub(super) nodes: Vec<Node>,
    pub(super) labels: Vec<Label>,
}

/// A change of the order that puts one node before another.
#[derive(Debug)]
pub(super) struct Move {
    direction: Direction,
    /// The nodes that move past all others between the two ends.
    nodes: Vec<Node>,
}

impl Move {
    pub(super) const fn size(&self) -> usize {
        self.nodes.len()
    }
}

#[derive(Debug)]
pub(super) struct Order {
    pub(super) nodes: Vec<Node>,
    positions: Vec<u32>,
    /// The positions in the first order, which follows the times of completion where it can.
    initial_positions: Vec<u32>,
    /// Moves may pull nodes before this one, and never push it back.
    end: Node,
    /// For each direction, the edges that were given and those that were added.
    fixed: Vec<Adjacency<Node>>,
    added: [Vec<Vec<(Node, Label)>>; 2],
    /// For each node, the number of the last search that reached it, and from where.
    visits: Vec<(u32, Node, Option<Label>)>,
    searches: u32,
    /// No node before this position has moved since the owner last set it.
    pub(super) unchanged: usize,
    /// The edges followed and nodes moved since the owner last took it.
    pub(super) work: u64,
}

impl Order {
    /// # Errors
    /// The nodes of a cycle.
    pub(super) fn new(predecessors: Adjacency<Node>, end: Node) -> Result<Self, Vec<Node>> {
        let nodes = predecessors.topological_order(end)?;
        let mut positions = vec![0; nodes.len()];
        nodes.iter().zip(0..).for_each(|(&node, position)| positions[node as usize] = position);
        let (fixed, added, visits) = (vec![predecessors], Default::default(), Vec::new());
        Ok(Self {
            nodes,
            initial_positions: positions.clone(),
            positions,
            end,
            fixed,
            added,
            visits,
            searches: 0,
            unchanged: 0,
            work: 0,
        })
    }

    /// Makes the tables that moves need, which most histories of lists never do.
    pub(super) fn prepare(&mut self) {
        if self.visits.is_empty() {
            self.fixed.push(self.fixed[0].reversed());
            self.added = std::array::from_fn(|_| vec![Vec::new(); self.nodes.len()]);
            self.visits = vec![(0, 0, None); self.nodes.len()];
        }
    }

    pub(super) fn position(&self, node: Node) -> u32 {
        self.positions[node as usize]
    }

    pub(super) fn initial_position(&self, node: Node) -> u32 {
        self.initial_positions[node as usize]
    }

    /// The smaller of the two moves that put `first` before `second`.
    ///
    /// # Errors
    /// A path from `second` to `first`.
    pub(super) fn plan(&mut self, first: Node, second: Node) -> Result<Move, Path> {
        if self.position(first) < self.position(second) {
            return Ok(Move { direction: Direction::Backward, nodes: Vec::new() });
        }
        let backward = self.reach(Direction::Backward, first, second, usize::MAX)?;
        if self.position(first) > self.position(self.end) {
            return Ok(backward);
        }
        let forward = self.reach(Direction::Forward, second, first, backward.size())?;
        Ok(if forward.size() < backward.size() { forward } else { backward })
    }

    /// The nodes between `from` and `to` that `from` reaches, or `limit` of them. It follows given
    /// edges first, so that a path rests on few added ones.
    fn reach(
        &mut self,
        direction: Direction,
        from: Node,
        to: Node,
        limit: usize,
    ) -> Result<Move, Path> {
        self.searches += 1;
        let (a, b) = (self.position(from), self.position(to));
        let between = a.min(b)..=a.max(b);
        let (mut nodes, mut queue) = (Vec::new(), VecDeque::from([(from, from, None)]));
        while let Some((node, parent, label)) = queue.pop_front().filter(|_| nodes.len() < limit) {
            if self.visits[node as usize].0 == self.searches {
                continue;
            }
            self.visits[node as usize] = (self.searches, parent, label);
            if node == to {
                return Err(self.path(from, to));
            }
            nodes.push(node);
            let fixed = &self.fixed[direction as usize][node];
            let added = &self.added[direction as usize][node as usize];
            self.work += (1 + fixed.len() + added.len()) as u64;
            let is_between = |next: Node| between.contains(&self.positions[next as usize]);
            for &next in fixed.iter().filter(|&&next| is_between(next)) {
                queue.push_front((next, node, None));
            }
            for &(next, label) in added.iter().filter(|(next, _)| is_between(*next)) {
                queue.push_back((next, node, Some(label)));
            }
        }
        Ok(Move { direction, nodes })
    }

    fn path(&self, from: Node, mut node: Node) -> Path {
        let mut path = Path { nodes: vec![node], labels: Vec::new() };
        while node != from {
            let (_, parent, label) = self.visits[node as usize];
            path.nodes.push(parent);
            path.labels.extend(label);
            node = parent;
        }
        path
    }

    /// Adds an edge, and restores the order.
    ///
    /// # Errors
    /// The path with which the edge would close a cycle.
    pub(super) fn add(&mut self, first: Node, second: Node, label: Label) -> Result<(), Path> {
        let Move { direction, nodes: mut moved } = self.plan(first, second)?;
        self.added[Direction::Backward as usize][second as usize].push((first, label));
        self.added[Direction::Forward as usize][first as usize].push((second, label));
        if moved.is_empty() {
            return Ok(());
        }
        let (low, high) = (self.position(second) as usize, self.position(first) as usize);
        moved.sort_unstable_by_key(|&node| self.position(node));
        let mut skipped = moved.iter().peekable();
        let window = self.nodes[low..=high].iter();
        let others: Vec<Node> =
            window.filter(|node| skipped.next_if_eq(node).is_none()).copied().collect();
        let parts =
            if direction == Direction::Backward { [moved, others] } else { [others, moved] };
        for (position, node) in (low..).zip(parts.into_iter().flatten()) {
            self.nodes[position] = node;
            self.positions[node as usize] = position as u32;
        }
        self.unchanged = self.unchanged.min(low);
        self.work += (high - low) as u64 / 4;
        Ok(())
    }

    pub(super) fn remove(&mut self, first: Node, second: Node, label: Label) {
        self.added[Direction::Backward as usize][second as usize].retain(|edge| edge.1 != label);
        self.added[Direction::Forward as usize][first as usize].retain(|edge| edge.1 != label);
    }
}
