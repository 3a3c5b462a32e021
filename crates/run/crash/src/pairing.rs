//! Pairs each sampled point with the faults that can matter there.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_history::Error;
use quorate_linux::fault_points::{FileOperation, OperationKind, PointFault};
use quorate_linux::loss_states::{LossState, LossStates, PossibleLoss};
use quorate_run_core::plan::{FaultTrigger, Plan};
use quorate_run_core::simulation::{Context, Probed, probe};

use super::baseline::{Baseline, PlainRun};
use super::crash_plan::CrashPlan;
use super::grid::{FIRST_SEED, Grid, Pair, Point, Scope};
use super::lifecycle::DisturbedRun;
use super::running_command::MACHINE;
use super::sampling::{Sample, sample, spread};

/// For each kind of fault, the recoveries of this many pairs are interrupted, each at up to this many
/// points. That adds at most 512 pairs.
const MAX_RECOVERIES: usize = 16;
const MAX_POINTS_OF_RECOVERY: usize = 16;

/// `plan` has no triggers.
pub(super) fn grid_of(crash: &CrashPlan, plan: &Plan, scope: &Scope) -> Result<Grid, Error> {
    plan.check()?;
    let baseline = Baseline::measure(crash, plan)?;
    let pairing = Pairing { crash, plan, scope, baseline: &baseline };
    let mut grid = pairing.first_faults()?;
    if scope.interrupts_recovery {
        for fault in [PointFault::Kill, PointFault::PowerLoss] {
            let firsts = Vec::from_iter(grid.pairs.iter().filter(|it| it.fault == fault).cloned());
            grid.pairs.extend(pairing.second_faults(&firsts));
        }
        // Each run then finds the checkpoint of the one before.
        grid.pairs.sort_by_key(|pair| pair.point);
    }
    for (pair, seed) in grid.pairs.iter_mut().zip(FIRST_SEED.0..) {
        pair.seed = Seed(seed);
    }
    Ok(grid)
}

/// Up to `bound` of the states that a power loss can leave where a plan's first fault strikes.
pub(super) fn states_at_fault(
    crash: &CrashPlan,
    plan: &Plan,
    bound: usize,
) -> Result<LossStates, Error> {
    let before_end = plan.triggers.first().filter(|trigger| trigger.operation.is_some());
    let times = Vec::from_iter(before_end.map(|trigger| trigger.at));
    let undisturbed = Plan { triggers: Vec::new(), ..plan.clone() };
    let lifecycle = PlainRun::new(&crash.command, crash.timeout);
    let mut probed = probe(&undisturbed, lifecycle, times, move |cx| {
        cx.kernel.loss_states(MACHINE, bound, |_| false)
    })?;
    Ok(probed.at_times.pop().unwrap_or(probed.at_end))
}

/// The operation for which a plan's last trigger waits.
pub(super) fn struck_operation(crash: &CrashPlan, plan: &Plan) -> Option<FileOperation> {
    let mut plan = plan.clone();
    let trigger = plan.triggers.pop()?;
    let filter = trigger.filter();
    let log = run_for_log(crash, &plan)?.at_end;
    let mut counted = log.into_iter().filter(|it| it.time >= trigger.at && filter.accepts(it));
    counted.nth(trigger.times.checked_sub(1)? as usize)
}

/// `None` unless the run passes.
fn run_for_log(crash: &CrashPlan, plan: &Plan) -> Option<Probed<DisturbedRun, Vec<FileOperation>>> {
    let probed = probe(plan, DisturbedRun::new(crash), Vec::new(), |cx| {
        cx.kernel.world.file_operations.iter().cloned().collect()
    });
    probed.ok()
}

struct Pairing<'a> {
    crash: &'a CrashPlan,
    plan: &'a Plan,
    scope: &'a Scope,
    baseline: &'a Baseline,
}

