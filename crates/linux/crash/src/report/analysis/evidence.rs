//! What is known of a run whose check has failed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_engine::WorldTime;
use quorate_linux::fault_points::{FileOperation, OperationKind, OperationResult, PointFault};

use crate::check::{HarmedFile, Observation, UndisturbedRun};
use crate::grid::Variant;
use crate::paths::shown_path;

pub(crate) struct Evidence<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) fault: PointFault,
    pub(crate) variant: Option<Variant>,
    pub(crate) has_temporary_disk: bool,
    /// The lines that programs have printed, and their times.
    pub(crate) output: (&'a [String], &'a [WorldTime]),
    /// The log until the last command that a fault has struck was over.
    pub(crate) operations: &'a [FileOperation],
    /// The command's reads after a failed sync, if a power loss follows that.
    pub(crate) reads: &'a [FileOperation],
    /// The operations from this number on are those of an interrupted recovery.
    pub(crate) recovery_start: usize,
    /// How the user's command has ended, and the files after the last fault.
    pub(crate) found: &'a Observation,
    pub(crate) undisturbed: &'a UndisturbedRun,
    /// The paths that the check, the reader or the second run has looked up.
    pub(crate) checked_paths: &'a BTreeSet<PathBuf>,
    /// Whether that passes once a sound version of a file is back. Each answer takes a few runs.
    pub(crate) passes_with_restored: &'a dyn Fn(&HarmedFile) -> bool,
}

impl<'a> Evidence<'a> {
    /// `None` if the fault came after the command's end.
    pub(super) fn struck(&self) -> Option<&'a FileOperation> {
        self.operations.iter().find(|it| it.is_struck)
    }

    /// There are none unless a second fault has struck.
    pub(super) fn of_recovery(&self) -> &'a [FileOperation] {
        &self.operations[self.recovery_start..]
    }

    /// The operations on each file that has had this path, under any of its names, and those that
    /// have made or moved the folders above it.
    pub(super) fn history_of(&self, path: &Path) -> Vec<&'a FileOperation> {
        let mut names = vec![path.to_owned()];
        let mut inodes = BTreeSet::new();
        for operation in self.operations.iter().rev().filter(|it| !it.kind.is_sync()) {
            let mut paths = operation.from.iter().chain([&operation.path]);
            if paths.any(|it| names.iter().any(|name| name.starts_with(it))) {
                inodes.insert(operation.inode);
                names.extend(names.last().and_then(|name| path_before(operation, name)));
            }
        }
        self.operations.iter().filter(|it| inodes.contains(&it.inode)).collect()
    }

    /// Whether the undisturbed command gets to such a sync after an operation. A recovery may, for
    /// all that is known.
    pub(super) fn syncs_after(
        &self,
        operation: &FileOperation,
        is_meant: impl Fn(&FileOperation) -> bool,
    ) -> bool {
        let later = self.undisturbed.operations.iter().skip(operation.number);
        operation.number >= self.recovery_start
            || later
                .filter(|it| it.kind.is_sync())
                .any(|it| it.kind == OperationKind::SyncAll || is_meant(it))
    }

    pub(super) fn shown(&self, path: &Path) -> String {
        shown_path(path, self.folder)
    }
}

/// Where a file was, if the operation has moved a folder above it.
fn path_before(operation: &FileOperation, path: &Path) -> Option<PathBuf> {
    let within = path.parent()?.strip_prefix(&operation.path).ok()?;
    Some(operation.from.as_ref()?.join(within).join(path.file_name()?))
}

pub(super) fn has_run(operation: &FileOperation) -> bool {
    matches!(operation.result, OperationResult::Done | OperationResult::Short(_))
}

pub(super) fn is_kept(operation: &FileOperation) -> bool {
    has_run(operation) && !operation.is_lost
}

/// Whether it removes or empties a file.
pub(super) fn discards(operation: &FileOperation) -> bool {
    operation.kind == OperationKind::Remove
        || operation.kind == OperationKind::Truncate && operation.bytes.end == 0
}
