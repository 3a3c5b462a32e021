//! One run of a plan: the nodes start, the clients work while faults strike, and then the system
//! has to recover.
//!
//! Each part owns its state, and calls only parts below it. What it has to tell one above, it
//! returns.
//!
//! | module | job |
//! | --- | --- |
//! | `job_process` | gives each job of a campaign a process for its runs |
//! | `strace` | streams the system calls of a run |
//! | `launch`, `threads`, `checkpoints` | begin a run at its start or at a checkpoint |
//! | this one, `outcome` | advance the run from event to event, and conclude it |
//! | `dispatch` | hands each event to the part that it is for |
//! | `phases`, `timeline` | lead from the start through the faults to the last check |
//! | `test_run`, `test_verdict`, `test_hang` | take their place for the command of a test |
//! | `output_lines` | logs what the jobs print, with or without a newline |
//! | `faults` | the faults that wait for a moment, and those that last |
//! | `quiet_periods` | stops the faults for a time, when a program asks for that |
//! | `speed` | keeps the machines of services fast before and after the faults |
//! | `set_aside` | counts the known failures, and lets the run go on after them |
//! | `operator_actions` | the actions and procedures that are under way |
//! | `nodes` | the nodes' programs: their starts, their readiness and their ends |
//! | `clients` | each kind of clients |
//! | `context` | what all parts borrow: the kernel, the `agenda`, the `jobs` and the `history` |

mod agenda;
mod assertions;
mod checkpoint_memory;
mod checkpoints;
mod clients;
mod command_execution;
mod context;
mod dispatch;
mod faults;
mod features;
mod history;
mod job_process;
mod jobs;
mod launch;
mod line_extent;
mod machine_output;
mod nodes;
mod operator_actions;
mod outcome;
mod output_lines;
mod parts;
mod phases;
mod quiet_periods;
mod set_aside;
mod speed;
mod strace;
mod test_hang;
mod test_run;
mod test_verdict;
mod threads;
mod timeline;
mod unmet_requests;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use quorate_engine::{EventQueue, Nanos, NodeConfig, NodeId, NoiseSeed, WorldTime};
use quorate_history::Error;
use quorate_linux::kernel::{Config, Kernel, MachineConfig};
use quorate_linux::supervisor::Supervisor;
pub(crate) use quorate_linux::supervisor::{coverage_of, source_coverage};

use self::agenda::{Phase, ScheduledEvent};
use self::context::{Checks, Context, RunResult};
use self::dispatch::Dispatcher;
use self::history::HistoryLines;
pub(crate) use self::job_process::{end_job_process, run_in_job_process};
pub use self::job_process::{serve_as_job, use_job_processes};
use self::jobs::Jobs;
pub(crate) use self::launch::{simulate, trial};
pub use self::launch::{try_check_machine, try_debug};
pub(crate) use self::outcome::Run;
use self::parts::Parts;
use self::phases::Phases;
pub use self::strace::try_strace;
pub(crate) use self::threads::{checkpoints_of, drop_checkpoints};
use self::timeline::Planned;
use crate::failures::early_exit::EarlyExit;
use crate::plan::Plan;
use crate::plan::run_mode::Stage;

/// A run may have this many steps, and as many more for each second in which faults strike.
const STEP_BUDGET: u64 = 5_000_000;
const STEPS_PER_SECOND: u64 = 250_000;
/// A test gets these for each second of its timeout instead, which is far longer than it should run.
const TEST_STEPS_PER_SECOND: u64 = 2_000;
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
    kernel: Kernel,
    phase: Phase,
    quiet_until: WorldTime,
    agenda: EventQueue<ScheduledEvent>,
    jobs: Jobs,
    history: HistoryLines,
    checks: Checks,
    parts: Parts,
    phases: Phases,
}

