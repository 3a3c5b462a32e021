//! Applies the engine's faults to madsim's machines.

use std::collections::BTreeMap;
use std::time::Duration;

use madsim::net::NetSim;
use madsim::plugin;
use madsim::runtime::Handle;
use madsim::task::NodeId as Machine;
use quorate_engine::trace::Kind;
use quorate_engine::{Fault, Nanos, NodeId, ScheduledFault};

use super::disks::Disks;
use super::lock;

/// Whether madsim supports the fault: it has one clock for all machines, and one delay for all
/// links.
pub(super) fn can_strike(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Crash { .. }
            | Fault::PowerLoss { .. }
            | Fault::Pause { .. }
            | Fault::Partition { .. }
            | Fault::OneWay { .. }
            | Fault::Noise { .. }
            | Fault::SlowDisk { .. }
    )
}

/// The machines, and the faults that are active.
pub(super) struct Machines {
    ids: Vec<Machine>,
    active: BTreeMap<usize, Fault>,
}

impl Machines {
    pub(super) fn new(ids: Vec<Machine>) -> Machines {
        Machines { ids, active: BTreeMap::new() }
    }

    /// The beginnings and ends of all faults, in order of time.
    pub(super) fn events(faults: &[ScheduledFault]) -> Vec<(Duration, usize, bool)> {
        let time = |time: Nanos| Duration::from_nanos(time.as_nanos());
        let mut events: Vec<_> = (faults.iter().enumerate())
            .flat_map(|(index, fault)| {
                let begins = Nanos::from_nanos(fault.at.as_nanos());
                let ends = begins + fault.fault.duration().unwrap_or(Nanos::ZERO);
                [(time(begins), index, true), (time(ends), index, false)]
            })
            .collect();
        events.sort_by_key(|(at, index, begins)| (*at, !begins, *index));
        events
    }

    pub(super) fn begin(&mut self, index: usize, fault: Fault) {
        let was_down = self.down();
        if let Fault::PowerLoss { nodes, .. } = &fault {
            for node in nodes {
                self.kill(*node);
                lock(&plugin::simulator::<Disks>().of(self.id(*node))).power_loss();
            }
        }
        if let Fault::Crash { node, .. } = &fault {
            lock(&plugin::simulator::<Disks>().of(self.id(*node))).note_step(Kind::Crash, Vec::new);
        }
        self.active.insert(index, fault);
        self.apply(&was_down);
    }

    pub(super) fn end(&mut self, index: usize) {
        let was_down = self.down();
        self.active.remove(&index);
        self.apply(&was_down);
    }

    fn id(&self, node: NodeId) -> Machine {
        self.ids[node.0 as usize]
    }

    fn kill(&self, node: NodeId) {
        Handle::current().kill(self.id(node));
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.ids.len() as u32).map(NodeId)
    }

    fn is_any(&self, is_it: impl Fn(&Fault) -> bool) -> bool {
        self.active.values().any(is_it)
    }

    fn down(&self) -> Vec<bool> {
        let is_down = |node| {
            self.is_any(|fault| match fault {
                Fault::Crash { node: down, .. } => *down == node,
                Fault::PowerLoss { nodes, .. } => nodes.contains(&node),
                _ => false,
            })
        };
        self.nodes().map(is_down).collect()
    }

    /// Puts the machines into the state that the active faults demand.
    fn apply(&self, was_down: &[bool]) {
        let (handle, net) = (Handle::current(), NetSim::current());
        for (node, is_down) in self.nodes().zip(self.down()) {
            let id = self.id(node);
            match (was_down[node.0 as usize], is_down) {
                (false, true) => self.kill(node),
                (true, false) => {
                    lock(&plugin::simulator::<Disks>().of(id)).note_start();
                    handle.restart(id);
                }
                _ => {}
            }
            let is_paused = |fault: &Fault| matches!(fault, Fault::Pause { node: paused, .. } if *paused == node);
            match (is_down, self.is_any(is_paused)) {
                (true, _) => {}
                (false, true) => handle.pause(id),
                (false, false) => handle.resume(id),
            }
            let factors = self.active.values().filter_map(|fault| match fault {
                Fault::SlowDisk { node: slow, factor, .. } if *slow == node => Some(*factor),
                _ => None,
            });
            lock(&plugin::simulator::<Disks>().of(id)).factor = factors.max().unwrap_or(1);
            for other in self.nodes().filter(|other| *other != node) {
                if self.is_any(|fault| fault.blocks(node, other)) {
                    net.clog_link(id, self.id(other));
                } else {
                    net.unclog_link(id, self.id(other));
                }
            }
        }
        let noises = self.active.values().filter_map(|fault| match fault {
            Fault::Noise { noise, .. } => Some(noise.delay.as_nanos()),
            _ => None,
        });
        let delay = Duration::from_nanos(noises.sum());
        net.update_config(|config| {
            let usual = madsim::net::Config::default().send_latency;
            config.send_latency = usual.start + delay..usual.end + delay;
        });
    }
}