/// The states that a power loss tries at one point.
#[derive(Default)]
struct NewStates {
    states: Vec<LossState>,
    is_cut: bool,
}

/// Visits the points of a run in their order, and then its end.
#[derive(Clone)]
struct StateChooser {
    crash: CrashPlan,
    points_left: usize,
    /// The digests of the states that need not be tried again.
    tried: BTreeSet<u64>,
    printed: (usize, usize),
}

impl StateChooser {
    fn choose(&mut self, cx: &Context<'_>) -> NewStates {
        self.advance(cx);
        let max_states = self.crash.max_states;
        let is_new = |loss: &PossibleLoss| !self.tried.contains(&loss.digest);
        // One more than is tried shows that some are left out.
        let is_enough =
            |all: &[PossibleLoss]| all.iter().filter(|it| is_new(it)).count() > max_states;
        let mut listed = cx.kernel.loss_states(MACHINE, self.crash.listed_states(), is_enough);
        listed.states.retain(is_new);
        let is_cut = listed.is_cut || listed.states.len() > max_states;
        listed.states.truncate(max_states);
        self.tried.extend(listed.states.iter().map(|it| it.digest));
        NewStates { states: listed.states.iter().map(|it| it.state).collect(), is_cut }
    }

    /// What was harmless before may not be so after the command has reported its success. And a
    /// user's check may ask for more once the command has said more.
    fn advance(&mut self, cx: &Context<'_>) {
        let printed = printed_so_far(cx);
        if self.points_left == 0 || printed != self.printed && cx.plan.criteria.check.is_some() {
            self.tried.clear();
        }
        self.printed = printed;
        self.points_left = self.points_left.saturating_sub(1);
    }
}

impl Pairing<'_> {
    fn first_faults(&self) -> Result<Grid, Error> {
        let log = &self.baseline.run.operations;
        let exit_code = self.baseline.run.end.ending.status.and_then(|it| it.code()).unwrap_or(0);
        let mut grid = Grid { operations: log.len(), exit_code, ..Grid::default() };
        let Some(last) = log.last() else { return Ok(grid) };
        let samples = self.sample(log);
        grid.sampled_operations = samples.len();
        let mut losses = self.new_states(&samples)?.into_iter();
        for sample in &samples {
            let faults = self.scope.faults.iter().copied();
            let faults = faults.filter(|it| is_tried_at(*it, sample.operation.kind));
            let number = sample.operation.number;
            let triggers = faults.map(|it| FaultTrigger::before(log, number, WorldTime::ZERO, it));
            add_point(
                &mut grid,
                self.point_of(sample),
                triggers,
                &losses.next().unwrap_or_default(),
            );
        }
        add_point(
            &mut grid,
            Point::END,
            [power_loss_after(last)],
            &losses.next().unwrap_or_default(),
        );
        Ok(grid)
    }

    fn sample<'a>(&self, operations: &'a [FileOperation]) -> Vec<Sample<'a>> {
        let files = &self.baseline.run.end.files;
        let folder = self.plan.shown_directory();
        sample(operations, &folder, &|path| files.original(path).is_some(), self.crash.samples)
    }

    fn point_of(&self, sample: &Sample<'_>) -> Point {
        Point::before(sample.operation, sample.repeats, &self.plan.shown_directory())
    }

    /// For each sample and then for the end, the states that no earlier point has. Listing them takes
    /// time, so a second run does it, once the few samples are known.
    fn new_states(&self, samples: &[Sample<'_>]) -> Result<Vec<NewStates>, Error> {
        if !self.scope.faults.contains(&PointFault::PowerLoss) {
            return Ok(Vec::new());
        }
        let mut chooser = StateChooser {
            crash: self.crash.clone(),
            points_left: samples.len(),
            tried: BTreeSet::new(),
            printed: (0, 0),
        };
        let times = samples.iter().map(|it| it.operation.time).collect();
        let lifecycle = PlainRun::new(&self.crash.command, self.crash.timeout);
        let probed = probe(self.plan, lifecycle, times, move |cx| chooser.choose(cx))?;
        Ok(probed.at_times.into_iter().chain([probed.at_end]).collect())
    }

    /// Runs each of these pairs to see its recovery. Of those that do the same, the first and the last
    /// are interrupted.
    fn second_faults(&self, firsts: &[Pair]) -> Vec<Pair> {
        let mut recoveries = Vec::from_iter(firsts.iter().map(|it| self.pairs_in_recovery(it)));
        recoveries.retain(|pairs| !pairs.is_empty());
        let alike = recoveries.chunk_by(|one, other| {
            one.iter().map(|it| &it.in_recovery).eq(other.iter().map(|it| &it.in_recovery))
        });
        let distinct = Vec::from_iter(alike.flat_map(|it| spread(it, 2)));
        spread(&distinct, MAX_RECOVERIES).copied().flatten().cloned().collect()
    }

    /// There are none if the pair fails by itself, which its own run will report.
    fn pairs_in_recovery(&self, first: &Pair) -> Vec<Pair> {
        let plan = first.applied_to(self.plan);
        let Some(probed) = run_for_log(self.crash, &plan) else { return Vec::new() };
        let log = probed.at_end;
        let begin = probed.lifecycle.first_operation_of_recovery().unwrap_or(log.len());
        let mut pairs = Vec::new();
        for sample in spread(&self.sample(&log[begin..]), MAX_POINTS_OF_RECOVERY) {
            let fault = first.fault;
            let mut second =
                FaultTrigger::before(&log, sample.operation.number, WorldTime::ZERO, fault);
            // It is the state that differs most from what a kill leaves, and yet keeps the removals.
            second.loss = (fault == PointFault::PowerLoss).then_some(LossState::DATA_LOST);
            let mut pair = Pair { in_recovery: Some(self.point_of(sample)), ..first.clone() };
            pair.triggers.push(second);
            pairs.push(pair);
        }
        pairs
    }
}

