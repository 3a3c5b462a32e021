//! Finds the kill or the Ctrl-C that leaves the same files as another fault, so that the command runs
//! again only once on those.
//!
//! Many commands stop at Ctrl-C or at an error without any further change, and so as at a kill. Most
//! others clean up after both in the same way. The default check is not told the fault, so they can
//! all share one second run, whichever job makes it.

use std::ops::Range;
use std::sync::{Arc, MutexGuard, PoisonError};

use quorate_engine::WorldTime;
use quorate_linux::changed_files::ChangedFiles;
use quorate_linux::fault_points::{FileOperation, OperationResult, PointFault};
use quorate_run_core::plan::{FaultTrigger, Plan};
use quorate_run_core::simulation::Context;

use super::baseline::Baseline;
use super::check::{Observation, RepeatFinder, is_error};
use super::crash_plan::CrashPlan;
use super::grid::PlainFault;

/// Makes a run with a fault, and returns what that has left.
type Disturb = fn(&CrashPlan, &Plan) -> Option<ChangedFiles>;

/// The faults of a sweep that may have left the same files as that of one run.
pub(super) struct Repeats {
    crash: CrashPlan,
    plan: Plan,
    baseline: Arc<Baseline>,
    same_kill: Option<usize>,
    /// The points whose Ctrl-C is compared. They are few, since each may take a run.
    near_points: Range<usize>,
}

impl Repeats {
    /// `None` if the run may share nothing. One of Ctrl-C also tells later ones what it has `found`.
    pub(super) fn of(
        crash: &CrashPlan,
        cx: &Context<'_>,
        fault: PointFault,
        found: &Observation,
        baseline: &Arc<Baseline>,
    ) -> Option<Repeats> {
        cx.plan.triggers.first().filter(|trigger| trigger.may_repeat_kill)?;
        let log = Vec::from_iter(cx.kernel.world.file_operations.iter());
        let struck = log.iter().position(|it| it.is_struck)?;
        let own = baseline.points.binary_search(&struck).ok();
        let same_kill = point_of_same_kill(&log, struck, baseline)
            .filter(|point| fault != PointFault::Kill || Some(*point) != own);
        // The call that Ctrl-C meets may still be made, so the point before counts too.
        let near_points = match own.filter(|_| crash.tries_ctrl_c) {
            Some(own) if fault == PointFault::Interrupt => {
                *left_by_ctrl_c(baseline, own) = Some(found.files.clone());
                own.saturating_sub(1)..own
            }
            Some(own) if is_error(fault) => own.saturating_sub(1)..own + 1,
            _ => 0..0,
        };
        Some(Repeats {
            crash: crash.clone(),
            plan: cx.plan.clone(),
            baseline: Arc::clone(baseline),
            same_kill,
            near_points,
        })
    }

    pub(super) fn into_finder(self, disturb: Disturb) -> RepeatFinder {
        Arc::new(move |found| self.find(found, disturb))
    }

    fn find(&self, found: &Observation, disturb: Disturb) -> Option<PlainFault> {
        if let Some(point) = self.same_kill {
            return Some(PlainFault { point, fault: PointFault::Kill });
        }
        let point =
            self.near_points.clone().find(|point| self.ctrl_c_leaves(*point, found, disturb))?;
        Some(PlainFault { point, fault: PointFault::Interrupt })
    }

    /// Another job or process may have that pair. Then its fault is repeated here.
    fn ctrl_c_leaves(&self, point: usize, found: &Observation, disturb: Disturb) -> bool {
        let mut left = left_by_ctrl_c(&self.baseline, point);
        if left.is_none() {
            let log = &self.baseline.run.operations;
            let number = self.baseline.points[point];
            let trigger = FaultTrigger::before(log, number, WorldTime::ZERO, PointFault::Interrupt);
            let plan = Plan { triggers: vec![trigger], ..self.plan.clone() };
            *left = disturb(&self.crash, &plan);
        }
        left.as_ref().is_some_and(|files| found.files.is_same(files))
    }
}

fn left_by_ctrl_c(baseline: &Baseline, point: usize) -> MutexGuard<'_, Option<ChangedFiles>> {
    baseline.left_by_ctrl_c[point].lock().unwrap_or_else(PoisonError::into_inner)
}

/// The position of the first point at which a kill leaves the files as a command with this log has,
/// if there is one.
fn point_of_same_kill(log: &[&FileOperation], struck: usize, baseline: &Baseline) -> Option<usize> {
    // A store into a mapped file is in no log. One that the command removes again is shared memory.
    if baseline.run.mapped_files.iter().any(|path| baseline.run.end.files.get(path).is_some()) {
        return None;
    }
    let changes = Vec::from_iter(log[struck..].iter().filter(|it| {
        !it.kind.is_sync() && matches!(it.result, OperationResult::Done | OperationResult::Short(_))
    }));
    // After Ctrl-C the call itself may still be made, also as a new entry of the log.
    let next = match changes[..] {
        [] => struck,
        [only] if only.result == OperationResult::Done && is_same_call(only, log[struck]) => {
            struck + 1
        }
        _ => return None,
    };
    baseline.points.iter().position(|&point| {
        let between = baseline.run.operations.get(point.min(next)..point.max(next));
        between.is_some_and(|all| all.iter().all(|it| it.kind.is_sync()))
    })
}

fn is_same_call(one: &FileOperation, other: &FileOperation) -> bool {
    one.kind == other.kind
        && one.thread == other.thread
        && one.path == other.path
        && one.bytes == other.bytes
}
