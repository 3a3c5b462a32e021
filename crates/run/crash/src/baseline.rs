//! The run without a fault, which gives the points and says what the command should have done.
//!
//! It follows from a plan, so a repro file needs none of the user's data, and a replay judges a
//! changed program by what that does now. Each process keeps the last few.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_engine::{Nanos, Seed};
use quorate_history::Error;
use quorate_linux::kernel::ExitStatus;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::{Context, Job, Lifecycle, Parts, Phase, RunResult, probe};

use super::check::{Check, Ending, Experiment, Observation, Reference, Step, UndisturbedRun};
use super::crash_plan::CrashPlan;
use super::running_command::{Cost, Progress, RunningCommand, schedule_poll};
use super::usage_errors::{self, UnmetNeeds};

/// That of the campaign, and that of a report which notes the host's files.
const KEPT_BASELINES: usize = 2;

/// The one that was used last comes first.
static KEPT: Mutex<VecDeque<Arc<Baseline>>> = Mutex::new(VecDeque::new());

pub(super) struct Baseline {
    /// What all plans of its sweep have in common.
    start: Plan,
    pub(super) run: UndisturbedRun,
    pub(super) reference: Arc<Reference>,
    /// Of the command and the user's check together.
    pub(super) cost: Cost,
}

impl Baseline {
    pub(super) fn of(crash: &CrashPlan, plan: &Plan) -> Result<Arc<Baseline>, Error> {
        let start = plan.start();
        let known = kept().iter().find(|it| it.is_of(&start)).cloned();
        known.map_or_else(|| Baseline::measure(crash, plan), |it| Ok(it.keep()))
    }

    /// Makes the run anew, since the host's files may have changed.
    pub(super) fn measure(crash: &CrashPlan, plan: &Plan) -> Result<Arc<Baseline>, Error> {
        let plan = Plan { triggers: Vec::new(), ..plan.clone() };
        let mut lifecycle = PlainRun::new(&crash.command, crash.timeout);
        lifecycle.check = plan.criteria.check.as_ref().map(|line| Check::of_user(line, None));
        let ended = probe(&plan, lifecycle, Vec::new(), |cx| Cost::so_far(cx))?;
        let run = ended.lifecycle.run.expect("the run ends only after its command");
        let needs = &ended.lifecycle.unmet_needs;
        if !has_done_work(&plan, &run.end, &needs[0]) {
            return Err(usage_errors::of_command(&crash.command, &run.end.ending, &needs[0]));
        }
        if let Some(ending) = &ended.lifecycle.failed_check {
            return Err(usage_errors::of_check(ending, &needs[1]));
        }
        let start = plan.start();
        let folder = plan.shown_directory();
        let timeout = crash.timeout;
        let runner = Box::new(move |it: &Experiment| run_experiment(&plan, it, timeout));
        let reference =
            Arc::new(Reference::new(crash.command.clone(), folder, run.clone(), runner));
        Ok(Arc::new(Baseline { start, run, reference, cost: ended.at_end }).keep())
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

fn run_experiment(plan: &Plan, experiment: &Experiment, timeout: Nanos) -> Option<UndisturbedRun> {
    let mut plan = plan.clone();
    plan.machines.start_date += experiment.delay.as_millis() / 1000;
    plan.world.noise_seed = Seed(plan.world.noise_seed.0.wrapping_add(experiment.delay.as_nanos()));
    let lifecycle = PlainRun::new(&experiment.command, timeout);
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

/// The lifecycle of a command without a fault, and then of its check, if it has one.
#[derive(Clone)]
pub(super) struct PlainRun {
    words: Vec<String>,
    timeout: Nanos,
    check: Option<Check>,
    command: Option<RunningCommand>,
    run: Option<UndisturbedRun>,
    failed_check: Option<Ending>,
    /// Of the command, and then of its check.
    unmet_needs: Vec<UnmetNeeds>,
}

impl PlainRun {
    pub(super) fn new(words: &[String], timeout: Nanos) -> PlainRun {
        PlainRun {
            words: words.to_vec(),
            timeout,
            check: None,
            command: None,
            run: None,
            failed_check: None,
            unmet_needs: Vec::new(),
        }
    }

    fn command(&mut self) -> &mut RunningCommand {
        self.command.as_mut().expect("the run has started")
    }

    fn advance(&mut self, cx: &mut Context<'_>) -> RunResult {
        let end = self.command().observe(cx);
        self.unmet_needs.push(UnmetNeeds::take(cx));
        self.run.get_or_insert_with(|| UndisturbedRun {
            end: end.clone(),
            operations: cx.kernel.world.file_operations.iter().cloned().collect(),
        });
        match self.check.as_mut().map(|check| check.advance(end)) {
            Some(Step::Run(words)) => {
                self.command = Some(RunningCommand::start(cx, &words, Cost::up_to(self.timeout))?);
                return Ok(());
            }
            Some(Step::Failed(finding)) => self.failed_check = finding.ending,
            Some(Step::Passed(_)) | None => {}
        }
        *cx.phase = Phase::Over;
        Ok(())
    }
}

impl Lifecycle for PlainRun {
    fn start(&mut self, cx: &mut Context<'_>, _: &mut Parts) -> RunResult {
        self.command = Some(RunningCommand::first(cx, &self.words, self.timeout)?);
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
            Progress::Overdue => self.command().kill(cx),
            Progress::Gone => self.advance(cx)?,
        }
        Ok(())
    }
}
