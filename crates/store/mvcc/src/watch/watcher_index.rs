//! Finds the watchers of a key: a map has those of single keys, an interval tree those of ranges.
//!
//! A lookup takes logarithmic time, plus a step for each watcher found. The tree is an AVL tree,
//! which needs no randomness and which no client can unbalance. Each node holds the greatest range
//! end in its subtree.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::WatcherId;

/// The keys that a watcher watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WatchedKeys {
    One(Bytes),
    Range(Bytes, RangeEnd),
}

/// Where a range ends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RangeEnd {
    /// An exclusive end.
    Before(Bytes),
    Never,
}

impl RangeEnd {
    fn is_past(&self, key: &[u8]) -> bool {
        match self {
            RangeEnd::Before(end) => key < end.as_ref(),
            RangeEnd::Never => true,
        }
    }
}

impl WatchedKeys {
    /// Parses etcd's range convention; `None` for an empty range. An empty key means the lowest
    /// possible key.
    pub(super) fn new(key: &Bytes, range_end: &Bytes) -> Option<WatchedKeys> {
        let key = if key.is_empty() { Bytes::from_static(&[0]) } else { key.clone() };
        match range_end.as_ref() {
            [] => Some(WatchedKeys::One(key)),
            [0] => Some(WatchedKeys::Range(key, RangeEnd::Never)),
            end if key < end => Some(WatchedKeys::Range(key, RangeEnd::Before(range_end.clone()))),
            _ => None,
        }
    }
}

/// A set of watchers, indexed by their keys.
#[derive(Clone, Debug, Default)]
pub(super) struct WatcherIndex {
    keys: BTreeMap<Bytes, BTreeSet<WatcherId>>,
    ranges: Option<Box<Node>>,
    len: usize,
}

impl WatcherIndex {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn insert(&mut self, keys: &WatchedKeys, id: WatcherId) {
        let watchers = match keys {
            WatchedKeys::One(key) => self.keys.entry(key.clone()).or_default(),
            WatchedKeys::Range(start, end) => {
                if Node::find(&mut self.ranges, start, end).is_none() {
                    self.ranges = Some(Node::insert(self.ranges.take(), start, end));
                }
                Node::find(&mut self.ranges, start, end).expect("it was inserted")
            }
        };
        assert!(watchers.insert(id), "a watcher is inserted once");
        self.len += 1;
    }

    /// # Panics
    /// If the watcher is not in the set.
    pub(super) fn remove(&mut self, keys: &WatchedKeys, id: WatcherId) {
        let is_there = match keys {
            WatchedKeys::One(key) => {
                let watchers = self.keys.get_mut(key).expect("the key is watched");
                let is_there = watchers.remove(&id);
                if watchers.is_empty() {
                    self.keys.remove(key);
                }
                is_there
            }
            WatchedKeys::Range(start, end) => {
                let watchers = Node::find(&mut self.ranges, start, end).expect("it is watched");
                let is_there = watchers.remove(&id);
                if watchers.is_empty() {
                    self.ranges = Node::remove(self.ranges.take(), start, end);
                }
                is_there
            }
        };
        assert!(is_there, "a watcher is in the set that its state names");
        self.len -= 1;
    }

    /// Calls `visitor` with each watcher of a key, once.
    pub(super) fn visit(&self, key: &[u8], visitor: &mut impl FnMut(WatcherId)) {
        for id in self.keys.get(key).into_iter().flatten() {
            visitor(*id);
        }
        Node::visit(self.ranges.as_deref(), key, visitor);
    }

    /// Panics if the index keeps keys that nobody watches, or if its tree is out of balance.
    pub(super) fn audit(&self) {
        assert_eq!(self.len, self.ids().len(), "the index counts its watchers");
        assert!(self.keys.values().all(|ids| !ids.is_empty()), "each key has a watcher");
        if let Some(root) = &self.ranges {
            root.audit();
        }
    }

    /// All watchers.
    pub(super) fn ids(&self) -> Vec<WatcherId> {
        let mut ids: Vec<_> = self.keys.values().flatten().copied().collect();
        Node::collect(self.ranges.as_deref(), &mut ids);
        ids
    }
}

