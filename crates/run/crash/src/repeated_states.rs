//! Finds the kill that leaves the same files as another fault, so that the command runs again only
//! once on those.
//!
//! Most commands stop at Ctrl-C or at an error without any further change, and a sync changes no
//! file. A cache of results would find a few more repeats, but a run would then depend on which
//! others its job has had before.

use quorate_linux::fault_points::{FileOperation, OperationResult};

use super::baseline::Baseline;

/// The position of the first point at which a kill leaves the files as a command with this log has,
/// if there is one.
pub(super) fn point_of_same_kill(log: &[&FileOperation], baseline: &Baseline) -> Option<usize> {
    let struck = log.iter().position(|it| it.is_struck)?;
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

/// Whether the fault has come just before the operation of this point.
pub(super) fn is_own_point(point: usize, log: &[&FileOperation], baseline: &Baseline) -> bool {
    log.get(baseline.points[point]).is_some_and(|it| it.is_struck)
}
