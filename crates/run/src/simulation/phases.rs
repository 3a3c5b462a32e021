//! The phases of a run, and how each leads to the next.

use quorate_engine::{EventQueue, Nanos, NodeId, WorldTime};
use quorate_linux::kernel::JobId;
use quorate_linux::kernel::ids::ThreadId;

use super::command_execution::Role;
use super::{RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, Symptom};
use crate::maelstrom::Maelstrom;

/// A server mostly listens before it has made its files.
const PAUSE_BEFORE_SETUP: Nanos = Nanos::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Starting,
    Setup,
    /// The clients have started, and the faults wait for them.
    WarmUp,
    Faults,
    /// The faults are over, and a procedure is not.
    Healed,
    /// The clients make their last requests.
    Recovery,
    /// The cluster is left alone. It may undo what it has answered, as a deposed primary does.
    Settling,
    LastReads,
    Check,
    Over,
}

impl Simulation<'_> {
    /// The time of a phase is over. The run may have left it long ago.
    pub(super) fn handle_end_of(&mut self, ended: Phase) -> RunResult {
        let has_history = self.plan.clients.has_history();
        let is_overdue = match ended {
            Phase::Recovery if self.plan.settle > Nanos::ZERO => self.phase <= Phase::Recovery,
            Phase::Recovery | Phase::LastReads => true,
            _ => false,
        };
        match (ended, self.phase) {
            (Phase::Starting, Phase::Starting | Phase::Setup) => Err(self.not_ready()),
            (Phase::Starting, Phase::WarmUp) if !has_history => Err(self.not_ready()),
            (Phase::WarmUp, Phase::WarmUp) => self.begin_faults(),
            (Phase::Settling, Phase::Settling) => self.begin_last_reads(),
            _ if is_overdue && self.has_lost_node() => {
                self.phase = Phase::Over;
                Ok(())
            }
            (Phase::LastReads, Phase::LastReads) if has_history && !self.has_waiting_client() => {
                self.end_visits()
            }
            _ if is_overdue => Err(self.no_recovery()),
            _ => Ok(()),
        }
    }

    pub(super) fn end_starting(&mut self) {
        self.phase = Phase::Setup;
        self.after(PAUSE_BEFORE_SETUP, ScheduledEvent::Setup);
    }

    pub(super) fn begin_setup(&mut self) -> RunResult {
        match &self.plan.setup {
            Some(command) => self.start_job(NodeId(0), Role::Setup, command, 0).map(drop),
            None => self.begin_warm_up(),
        }
    }

    /// A job has called `setup_complete`, and may go on running. A node speaks for all nodes, and
    /// any other job for itself.
    pub(super) fn complete_setup(&mut self, job: JobId) -> RunResult {
        match self.jobs.get_mut(&job).map(|job| &mut job.role) {
            Some(Role::Setup) => self.begin_warm_up(),
            Some(Role::Entrypoint { is_ready }) => {
                *is_ready = true;
                self.run_first_command()
            }
            _ => {
                self.is_set_up = true;
                self.go_on_if_ready()
            }
        }
    }

    pub(super) fn begin_warm_up(&mut self) -> RunResult {
        if self.phase != Phase::Setup {
            return Ok(());
        }
        self.phase = Phase::WarmUp;
        // A real cluster has usually run for a while before its first fault.
        if !self.plan.machines.strict_disks {
            self.node_ids().for_each(|node| self.kernel.storage[node.index()].write_back());
        }
        if !self.plan.clients.has_history() {
            return self.warm_up_drivers();
        }
        self.after(self.plan.clients.warm_up, ScheduledEvent::EndOf(Phase::WarmUp));
        (0..self.clients.len()).try_for_each(|client| self.advance_client(client))
    }

    pub(super) fn begin_faults(&mut self) -> RunResult {
        self.phase = Phase::Faults;
        self.note(|| "nodes and clients are ready: the times of faults count from here".to_owned());
        let plan = self.plan;
        (self.began, self.kernel.world.features.faults_began) =
            (self.kernel.now(), Some(self.kernel.now()));
        self.plan_from(WorldTime::ZERO);
        self.with_maelstrom(Maelstrom::begin_operations)?;
        if plan.clients.has_history() { Ok(()) } else { self.start_drivers() }
    }

    pub(super) fn end_faults(&mut self) -> RunResult {
        (self.phase, self.healed) = (Phase::Healed, self.kernel.now());
        (self.timeline, self.last_step) = (EventQueue::new(), u64::MAX);
        self.kernel.world.features.is_healed = true;
        self.supervisor.breakpoints().stalls.end();
        self.end_long_pauses();
        self.after(self.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::Recovery));
        self.with_maelstrom(Maelstrom::end_operations)?;
        self.heal()?;
        self.shorten_recovery();
        self.recover_after_procedures()
    }

    pub(super) fn recover_after_procedures(&mut self) -> RunResult {
        if self.phase != Phase::Healed || self.procedure_under_way().is_some() {
            return Ok(());
        }
        self.phase = Phase::Recovery;
        if !self.plan.clients.has_history() {
            return self.finish_drivers();
        }
        self.begin_final_round();
        Ok(())
    }

    /// All clients have done what the phase asks of them.
    pub(super) fn end_round(&mut self) -> RunResult {
        match self.phase {
            // Nothing is promised of a cluster that has lost a node.
            Phase::Recovery | Phase::LastReads if self.has_lost_node() => self.phase = Phase::Over,
            Phase::Recovery if self.plan.settle > Nanos::ZERO => {
                let settle = self.plan.settle;
                self.phase = Phase::Settling;
                self.note(|| format!("the cluster is left alone for {settle}"));
                self.after(settle, ScheduledEvent::EndOf(Phase::Settling));
            }
            Phase::Recovery if !self.plan.clients.has_history() => {
                self.phase = Phase::LastReads;
                return self.run_last_command();
            }
            Phase::Recovery | Phase::LastReads => return self.begin_check(),
            _ => {}
        }
        Ok(())
    }

    fn begin_last_reads(&mut self) -> RunResult {
        self.phase = Phase::LastReads;
        self.after(self.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::LastReads));
        match self.plan.clients.has_history() {
            _ if self.has_lost_node() => self.end_round(),
            true => self.read_again(),
            false => self.run_last_command(),
        }
    }

    fn begin_check(&mut self) -> RunResult {
        self.require_servers()?;
        self.phase = Phase::Over;
        let Some(command) = &self.plan.check else { return Ok(()) };
        self.phase = Phase::Check;
        self.start_job(NodeId(0), Role::Check, command, 0).map(drop)
    }

    /// `what` is the rest of a sentence about the threads.
    pub(super) fn deadlock(&self, threads: &[ThreadId], what: &str) -> Symptom {
        let process = &self.kernel.processes[self.kernel.processes[threads[0]].process];
        let count = threads.len();
        let name = &process.name;
        let node = self.plan.name_of(process.node);
        let stacks = self.supervisor.stacks(&self.kernel, threads);
        Symptom::new(format!("{count} threads of `{name}` on {node} {what}{stacks}"))
            .on([process.node])
    }

    fn no_recovery(&self) -> EarlyExit {
        if let Err(ended) = self.require_servers() {
            return ended;
        }
        let (what, lines) = match (self.procedure_under_way(), self.unfinished_driver()) {
            (Some(action), _) => {
                let name = self.plan.name_of(action.node);
                (format!("the procedure '{}' of {name} had not ended", action.name), String::new())
            }
            _ if self.phase == Phase::Check => ("`check` had not ended".to_owned(), String::new()),
            (None, Some((command, lines))) => (format!("{command} had not ended"), lines),
            (None, None) if !self.plan.clients.has_history() => match &self.messages {
                Some(network) if self.phase == Phase::LastReads => network.maelstrom.missing_read(),
                _ => self.lateness(self.late_node().expect("the run would go on")),
            },
            (None, None) => match self.unfinished_client() {
                Ok(found) => found,
                Err(broken) => return broken,
            },
        };
        let (timeout, ended) = (self.plan.machines.recovery_timeout, self.failed_processes());
        let is_late = self.phase > Phase::Recovery && self.plan.settle > Nanos::ZERO;
        let since = if is_late { "the cluster had settled" } else { "the faults had ended" };
        let text = format!("{timeout} after {since}, {what}{lines}{ended}");
        let halfway = self.kernel.now().as_nanos().saturating_sub(timeout.as_nanos() / 2);
        match self.supervisor.long_waits(&self.kernel, WorldTime::from_nanos(halfway)) {
            Some(threads) => {
                let mut symptom = self.deadlock(&threads, "wait for locks that nobody releases");
                symptom.message += &format!("\n  {text}");
                EarlyExit::Deadlock(symptom)
            }
            None => EarlyExit::NoRecovery(Symptom::new(text).on(self.late_node())),
        }
    }

    /// The other nodes may depend on a lost one, so the run does not wait long for them.
    pub(super) fn shorten_recovery(&mut self) {
        if self.phase >= Phase::Healed && self.has_lost_node() {
            let timeout = self.plan.machines.recovery_timeout.as_nanos();
            self.after(Nanos::from_nanos(timeout / 10), ScheduledEvent::EndOf(Phase::LastReads));
        }
    }
}
