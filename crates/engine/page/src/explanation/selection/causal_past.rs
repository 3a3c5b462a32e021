//! Finds the events that can have led to a failure, by Lamport's relation "happened before".

use std::collections::BTreeMap;

use crate::explanation::causal_links::CausalLinks;
use crate::trace::Kind;

/// For each node, the position of its last event from which a chain of messages leads to one of the
/// `failing_nodes` before `end`. A node that is missing has never reached them.
pub(super) fn last_influence(
    links: &CausalLinks<'_>,
    failing_nodes: &[u32],
    end: usize,
) -> BTreeMap<u32, usize> {
    let mut last = BTreeMap::from_iter(failing_nodes.iter().map(|node| (*node, end)));
    for (position, event) in links.events[..end].iter().enumerate().rev() {
        if let Kind::Message { from, .. } = event.kind
            && let Some(sending) = links.causes[position]
            && event.node.and_then(|node| last.get(&node)).is_some_and(|it| position <= *it)
        {
            let known = last.entry(from).or_default();
            *known = sending.max(*known);
        }
    }
    last
}
