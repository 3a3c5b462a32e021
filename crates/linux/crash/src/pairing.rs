//! Pairs each sampled point with the faults that can matter there. Each way in which a fault can turn
//! out has a pair of its own, so that no verdict depends on a draw.
//!
//! So a write of more than a page is also stopped halfway, by a kill and by a full disk. A kill also
//! tears a short write that crosses a page, and a short append to a file of the user's, which would
//! cross one if that file had another length. A failed sync writes nothing, while the cache still shows the data. It therefore has a second pair, in
//! which the power fails after the command's end and takes only those pages.
//!
//! # Limits
//!
//! Only a sweep with a check or a reader has reads as points, and only those of files that the command
//! changes. Linux itself reads a file of the host until that is opened for writing or locked. `syncfs`
//! counts as a `sync`, which cannot report an error, so neither fails. A store into a
//! mapped file is no point, and only a power loss at the next point can tear it. A recovery is
//! interrupted only by the kind of fault that it follows, and a second power loss leaves one fixed
//! state.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_base::Error;
use quorate_engine::{Nanos, Seed, WorldTime};
use quorate_linux::fault_points::{FileOperation, Onset, OperationKind, PointFault};
use quorate_linux::loss_states::{LossState, LossStates, PossibleLoss};
use quorate_run_core::plan::{FaultTrigger, Plan};
use quorate_run_core::simulation::{Context, Probed, probe};

use super::baseline::{Baseline, PlainRun};
use super::check::is_error;
use super::crash_plan::CrashPlan;
use super::grid::{FIRST_SEED, Grid, Pair, Point, Scope};
use super::lifecycle::DisturbedRun;
use super::running_command::MACHINE;
use super::sampling::{Sample, sample, spread};

/// For each kind of fault, the recoveries of this many pairs are interrupted, each at up to this many
/// points. That adds at most 512 pairs.
const MAX_RECOVERIES: usize = 16;
const MAX_POINTS_OF_RECOVERY: usize = 16;
/// A store may read each page of a file by itself, with the same code.
const MAX_READ_SAMPLES: usize = 16;

/// Makes the baseline of a plan without triggers anew, since the host's files may have changed.
pub(super) fn run_undisturbed(crash: &CrashPlan, plan: &Plan) -> Result<(), Error> {
    plan.check()?;
    Baseline::measure(crash, plan).map(drop)
}

