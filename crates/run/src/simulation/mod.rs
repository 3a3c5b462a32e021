//! One run of a plan: the nodes start, the clients work while faults strike, and then the system
//! has to recover.

mod answers;
mod assertions;
mod clients;
mod command_execution;
mod drivers;
mod failed_processes;
mod faults;
mod history;
mod maelstrom;
mod node_lifecycle;
mod operator_actions;
mod phases;
mod readiness;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_engine::campaign::{NO_CHECK, Outcome, STAYED_DOWN, owned_names};
use quorate_engine::stopwatch::{self, CpuStopwatch};
use quorate_engine::trace::Kind;
use quorate_engine::{Cancellation, EventQueue, Nanos, NodeId, NoiseSeed, WorldTime};
use regex_lite::Regex;

use self::clients::Client;
use self::command_execution::Job;
use self::drivers::Drivers;
use self::faults::PendingTrigger;
use self::history::HistoryLines;
use self::maelstrom::{MessageEvent, MessageNetwork};
use self::node_lifecycle::Node;
use self::operator_actions::StepId;
use self::phases::Phase;
use self::workload::Workload;
use crate::early_exit::EarlyExit;
use crate::kernel::{Config, JobId, Kernel, MachineConfig, Notice};
use crate::plan::Plan;
use crate::project_folder::Mount;
use crate::supervisor::Supervisor;

