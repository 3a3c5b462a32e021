//! One run of a plan: the nodes start, the clients work while faults strike, and then the system
//! has to recover.
//!
//! Each part owns its state, and calls only parts below it. What it has to tell one above, it
//! returns.
//!
//! | module | job |
//! | --- | --- |
//! | `job_process` | gives each job of a campaign a process for its runs |
//! | `source_lines` | repeats a run for the lines that have made some of its calls |
//! | `strace` | streams the system calls of a run |
//! | `probe` | lets a front end look into a run of its own |
//! | `control` | makes the run in which the nodes lose their data |
//! | `launch`, `threads`, `checkpoints` | begin a run at its start or at a checkpoint |
//! | this one, `outcome` | advance the run from event to event, and conclude it |
//! | `status_samples` | looks at a run for the progress line |
//! | `hangs` | says who waits for whom at the end of a failed run |
//! | `dispatch` | hands each event to the part that it is for |
//! | `phases`, `timeline` | lead from the start through the faults to the last check |
//! | `lifecycle`, `rules` | what the front end decides on that way, and before it |
//! | `output_lines` | logs what the jobs print, with or without a newline |
//! | `written_data` | says whether a control would have data to destroy |
//! | `uncaught_errors`, `pending_errors` | fail a run for a panic, and count the exceptions of other languages |
//! | `replies`, `upgrade_errors` | count the answers to requests, and fail a run whose upgrade breaks one |
//! | `first_start`, `start_points` | interrupt the first start, and find the points for that |
//! | `faults` | the faults that wait for a moment, and those that last |
//! | `disturbances` | says whether the run has met any so far |
//! | `quiet_periods` | stops the faults for a time, when a program asks for that |
//! | `set_aside` | counts the known failures, and lets the run go on after them |
//! | `operator_actions` | the actions, procedures and upgrades that are under way |
//! | `nodes` | the nodes' programs: their starts, their readiness and their ends |
//! | `clients` | each kind of clients |
//! | `context` | what all parts borrow: the kernel, the `agenda`, the `jobs`, the `versions` and the `history` |

mod agenda;
mod anomalies;
mod assertions;
mod calls;
mod checkpoint_memory;
mod checkpoints;
mod clients;
mod command_execution;
mod context;
mod control;
mod dispatch;
mod disturbances;
mod faults;
mod features;
mod first_start;
mod hangs;
mod history;
mod job_process;
mod jobs;
mod launch;
mod lifecycle;
mod line_extent;
mod machine_output;
mod nodes;
mod operator_actions;
mod outcome;
mod output_lines;
mod parts;
mod pending_errors;
mod phases;
mod probe;
mod quiet_periods;
mod replies;
mod rules;
mod set_aside;
mod source_lines;
mod start_points;
mod status_samples;
mod strace;
mod threads;
mod timeline;
mod uncaught_errors;
mod unmet_requests;
mod upgrade_errors;
mod versions;
mod written_data;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::{EventQueue, NodeConfig, NodeId, NoiseSeed, WorldTime};
use quorate_linux::kernel::{Config, Kernel, MachineConfig};
use quorate_linux::processor_features::ProcessorFeatures;
use quorate_linux::supervisor::Supervisor;
pub(crate) use quorate_linux::supervisor::{coverage_of, source_coverage};

pub(crate) use self::agenda::ClientEvent;
pub use self::agenda::{Phase, ScheduledEvent};
pub(crate) use self::clients::{Clients, Report};
pub use self::command_execution::is_exec_failure;
use self::context::Checks;
pub use self::context::{Context, RunResult};
pub(crate) use self::control::run_control;
use self::dispatch::Dispatcher;
use self::history::ClientHistory;
pub(crate) use self::job_process::{end_job_process, run_in_job_process};
pub use self::job_process::{serve_as_job, use_job_processes};
pub use self::jobs::{Job, Jobs, Role};
pub(crate) use self::launch::distrust_residents;
pub use self::launch::{check_machine, debug, simulate, trial};
pub use self::lifecycle::{Lifecycle, RecordedRun, RunSetup};
pub(crate) use self::nodes::Nodes;
pub use self::outcome::Run;
pub use self::parts::Parts;
use self::phases::Phases;
pub use self::probe::{Probed, probe};
pub use self::rules::{Rules, step_budget};
pub use self::source_lines::source_lines_of_calls;
pub use self::strace::run_with_strace;
pub(crate) use self::threads::checkpoints_of;
pub use self::threads::drop_checkpoints;
use self::timeline::Planned;
pub use self::timeline::Timeline;
use self::versions::Versions;
use crate::live_status::LiveRun;
use crate::plan::Plan;
use crate::plan::run_mode::Stage;

/// Each time after this many steps a run may take a checkpoint.
const PAUSE_STEPS: u64 = 200;

