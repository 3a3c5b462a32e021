//! Interns vectors of states. A vector is a tree with shared nodes (hash consing), so a change of
//! one key costs time and memory logarithmic in the number of keys.

use crate::hash_table::{Table, entry_bytes};
use crate::linearization_search::State;

const FANOUT: usize = 4;

/// The elements of a leaf, or the numbers of another node's children.
type Node = [State; FANOUT];

/// Vectors of one length.
#[derive(Debug, Default)]
pub(crate) struct StateVectors {
    height: u32,
    nodes: Vec<Node>,
    numbers: Table<Node, State>,
}

impl StateVectors {
    /// Sets the length, and returns the vector that has `element` everywhere.
    pub(crate) fn filled(&mut self, element: State, length: usize) -> State {
        self.height = (length.max(2) - 1).ilog(FANOUT) + 1;
        (0..self.height).fold(element, |child, _| self.number([child; FANOUT]))
    }

    pub(crate) fn get(&self, vector: State, index: usize) -> State {
        (0..self.height)
            .rev()
            .fold(vector, |node, level| self.nodes[node as usize][slot(index, level)])
    }

    /// The vector with another element at one index.
    pub(crate) fn with(&mut self, vector: State, index: usize, element: State) -> State {
        self.replace(vector, self.height, index, element)
    }

    pub(crate) const fn bytes(&self) -> u64 {
        entry_bytes::<(Node, Node, State)>(self.nodes.len())
    }

    fn replace(&mut self, node: State, height: u32, index: usize, element: State) -> State {
        let Some(level) = height.checked_sub(1) else { return element };
        let mut children = self.nodes[node as usize];
        let child = &mut children[slot(index, level)];
        *child = self.replace(*child, level, index, element);
        self.number(children)
    }

    fn number(&mut self, node: Node) -> State {
        *self.numbers.entry(node).or_insert_with(|| {
            self.nodes.push(node);
            self.nodes.len() as State - 1
        })
    }
}

const fn slot(index: usize, level: u32) -> usize {
    (index >> (level * FANOUT.ilog2())) % FANOUT
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_vectors_have_one_number_however_they_were_made() {
        for length in [1, 4, 5, 16, 17, 100] {
            let mut all = StateVectors::default();
            let start = all.filled(7, length);
            let mut set = |vector, index| all.with(vector, index, index as State);
            let upwards = (0..length).fold(start, &mut set);
            assert_eq!((0..length).rev().fold(start, set), upwards);
            for index in 0..length {
                assert_eq!((all.get(start, index), all.get(upwards, index)), (7, index as State));
            }
        }
    }
}
