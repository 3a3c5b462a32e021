//! Traces what a power loss has taken back to the logged operations that had made it.

use std::collections::BTreeMap;
use std::ops::Range;

use quorate_world::trace::{DiskAction, DiskOperation};

use crate::fault_points::{FileOperation, OperationKind, OperationResult};
use crate::trace::shown_path;

/// What is lost, and has not been matched with an operation yet.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// How many changes of each kind, by the name that they have given or taken.
    names: BTreeMap<(DiskAction, String), usize>,
    /// By the numbers of their inodes.
    pub(super) files: BTreeMap<u64, FileLosses>,
}

#[derive(Debug, Default)]
pub(super) struct FileLosses {
    pub(super) bytes: Vec<Range<u64>>,
    pub(super) truncations: usize,
}

impl Losses {
    pub(super) fn of_names(changes: &[DiskOperation]) -> Losses {
        let mut losses = Losses::default();
        for change in changes {
            let name = change.to.as_ref().unwrap_or(&change.path);
            *losses.names.entry((change.action, name.clone())).or_default() += 1;
        }
        losses
    }

    /// Whether an operation is lost. It has to be asked for each, from the last to the first.
    pub(super) fn take(&mut self, operation: &FileOperation) -> bool {
        use OperationKind::{Create, CreateFolder, Link, Remove, RemoveFolder, Rename, Symlink};
        if !matches!(operation.result, OperationResult::Done | OperationResult::Short(_)) {
            return false;
        }
        let action = match operation.kind {
            Create | CreateFolder | Symlink | Link => DiskAction::Create,
            Remove | RemoveFolder => DiskAction::Remove,
            Rename => DiskAction::Rename,
            OperationKind::SyncAll => {
                self.files.clear();
                return false;
            }
            _ => return self.files.get_mut(&operation.inode).is_some_and(|it| it.take(operation)),
        };
        self.names.get_mut(&(action, shown_path(&operation.path))).is_some_and(take_one)
    }
}

impl FileLosses {
    fn take(&mut self, operation: &FileOperation) -> bool {
        let Range { start, end } = operation.bytes;
        match operation.kind {
            OperationKind::Write => self.bytes.iter().any(|it| it.start < end && start < it.end),
            OperationKind::Truncate => {
                // The program itself has dropped what it had written beyond this length.
                self.bytes.retain(|it| it.start < end);
                take_one(&mut self.truncations)
            }
            OperationKind::Sync => {
                *self = FileLosses::default();
                false
            }
            _ => false,
        }
    }
}

fn take_one(count: &mut usize) -> bool {
    count.checked_sub(1).inspect(|rest| *count = *rest).is_some()
}
