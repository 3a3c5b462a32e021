//! One run of a plan: the nodes start, the clients work while faults strike, and then the system
//! has to recover.

mod answers;
mod assertions;
mod checkpoints;
mod clients;
mod command_execution;
mod drivers;
mod failed_processes;
mod faults;
mod history;
mod launch;
mod maelstrom;
mod node_lifecycle;
mod operator_actions;
mod phases;
mod readiness;
mod threads;
mod timeline;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_engine::campaign::{NO_CHECK, Outcome, STAYED_DOWN, owned_names};
use quorate_engine::trace::{Entity, Kind};
use quorate_engine::{EventQueue, Nanos, NodeId, NoiseSeed, WorldTime};
use quorate_history::Error;
use quorate_linux::binary::Binary;
use quorate_linux::kernel::{Config, JobId, Kernel, MachineConfig, Notice};
use quorate_linux::machine_settings::Stall;
use quorate_linux::supervisor::Supervisor;
use regex_lite::Regex;

use self::clients::Client;
use self::command_execution::Job;
use self::drivers::Drivers;
use self::faults::PendingTrigger;
use self::history::HistoryLines;
pub(crate) use self::launch::{simulate, simulate_from_checkpoint};
pub use self::launch::{try_check_machine, try_debug};
use self::maelstrom::{MessageEvent, MessageNetwork};
use self::node_lifecycle::Node;
use self::operator_actions::StepId;
use self::phases::Phase;
pub(crate) use self::threads::drop_checkpoints;
use self::timeline::Planned;
use self::workload::Workload;
use crate::early_exit::EarlyExit;
use crate::plan::Plan;
pub(crate) use quorate_linux::supervisor::coverage_of;

/// A run may have this many steps, and as many more for each second in which faults strike.
const STEP_BUDGET: u64 = 5_000_000;
const STEPS_PER_SECOND: u64 = 250_000;
/// Why a run that misses its floor is empty.
const FEW_ANSWERS: &str = "too few operations were answered while faults struck";
/// Why a run is empty in which a thread has spun for a stalled one.
const STARVED: &str = "a thread spun without end while another one was stalled";
/// Each time after this many steps a run may take a checkpoint.
const PAUSE_STEPS: u64 = 200;

