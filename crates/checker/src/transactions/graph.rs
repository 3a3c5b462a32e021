//! Directed graphs in compressed rows, and two depth-first searches. Neither recurses, since a path
//! may have a million nodes.

use std::ops::Index;

pub(super) type Node = u32;

/// A list of items for each node.
#[derive(Debug)]
pub(super) struct Adjacency<T> {
    starts: Vec<u32>,
    items: Vec<T>,
}

impl<T: Copy + Default> Adjacency<T> {
    /// Each list keeps the order of `pairs`.
    pub(super) fn new(nodes: usize, pairs: impl Iterator<Item = (Node, T)> + Clone) -> Self {
        let mut starts = vec![0_u32; nodes + 2];
        pairs.clone().for_each(|(node, _)| starts[node as usize + 2] += 1);
        for node in 2..starts.len() {
            starts[node] += starts[node - 1];
        }
        let mut items = vec![T::default(); starts[nodes + 1] as usize];
        pairs.for_each(|(node, item)| {
            let next = &mut starts[node as usize + 1];
            items[*next as usize] = item;
            *next += 1;
        });
        starts.pop();
        Self { starts, items }
    }

    pub(super) const fn nodes(&self) -> usize {
        self.starts.len() - 1
    }
}

impl<T> Index<Node> for Adjacency<T> {
    type Output = [T];

    fn index(&self, node: Node) -> &[T] {
        &self.items[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }
}

impl Adjacency<Node> {
    pub(super) fn reversed(&self) -> Self {
        let edges = |from: Node| self[from].iter().map(move |&to| (to, from));
        Self::new(self.nodes(), (0..self.nodes() as Node).flat_map(edges))
    }

    /// All nodes, each after those in its list, beginning with those that `root` reaches. Or else a
    /// cycle.
    pub(super) fn topological_order(&self, root: Node) -> Result<Vec<Node>, Vec<Node>> {
        match self.postorder(root) {
            (order, None) => Ok(order),
            (_, Some(cycle)) => Err(cycle),
        }
    }

    /// The nodes in the order in which a search leaves them, and the first cycle that it meets.
    fn postorder(&self, root: Node) -> (Vec<Node>, Option<Vec<Node>>) {
        #[derive(Clone, Copy, PartialEq)]
        enum Visit {
            Pending,
            Open,
            Done,
        }
        let mut visits = vec![Visit::Pending; self.nodes()];
        let (mut order, mut cycle) = (Vec::with_capacity(self.nodes()), None);
        let mut roots = std::iter::once(root).chain(0..self.nodes() as Node);
        let mut path: Vec<(Node, std::slice::Iter<'_, Node>)> = Vec::new();
        loop {
            let next =
                path.last_mut().map_or_else(|| roots.next(), |(_, rest)| rest.next().copied());
            let Some(next) = next else {
                let Some((node, _)) = path.pop() else { return (order, cycle) };
                visits[node as usize] = Visit::Done;
                order.push(node);
                continue;
            };
            match visits[next as usize] {
                Visit::Pending => {
                    visits[next as usize] = Visit::Open;
                    path.push((next, self[next].iter()));
                }
                Visit::Open if cycle.is_none() => {
                    cycle = Some(path.iter().map(|it| it.0).skip_while(|&it| it != next).collect());
                }
                _ => {}
            }
        }
    }

    /// For each node, one node that stands for its strongly connected component (Kosaraju's
    /// algorithm). `None` if there is no cycle.
    pub(super) fn components(&self) -> Option<Vec<Node>> {
        let (order, Some(_)) = self.postorder(0) else { return None };
        let reversed = self.reversed();
        let (mut components, mut stack) = (vec![Node::MAX; self.nodes()], Vec::new());
        for &root in order.iter().rev() {
            stack.push(root);
            while let Some(node) = stack.pop() {
                if components[node as usize] == Node::MAX {
                    components[node as usize] = root;
                    stack.extend(&reversed[node]);
                }
            }
        }
        Some(components)
    }
}
