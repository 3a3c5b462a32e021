//! Begins, ends and heals the faults of a world.
//!
//! Overlaps are counted: a fault's end undoes exactly what its beginning did, so the order in which
//! faults begin and end never matters.

use super::{Stop, World};
use crate::clock::DriftPpm;
use crate::disk::{Lane, NodeDisk};
use crate::environment::QueuedEvent;
use crate::fault::{Exposed, Fault, FileKind};
use crate::fault_and_event_counters::Count;
use crate::fault_log::Origin;
use crate::ids::NodeId;
use crate::step_and_cause::Cause;
use crate::system_trait::{System, View};
use crate::time::{Nanos, SignedNanos, WorldTime};
use crate::trace::{DiskOutcome, Kind};

impl<S: System> World<S> {
    /// Heals everything: see [`World::heal`].
    pub fn heal_all(&mut self) {
        let all: Vec<NodeId> = (0..self.nodes.len() as u32).map(NodeId).collect();
        self.heal(&all);
    }

    /// Takes all faults, present and future, away from `nodes`, for good. Nodes that are down start
    /// again, paused ones resume, their clocks and disks run as configured, and the links among
    /// them are open, without noise or added delay. Links to other nodes, and those nodes
    /// themselves, keep their faults. The network's own loss and delay remain everywhere, a clock
    /// keeps the time it was set to, and a disk batch that has begun
    /// [stays slow](World::disks_slowed_until).
    ///
    /// # Panics
    /// When there is no such node.
    pub fn heal(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            let process = &mut self.state.processes[node.index()];
            (process.healed, process.kept_down) = (true, false);
        }
        for (from, to) in self.state.pairs() {
            let healed = [from, to].iter().all(|node| self.state.processes[node.index()].healed);
            self.state.link_mut(from, to).healed = healed;
        }
        for node in nodes {
            self.state.apply_drift(*node);
            self.state.apply_full(*node);
            if let Some(disk) = &mut self.state.processes[node.index()].disk {
                disk.heal();
            }
            // Cancel misdirected writes that have not struck yet.
            self.state.forget_waiting(
                |fault| matches!(fault, Fault::MisdirectedWrite { node: n, .. } if n == node),
            );
            self.wake_now(*node);
        }
        let processes = &self.state.processes;
        self.state.fault_log.heal(&|node| processes[node.index()].healed, self.state.now);
        self.state.release_held();
        self.state.update_connections();
        self.state.record(|| Kind::Healed { nodes: nodes.iter().map(|node| node.0).collect() });
    }

    /// When the last running batch that a slow-disk fault has prolonged will be done, if there is
    /// one. That may be long after the fault's end. A disk that [hangs](World::hang_disk) does not
    /// count.
    pub fn disks_slowed_until(&self) -> Option<WorldTime> {
        let working = self.state.processes.iter().filter(|process| process.hung_disk.is_none());
        let disks = working.filter_map(|process| process.disk.as_deref());
        disks.filter_map(NodeDisk::slowed_until).max()
    }

    pub(super) fn begin_fault(&mut self, index: u32) -> Result<(), Stop<S::Violation>> {
        let scheduled = self.state.faults[index as usize].scheduled.clone();
        self.state.record(|| scheduled.begins());
        self.state.fault_log.begin(Origin::Scheduled(index), &scheduled, self.state.now);
        self.state.faults[index as usize].active = true;
        self.state.without_effect.push(index);
        if let Some(duration) = scheduled.fault.duration() {
            self.ends_after(index, duration);
        }
        let mut hit = Vec::new();
        match &scheduled.fault {
            Fault::Crash { node, .. } => {
                self.state.processes[node.index()].down += 1;
                if self.kill(*node) {
                    hit.push((*node, Cause::Crash));
                }
            }
            Fault::PowerLoss { nodes, .. } => {
                for node in nodes {
                    self.state.processes[node.index()].down += 1;
                    if self.cut_power(*node) {
                        hit.push((*node, Cause::PowerLoss));
                    }
                }
            }
            Fault::ClockJump { node, by } => {
                let now = self.state.now;
                let process = &mut self.state.processes[node.index()];
                if !process.healed {
                    process.clock.jump(now, *by);
                    self.state.fault_log.change_clock();
                    if *by < SignedNanos::ZERO {
                        process.timers.set_back(*by);
                    }
                    let running = process.running;
                    self.state.requeue_timers(*node);
                    if running {
                        self.state.count_effect(index);
                    }
                }
                self.state.deactivate(index);
            }
            Fault::ClockDrift { node, ppm, .. } => {
                let process = &mut self.state.processes[node.index()];
                process.added_drift += ppm.0;
                let drifts = !process.healed && *ppm != DriftPpm(0);
                let felt = drifts && process.running;
                if drifts {
                    self.state.fault_log.change_clock();
                }
                self.state.apply_drift(*node);
                if felt {
                    self.state.count_effect(index);
                }
            }
            Fault::Intercept { lasts, .. } => self.state.begin_intercept(index, *lasts),
            disk if disk.disk().is_some() && disk.duration().is_none() => {
                self.begin_disk_fault(index, disk)?;
            }
            lasting => self.add_or_remove(lasting, true),
        }
        if !hit.is_empty() {
            self.state.count_effect(index);
        }
        for (node, cause) in hit {
            let step = self.begin_step(node, cause, 0)?;
            self.end_step(step)?;
        }
        Ok(())
    }

    pub(super) fn end_fault(&mut self, index: u32) {
        let scheduled = self.state.faults[index as usize].scheduled.clone();
        self.state.record(|| scheduled.ends());
        self.state.deactivate(index);
        match &scheduled.fault {
            Fault::Crash { node, .. } => self.release(&[*node]),
            Fault::PowerLoss { nodes, .. } => self.release(nodes),
            Fault::ClockDrift { node, ppm, .. } => {
                self.state.processes[node.index()].added_drift -= ppm.0;
                self.state.apply_drift(*node);
            }
            Fault::Intercept { .. } => self.state.end_intercept(index),
            Fault::ClockJump { .. } => unreachable!("a jump has no end"),
            lasting => self.add_or_remove(lasting, false),
        }
    }

    /// Begins or ends a fault whose effect adds to that of other active faults.
    fn add_or_remove(&mut self, fault: &Fault, begins: bool) {
        let count = |count: &mut u32| if begins { *count += 1 } else { *count -= 1 };
        match fault {
            Fault::Pause { node, .. } => {
                count(&mut self.state.processes[node.index()].paused);
                if !begins {
                    self.wake_now(*node);
                }
            }
            Fault::Partition { .. } | Fault::OneWay { .. } => {
                for (from, to) in self.state.pairs().filter(|(from, to)| fault.blocks(*from, *to)) {
                    count(&mut self.state.link_mut(from, to).blocks);
                }
                self.state.update_connections();
            }
            Fault::SlowLink { from, to, extra, .. } => {
                let added = &mut self.state.link_mut(*from, *to).extra;
                *added = if begins { *added + *extra } else { added.saturating_sub(*extra) };
            }
            Fault::Noise { .. } => self.state.sum_noise(),
            Fault::DiskFull { node, .. } => {
                count(&mut self.state.processes[node.index()].full);
                self.state.apply_full(*node);
            }
            Fault::SlowDisk { node, factor, .. } => {
                let slowness = &mut self.state.processes[node.index()].slowness;
                let added = u64::from(factor - 1);
                *slowness = if begins { *slowness + added } else { *slowness - added };
            }
            Fault::Crash { .. }
            | Fault::PowerLoss { .. }
            | Fault::ClockJump { .. }
            | Fault::ClockDrift { .. }
            | Fault::WriteError { .. }
            | Fault::SyncError { .. }
            | Fault::BitRot { .. }
            | Fault::Intercept { .. }
            | Fault::MisdirectedWrite { .. }
            | Fault::FailedRead { .. }
            | Fault::BadSector { .. }
            | Fault::MisdirectedRead { .. } => unreachable!("{} is not additive", fault.kind()),
        }
    }

    /// Begins a disk fault that strikes at one instant: now, or at the disk's next operation.
    fn begin_disk_fault(&mut self, index: u32, fault: &Fault) -> Result<(), Stop<S::Violation>> {
        let node = fault.disk().expect("it is about a disk");
        let healed = self.state.processes[node.index()].healed;
        if healed {
            self.state.deactivate(index);
            return Ok(());
        }
        match fault {
            Fault::WriteError { .. } => self.state.disk(node).fail_operation(),
            Fault::SyncError { .. } => self.state.disk(node).fail_sync(),
            Fault::MisdirectedRead { files, .. } => match self.system.directory(node, *files) {
                Some(dir) => self.state.disk(node).misdirect_read(dir),
                None => self.state.deactivate(index),
            },
            Fault::FailedRead { files, .. } => match self.system.directory(node, *files) {
                Some(dir) => self.state.disk(node).fail_read(dir),
                None => self.state.deactivate(index),
            },
            Fault::BitRot { files, .. } | Fault::BadSector { files, .. } => {
                let has_struck = self.decay(node, *files, fault);
                if has_struck {
                    self.state.count_effect(index);
                }
                self.state.deactivate(index);
                return if has_struck { self.damaged(node, *files) } else { Ok(()) };
            }
            Fault::MisdirectedWrite { files, into, .. } => {
                return self.misdirect_past_write(index, node, *files, into.unwrap_or(*files));
            }
            other => unreachable!("{} does not happen at one instant", other.kind()),
        }
        Ok(())
    }

    /// Flips bits or spoils a sector, where the system allows it. Returns whether anything changed.
    pub(super) fn decay(&mut self, node: NodeId, files: FileKind, fault: &Fault) -> bool {
        let Some(exposed) = self.exposed(node, files) else { return false };
        self.damage(node, |disk| match fault {
            Fault::BitRot { bits, .. } => disk.rot(&exposed, *bits) > 0,
            _ => disk.spoil_sector(&exposed),
        })
    }

    /// Moves an earlier write elsewhere, if the system [offers](System::past_writes) those.
    /// Otherwise the fault waits for a write.
    fn misdirect_past_write(
        &mut self,
        index: u32,
        node: NodeId,
        files: FileKind,
        into: FileKind,
    ) -> Result<(), Stop<S::Violation>> {
        let view = View { nodes: &self.nodes, state: &self.state };
        let Some(writes) = self.system.past_writes(node, files, &view) else { return Ok(()) };
        let misdirected = self.exposed(node, into).is_some_and(|exposed| {
            self.damage(node, |disk| disk.misdirect_past_write(&writes, &exposed))
        });
        if misdirected {
            self.state.count_effect(index);
        }
        self.state.deactivate(index);
        if misdirected { self.damaged_by_write(node, files, into) } else { Ok(()) }
    }

    /// Misdirects a write of the batch that is about to be carried out, if a fault waits for one
    /// and the system allows it. Returns the kind of the files that the write was meant for, and
    /// the kind in which it landed.
    pub(super) fn misdirect_write(
        &mut self,
        node: NodeId,
        lane: Lane,
    ) -> Option<(FileKind, FileKind)> {
        let waits = self.state.without_effect.iter().find_map(|index| {
            match self.state.faults[*index as usize].scheduled.fault {
                Fault::MisdirectedWrite { node: n, files, into } if n == node => {
                    Some((*index, files, into.unwrap_or(files)))
                }
                _ => None,
            }
        });
        let (index, files, into) = waits?;
        let dir = self.system.directory(node, files)?;
        if !self.state.disk(node).is_about_to_write(lane, &dir) {
            return None;
        }
        let exposed = self.exposed(node, into);
        let misdirected = exposed.is_some_and(|exposed| {
            self.damage(node, |disk| disk.misdirect_write(lane, &dir, &exposed))
        });
        if misdirected {
            self.state.count_effect(index);
        }
        self.state.deactivate(index);
        misdirected.then_some((files, into))
    }

    /// The parts of a node's files that a fault may destroy. Counts the fault as spared if there
    /// are none.
    pub(super) fn exposed(&mut self, node: NodeId, files: FileKind) -> Option<Vec<Exposed>> {
        let view = View { nodes: &self.nodes, state: &self.state };
        let exposed = self.system.exposed(node, files, &view);
        if exposed.is_none() {
            self.state.counters.one(Count::DamageSpared);
        }
        exposed
    }

    /// Lets a fault destroy durable data.
    pub(super) fn damage<T>(&mut self, node: NodeId, fault: impl FnOnce(&mut NodeDisk) -> T) -> T {
        self.state.change_disk(node, Some(DiskOutcome::Damaged), |state| fault(state.disk(node)))
    }

    /// Reports a misdirected write, which is missing from some files and has landed in others.
    pub(super) fn damaged_by_write(
        &mut self,
        node: NodeId,
        files: FileKind,
        into: FileKind,
    ) -> Result<(), Stop<S::Violation>> {
        self.damaged(node, files)?;
        if into == files { Ok(()) } else { self.damaged(node, into) }
    }

    /// Reports a damaged disk to the system's invariants; no process is notified.
    pub(super) fn damaged(
        &mut self,
        node: NodeId,
        files: FileKind,
    ) -> Result<(), Stop<S::Violation>> {
        let step = self.begin_step(node, Cause::Damage(files), 0)?;
        self.end_step(step)
    }

    /// Ends a fault's hold on nodes that it kept down.
    fn release(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.state.processes[node.index()].down -= 1;
            self.wake_now(*node);
        }
    }

    /// Kills a running process, unless the node is healed. Returns whether it did.
    fn kill(&mut self, node: NodeId) -> bool {
        let process = &self.state.processes[node.index()];
        let dies = process.running && !process.healed;
        if dies {
            self.end_process(node);
        }
        dies
    }

    /// Ends a process, and cuts off the disk operations whose time had not come.
    pub(super) fn end_process(&mut self, node: NodeId) {
        let now = self.state.now;
        let process = &mut self.state.processes[node.index()];
        process.running = false;
        process.halting = false;
        process.timers.clear();
        process.waiting.clear();
        process.busy_until = now;
        process.watch = None;
        if let Some(disk) = &mut process.disk {
            let cut = disk.cut(&self.state.disk_config, now);
            for (lane, cut) in Lane::ALL.into_iter().zip(cut) {
                if let Some(recorder) = &mut self.state.recorder {
                    recorder.cut(node, lane, cut.operations);
                }
                self.state.counters.add(Count::DiskOperationCut, cut.operations);
            }
            self.state.count_disk_effects(node);
        }
        self.nodes[node.index()] = None;
        self.state.update_connections();
    }

    /// Replaces the node's machine by one with an empty disk that is ready after `takes`.
    pub(super) fn replace(&mut self, node: NodeId, takes: Nanos) -> Result<(), Stop<S::Violation>> {
        if self.state.processes[node.index()].running {
            self.end_process(node);
        }
        if let Some(disk) = &mut self.state.processes[node.index()].disk {
            disk.replace();
        }
        self.state.processes[node.index()].refused = false;
        self.state.counters.one(Count::MachineReplaced);
        let ready = self.state.now.saturating_add(takes);
        self.state.queue.push(ready, QueuedEvent::Replaced { node });
        let step = self.begin_step(node, Cause::Replaced, 0)?;
        self.end_step(step)
    }

    /// Cuts a machine's power, unless the node is healed. Its process dies if it runs, and its disk
    /// loses some of what was not synced, even if the process was down. Returns whether it did.
    fn cut_power(&mut self, node: NodeId) -> bool {
        if self.state.processes[node.index()].healed {
            return false;
        }
        self.kill(node);
        self.lose_unsynced(node);
        true
    }

    /// Drops a random part of the unsynced data of a machine that has lost power.
    pub(super) fn lose_unsynced(&mut self, node: NodeId) {
        if self.state.processes[node.index()].disk.is_some() {
            let lost = Some(DiskOutcome::Lost);
            let loss = self.state.change_disk(node, lost, |state| state.disk(node).power_loss());
            self.state.counters.add(Count::UnsyncedWriteLost, loss.lost);
            self.state.counters.add(Count::DirectoryEntryLost, loss.names_lost);
            self.state.counters.add(Count::TornWrite, loss.torn_writes);
        }
    }
}