/// Is called where a run can be saved, with the plan's time if other runs are likely to begin there.
type Pause<'a> = &'a mut dyn FnMut(&mut Simulation<'_>, Option<WorldTime>);

struct Simulation<'a> {
    plan: &'a Plan,
    supervisor: Supervisor,
    state: State,
    /// In a run that explores, the features that it need not report, until it begins to collect.
    common: Option<Arc<BTreeSet<u64>>>,
    /// The times of the plan at which other runs will begin, besides those of its branches.
    checkpoint_times: BTreeSet<WorldTime>,
    /// The run stops when it has left this stage.
    last_stage: Stage,
}

/// All of a run but its real processes. A checkpoint has a clone of it.
#[derive(Clone)]
struct State {
    rules: Rules,
    kernel: Kernel,
    phase: Phase,
    quiet_until: WorldTime,
    agenda: EventQueue<ScheduledEvent>,
    jobs: Jobs,
    versions: Versions,
    history: ClientHistory,
    checks: Checks,
    parts: Parts,
    phases: Phases,
}

impl<'a> Simulation<'a> {
    fn new(plan: &'a Plan, is_traced: bool) -> io::Result<Simulation<'a>> {
        check_processor(plan).map_err(io::Error::other)?;
        let RunSetup { lifecycle, clients, rules } = plan.front_end.set_up(plan);
        let mut kernel = Kernel::new(kernel_config(plan, &rules, is_traced)?);
        kernel.world.trace.has_all_files = rules.traces_all_files;
        kernel.world.trace.has_written_bytes = rules.quotes_writes;
        if rules.tracks_progress {
            kernel.world.requests.services = plan.services();
            kernel.world.requests.events = rules.judges_errors.then(Vec::new);
        }
        let state = State {
            rules,
            kernel,
            phase: Phase::Starting,
            quiet_until: WorldTime::ZERO,
            agenda: EventQueue::new(),
            jobs: Jobs::default(),
            versions: Versions::default(),
            history: ClientHistory::new(plan),
            checks: Checks::new(plan),
            parts: Parts::new(plan, clients),
            phases: Phases::new(lifecycle),
        };
        Simulation::with_state(plan, state)
    }

    /// Its supervisor has no processes yet.
    fn with_state(plan: &'a Plan, state: State) -> io::Result<Simulation<'a>> {
        let supervisor = Supervisor::new(
            plan.machines.spin_limit,
            plan.machines.memory_bytes,
            plan.machines.hides_host,
        )?;
        Ok(Simulation {
            plan,
            supervisor,
            state,
            common: None,
            checkpoint_times: BTreeSet::new(),
            last_stage: Stage::Checks,
        })
    }

    /// Runs to the end, or to a time at which it leaves the nodes' files in a folder.
    fn run(mut self, until: Option<(WorldTime, &Path)>, pause: Pause<'_>) -> Result<Run, Error> {
        let end = until.map_or(WorldTime::from_nanos(u64::MAX), |(time, _)| time);
        let ended = self.go_until(end, pause);
        self.conclude(ended, until.map(|(_, folder)| folder))
    }

    fn conclude(mut self, mut ended: RunResult, folder: Option<&Path>) -> Result<Run, Error> {
        if ended.is_err() || self.state.phase == Phase::Over {
            let Dispatcher { mut cx, parts, .. } = self.dispatcher();
            ended = output_lines::finish_output(&mut cx, parts, ended);
            ended = self.dispatcher().finish_run(ended);
        }
        outcome::conclude(self, ended, folder)
    }

    fn go_until(&mut self, until: WorldTime, pause: Pause<'_>) -> RunResult {
        let budget = self.state.rules.max_steps;
        // No run goes on from an interrupted start, so its features would guide nothing.
        if self.plan.branches.is_empty() && self.plan.start_fault.is_none() {
            self.collect_features();
        }
        if self.state.phase == Phase::Starting && self.state.kernel.world.steps == 0 {
            self.dispatcher().start()?;
        }
        let live_run = LiveRun::begin();
        let mut next_pause = 0;
        while self.state.phase != Phase::Over
            && self.state.phase.stage() <= self.last_stage
            && self.state.kernel.now() < until
            && !self.supervisor.is_cancelled()
        {
            let State { kernel, agenda, phases: Phases { timeline, .. }, .. } = &mut self.state;
            let next_own = agenda.next_time().unwrap_or(until);
            let limit = next_own.min(timeline.next_time().unwrap_or(until)).min(until);
            let steps = budget.min(timeline.last_step()).min(next_pause);
            if let Some(notice) = self.supervisor.run_until(kernel, limit, steps) {
                self.dispatcher().handle_notice(notice)?;
            } else if let Some((at, entry)) = timeline.pop_until(kernel.now().min(next_own)) {
                if entry.is_first_at_fork(self.plan, at) || self.checkpoint_times.contains(&at) {
                    pause(self, Some(at));
                }
                if matches!(entry, Planned::Branch(number) if number + 1 == self.plan.branches.len())
                {
                    self.collect_features();
                }
                self.dispatcher().handle_planned(entry)?;
            } else if let Some((_, event)) = agenda.pop_until(kernel.now()) {
                self.dispatcher().handle_scheduled(event)?;
            } else if kernel.world.steps >= budget {
                return Err(self.state.phases.lifecycle.judge_runaway(budget));
            } else if kernel.world.steps >= timeline.last_step() {
                self.dispatcher().handle_planned(Planned::End)?;
            } else {
                self.state.jobs.forget_ended();
                status_samples::sample_if_due(&self.dispatcher().cx, &live_run);
                pause(self, None);
                next_pause = self.state.kernel.world.steps + PAUSE_STEPS;
                continue;
            }
            self.dispatcher().finish_event()?;
        }
        Ok(())
    }

    /// From now on a run that explores collects its features.
    fn collect_features(&mut self) {
        if let Some(common) = self.common.take() {
            features::collect(&mut self.dispatcher().cx, common);
        }
    }

    fn dispatcher(&mut self) -> Dispatcher<'_> {
        let state = &mut self.state;
        let cx = Context {
            plan: self.plan,
            rules: &state.rules,
            supervisor: &mut self.supervisor,
            kernel: &mut state.kernel,
            phase: &mut state.phase,
            quiet_until: &mut state.quiet_until,
            agenda: &mut state.agenda,
            jobs: &mut state.jobs,
            versions: &mut state.versions,
            history: &mut state.history,
            checks: &mut state.checks,
        };
        Dispatcher { cx, parts: &mut state.parts, phases: &mut state.phases }
    }
}

impl State {
    /// Whether the nodes have begun their first start, and no fault has interrupted it.
    fn is_in_undisturbed_start(&self) -> bool {
        self.kernel.world.start_log.is_open() && self.kernel.world.steps > 0
    }