/// A watched range. Ranges that begin before it are on the left, those that begin after it on the
/// right.
#[derive(Clone, Debug)]
struct Node {
    start: Bytes,
    end: RangeEnd,
    watchers: BTreeSet<WatcherId>,
    /// The greatest range end in this subtree.
    max_end: RangeEnd,
    height: u32,
    left: Option<Box<Node>>,
    right: Option<Box<Node>>,
}

impl Node {
    fn order(&self, start: &Bytes, end: &RangeEnd) -> Ordering {
        (start, end).cmp(&(&self.start, &self.end))
    }

    fn find<'a>(
        mut node: &'a mut Option<Box<Node>>,
        start: &Bytes,
        end: &RangeEnd,
    ) -> Option<&'a mut BTreeSet<WatcherId>> {
        while let Some(at) = node {
            match at.order(start, end) {
                Ordering::Less => node = &mut at.left,
                Ordering::Greater => node = &mut at.right,
                Ordering::Equal => return Some(&mut at.watchers),
            }
        }
        None
    }

    fn insert(node: Option<Box<Node>>, start: &Bytes, end: &RangeEnd) -> Box<Node> {
        let Some(mut node) = node else {
            return Box::new(Node {
                start: start.clone(),
                end: end.clone(),
                watchers: BTreeSet::new(),
                max_end: end.clone(),
                height: 1,
                left: None,
                right: None,
            });
        };
        match node.order(start, end) {
            Ordering::Less => node.left = Some(Node::insert(node.left.take(), start, end)),
            _ => node.right = Some(Node::insert(node.right.take(), start, end)),
        }
        node.balanced()
    }

    fn remove(node: Option<Box<Node>>, start: &Bytes, end: &RangeEnd) -> Option<Box<Node>> {
        let mut node = node.expect("only a watched range is removed");
        match node.order(start, end) {
            Ordering::Less => node.left = Node::remove(node.left.take(), start, end),
            Ordering::Greater => node.right = Node::remove(node.right.take(), start, end),
            Ordering::Equal => {
                let Some(right) = node.right.take() else { return node.left };
                let (rest, mut next) = Node::take_first(right);
                (next.left, next.right) = (node.left, rest);
                return Some(next.balanced());
            }
        }
        Some(node.balanced())
    }

    /// Checks a subtree, and returns its height.
    fn audit(&self) -> u32 {
        let left = self.left.as_deref().map_or(0, Node::audit);
        let right = self.right.as_deref().map_or(0, Node::audit);
        assert!(left.abs_diff(right) <= 1, "the tree of ranges is balanced");
        assert_eq!(self.height, 1 + left.max(right), "a node knows its height");
        assert!(!self.watchers.is_empty(), "each range has a watcher");
        self.height
    }

    /// Removes the first node. Returns the remaining tree, and that node.
    fn take_first(mut node: Box<Node>) -> (Option<Box<Node>>, Box<Node>) {
        match node.left.take() {
            None => (node.right.take(), node),
            Some(left) => {
                let (rest, first) = Node::take_first(left);
                node.left = rest;
                (Some(node.balanced()), first)
            }
        }
    }

    /// Restores the AVL invariant of a node whose subtrees differ in height by at most two.
    fn balanced(mut self: Box<Node>) -> Box<Node> {
        let (left, right) = (height(self.left.as_deref()), height(self.right.as_deref()));
        if left > right + 1 {
            let mut below = self.left.take().expect("the higher subtree is not empty");
            if height(below.left.as_deref()) < height(below.right.as_deref()) {
                below = below.rotate_left();
            }
            self.left = Some(below);
            return self.rotate_right();
        }
        if right > left + 1 {
            let mut below = self.right.take().expect("the higher subtree is not empty");
            if height(below.right.as_deref()) < height(below.left.as_deref()) {
                below = below.rotate_right();
            }
            self.right = Some(below);
            return self.rotate_left();
        }
        self.recompute();
        self
    }

    fn rotate_left(mut self: Box<Node>) -> Box<Node> {
        let mut top = self.right.take().expect("a rotation has a pivot");
        self.right = top.left.take();
        self.recompute();
        top.left = Some(self);
        top.recompute();
        top
    }

    fn rotate_right(mut self: Box<Node>) -> Box<Node> {
        let mut top = self.left.take().expect("a rotation has a pivot");
        self.left = top.right.take();
        self.recompute();
        top.right = Some(self);
        top.recompute();
        top
    }

    /// Recomputes `height` and `max_end` from the children.
    fn recompute(&mut self) {
        let below = [self.left.as_deref(), self.right.as_deref()];
        self.height = 1 + below.iter().map(|node| height(*node)).max().expect("there are two");
        let ends = below.iter().flatten().map(|node| &node.max_end);
        self.max_end = ends.fold(&self.end, std::cmp::max).clone();
    }

    fn visit(node: Option<&Node>, key: &[u8], visitor: &mut impl FnMut(WatcherId)) {
        let Some(node) = node.filter(|node| node.max_end.is_past(key)) else { return };
        Node::visit(node.left.as_deref(), key, visitor);
        if node.start.as_ref() <= key {
            if node.end.is_past(key) {
                node.watchers.iter().for_each(|id| visitor(*id));
            }
            Node::visit(node.right.as_deref(), key, visitor);
        }
    }

    fn collect(node: Option<&Node>, ids: &mut Vec<WatcherId>) {
        if let Some(node) = node {
            Node::collect(node.left.as_deref(), ids);
            ids.extend(&node.watchers);
            Node::collect(node.right.as_deref(), ids);
        }
    }
}