impl<'a> Simulation<'a> {
    fn new(plan: &'a Plan, is_traced: bool) -> io::Result<Simulation<'a>> {
        let mut kernel = Kernel::new(kernel_config(plan, is_traced)?);
        // No disk of a test fails, but its threads may race for any file.
        kernel.world.trace.has_all_files = plan.test.is_some();
        let state = State {
            kernel,
            phase: Phase::Starting,
            quiet_until: WorldTime::ZERO,
            agenda: EventQueue::new(),
            jobs: Jobs::default(),
            history: HistoryLines::new(plan),
            checks: Checks::new(plan),
            parts: Parts::new(plan),
            phases: Phases::new(),
        };
        Simulation::with_state(plan, state)
    }

    /// Its supervisor has no processes yet.
    fn with_state(plan: &'a Plan, state: State) -> io::Result<Simulation<'a>> {
        let supervisor = Supervisor::new(plan.machines.spin_limit, plan.machines.memory_bytes)?;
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
        }
        outcome::conclude(self, ended, folder)
    }

    fn go_until(&mut self, until: WorldTime, pause: Pause<'_>) -> RunResult {
        let budget = step_budget(self.plan);
        if self.plan.branches.is_empty() {
            self.collect_features();
        }
        if self.state.phase == Phase::Starting && self.state.kernel.world.steps == 0 {
            self.dispatcher().start()?;
        }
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
            } else if kernel.world.steps >= budget && self.plan.test.is_some() {
                let limit = format!("{budget} system calls");
                return Err(test_run::hang(&limit));
            } else if kernel.world.steps >= budget {
                let text = format!(
                    "the programs have made more than {budget} system calls, and the run is not over"
                );
                return Err(EarlyExit::Storm(text));
            } else if kernel.world.steps >= timeline.last_step() {
                self.dispatcher().handle_planned(Planned::End)?;
            } else {
                self.state.jobs.forget_ended();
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
        let State { kernel, phase, quiet_until, agenda, jobs, history, checks, parts, phases } =
            &mut self.state;
        let cx = Context {
            plan: self.plan,
            supervisor: &mut self.supervisor,
            kernel,
            phase,
            quiet_until,
            agenda,
            jobs,
            history,
            checks,
        };
        Dispatcher { cx, parts, phases }
    }
}

impl State {
    /// The present time, as the plan counts.
    fn plan_time(&self) -> WorldTime {
        self.phases.timeline.plan_time(self.kernel.now())
    }
}

fn step_budget(plan: &Plan) -> u64 {
    let steps_in = |time: Nanos, rate: u64| rate.saturating_mul(time.as_millis()) / 1000;
    STEP_BUDGET.saturating_add(match &plan.test {
        Some(test) => steps_in(test.timeout, TEST_STEPS_PER_SECOND),
        None => steps_in(plan.world.fault_time.saturating_add(plan.settle), STEPS_PER_SECOND),
    })
}

fn kernel_config(plan: &Plan, is_traced: bool) -> io::Result<Config> {
    let machine = |(clock, node): (&NodeConfig, NodeId)| {
        let image = plan.image_of(node).map(|image| image.open(&plan.directory));
        Ok(MachineConfig {
            name: plan.name_of(node),
            address: plan.address_of(node),
            clock: clock.clone(),
            container: plan.container_of(node).map(|it| it.machine_in(&plan.directory)),
            image: image.transpose().map_err(io::Error::other)?,
        })
    };
    // A test without hooks is to run at its full speed.
    let reports_lines = plan.machines.coverage && (plan.test.is_none() || plan.machines.hooks);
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
        network: plan.world.network.clone(),
        disk: plan.world.disk.clone(),
        file_system: plan.machines.file_system,
        disk_bytes: plan.machines.disk_bytes,
        memory_bytes: plan.machines.memory_bytes,
        loss_seed: plan.machines.loss_seed,
        user: plan.machines.user,
        scheduling: plan.scheduling,
        computing_threads: plan.computing_threads.clone(),
        polling_takes_time: plan.machines.polling_takes_time,
        like_containers: plan.machines.like_containers,
        processors: plan.machines.processors,
        start_date: plan.machines.start_date,
        has_hooks: plan.machines.hooks,
        covered_machines: NodeId(if reports_lines { plan.tested_machines() } else { 0 }),
        samples_coverage: plan.machines.samples_coverage,
        sdk_files: plan.machines.sdk_files.then_some(quiet_periods::SDK_FILES),
        view: plan.host_view()?,
        host: plan.host.clone(),
        is_traced,
    })
}
