//! The active faults. Each affected part consults this list, so faults may overlap in any way.

use quorate_engine::trace::Kind;
use quorate_engine::{Count, DriftPpm, Fault, NodeId, Stream};

use super::Kernel;

/// A write error strikes one of this many operations.
const NEXT_OPERATIONS: u64 = 6;

#[derive(Debug)]
pub(super) struct ActiveFault {
    /// The caller's number for the fault.
    number: usize,
    fault: Fault,
    /// How many more operations succeed before a write error.
    spares: u64,
}

impl Kernel {
    /// Begins a fault. A crash or a loss of power ends all jobs of its machines, and the caller
    /// starts them again.
    pub(crate) fn begin_fault(&mut self, number: usize, fault: &Fault) {
        let spares = match fault {
            Fault::WriteError { node } => {
                Stream::new(self.config.seed, "write error", node.0.into(), self.now.as_nanos())
                    .below(NEXT_OPERATIONS)
            }
            _ => 0,
        };
        self.faults.push(ActiveFault { number, fault: fault.clone(), spares });
        let has_effect = match fault {
            Fault::Crash { node, .. } if self.kill_jobs_on(*node) => {
                self.trace.step(self.now, *node, Kind::Crash, |_| {});
                true
            }
            Fault::PowerLoss { nodes, .. } => {
                nodes.iter().for_each(|node| self.cut_power(*node));
                true
            }
            Fault::ClockJump { node, by } => {
                self.machine(*node).set_real_time_by(*by);
                true
            }
            Fault::Pause { .. } | Fault::ClockDrift { .. } => true,
            _ => false,
        };
        if has_effect {
            self.note_effect(|active| active == fault);
        }
        self.follow_faults(fault);
    }

    pub(crate) fn end_fault(&mut self, number: usize) {
        if let Some(position) = self.faults.iter().position(|active| active.number == number) {
            let ended = self.faults.remove(position);
            self.follow_faults(&ended.fault);
        }
    }

    /// Ends all faults. Connections that wait to send again do so at once.
    pub(crate) fn heal(&mut self) {
        while let Some(active) = self.faults.last() {
            self.end_fault(active.number);
        }
        for machine in &mut self.machines {
            (machine.write_error, machine.reads_until_error) = (None, 0);
        }
        self.retransmit_now();
    }

    pub(crate) fn has_had_effect(&self, number: usize) -> bool {
        self.effective_faults.contains(&number)
    }

    /// Whether a fault has made one of a machine's disk operations fail since the last call.
    pub(crate) fn take_disk_failure(&mut self, node: NodeId) -> bool {
        std::mem::take(&mut self.machine(node).disk_has_failed)
    }

    /// Whether a sync has ever failed on a machine, which may have left holes in its files.
    pub(crate) fn has_lost_data(&self, node: NodeId) -> bool {
        self.machines[node.index()].has_lost_data
    }

    /// Brings pauses and clocks up to date after a fault has begun or ended.
    fn follow_faults(&mut self, changed: &Fault) {
        match *changed {
            Fault::Pause { node, .. } => {
                let is_pause =
                    |fault: &Fault| matches!(fault, Fault::Pause { node: it, .. } if *it == node);
                let is_paused = self.active_faults().any(is_pause);
                self.machine(node).is_paused = is_paused;
                self.reconsider_paused(node);
            }
            Fault::ClockDrift { node, .. } | Fault::ClockJump { node, .. } => {
                let drifts = self.active_faults().filter_map(|fault| match fault {
                    Fault::ClockDrift { node: it, ppm, .. } if *it == node => Some(*ppm),
                    _ => None,
                });
                let drift = drifts
                    .fold(self.config.machines[node.index()].clock.clock_drift, DriftPpm::plus);
                self.machines[node.index()].clock.set_drift(self.now, drift);
                self.follow_clocks(node);
            }
            _ => {}
        }
    }

    pub(super) fn active_faults(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().map(|active| &active.fault)
    }

    /// Counts the faults that meet the condition, each once in its life. Returns whether there are
    /// any.
    pub(super) fn note_effect(&mut self, is_meant: impl Fn(&Fault) -> bool) -> bool {
        let mut is_any = false;
        for active in self.faults.iter().filter(|active| is_meant(&active.fault)) {
            is_any = true;
            if self.effective_faults.insert(active.number) {
                *self.counts.entry(active.fault.kind()).or_default() += 1;
            }
        }
        is_any
    }

    /// Whether this fault, which fails one disk operation, is armed and due. If so, it is consumed.
    pub(super) fn strikes(&mut self, fault: &Fault) -> bool {
        let Some(position) = self.faults.iter().position(|active| active.fault == *fault) else {
            return false;
        };
        if let Some(fewer) = self.faults[position].spares.checked_sub(1) {
            self.faults[position].spares = fewer;
            return false;
        }
        self.effective_faults.insert(self.faults.remove(position).number);
        *self.counts.entry(fault.kind()).or_default() += 1;
        self.count(Count::DiskFailure, 1);
        fault.disk().into_iter().for_each(|node| self.machine(node).disk_has_failed = true);
        true
    }

    /// Returns whether there was a job.
    fn kill_jobs_on(&mut self, node: NodeId) -> bool {
        self.machine(node).write_error = None;
        let processes = self.processes.values().filter(|process| process.node == node);
        let jobs: Vec<_> = processes.map(|process| process.job).collect();
        jobs.iter().for_each(|job| self.kill_job(*job));
        !jobs.is_empty()
    }

    fn cut_power(&mut self, node: NodeId) {
        // A machine without power sends nothing when its connections close.
        self.machine(node).has_power = false;
        self.kill_jobs_on(node);
        self.files.retain(|_, file| file.node != node);
        self.lose_unsynced(node);
    }
}