    /// The present time, as the plan counts.
    fn plan_time(&self) -> WorldTime {
        self.phases.timeline.plan_time(self.kernel.now())
    }
}

/// Programs would use the features that they saw when the plan was drawn, and die of `SIGILL`.
fn check_processor(plan: &Plan) -> Result<(), Error> {
    let lacking = ProcessorFeatures::missing_on_host().without(plan.machines.missing_features);
    if lacking.is_empty() || !plan.machines.hides_host {
        return Ok(());
    }
    let names = lacking.names().join(", ");
    Err(Error::with_remedy(
        format!("this machine's processor lacks features that the stored run had: {names}"),
        "use another machine, give a virtual one a newer processor model (QEMU has -cpu max), \
         or look for the failure here with a new campaign",
    ))
}

fn kernel_config(plan: &Plan, rules: &Rules, is_traced: bool) -> io::Result<Config> {
    let machine = |(clock, node): (&NodeConfig, NodeId)| {
        let image = plan.image_of(node).map(|image| image.open(&plan.project.directory));
        let group = plan.nodes.get(node.index()).and_then(|it| it.group.clone());
        Ok(MachineConfig {
            name: plan.name_of(node),
            group,
            address: plan.address_of(node),
            clock: clock.clone(),
            container: plan.container_of(node).map(|it| it.machine_in(&plan.project.directory)),
            image: image.transpose().map_err(io::Error::other)?,
        })
    };
    let later_containers =
        plan.nodes.iter().flat_map(|it| &it.upgraded).flat_map(|it| &it.container);
    Ok(Config {
        seed: NoiseSeed(plan.world.noise_seed.0),
        machines: plan
            .world
            .nodes
            .iter()
            .zip((0..).map(NodeId))
            .map(machine)
            .collect::<io::Result<_>>()?,
        last_storage: match plan.clients.share_files {
            true => plan.nodes.len(),
            false => plan.world.nodes.len() - 1,
        },
        later_volumes: later_containers
            .flat_map(|it| it.machine_in(&plan.project.directory).volumes)
            .collect(),
        network: plan.world.network.clone(),
        disk: plan.world.disk.clone(),
        file_system: plan.machines.file_system,
        disk_bytes: plan.machines.disk_bytes,
        memory_bytes: plan.machines.memory_bytes,
        loss_seed: plan.machines.loss_seed,
        user: plan.machines.user,
        scheduling: plan.threads.scheduling,
        computing_threads: plan.threads.computing.clone(),
        has_host_on_disk: plan.machines.has_host_on_disk,
        hides_host: plan.machines.hides_host,
        separates_addresses: plan.machines.separates_addresses,
        conditions: plan.conditions.clone(),
        missing_features: plan.machines.missing_features,
        processors: plan.machines.processors,
        start_date: plan.machines.start_date,
        has_hooks: plan.machines.hooks,
        adapts_java: plan.machines.adapts_java,
        covered_machines: NodeId(if rules.reports_lines { plan.tested_machines() } else { 0 }),
        stop_faults_script: quiet_periods::SCRIPT,
        view: plan.host_view()?,
        host: plan.project.host.clone(),
        is_traced,
    })
}
