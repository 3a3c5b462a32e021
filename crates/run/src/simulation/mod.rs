//! One run of a plan: the nodes start, the clients work while faults strike, and then the system
//! has to recover.

mod answers;
mod clients;
mod command_execution;
mod faults;
mod history;
mod node_lifecycle;
mod operator_actions;
mod workload;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::campaign::{Outcome, owned_names};
use quorate_engine::stopwatch::{self, CpuStopwatch};
use quorate_engine::trace::Kind;
use quorate_engine::{Cancellation, EventQueue, Nanos, NodeId, NoiseSeed, WorldTime};

use self::clients::Client;
use self::command_execution::{Job, Role};
use self::faults::PendingTrigger;
use self::history::HistoryLines;
use self::node_lifecycle::Node;
use self::operator_actions::StepId;
use self::workload::Workload;
use crate::early_exit::EarlyExit;
use crate::kernel::{Config, JobId, Kernel, MachineConfig, Notice};
use crate::plan::Plan;
use crate::project_folder::Mount;
use crate::supervisor::Supervisor;

/// A run may have this many steps, and as many more for each second in which faults strike.
const STEP_BUDGET: u64 = 5_000_000;
const STEPS_PER_SECOND: u64 = 250_000;
/// How often the budget is checked.
const BUDGET_INTERVAL: Nanos = Nanos::from_millis(100);

/// The phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Starting,
    Setup,
    Faults,
    /// The faults are over, and a procedure is not.
    Healed,
    Recovery,
    Check,
    Over,
}

/// A scheduled event.
#[derive(Debug)]
enum ScheduledEvent {
    /// This phase ends, or should have.
    EndOf(Phase),
    /// All nodes have been ready for a moment.
    Setup,
    /// The plan's fault with this number begins, or begins to wait.
    Fault(usize),
    FaultOver(usize),
    Action(usize),
    /// A step of an action tries again to begin at a node, or to run its command there.
    ActionStep(StepId, NodeId),
    ActionCommand(StepId, NodeId),
    /// The timeout of a node that was asked to stop has passed.
    Kill(JobId),
    /// One hold on a node ends.
    Release(NodeId),
    /// A client continues, unless a later turn has superseded the one with this number.
    Client(usize, u64),
}

/// An error ends the run early.
type RunResult = Result<(), EarlyExit>;

struct Simulation<'a> {
    plan: &'a Plan,
    quorate: String,
    kernel: Kernel,
    supervisor: Supervisor,
    agenda: EventQueue<ScheduledEvent>,
    phase: Phase,
    /// When the faults have ended.
    healed: WorldTime,
    nodes: Vec<Node>,
    clients: Vec<Client>,
    jobs: BTreeMap<JobId, Job>,
    /// The plan's faults as they strike, once their nodes are known.
    faults: BTreeMap<usize, quorate_engine::ScheduledFault>,
    waiting: Vec<PendingTrigger>,
    /// For each action that is under way, the number of nodes that have not finished its present
    /// step.
    unfinished_nodes: BTreeMap<usize, usize>,
    workload: Workload,
    history: HistoryLines,
}

/// How a plan is run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options<'a> {
    pub(crate) is_traced: bool,
    /// The run stops at this time, and leaves each node's directory and core files in this folder.
    pub(crate) until: Option<(WorldTime, &'a Path)>,
}

#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) outcome: Outcome,
    /// Each program with its core file.
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
}

/// Runs a plan. No process is left when it returns. The error says why the plan cannot be run.
pub(crate) fn simulate(plan: &Plan, options: Options<'_>) -> Result<Run, String> {
    let cancellation = Cancellation::current();
    let run = || Simulation::new(plan, options).map_err(cannot_trace)?.run(options);
    crate::tracee::adopt_orphans();
    on_own_thread(|| cancellation.scope(run))
}

/// Checks that this machine can run plans.
///
/// # Errors
/// Why it cannot, and after `; ` what to do.
pub fn check_machine() -> Result<(), String> {
    on_own_thread(|| crate::tracee::try_tracing().map_err(cannot_trace))
}

