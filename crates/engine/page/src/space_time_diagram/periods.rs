//! The bands on the diagram's lanes: when a fault lasts, and when a node is down or leads.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::explanation::causal_links::{CausalLinks, nodes_of};
use crate::trace::{Kind, TraceEvent};

/// From one row to another.
#[derive(Debug, Serialize)]
pub(super) struct Period {
    kind: PeriodKind,
    from: usize,
    to: usize,
    /// Empty for a fault that strikes all nodes.
    lanes: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum PeriodKind {
    Fault,
    Down,
    Leader,
}

pub(super) fn of(
    links: &CausalLinks<'_>,
    row_of: impl Fn(usize) -> usize,
    lane: impl Fn(u32) -> Option<usize>,
) -> Vec<Period> {
    let end = links.events.len();
    let mut periods = Vec::new();
    let mut add = |kind, from, to, nodes: &[u32]| {
        // The page has only a part of the twin.
        if row_of(to + 1) > 0 && row_of(from) < row_of(end) {
            let lanes = nodes.iter().copied().filter_map(&lane).collect();
            periods.push(Period { kind, from: row_of(from), to: row_of(to), lanes });
        }
    };
    let mut open: BTreeMap<u32, (PeriodKind, usize)> = BTreeMap::new();
    for (position, event) in links.events.iter().enumerate() {
        if let Kind::Fault { fault, .. } = &event.kind {
            let lasts = ["for_ns", "down_for_ns"].iter().any(|field| fault[*field].is_u64());
            let open_end = if lasts { end } else { position };
            let to = links.fault_ends.get(&position).copied().unwrap_or(open_end);
            add(PeriodKind::Fault, position, to, &nodes_of(fault));
        }
        let Some(node) = event.node else { continue };
        let before = open.get(&node).map(|(kind, _)| *kind);
        let after = state_after(event, before);
        if after != before {
            if let Some((kind, from)) = open.remove(&node) {
                add(kind, from, position, &[node]);
            }
            open.extend(after.map(|kind| (node, (kind, position))));
        }
    }
    for (node, (kind, from)) in open {
        add(kind, from, end, &[node]);
    }
    periods
}

fn state_after(event: &TraceEvent, before: Option<PeriodKind>) -> Option<PeriodKind> {
    match (&event.kind, event.field("role").as_str()) {
        (kind, _) if kind.ends_process() => Some(PeriodKind::Down),
        (_, Some(role)) => (role == "leader").then_some(PeriodKind::Leader),
        (Kind::Boot { .. }, _) if event.error.is_none() => None,
        _ => before,
    }
}
