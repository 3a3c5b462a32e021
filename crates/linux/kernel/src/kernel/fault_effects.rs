//! What the beginning and the end of a fault do to the parts of the kernel.

use std::sync::Arc;

use quorate_world::trace::Kind;
use quorate_world::{DriftPpm, Fault, NodeId, Stream};

use super::Kernel;
use super::ids::{JobId, ProcessId};
use super::ipc::Ipc;
use super::notices::{Execution, ExitStatus};

/// A write error strikes one of this many operations.
const NEXT_OPERATIONS: u64 = 6;

impl Kernel {
    /// Begins a fault. A crash or a loss of power ends all jobs of its machines, and the simulation
    /// starts them again.
    pub fn begin_fault(&mut self, number: usize, fault: &Fault) {
        let (seed, now) = (self.world.config.seed, self.world.now);
        let spares = match fault {
            Fault::WriteError { node } => {
                Stream::new(seed, "write error", node.0.into(), now.as_nanos())
                    .below(NEXT_OPERATIONS)
            }
            _ => 0,
        };
        self.world.faults.begin(number, fault.clone(), spares);
        let has_effect = match fault {
            Fault::Crash { node, .. } if self.kill_jobs_on(*node) => {
                self.world.trace.step(now, *node, Kind::Crash, |_| {});
                true
            }
            Fault::PowerLoss { nodes, .. } => {
                // Containers that lose power together must not keep up the volumes that they share.
                for node in nodes {
                    if self.mounts[*node].container.is_some() {
                        self.switch_off(*node);
                    }
                }
                nodes.iter().for_each(|node| self.cut_power(*node));
                true
            }
            Fault::ClockJump { node, by } => {
                self.world.machines[node.index()].clocks.jump(*by);
                for file in self.timers.note_jump(*node) {
                    self.notify(file, nix::libc::EPOLLIN);
                }
                self.has_processes(*node)
            }
            Fault::Pause { node, .. } | Fault::ClockDrift { node, .. } => self.has_processes(*node),
            _ => false,
        };
        if has_effect {
            self.world.faults.note_effect(|active| active == fault);
        }
        self.follow_faults(fault);
    }

    fn has_processes(&self, node: NodeId) -> bool {
        self.processes.on(node).any(|(_, process)| process.is_alive())
    }

    pub fn end_fault(&mut self, number: usize) {
        if let Some(ended) = self.world.faults.end(number) {
            self.follow_faults(&ended);
        }
    }

    /// Ends all faults. Connections that wait to send again do so at once.
    pub fn heal(&mut self) {
        while let Some(number) = self.world.faults.newest() {
            self.end_fault(number);
        }
        self.scheduler.end_stalls(|_| true);
        self.storage.heal();
        self.with_network(|net, world| net.end_request_faults(world));
        self.with_network(|net, world| net.retransmit_now(world));
    }

    /// Kills all jobs on these machines, and takes all that they have written to their disks and their
    /// containers. A volume that another machine has too keeps its files.
    pub fn destroy_data(&mut self, nodes: &[NodeId]) {
        let (containers, others): (Vec<NodeId>, Vec<NodeId>) =
            nodes.iter().partition(|node| self.is_container(**node));
        for node in others {
            self.kill_jobs_on(node);
            self.ipc[node.index()] = Ipc::default();
            self.storage.empty_data_directory(node);
        }
        self.storage.discard_volumes(&containers);
        for node in containers {
            let machine = self.world.config.machines[node.index()].clone();
            let container = machine.container.expect("the machine is a container");
            self.replace_container(node, container, machine.image);
        }
    }

    /// Brings pauses and clocks up to date after a fault has begun or ended.
    fn follow_faults(&mut self, changed: &Fault) {
        let world = &mut self.world;
        match *changed {
            Fault::Pause { node, .. } => {
                let is_pause =
                    |fault: &Fault| matches!(fault, Fault::Pause { node: it, .. } if *it == node);
                self.storage.disk_mut(node).note_pause(world.now);
                world.machines[node.index()].is_paused = world.faults.active().any(is_pause);
                self.scheduler.reconsider_paused(node);
            }
            Fault::ClockDrift { node, .. } | Fault::ClockJump { node, .. } => {
                let drifts = world.faults.active().filter_map(|fault| match fault {
                    Fault::ClockDrift { node: it, ppm, .. } if *it == node => Some(*ppm),
                    _ => None,
                });
                let own = world.config.machines[node.index()].clock.clock_drift;
                let drift = drifts.fold(own, DriftPpm::plus);
                world.machines[node.index()].clocks.set_drift(world.now, drift);
                self.timers.follow_clocks(world, node);
                self.scheduler.follow_clocks(node);
            }
            _ => {}
        }
    }

    /// The living processes of a job, without its first.
    pub fn children_of(&self, job: JobId) -> Vec<ProcessId> {
        let mut living = self.processes.ids(|it| it.job == job && it.is_alive());
        living.retain(|id| Some(*id) != self.processes.first_of(job));
        living
    }

    /// Kills one process, as the OOM killer does. Returns its pid and its program.
    pub fn kill_process(&mut self, id: ProcessId) -> (u32, Arc<Execution>) {
        let pid = self.processes.shown_id(id.first_thread());
        let program = Arc::clone(&self.processes[id].execution);
        let earlier = self.to_kill.len();
        self.end_process(id, ExitStatus::KILLED);
        self.to_kill[earlier..].iter_mut().for_each(|it| it.is_killed_by_fault = true);
        (pid, program)
    }

    /// Returns whether there was a job.
    pub(super) fn kill_jobs_on(&mut self, node: NodeId) -> bool {
        self.storage.disk_mut(node).forget_write_error();
        let mut jobs = Vec::from_iter(self.processes.on(node).map(|(_, process)| process.job));
        if self.is_container(node) {
            // The end of the main process would end the later jobs with notices.
            jobs.sort_by(|one, other| other.cmp(one));
        }
        let earlier = self.to_kill.len();
        jobs.iter().for_each(|job| self.kill_job(*job));
        self.to_kill[earlier..].iter_mut().for_each(|it| it.is_killed_by_fault = true);
        !jobs.is_empty()
    }

    fn switch_off(&mut self, node: NodeId) {
        // A machine without power sends nothing when its connections close.
        self.world.machines[node.index()].has_power = false;
        self.kill_jobs_on(node);
    }

    fn cut_power(&mut self, node: NodeId) {
        self.switch_off(node);
        self.with_network(|net, world| net.lose_power(world, node));
        self.ipc[node.index()] = Ipc::default();
        let is_running = |other: &NodeId| {
            !self.mounts[*other].has_main_process && self.world.has_power(*other)
                || self.processes.all().any(|(_, it)| it.node == *other && it.is_alive())
        };
        let running = Vec::from_iter(self.world.config.containers().filter(is_running));
        self.storage[node.index()].lose_power(&mut self.world, &running);
    }
}