fn height(node: Option<&Node>) -> u32 {
    node.map_or(0, |node| node.height)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::watch::{StreamId, WatchId};

    fn key(number: u8) -> Bytes {
        Bytes::from(vec![b'a' + number])
    }

    fn is_balanced(node: Option<&Node>) -> bool {
        let Some(node) = node else { return true };
        let (left, right) = (node.left.as_deref(), node.right.as_deref());
        height(left).abs_diff(height(right)) <= 1 && is_balanced(left) && is_balanced(right)
    }

    proptest! {
        #![proptest_config(quorate_testing::proptest_config())]

        /// Against a list that is walked.
        #[test]
        fn a_key_finds_exactly_its_watchers(
            steps in prop::collection::vec((any::<bool>(), 0_u8..20, 0_u8..22), 1..200),
        ) {
            let (mut index, mut listed) = (WatcherIndex::default(), Vec::new());
            for (number, (is_new, first, end)) in steps.into_iter().enumerate() {
                if is_new || listed.is_empty() {
                    let end = match end {
                        0 => Bytes::new(),
                        1 => Bytes::from_static(&[0]),
                        end => key(end - 2),
                    };
                    let Some(keys) = WatchedKeys::new(&key(first), &end) else { continue };
                    let id = WatcherId { stream: StreamId(1), watch: WatchId(number as i64) };
                    index.insert(&keys, id);
                    listed.push((keys, id));
                } else {
                    let (keys, id) = listed.swap_remove(usize::from(first) % listed.len());
                    index.remove(&keys, id);
                }
                prop_assert!(is_balanced(index.ranges.as_deref()));
                prop_assert_eq!(index.len(), listed.len());
                for number in 0..20 {
                    let looked_up = key(number);
                    let mut found = Vec::new();
                    index.visit(&looked_up, &mut |id| found.push(id));
                    found.sort();
                    let is_watched = |keys: &WatchedKeys| match keys {
                        WatchedKeys::One(one) => *one == looked_up,
                        WatchedKeys::Range(start, end) => *start <= looked_up && match end {
                            RangeEnd::Never => true,
                            RangeEnd::Before(end) => looked_up < *end,
                        },
                    };
                    let expected = listed.iter().filter(|(keys, _)| is_watched(keys));
                    let mut expected: Vec<_> = expected.map(|(_, id)| *id).collect();
                    expected.sort();
                    prop_assert_eq!(found, expected);
                }
            }
            let mut ids = index.ids();
            ids.sort();
            let mut expected: Vec<_> = listed.iter().map(|(_, id)| *id).collect();
            expected.sort();
            prop_assert_eq!(ids, expected);
        }
    }
}
