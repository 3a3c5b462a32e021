//! What a command has done about the error that it has met.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_linux::fault_points::OperationKind::{ChangeMode, Link, Rename, Sync, SyncAll, Write};
use quorate_linux::fault_points::{FileOperation, OperationResult};

use super::reference::Reference;

#[derive(Clone, Default)]
pub(super) struct ErrorHandling {
    /// The paths that it has changed since, and that an undisturbed run leaves alone.
    pub(super) fallbacks: BTreeSet<PathBuf>,
    /// The file that it has kept after a failed sync. Linux never writes those pages again, not even
    /// at a further sync, although the cache may still show them.
    pub(super) unsynced: Option<PathBuf>,
    pub(super) is_of_chmod: bool,
}

impl ErrorHandling {
    pub(super) fn new(reference: &Reference, log: &[&FileOperation]) -> ErrorHandling {
        let Some(error) = log.iter().find(|it| it.is_struck) else {
            return ErrorHandling::default();
        };
        let done = log.iter().copied().filter(|it| it.result == OperationResult::Done);
        let (earlier, later): (Vec<_>, Vec<_>) = done.partition(|it| it.number < error.number);
        let unusual = later.iter().filter(|it| !reference.once.history.contains(&it.path));
        ErrorHandling {
            fallbacks: unusual.map(|it| it.path.clone()).collect(),
            unsynced: final_name(error, &later).filter(|_| is_first_sync_of_data(error, &earlier)),
            is_of_chmod: error.kind == ChangeMode,
        }
    }
}

/// A store that has synced its commit may well ignore an error when it closes the file.
fn is_first_sync_of_data(error: &FileOperation, earlier: &[&FileOperation]) -> bool {
    let own = earlier.iter().filter(|it| it.inode == error.inode || it.kind == SyncAll);
    let mut since_write = own.skip_while(|it| it.kind != Write);
    error.kind == Sync && since_write.next().is_some() && !since_write.any(|it| it.kind.is_sync())
}

/// `None` if the file is written again, replaced or removed.
fn final_name(error: &FileOperation, later: &[&FileOperation]) -> Option<PathBuf> {
    let mut name = &error.path;
    for operation in later {
        match operation.kind {
            Rename | Link if operation.inode == error.inode => name = &operation.path,
            Sync | ChangeMode => {}
            _ if operation.path == *name => return None,
            _ => {}
        }
    }
    Some(name.clone())
}
