//! The run without a fault, which gives the points and says what the command should have done.
//!
//! It follows from a plan, so a repro file needs none of the user's data, and a replay judges a
//! changed program by what that does now. Each process keeps the last few.

use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_base::Error;
use quorate_engine::{Nanos, Seed};
use quorate_linux::changed_files::ChangedFiles;
use quorate_linux::kernel::ExitStatus;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::{Context, Job, Lifecycle, Parts, Phase, RunResult, probe};

use super::check::{self, Experiment, Observation, Reading, Reference, UndisturbedRun};
use super::crash_plan::CrashPlan;
use super::known_passes::KnownPasses;
use super::running_command::{Cost, MACHINE, Progress, RunningCommand, schedule_poll};
use super::sampling::sample;
use super::usage_errors::{self, UnmetNeeds};

/// That of the campaign, and that of a report which notes the host's files.
const KEPT_BASELINES: usize = 2;

/// The one that was used last comes first.
static KEPT: Mutex<VecDeque<Arc<Baseline>>> = Mutex::new(VecDeque::new());

pub(super) struct Baseline {
    /// What all plans of its sweep have in common.
    start: Plan,
    pub(super) run: UndisturbedRun,
    /// The numbers of the operations that the sampling keeps.
    pub(super) points: Vec<usize>,
    /// For each of them, the files that Ctrl-C leaves there, once a run has shown them.
    pub(super) left_by_ctrl_c: Vec<Mutex<Option<ChangedFiles>>>,
    pub(super) passes: KnownPasses,
    pub(super) reference: Arc<Reference>,
    /// What the user's reader shows, if there is one.
    pub(super) reading: Option<Arc<Reading>>,
    pub(super) reads_input: bool,
    /// Of the command and the user's check or reader together.
    pub(super) cost: Cost,
}

impl Baseline {
    pub(super) fn of(crash: &CrashPlan, plan: &Plan) -> Result<Arc<Baseline>, Error> {
        let start = plan.start();
        let known = kept().iter().find(|it| it.is_of(&start)).cloned();
        known.map_or_else(|| Baseline::measure(crash, plan), |it| Ok(it.keep()))
    }

    /// Makes the run even if it is known.
    pub(super) fn measure(crash: &CrashPlan, plan: &Plan) -> Result<Arc<Baseline>, Error> {
        let plan = Plan { triggers: Vec::new(), ..plan.clone() };
        let mut lifecycle = PlainRun::of(crash);
        lifecycle.keeps_reads = crash.has_own_judge(&plan);
        lifecycle.check.clone_from(&plan.criteria.check);
        let reader = crash.read.as_deref().filter(|_| lifecycle.check.is_none());
        lifecycle.later.extend(reader.map(check::shell_command));
        let ended = probe(&plan, lifecycle, Vec::new(), |cx| Cost::so_far(cx))?;
        let cost = ended.at_end;
        let run = ended.lifecycle.run.expect("the run ends only after its command");
        let needs = &ended.lifecycle.unmet_needs;
        if !has_done_work(&plan, &run.end, &needs[0]) {
            return Err(usage_errors::of_command(&crash.command, &run.end.ending, &needs[0]));
        }
        if let Some(ending) = run.later.first().filter(|it| !it.is_success()) {
            let judge = if reader.is_some() { "the reader" } else { "the check" };
            return Err(usage_errors::of_judge(judge, ending, &needs[1]));
        }
        let start = plan.start();
        let folder = plan.shown_directory();
        let existed = |path: &Path| run.end.files.original(path).is_some();
        let samples = sample(&run.operations, &folder, &existed, crash.samples);
        let points = samples.iter().map(|it| it.operation.number).collect();
        let left_by_ctrl_c = samples.iter().map(|_| Mutex::default()).collect();
        let settings = crash.clone();
        let runner = Box::new(move |it: &Experiment| run_experiment(&settings, &plan, it, cost));
        let reference =
            Arc::new(Reference::new(crash.command.clone(), folder, run.clone(), runner));
        let reading = reader.map(|line| Arc::new(Reading::new(line, &reference, &run.later[0])));
        let reads_input = needs[0].has_input();
        Ok(Arc::new(Baseline {
            start,
            run,
            points,
            left_by_ctrl_c,
            passes: KnownPasses::default(),
            reference,
            reading,
            reads_input,
            cost,
        })
        .keep())
    }

    /// An archive needs the files that the baseline reads too, so each recording has its own.
    fn is_of(&self, start: &Plan) -> bool {
        self.start == *start && self.start.project.host.is_same(&start.project.host)
    }

    fn keep(self: Arc<Self>) -> Arc<Baseline> {
        let mut kept = kept();
        kept.retain(|it| !it.is_of(&self.start));
        kept.push_front(Arc::clone(&self));
        kept.truncate(KEPT_BASELINES);
        self
    }
}

fn kept() -> MutexGuard<'static, VecDeque<Arc<Baseline>>> {
    KEPT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// `cost` is that of the baseline.