/// A tracer waits for all children of its thread, and keeps that thread on one processor.
fn on_own_thread<T: Send>(work: impl FnOnce() -> Result<T, String> + Send) -> Result<T, String> {
    let timed = || {
        let watch = CpuStopwatch::start();
        (work(), watch.elapsed())
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("supervisor".to_owned());
        let thread = thread.spawn_scoped(scope, timed).map_err(cannot_trace)?;
        let (result, time) = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        stopwatch::charge(time);
        result
    })
}

fn cannot_trace(error: io::Error) -> String {
    format!(
        "this machine does not let quorate trace its own child processes ({error}); allow ptrace, seccomp and \
         personality, in Docker with --security-opt seccomp=unconfined, and set kernel.yama.ptrace_scope to 0 or 1"
    )
}

impl<'a> Simulation<'a> {
    fn new(plan: &'a Plan, options: Options<'_>) -> io::Result<Simulation<'a>> {
        let quorate = std::env::current_exe()?;
        let machine = |(clock, node): (&quorate_engine::NodeConfig, u32)| {
            let machine = plan.machine(NodeId(node));
            MachineConfig { name: machine.name(), address: machine.address(), clock: clock.clone() }
        };
        let config = Config {
            seed: NoiseSeed(plan.world.noise_seed.0),
            machines: plan.world.nodes.iter().zip(0..).map(machine).collect(),
            network: plan.world.network.clone(),
            disk: plan.world.disk.clone(),
            file_system: plan.machines.file_system,
            disk_bytes: plan.machines.disk_bytes,
            memory_bytes: plan.machines.memory_bytes,
            loss_seed: plan.machines.loss_seed,
            user: plan.machines.user,
            scheduling: plan.scheduling,
            processors: plan.machines.processors,
            start_date: plan.machines.start_date,
            host_entries: command_execution::host_entries(plan, &quorate),
            project: Mount { shown: plan.shown_directory(), real: plan.directory.clone() },
            mounts: plan.mounts(&quorate),
            unlisted: plan.unlisted.iter().map(|name| plan.directory.join(name)).collect(),
            is_traced: options.is_traced,
        };
        Ok(Simulation {
            plan,
            quorate: plan.shown_program(&quorate).display().to_string(),
            kernel: Kernel::new(config),
            supervisor: Supervisor::new(
                Duration::from_nanos(plan.machines.spin_limit.as_nanos()),
                plan.machines.memory_bytes,
            )?,
            agenda: EventQueue::new(),
            phase: Phase::Starting,
            healed: WorldTime::ZERO,
            nodes: plan.nodes.iter().map(Node::new).collect(),
            clients: plan.clients.running.iter().map(|id| Client::new(plan, *id)).collect(),
            jobs: BTreeMap::new(),
            faults: BTreeMap::new(),
            waiting: Vec::new(),
            unfinished_nodes: BTreeMap::new(),
            workload: Workload::new(&plan.clients),
            history: HistoryLines::new(&plan.clients),
        })
    }

    fn run(mut self, options: Options<'_>) -> Result<Run, String> {
        let until = options.until.map_or(WorldTime::from_nanos(u64::MAX), |(time, _)| time);
        let ended = self.go_until(until);
        // Whatever the end of a cancelled run looks like, it says nothing about the programs.
        if self.supervisor.is_cancelled() {
            return Err("the run was cancelled; run it again".to_owned());
        }
        let failure = ended.err().map(EarlyExit::into_failure).transpose()?;
        let mut leave = |folder: &Path| {
            let cannot = |error| {
                format!("cannot write below {}: {error}; name another folder", folder.display())
            };
            self.leave_nodes_in(folder).map_err(cannot)
        };
        let core_files = options.until.map_or(Ok(Vec::new()), |(_, folder)| leave(folder))?;
        let history = self
            .history
            .read()
            .map_err(|error| format!("the clients' events are no history: {error}; let them print the events of docs/formats.md"))?;
        let (kernel, mut outcome) = (&mut self.kernel, Outcome::default());
        outcome.failure = failure.map(|failure| failure.at(kernel.now(), self.supervisor.stops()));
        (outcome.trace_hash, outcome.events) = (kernel.world.hash, self.supervisor.stops());
        outcome.lived = kernel.now().since(WorldTime::ZERO);
        outcome.faults = owned_names(kernel.world.faults.counts().clone());
        outcome.took_effect = (0..self.plan.world.faults.len())
            .map(|number| kernel.world.faults.has_had_effect(number))
            .collect();
        outcome.trace = kernel.world.trace.take();
        // The programs end before the checker takes its memory.
        drop((self.supervisor, self.kernel));
        let has_lost_node = self.nodes.iter().any(|node| node.is_lost);
        outcome.judge(history, if has_lost_node { WorldTime::ZERO } else { self.healed });
        Ok(Run { outcome, core_files })
    }

    fn go_until(&mut self, until: WorldTime) -> RunResult {
        let budget = STEP_BUDGET + STEPS_PER_SECOND * self.plan.world.fault_time.as_millis() / 1000;
        self.after(self.plan.machines.start_timeout, ScheduledEvent::EndOf(Phase::Starting));
        self.node_ids().try_for_each(|node| self.start_node(node))?;
        while self.phase != Phase::Over
            && self.kernel.now() < until
            && !self.supervisor.is_cancelled()
        {
            let limit = self
                .agenda
                .next_time()
                .unwrap_or(until)
                .min(until)
                .min(self.kernel.now() + BUDGET_INTERVAL);
            match self.supervisor.run_until(&mut self.kernel, limit) {
                Some(notice) => self.handle_notice(notice)?,
                None => self
                    .agenda
                    .pop_until(self.kernel.now())
                    .map_or(Ok(()), |(_, due)| self.handle_due(due))?,
            }
            if self.supervisor.stops() > budget {
                let text = format!(
                    "the programs have made more than {budget} system calls, and the run is not over"
                );
                return Err(EarlyExit::Storm(text));
            }
        }
        Ok(())
    }

    fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u32).map(NodeId)
    }

    fn after(&mut self, time: Nanos, due: ScheduledEvent) {
        self.agenda.push(self.kernel.now().saturating_add(time), due);
    }

    fn note(&mut self, text: impl FnOnce() -> String) {
        self.kernel.world.trace.event(self.kernel.now(), || Kind::Note { text: text() });
    }

    fn handle_notice(&mut self, notice: Notice) -> RunResult {
        match notice {
            Notice::Output { job, stream, line } => self.handle_output(job, stream, line),
            Notice::Ended { job, status } => self.handle_end(job, status),
            Notice::Listening { job } => match self.jobs.get(&job) {
                Some(&Job { node, role: Role::Node, .. })
                    if self.plan.nodes[node.index()].ready.is_none() =>
                {
                    self.set_ready(node)
                }
                _ => Ok(()),
            },
            Notice::Moment { node, moment } => self.reach(node, |waiting| waiting.is_for(moment)),
            Notice::Refused(refusal) => Err(EarlyExit::CannotRun(format!(
                "on {}, {refusal}",
                self.plan.machine(refusal.node).name()
            ))),
        }
    }

    fn handle_due(&mut self, due: ScheduledEvent) -> RunResult {
        match due {
            ScheduledEvent::EndOf(Phase::Starting) if self.phase < Phase::Faults => {
                Err(self.not_ready())
            }
            ScheduledEvent::Setup => self.begin_setup(),
            ScheduledEvent::EndOf(Phase::Faults) => self.end_faults(),
            ScheduledEvent::EndOf(Phase::Recovery)
                if self.nodes.iter().any(|node| node.is_lost) =>
            {
                self.phase = Phase::Over;
                Ok(())
            }
            ScheduledEvent::EndOf(Phase::Recovery) => Err(self.no_recovery()),
            ScheduledEvent::Fault(number) if self.phase == Phase::Faults => {
                self.begin_or_wait(number)
            }
            ScheduledEvent::FaultOver(number) => self.end_fault(number),
            ScheduledEvent::Action(number) if self.phase == Phase::Faults => {
                self.begin_action(number)
            }
            ScheduledEvent::ActionStep(step, node) => self.begin_step_at(step, node),
            ScheduledEvent::ActionCommand(step, node) => self.run_step_command(step, node),
            ScheduledEvent::Kill(job) => self.kill_stopping(job),
            ScheduledEvent::Release(node) => self.release(node),
            ScheduledEvent::Client(client, turn) => self.wake_client(client, turn),
            ScheduledEvent::EndOf(_) | ScheduledEvent::Fault(_) | ScheduledEvent::Action(_) => {
                Ok(())
            }
        }
    }

    fn begin_setup(&mut self) -> RunResult {
        match &self.plan.setup {
            Some(command) => self.start_job(NodeId(0), Role::Setup, command, 0).map(drop),
            None => self.begin_faults(),
        }
    }

    fn begin_faults(&mut self) -> RunResult {
        self.phase = Phase::Faults;
        self.note(|| {
            "all nodes are ready: the clients start, and the times of faults count from here"
                .to_owned()
        });
        // A real cluster has usually run for a while before its first fault.
        if !self.plan.machines.strict_disks {
            self.node_ids().for_each(|node| self.kernel.storage[node.index()].write_back());
        }
        let plan = self.plan;
        for (number, fault) in plan.world.faults.iter().enumerate() {
            self.after(fault.at.since(WorldTime::ZERO), ScheduledEvent::Fault(number));
        }
        for (number, action) in plan.actions.iter().enumerate() {
            self.after(action.at.since(WorldTime::ZERO), ScheduledEvent::Action(number));
        }
        self.after(plan.world.fault_time, ScheduledEvent::EndOf(Phase::Faults));
        (0..self.clients.len()).try_for_each(|client| self.advance_client(client))
    }

    fn end_faults(&mut self) -> RunResult {
        (self.phase, self.healed) = (Phase::Healed, self.kernel.now());
        self.after(self.plan.machines.recovery_timeout, ScheduledEvent::EndOf(Phase::Recovery));
        self.heal()?;
        self.recover_after_procedures();
        self.shorten_recovery();
        Ok(())
    }

    fn recover_after_procedures(&mut self) {
        if self.phase == Phase::Healed && self.procedure_under_way().is_none() {
            self.phase = Phase::Recovery;
            self.begin_final_round();
        }
    }

    fn begin_check(&mut self) -> RunResult {
        self.phase = Phase::Over;
        // Nothing is promised of a cluster that has lost a node.
        let is_whole = self.nodes.iter().all(|node| !node.is_lost);
        let Some(command) = self.plan.check.as_ref().filter(|_| is_whole) else { return Ok(()) };
        self.phase = Phase::Check;
        self.start_job(NodeId(0), Role::Check, command, 0).map(drop)
    }

    fn no_recovery(&self) -> EarlyExit {
        let what = match self.procedure_under_way() {
            Some(action) => format!("the procedure '{}' of {}", action.name, action.node),
            None if self.phase == Phase::Check => "`check`".to_owned(),
            None => return self.clients_not_done(),
        };
        let timeout = self.plan.machines.recovery_timeout;
        EarlyExit::NoRecovery(format!("{timeout} after the faults had ended, {what} had not ended"))
    }

    /// The other nodes may depend on a lost one, so the run does not wait long for them.
    fn shorten_recovery(&mut self) {
        if self.phase >= Phase::Healed && self.nodes.iter().any(|node| node.is_lost) {
            let timeout = self.plan.machines.recovery_timeout.as_nanos();
            self.after(Nanos::from_nanos(timeout / 10), ScheduledEvent::EndOf(Phase::Recovery));
        }
    }

    fn leave_nodes_in(&mut self, folder: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let mut core_files = Vec::new();
        for node in self.node_ids() {
            let folder = folder.join(self.plan.machine(node).name());
            self.kernel.storage[node.index()].export_data(&folder.join("data"))?;
            core_files.extend(self.supervisor.write_core_files(&self.kernel, node, &folder)?);
        }
        Ok(core_files)
    }
}