/// It follows [`run_undisturbed`], with the same plan.
pub(super) fn grid_of(crash: &CrashPlan, plan: &Plan, scope: &Scope) -> Result<Grid, Error> {
    let baseline = Baseline::of(crash, plan)?;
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
    PlainRun::look_at_fault(crash, plan, move |cx| cx.kernel.loss_states(MACHINE, bound, |_| false))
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
    let probed = probe(plan, DisturbedRun::for_log(crash), Vec::new(), |cx| {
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
    states: Vec<PossibleLoss>,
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
        NewStates { states: listed.states, is_cut }
    }

    /// What was harmless before may not be so after the command has reported its success. And a
    /// user's check may ask for more once the command has said more.
    fn advance(&mut self, cx: &Context<'_>) {
        let printed = printed_so_far(cx);
        if self.points_left == 0 || printed != self.printed && self.crash.has_own_judge(cx.plan) {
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
        // A store into a mapped file is no operation, but a power loss can tear it.
        if log.is_empty() && self.baseline.run.end.files.paths().next().is_none() {
            return Ok(grid);
        }
        let wanted = self.scope.part_of(log);
        if wanted.is_empty() && self.scope.is_after_output {
            return Ok(grid);
        }
        let samples = self.sample(wanted);
        grid.sampled_operations = log.len() - wanted.len() + samples.len();
        let mut all_losses = self.new_states(&samples)?.into_iter();
        let mut reads = self.sample_reads().into_iter().peekable();
        for sample in &samples {
            while let Some(read) =
                reads.next_if(|it| it.operation.number <= sample.operation.number)
            {
                self.add_read(&mut grid, &read);
            }
            let losses = all_losses.next().unwrap_or_default();
            let triggers = self.triggers_at(sample.operation, &losses);
            add_point(&mut grid, self.point_of(sample), triggers, &losses);
        }
        reads.for_each(|read| self.add_read(&mut grid, &read));
        let losses = all_losses.next().unwrap_or_default();
        let triggers = losses.states.iter().map(|it| power_loss_after(log.last(), it.state));
        add_point(&mut grid, Point::END, triggers.collect(), &losses);
        Ok(grid)
    }

    fn sample_reads(&self) -> Vec<Sample<'_>> {
        if !self.scope.faults.contains(&PointFault::IoError) {
            return Vec::new();
        }
        let (reads, count) = (
            self.scope.part_of(&self.baseline.run.reads),
            self.crash.samples.min(MAX_READ_SAMPLES),
        );
        let mut samples =
            sample(reads, &self.plan.shown_directory(), &|it| self.existed(it), count);
        samples.sort_by_key(|it| it.operation.time);
        samples
    }

    fn add_read(&self, grid: &mut Grid, sample: &Sample<'_>) {
        let reads = &self.baseline.run.reads;
        let position = reads.iter().position(|it| std::ptr::eq(it, sample.operation));
        let position = position.expect("it is one of them");
        let trigger = FaultTrigger {
            onset: Some(Onset::AtOnce),
            ..FaultTrigger::before(reads, position, WorldTime::ZERO, PointFault::IoError)
        };
        add_point(grid, self.point_of(sample), vec![trigger], &NewStates::default());
    }

    /// Its length is then a matter of chance, unlike that of a file which the command begins anew.
    fn is_of_old_file(&self, operation: &FileOperation) -> bool {
        let mut earlier = self.baseline.run.operations[..operation.number].iter();
        self.existed(&operation.path)
            && !earlier.any(|it| {
                it.inode == operation.inode
                    && matches!(it.kind, OperationKind::Create | OperationKind::Truncate)
                    && it.bytes.end == 0
            })
    }

    fn existed(&self, path: &Path) -> bool {
        self.baseline.run.end.files.original(path).is_some()
    }

    fn triggers_at(&self, operation: &FileOperation, losses: &NewStates) -> Vec<FaultTrigger> {
        let log = &self.baseline.run.operations;
        // A user's judge also sees the fault and the output, so only the default one can share runs.
        // They name each other by the points of a whole sweep.
        let may_repeat_kill = self.scope.faults.contains(&PointFault::Kill)
            && !self.crash.has_own_judge(self.plan)
            && !self.scope.is_after_output;
        let mut triggers = Vec::new();
        for &fault in self.scope.faults.iter().filter(|it| is_tried_at(**it, operation.kind)) {
            let plain = FaultTrigger {
                onset: is_error(fault).then_some(Onset::AtOnce),
                ..FaultTrigger::before(log, operation.number, WorldTime::ZERO, fault)
            };
            if fault == PointFault::PowerLoss {
                // A second power loss needs a recovery that it can interrupt.
                let may_repeat_kill = may_repeat_kill && !self.scope.interrupts_recovery;
                triggers.extend(losses.states.iter().map(|loss| FaultTrigger {
                    loss: Some(loss.state),
                    may_repeat_kill: may_repeat_kill && loss.summary.loses_nothing(),
                    ..plain.clone()
                }));
            } else {
                triggers.push(FaultTrigger { may_repeat_kill, ..plain.clone() });
                triggers.extend(variant_of(plain, operation, log, self.is_of_old_file(operation)));
            }
        }
        triggers
    }

    fn sample<'a>(&self, operations: &'a [FileOperation]) -> Vec<Sample<'a>> {
        sample(operations, &self.plan.shown_directory(), &|it| self.existed(it), self.crash.samples)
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
        let lifecycle = PlainRun::of(self.crash);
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
        let plan = Plan { triggers: first.triggers.clone(), ..self.plan.clone() };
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

/// The other way in which a fault can turn out at an operation, if there is one.
fn variant_of(
    plain: FaultTrigger,
    operation: &FileOperation,
    log: &[FileOperation],
    is_of_old_file: bool,
) -> Option<FaultTrigger> {
    let stops_halfway = match plain.fault {
        PointFault::Kill => {
            operation.inner_page().is_some() || is_of_old_file && operation.may_cross_page()
        }
        // The second half has to need a block.
        PointFault::DiskFull => {
            operation.middle().is_some_and(|middle| middle >= operation.old_len)
                && !log
                    .iter()
                    .any(|it| it.kind == OperationKind::Allocate && it.inode == operation.inode)
        }
        // All else survives, so that only the failed sync can be to blame.
        PointFault::IoError if operation.kind == OperationKind::Sync => {
            return Some(FaultTrigger { loss: Some(LossState::ALL_KEPT), ..plain });
        }
        _ => false,
    };
    stops_halfway.then_some(FaultTrigger { onset: Some(Onset::Halfway), ..plain })
}

/// A point without any pair is left out.
fn add_point(grid: &mut Grid, point: Point, triggers: Vec<FaultTrigger>, losses: &NewStates) {
    if triggers.is_empty() {
        return;
    }
    grid.pairs.extend(triggers.into_iter().map(|trigger| Pair {
        seed: FIRST_SEED,
        point: grid.points.len(),
        fault: trigger.fault,
        in_recovery: None,
        triggers: vec![trigger],
    }));
    grid.points.push(Point { has_untried_states: losses.is_cut, ..point });
}

/// It waits for any further operation, so the lifecycle lets it strike after the end.
fn power_loss_after(last: Option<&FileOperation>, state: LossState) -> FaultTrigger {
    FaultTrigger {
        at: last.map_or(WorldTime::ZERO, |it| it.time) + Nanos::from_nanos(1),
        node: Some(MACHINE),
        operation: None,
        path: None,
        request: None,
        times: 1,
        fault: PointFault::PowerLoss,
        lasts: None,
        loss: Some(state),
        onset: None,
        may_repeat_kill: false,
    }
}
