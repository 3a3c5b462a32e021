//! The faults of a run as they happened.
//!
//! A schedule only plans them. A trigger moves a fault to another time and node, healing cuts it
//! short, a second crash prolongs the first, and many faults meet nothing that they could affect.

use crate::fault::{Fault, ScheduledFault};
use crate::ids::NodeId;
use crate::time::WorldTime;

/// A fault that has taken effect.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InjectedFault {
    /// The fault, with the time at which it began and the nodes that it hit. Once it has ended, its
    /// duration is the true one too.
    pub fault: ScheduledFault,
    /// When it ended, if it has. A crash or a power loss ends when its last node starts again, and a
    /// fault that waits for an operation of a disk ends with that operation.
    pub ended: Option<WorldTime>,
    /// The nodes that it has kept down and that have started again, each with that time.
    pub restarts: Vec<(NodeId, WorldTime)>,
}

/// Where a fault came from, which tells how to know its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The schedule's fault of this index.
    Scheduled(u32),
    /// A caller has let it [strike](crate::World::strike).
    Immediate,
}

#[derive(Debug)]
struct Entry {
    origin: Origin,
    injected: InjectedFault,
    /// The nodes that it has killed, and that have not started since.
    down: Vec<NodeId>,
    has_changed_clock: bool,
}

/// All faults that have begun, in that order.
#[derive(Debug, Default)]
pub(crate) struct FaultLog(Vec<Entry>);

impl FaultLog {
    pub(crate) fn begin(&mut self, origin: Origin, planned: &ScheduledFault, now: WorldTime) {
        let kills = matches!(planned.fault, Fault::Crash { .. } | Fault::PowerLoss { .. });
        let down = if kills { planned.fault.nodes() } else { Vec::new() };
        let ended =
            matches!(planned.fault, Fault::BitRot { .. } | Fault::BadSector { .. }).then_some(now);
        let fault = ScheduledFault { at: now, ..planned.clone() };
        self.0.push(Entry {
            origin,
            injected: InjectedFault { fault, ended, restarts: Vec::new() },
            down,
            has_changed_clock: false,
        });
    }

    /// Notes that a scheduled fault is over, unless its nodes are still down.
    pub(crate) fn end(&mut self, index: u32, now: WorldTime) {
        self.end_where(now, |it| it.origin == Origin::Scheduled(index) && it.down.is_empty());
    }

    /// Notes that the fault that has just begun has changed a clock. The counters leave that out if
    /// the node is down, but the node meets the change when it starts.
    pub(crate) fn change_clock(&mut self) {
        self.0.last_mut().expect("a fault has begun").has_changed_clock = true;
    }

    /// Notes that a node starts.
    pub(crate) fn start(&mut self, node: NodeId, now: WorldTime) {
        self.end_where(now, |entry| {
            let was_down = entry.down.contains(&node);
            entry.down.retain(|down| *down != node);
            entry.injected.restarts.extend(was_down.then_some((node, now)));
            was_down && entry.down.is_empty()
        });
    }

    /// Ends the scheduled faults all of whose nodes are healed.
    pub(crate) fn heal(&mut self, is_healed: &dyn Fn(NodeId) -> bool, now: WorldTime) {
        self.end_where(now, |entry| {
            entry.origin != Origin::Immediate
                && entry.down.is_empty()
                && entry.injected.fault.fault.nodes().into_iter().all(is_healed)
        });
    }

    /// Notes that a read of a node was misdirected, which ends an immediate fault that waits for it.
    pub(crate) fn misread(&mut self, node: NodeId, now: WorldTime) {
        let waiting = self.0.iter_mut().find(|entry| entry.awaited_reader() == Some(node));
        if let Some(entry) = waiting {
            entry.injected.ended = Some(now);
        }
    }

    /// The faults that have had an effect. `took_effect` knows that of the scheduled ones.
    pub(crate) fn effective(&self, took_effect: &dyn Fn(u32) -> bool) -> Vec<InjectedFault> {
        let effective = self.0.iter().filter(|entry| match entry.origin {
            Origin::Scheduled(index) => took_effect(index) || entry.has_changed_clock,
            Origin::Immediate => entry.awaited_reader().is_none(),
        });
        effective.map(|entry| entry.injected.clone()).collect()
    }

    fn end_where(&mut self, now: WorldTime, mut is_over: impl FnMut(&mut Entry) -> bool) {
        for entry in &mut self.0 {
            if entry.injected.ended.is_none() && is_over(entry) {
                entry.injected.ended = Some(now);
                let ScheduledFault { at, fault, .. } = &mut entry.injected.fault;
                if let Some(duration) = fault.duration_mut() {
                    *duration = now.since(*at);
                }
            }
        }
    }
}

impl Entry {
    /// The node for whose next read this immediate fault still waits.
    fn awaited_reader(&self) -> Option<NodeId> {
        match (self.origin, &self.injected.fault.fault, self.injected.ended) {
            (Origin::Immediate, Fault::MisdirectedRead { node, .. }, None) => Some(*node),
            _ => None,
        }
    }
}