/// A scheduled event.
#[derive(Clone, Debug)]
enum ScheduledEvent {
    /// This phase ends, or should have.
    EndOf(Phase),
    /// All nodes have been ready for a moment.
    Setup,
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

/// Is called where a run can be saved, with the plan's time if other runs are likely to begin there.
type Pause<'a> = &'a mut dyn FnMut(&mut Simulation<'_>, Option<WorldTime>);

type Simulation<'a> = State<&'a Plan, Supervisor>;

/// All of a run. A checkpoint has it without the plan, and with a saved supervisor.
struct State<P, S> {
    plan: P,
    supervisor: S,
    quorate: String,
    kernel: Kernel,
    agenda: EventQueue<ScheduledEvent>,
    timeline: EventQueue<Planned>,
    phase: Phase,
    /// When the faults have begun, and when they have ended.
    began: WorldTime,
    healed: WorldTime,
    /// The step at which they end early.
    last_step: u64,
    nodes: Vec<Node>,
    clients: Vec<Client>,
    /// The longest pause of a client, and its command, which branches change.
    think: Nanos,
    client_command: String,
    jobs: BTreeMap<JobId, Job>,
    /// The plan's faults as they strike, once their nodes are known.
    faults: BTreeMap<usize, quorate_engine::ScheduledFault>,
    waiting: Vec<PendingTrigger>,
    /// For each action that is under way, the number of nodes that have not finished its present
    /// step.
    unfinished_nodes: BTreeMap<usize, usize>,
    workload: Workload,
    history: HistoryLines,
    /// The network of nodes that speak Maelstrom's protocol. Such runs have no checkpoints.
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
    /// In a run that explores, the features that it need not report, until it begins to collect.
    common: Option<Arc<BTreeSet<u64>>>,
    /// The plan's time of the run's last checkpoint.
    saved_until: Option<WorldTime>,
}

/// How a plan is run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options {
    pub(crate) is_traced: bool,
    /// The run stops at this time, and leaves each node's directory and core files in this folder.
    pub(crate) until: Option<(WorldTime, PathBuf)>,
}

#[derive(Debug)]
pub(crate) struct Run {
    pub(crate) outcome: Outcome,
    /// Each program with its core file.
    pub(crate) core_files: Vec<(PathBuf, PathBuf)>,
    /// How long the faults have lasted.
    pub(crate) fault_time: Nanos,
    stalled: Vec<(Stall, Arc<Binary>)>,
}

impl Run {
    /// The list of stalls that gives the same run.
    pub(crate) fn stalls(&self) -> Vec<Stall> {
        let named = |(stall, binary): &(Stall, Arc<Binary>)| Stall {
            place: binary.describe(stall.offset),
            ..stall.clone()
        };
        self.stalled.iter().map(named).collect()
    }
}

fn supervisor_for(plan: &Plan) -> io::Result<Supervisor> {
    Supervisor::new(plan.machines.spin_limit, plan.machines.memory_bytes)
}

impl<'a> Simulation<'a> {
    fn new(plan: &'a Plan, options: &Options) -> io::Result<Simulation<'a>> {
        let view = plan.host_view()?;
        let quorate = view.quorate.display().to_string();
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
            view,
            host: plan.host.clone(),
            is_traced: options.is_traced,
        };
        let with_history = plan.clients.running.iter().filter(|_| plan.clients.has_history());
        Ok(Simulation {
            plan,
            quorate,
            kernel: Kernel::new(config),
            supervisor: supervisor_for(plan)?,
            agenda: EventQueue::new(),
            timeline: EventQueue::new(),
            phase: Phase::Starting,
            began: WorldTime::ZERO,
            last_step: u64::MAX,
            think: plan.clients.think,
            client_command: plan.clients.command.clone(),
            common: None,
            saved_until: None,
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

    fn run(mut self, options: &Options, pause: Pause<'_>) -> Result<Run, Error> {
        let until =
            options.until.as_ref().map_or(WorldTime::from_nanos(u64::MAX), |(time, _)| *time);
        let ended = self.go_until(until, pause);
        // Whatever the end of a cancelled run looks like, it says nothing about the programs.
        if self.supervisor.is_cancelled() {
            return Err(Error::with_remedy("the run was cancelled", "run it again"));
        }
        let void = if let Err(EarlyExit::Void(why)) = ended { Some(why) } else { None };
        let failure = ended.err().map_or(Ok(None), EarlyExit::into_failure)?;
        let mut leave = |folder: &Path| {
            let cannot = |error| {
                let what = format!("cannot write below {}: {error}", folder.display());
                Error::with_remedy(what, "name another folder")
            };
            self.leave_nodes_in(folder).map_err(cannot)
        };
        let core_files =
            options.until.as_ref().map_or(Ok(Vec::new()), |(_, folder)| leave(folder))?;
        let mut trace = self.kernel.world.trace.take();
        let has_history = self.plan.clients.has_history() || self.messages.is_some();
        let history =
            (has_history.then(|| self.history.read(&mut trace)).transpose()).map_err(|error| {
                let what = format!("the clients' events are no history: {error}");
                Error::with_remedy(what, "let them print the events of docs/formats.md")
            })?;
        let mut outcome = Outcome::default();
        (outcome.features, outcome.empty) = (self.take_features(), void);
        let (kernel, breakpoints) = (&mut self.kernel, self.supervisor.breakpoints());
        outcome.programs.extend(breakpoints.coverage.take().into_iter().flat_map(|it| it.programs));
        let mut stalled = std::mem::take(&mut breakpoints.stalled);
        stalled
            .iter_mut()
            .for_each(|(it, _)| it.from = WorldTime::ZERO + it.from.since(self.began));
        // A run that fails amid its faults has to get to that step before they end.
        let end = if self.phase > Phase::Faults {
            self.healed
        } else {
            kernel.now() + Nanos::from_millis(1)
        };
        let fault_time = end.since(self.began);
        let failure = failure.map(|failure| failure.at(kernel.now(), kernel.world.steps));
        (outcome.trace_hash, outcome.events) = (kernel.world.hash, kernel.world.steps);
        outcome.lived = kernel.now().since(WorldTime::ZERO);
        let lost = self.nodes.iter().filter(|node| node.is_lost).count() as u64;
        kernel.world.faults.count_name(STAYED_DOWN, lost);
        outcome.marks = self.marks;
        outcome.faults = owned_names(kernel.world.faults.counts().clone());
        outcome.took_effect = (0..self.plan.world.faults.len())
            .map(|number| kernel.world.faults.has_had_effect(number))
            .collect();
        outcome.trace = trace;
        outcome.set_failure(failure);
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
            (None, _) => outcome.empty = void.or((!self.has_checked).then_some(NO_CHECK)),
        }
        Ok(Run { outcome, core_files, fault_time, stalled })
    }

    fn go_until(&mut self, until: WorldTime, pause: Pause<'_>) -> RunResult {
        let time = self.plan.world.fault_time.saturating_add(self.plan.settle);
        let budget =
            STEP_BUDGET.saturating_add(STEPS_PER_SECOND.saturating_mul(time.as_millis()) / 1000);
        if self.phase == Phase::Starting && self.kernel.world.steps == 0 {
            self.after(self.plan.machines.start_timeout, ScheduledEvent::EndOf(Phase::Starting));
            self.node_ids().try_for_each(|node| self.start_node(node))?;
        }
        let mut next_pause = 0;
        while self.phase != Phase::Over
            && self.kernel.now() < until
            && !self.supervisor.is_cancelled()
        {
            let [own, planned] =
                [self.agenda.next_time(), self.timeline.next_time()].map(|it| it.unwrap_or(until));
            let steps = budget.min(self.last_step).min(next_pause);
            if let Some(notice) =
                self.supervisor.run_until(&mut self.kernel, own.min(planned).min(until), steps)
            {
                self.handle_notice(notice)?;
            } else if let Some((at, entry)) = self.timeline.pop_until(self.kernel.now().min(own)) {
                if let Planned::Begin | Planned::Branch(_) = entry {
                    self.offer_checkpoint(entry, WorldTime::ZERO + at.since(self.began), pause);
                }
                self.handle_planned(entry)?;
            } else if let Some((_, due)) = self.agenda.pop_until(self.kernel.now()) {
                self.handle_due(due)?;
            } else if self.kernel.world.steps >= budget {
                let text = format!(
                    "the programs have made more than {budget} system calls, and the run is not over"
                );
                return Err(EarlyExit::Storm(text));
            } else if self.kernel.world.steps >= self.last_step {
                self.end_faults()?;
            } else {
                pause(self, None);
                next_pause = self.kernel.world.steps + PAUSE_STEPS;
                continue;
            }
            self.note_work_and_age();
        }
        Ok(())
    }

    /// Other runs are likely to begin before the first entry of a time.
    fn offer_checkpoint(&mut self, entry: Planned, at: WorldTime, pause: Pause<'_>) {
        let is_first = match entry {
            Planned::Branch(number) => {
                at > WorldTime::ZERO && self.plan.branches[..number].iter().all(|it| it.at != at)
            }
            _ => true,
        };
        if is_first {
            pause(self, Some(at));
        }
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

    fn note_step(&mut self, node: NodeId, text: String, about: Vec<Entity>) {
        let trace = &mut self.kernel.world.trace;
        trace.step(self.kernel.world.now, node, Kind::Run, |step| {
            step.note(text, about);
        });
    }

    fn handle_notice(&mut self, notice: Notice) -> RunResult {
        match notice {
            Notice::Output { job, stream, line } => self.handle_output(job, stream, line),
            Notice::Ended { job, status } => self.handle_end(job, status),
            Notice::ProcessFailed { job, program, status } => {
                self.handle_failed_process(job, program, status);
                Ok(())
            }
            Notice::Listening { job, program } => {
                self.supervisor.breakpoints().note_server(&program.name);
                self.handle_listening(job, &program)
            }
            Notice::Deadlock(threads) => {
                Err(EarlyExit::Deadlock(self.deadlock(&threads, "wait for each other's locks")))
            }
            Notice::Starved => Err(EarlyExit::Void(STARVED)),
            Notice::Moment { node, moment } => self.reach(node, |waiting| waiting.is_for(moment)),
            Notice::Refused(refusal) => {
                let name = self.plan.name_of(refusal.node);
                let what = format!("on {name}, `{}` {}", refusal.program, refusal.action);
                Err(EarlyExit::cannot_run(what, refusal.remedy))
            }
        }
    }

    fn handle_due(&mut self, due: ScheduledEvent) -> RunResult {
        match due {
            ScheduledEvent::EndOf(phase) => self.handle_end_of(phase),
            ScheduledEvent::Setup => self.begin_setup(),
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
            ScheduledEvent::Action(_) => Ok(()),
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