/// `sync` cannot report an error, so no command could handle one.
fn is_tried_at(fault: PointFault, kind: OperationKind) -> bool {
    fault.applies_to(kind) && (fault, kind) != (PointFault::IoError, OperationKind::SyncAll)
}

/// The number of whole lines, and of the bytes after them.
fn printed_so_far(cx: &Context<'_>) -> (usize, usize) {
    let bytes = cx.kernel.unfinished_lines().map(|line| line.text.len()).sum();
    (cx.jobs.kept_output.len(), bytes)
}

/// A power loss gives a pair for each state. A point without any pair is left out.
fn add_point(
    grid: &mut Grid,
    point: Point,
    triggers: impl IntoIterator<Item = FaultTrigger>,
    losses: &NewStates,
) {
    let earlier = grid.pairs.len();
    for trigger in triggers {
        let states = match trigger.fault {
            PointFault::PowerLoss => losses.states.iter().copied().map(Some).collect(),
            _ => vec![None],
        };
        grid.pairs.extend(states.into_iter().map(|loss| Pair {
            seed: FIRST_SEED,
            point: grid.points.len(),
            fault: trigger.fault,
            in_recovery: None,
            triggers: vec![FaultTrigger { loss, ..trigger.clone() }],
        }));
    }
    if grid.pairs.len() > earlier {
        grid.points.push(Point { has_untried_states: losses.is_cut, ..point });
    }
}

/// It waits for any further operation, so the lifecycle lets it strike after the end.
fn power_loss_after(last: &FileOperation) -> FaultTrigger {
    FaultTrigger {
        at: last.time + Nanos::from_nanos(1),
        node: Some(MACHINE),
        operation: None,
        path: None,
        request: None,
        times: 1,
        fault: PointFault::PowerLoss,
        lasts: None,
        loss: None,
        onset: None,
        may_repeat_kill: false,
    }
}