fn run_experiment(
    crash: &CrashPlan,
    plan: &Plan,
    experiment: &Experiment,
    cost: Cost,
) -> Option<UndisturbedRun> {
    let mut plan = plan.clone();
    plan.machines.start_date += experiment.delay.as_millis() / 1000;
    plan.world.noise_seed = Seed(plan.world.noise_seed.0.wrapping_add(experiment.delay.as_nanos()));
    let lifecycle = PlainRun {
        words: experiment.command.clone(),
        has_terminal: crash.has_terminal || experiment.has_terminal,
        later: experiment.later.iter().cloned().collect(),
        limit_of_later: cost.limit_of_recovery(crash.timeout),
        ..PlainRun::of(crash)
    };
    probe(&plan, lifecycle, Vec::new(), |_| ()).ok()?.lifecycle.run
}

/// A sweep of a command that fails would pass, and prove nothing. But linters and formatters say by
/// the code 1 that they have changed a file.
fn has_done_work(plan: &Plan, end: &Observation, needs: &UnmetNeeds) -> bool {
    let folder = plan.shown_directory();
    let mut changed = end.files.paths().filter(|path| path.starts_with(&folder));
    match end.ending.status.and_then(|it| it.code()) {
        Some(0) => true,
        Some(1) if !needs.has_input_or_network() => {
            changed.any(|path| end.files.original(path).is_some())
        }
        _ => false,
    }
}

/// The lifecycle of a command without a fault, and then of further ones until the first fails.
#[derive(Clone)]
pub(super) struct PlainRun {
    words: Vec<String>,
    timeout: Nanos,
    has_terminal: bool,
    keeps_reads: bool,
    /// It becomes a later command once it can be told how the first has ended.
    check: Option<String>,
    later: VecDeque<Vec<String>>,
    limit_of_later: Cost,
    command: Option<RunningCommand>,
    run: Option<UndisturbedRun>,
    /// Of each command.
    unmet_needs: Vec<UnmetNeeds>,
}

impl PlainRun {
    pub(super) fn of(crash: &CrashPlan) -> PlainRun {
        PlainRun {
            words: crash.command.clone(),
            timeout: crash.timeout,
            has_terminal: crash.has_terminal,
            keeps_reads: false,
            check: None,
            later: VecDeque::new(),
            limit_of_later: Cost::up_to(crash.timeout),
            command: None,
            run: None,
            unmet_needs: Vec::new(),
        }
    }

    /// What `look` sees where a plan's first fault would strike.
    pub(super) fn look_at_fault<T: Send + 'static>(
        crash: &CrashPlan,
        plan: &Plan,
        look: impl FnMut(&mut Context<'_>) -> T + Clone + Send + 'static,
    ) -> Result<T, Error> {
        let before_end = plan.triggers.first().filter(|trigger| trigger.operation.is_some());
        let times = Vec::from_iter(before_end.map(|trigger| trigger.at));
        let undisturbed = Plan { triggers: Vec::new(), ..plan.clone() };
        let mut probed = probe(&undisturbed, PlainRun::of(crash), times, look)?;
        Ok(probed.at_times.pop().unwrap_or(probed.at_end))
    }

    fn command(&mut self) -> &mut RunningCommand {
        self.command.as_mut().expect("the run has started")
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> RunResult {
        let end = self.command().observe(cx);
        self.unmet_needs.push(UnmetNeeds::take(cx));
        if let Some(run) = &mut self.run {
            if !end.ending.is_success() {
                self.later.clear();
            }
            run.later.push(end.ending);
        } else {
            let check = self.check.as_deref();
            self.later.extend(check.map(|line| check::command_after(line, None, &end.ending)));
            let operations = Vec::from_iter(cx.kernel.world.file_operations.iter().cloned());
            let changed = BTreeSet::from_iter(operations.iter().map(|it| &it.path));
            let mut reads = cx.kernel.world.file_operations.reads.take().unwrap_or_default();
            reads.retain(|read| changed.contains(&read.path));
            self.run = Some(UndisturbedRun {
                end,
                operations,
                reads,
                mapped_files: cx.kernel.files_mapped_for_writing(MACHINE),
                killed_programs: self.command().killed_programs.clone(),
                later: Vec::new(),
            });
        }
        match self.later.pop_front() {
            Some(words) => {
                self.command = Some(RunningCommand::start(cx, &words, self.limit_of_later)?)
            }
            None => *cx.phase = Phase::Over,
        }
        Ok(())
    }
}

impl Lifecycle for PlainRun {
    fn start(&mut self, cx: &mut Context<'_>, _: &mut Parts) -> RunResult {
        cx.kernel.world.file_operations.reads = self.keeps_reads.then(Vec::new);
        self.command =
            Some(RunningCommand::first(cx, &self.words, self.timeout, self.has_terminal)?);
        Ok(())
    }

    fn end_faults(&mut self, _: &mut Context<'_>) -> bool {
        false
    }

    fn handle_end(
        &mut self,
        _: &mut Context<'_>,
        _: &Job,
        status: ExitStatus,
    ) -> RunResult<ControlFlow<()>> {
        self.command().note_end(Some(status));
        Ok(ControlFlow::Continue(()))
    }

    fn handle_timeout(&mut self, cx: &mut Context<'_>) -> RunResult {
        schedule_poll(cx);
        match self.command().poll(cx) {
            Progress::Running => {}
            Progress::Overdue => self.command().end_hang(cx),
            Progress::Gone => self.advance(cx)?,
        }
        Ok(())
    }
}
