//! Applies faults at once, even to healed nodes, for callers that test a world after its scheduled
//! faults.

use quorate_vfs::MemDisk;

use super::{Stop, World};
use crate::environment::QueuedEvent;
use crate::fault::{Fault, ScheduledFault};
use crate::fault_log::Origin;
use crate::ids::NodeId;
use crate::step_and_cause::Cause;
use crate::system_trait::System;

impl<S: System> World<S> {
    /// Kills a node's process, and keeps it down until it is [let go](World::let_go) or
    /// [healed](World::heal). This is no fault of the schedule, and is not counted as one.
    ///
    /// # Errors
    /// If the system finds a violation in what is left.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn keep_down(&mut self, node: NodeId) -> Result<(), Stop<S::Violation>> {
        if self.take_down(node) { self.record_step(node, Cause::Crash) } else { Ok(()) }
    }

    /// Lets nodes start again that are kept down.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn let_go(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.state.processes[node.index()].kept_down = false;
            self.wake_now(*node);
        }
    }

    /// Gives the disk of a node that is [kept down](World::keep_down) other contents.
    ///
    /// # Panics
    /// When the node runs, or has no disk.
    #[doc(hidden)]
    pub fn swap_disk(&mut self, node: NodeId, contents: MemDisk) {
        assert!(!self.state.processes[node.index()].running, "{node} is using its disk");
        *self.state.disk(node).contents_mut() = contents;
    }

    /// Lets a node's disk complete no batch until it is [resumed](World::resume_disk). Reads go on.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn hang_disk(&mut self, node: NodeId) {
        self.state.processes[node.index()].hung_disk.get_or_insert_default();
    }

    /// Lets a disk that [hangs](World::hang_disk) complete its batch, and go on.
    ///
    /// # Panics
    /// When there is no such node.
    pub fn resume_disk(&mut self, node: NodeId) {
        let held = self.state.processes[node.index()].hung_disk.take();
        for (lane, epoch) in held.unwrap_or_default() {
            self.state.queue.push(self.state.now, QueuedEvent::Disk { node, lane, epoch });
        }
    }

    /// Drops all messages from one node to another, until the links are
    /// [restored](World::restore_links).
    ///
    /// # Panics
    /// When there is no such node.
    #[doc(hidden)]
    pub fn cut_link(&mut self, from: NodeId, to: NodeId) {
        self.state.link_mut(from, to).cut = true;
        self.state.update_connections();
    }

    /// Drops the message of this number on a link, also if it already waits at its receiver.
    #[doc(hidden)]
    pub fn drop_message(&mut self, from: NodeId, to: NodeId, number: u64) {
        self.state.dropped.push((from, to, number));
    }

    /// Opens the links that were [cut](World::cut_link).
    #[doc(hidden)]
    pub fn restore_links(&mut self) {
        for (from, to) in self.state.pairs() {
            self.state.link_mut(from, to).cut = false;
        }
        self.state.update_connections();
    }

    /// Lets a fault strike now. A node that it kills stays down until it is [let
    /// go](World::let_go). Returns whether anything changed: the system may spare files from rot,
    /// as in a schedule, and a misdirected read takes effect only when the process starts.
    ///
    /// # Errors
    /// If the system finds a violation in what is left.
    ///
    /// # Panics
    /// When there is no such node, or when the fault is not one of those that are
    /// [possible at rest](Fault::strikes_at_rest).
    pub fn strike(&mut self, fault: &Fault) -> Result<bool, Stop<S::Violation>> {
        match fault {
            Fault::Crash { node, .. } => {
                if self.state.processes[node.index()].running {
                    self.note_strike(fault);
                }
                self.keep_down(*node)?;
            }
            Fault::PowerLoss { nodes, .. } => {
                self.note_strike(fault);
                for node in nodes {
                    self.take_down(*node);
                    self.lose_unsynced(*node);
                }
                for node in nodes {
                    self.record_step(*node, Cause::PowerLoss)?;
                }
            }
            Fault::BitRot { node, files, .. } | Fault::BadSector { node, files } => {
                let changed = self.decay(*node, *files, fault);
                if changed {
                    self.note_strike(fault);
                    self.state.counters.one(fault.count());
                    self.damaged(*node, *files)?;
                }
                return Ok(changed);
            }
            Fault::MisdirectedRead { node, files } => {
                self.note_strike(fault);
                let directory = self.system.directory(*node, *files);
                let disk = self.state.disk(*node);
                directory.into_iter().for_each(|directory| disk.misdirect_read(directory));
            }
            other => panic!("{} cannot be injected at rest", other.kind()),
        }
        Ok(true)
    }

    /// Adds a fault that strikes now to the trace and to the log.
    fn note_strike(&mut self, fault: &Fault) {
        let now = self.state.now;
        let fault = ScheduledFault { at: now, on: None, fault: fault.clone() };
        self.state.record(|| fault.begins());
        self.state.fault_log.begin(Origin::Immediate, &fault, now);
    }

    /// Takes a node down, and returns whether that killed a running process.
    fn take_down(&mut self, node: NodeId) -> bool {
        let process = &mut self.state.processes[node.index()];
        process.kept_down = true;
        let dies = process.running;
        if dies {
            self.end_process(node);
        }
        dies
    }

    fn record_step(&mut self, node: NodeId, cause: Cause) -> Result<(), Stop<S::Violation>> {
        let step = self.begin_step(node, cause, 0)?;
        self.end_step(step)
    }
}