/// A run may have this many steps, and as many more for each second in which faults strike.
const STEP_BUDGET: u64 = 5_000_000;
const STEPS_PER_SECOND: u64 = 250_000;
/// Why a run that misses its floor is empty.
const FEW_ANSWERS: &str = "too few operations were answered while faults struck";
/// How often the budget is checked.
const BUDGET_INTERVAL: Nanos = Nanos::from_millis(100);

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
    /// One hold on a node ends, or on the program at this position.
    Release(NodeId, Option<usize>),
    /// A job has had the time to replace a process that has failed.
    Abandoned(JobId),
    /// The next driver of the template starts, or its next `anytime_` command.
    Driver,
    Anytime,
    /// A client continues, unless a later turn has superseded the one with this number.
    Client(usize, u64),
    Message(MessageEvent),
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
    /// The network of nodes that speak Maelstrom's protocol.
    messages: Option<MessageNetwork>,
    drivers: Drivers,
    /// The clients' machines on which a command has run.
    used_clients: BTreeSet<NodeId>,
    fails_on: Option<Regex>,
    /// Whether a node has said that the setup is complete.
    is_set_up: bool,
    /// Whether anything but a history could have failed the run.
    has_checked: bool,
    answered_under_faults: u32,
    marks: BTreeMap<String, u64>,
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
            let (name, address) =
                (plan.name_of(NodeId(node)), plan.machine(NodeId(node)).address());
            MachineConfig { name, address, clock: clock.clone() }
        };
        let config = Config {
            seed: NoiseSeed(plan.world.noise_seed.0),
            machines: plan.world.nodes.iter().zip(0..).map(machine).collect(),
            last_storage: match plan.clients.share_files {
                true => plan.nodes.len(),
                false => plan.world.nodes.len() - 1,
            },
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
        let with_history = plan.clients.running.iter().filter(|_| plan.clients.has_history());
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
            clients: Vec::from_iter(with_history.map(|id| Client::new(plan, *id))),
            jobs: BTreeMap::new(),
            faults: BTreeMap::new(),
            waiting: Vec::new(),
            unfinished_nodes: BTreeMap::new(),
            workload: Workload::new(plan),
            history: HistoryLines::new(plan),
            messages: MessageNetwork::of(plan),
            drivers: Drivers::new(plan),
            used_clients: BTreeSet::new(),
            fails_on: plan.fails_on.as_ref().and_then(|pattern| Regex::new(pattern).ok()),
            is_set_up: false,
            has_checked: plan.fails_on.is_some(),
            answered_under_faults: 0,
            marks: BTreeMap::new(),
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
        let mut trace = self.kernel.world.trace.take();
        let has_history = self.plan.clients.has_history() || self.messages.is_some();
        let history = (has_history.then(|| self.history.read(&mut trace)).transpose())
            .map_err(|error| format!("the clients' events are no history: {error}; let them print the events of docs/formats.md"))?;
        let (kernel, mut outcome) = (&mut self.kernel, Outcome::default());
        outcome.failure = failure.map(|failure| failure.at(kernel.now(), self.supervisor.stops()));
        (outcome.trace_hash, outcome.events) = (kernel.world.hash, self.supervisor.stops());
        outcome.lived = kernel.now().since(WorldTime::ZERO);
        let lost = self.nodes.iter().filter(|node| node.is_lost).count() as u64;
        kernel.world.faults.count_name(STAYED_DOWN, lost);
        outcome.marks = self.marks;
        outcome.faults = owned_names(kernel.world.faults.counts().clone());
        outcome.took_effect = (0..self.plan.world.faults.len())
            .map(|number| kernel.world.faults.has_had_effect(number))
            .collect();
        outcome.trace = trace;
        outcome.files.extend(self.history.into_file().filter(|_| options.is_traced));
        // The programs end before the checker takes its memory.
        drop((self.supervisor, self.kernel));
        match (history, self.messages) {
            (Some(history), Some(it)) => it.maelstrom.judge(history, self.plan.seed, &mut outcome),
            (Some(history), None) => {
                outcome.judge(history, if lost > 0 { WorldTime::ZERO } else { self.healed });
                let is_below = self.answered_under_faults < self.plan.clients.floor;
                outcome.empty = outcome.empty.or(is_below.then_some(FEW_ANSWERS));
            }
            (None, _) => outcome.empty = (!self.has_checked).then_some(NO_CHECK),
        }
        Ok(Run { outcome, core_files })
    }

    fn go_until(&mut self, until: WorldTime) -> RunResult {
        let time = self.plan.world.fault_time.saturating_add(self.plan.settle);
        let budget = STEP_BUDGET + STEPS_PER_SECOND * time.as_millis() / 1000;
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

    fn note_step(&mut self, node: NodeId, text: String) {
        let trace = &mut self.kernel.world.trace;
        trace.step(self.kernel.world.now, node, Kind::Run, |step| step.notes.push(text.into()));
    }

    fn handle_notice(&mut self, notice: Notice) -> RunResult {
        match notice {
            Notice::Output { job, stream, line } => self.handle_output(job, stream, line),
            Notice::Ended { job, status } => self.handle_end(job, status),
            Notice::ProcessFailed { job, program, status } => {
                self.handle_failed_process(job, program, status);
                Ok(())
            }
            Notice::Listening { job, program } => self.handle_listening(job, &program),
            Notice::Moment { node, moment } => self.reach(node, |waiting| waiting.is_for(moment)),
            Notice::Refused(refusal) => Err(EarlyExit::CannotRun(format!(
                "on {}, {refusal}",
                self.plan.name_of(refusal.node)
            ))),
        }
    }

    fn handle_due(&mut self, due: ScheduledEvent) -> RunResult {
        match due {
            ScheduledEvent::EndOf(phase) => self.handle_end_of(phase),
            ScheduledEvent::Setup => self.begin_setup(),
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
            ScheduledEvent::Release(node, program) => self.release(node, program),
            ScheduledEvent::Abandoned(job) => self.judge_abandoned(job),
            ScheduledEvent::Driver => self.start_driver(),
            ScheduledEvent::Message(event) => self.handle_message_event(event),
            ScheduledEvent::Anytime => self.start_anytime(),
            ScheduledEvent::Client(client, turn) => self.wake_client(client, turn),
            ScheduledEvent::Fault(_) | ScheduledEvent::Action(_) => Ok(()),
        }
    }

    fn leave_nodes_in(&mut self, folder: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
        let mut core_files = Vec::new();
        for node in self.node_ids() {
            let folder = folder.join(self.plan.name_of(node));
            self.kernel.storage[node.index()].export_data(&folder.join("data"))?;
            core_files.extend(self.supervisor.write_core_files(&self.kernel, node, &folder)?);
        }
        Ok(core_files)
    }
}
