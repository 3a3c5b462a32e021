//! How much of its trace a run records, and in which form.

use std::collections::BTreeSet;

use quorate_engine::campaign::RunOptions;
use quorate_engine::campaign::subject::RunFor;
use quorate_engine::trace::{Kind, TraceEvent};
use quorate_engine::{NodeId, ScheduledFault, Step, pulse};
use quorate_page::long_trace::{PackedEvents, WINDOW_STEPS, Window};
use serde::Deserialize as _;

use crate::nodes::NodeKind;

/// Once a run packs, it holds so few events that they add little to the window of its page.
const EVENTS_PER_BLOCK: u64 = 500;

pub(crate) enum Tracing {
    Off,
    /// All events, as they are.
    Whole,
    /// All events, of which the earlier ones are packed.
    Packed(PackedEvents),
    /// Only what a window needs, since describing a step takes several times as long as taking it.
    Window {
        window: Window,
        /// The nodes that have taken a step since their state was last recorded.
        skipped: BTreeSet<NodeId>,
    },
}

impl From<RunOptions> for Tracing {
    fn from(options: RunOptions) -> Tracing {
        if options.trace { Tracing::Whole } else { Tracing::Off }
    }
}

impl Tracing {
    pub(crate) fn of<S>(purpose: &RunFor<'_, S>) -> Tracing {
        match purpose {
            RunFor::Folder | RunFor::Report { .. } | RunFor::Comparison => {
                Tracing::Packed(PackedEvents::default())
            }
            _ => purpose.options().into(),
        }
    }

    pub(super) fn skips(&mut self, step: &Step) -> bool {
        let Tracing::Window { window, skipped } = self else { return false };
        let skips = !window.needs(step.index);
        skipped.extend(skips.then_some(step.node));
        skips
    }

    /// Whether a step of the node was skipped since the last call.
    pub(super) fn take_skipped(&mut self, node: NodeId) -> bool {
        let Tracing::Window { skipped, .. } = self else { return false };
        skipped.remove(&node)
    }

    pub(super) fn pack(&mut self, events: &mut Vec<TraceEvent>, nodes: &[NodeKind]) {
        let Tracing::Packed(packed) = self else { return };
        let limit = if packed.is_empty() { WINDOW_STEPS } else { EVENTS_PER_BLOCK };
        if events.len() as u64 >= limit {
            name_clients_in_faults(events, nodes);
            // The watchdog would take this for a step that hangs.
            pulse::suspend(|| packed.extend(events.drain(..)));
        }
    }

    pub(super) fn take_packed(&mut self) -> PackedEvents {
        let Tracing::Packed(packed) = self else { return PackedEvents::default() };
        std::mem::take(packed)
    }
}

/// The engine calls every node of a fault `n` and its number, as if it were a member.
pub(super) fn name_clients_in_faults(trace: &mut [TraceEvent], nodes: &[NodeKind]) {
    for event in trace {
        if let Kind::Fault { fault, text } | Kind::FaultOver { fault, text } = &mut event.kind
            && let Ok(scheduled) = ScheduledFault::deserialize(&*fault)
        {
            *text = scheduled.fault.describe(&|node| NodeKind::name_among(nodes, node));
        }
    }
}
