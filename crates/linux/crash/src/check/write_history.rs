//! How an undisturbed run has written each path.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_linux::fault_points::{FileOperation, OperationKind, OperationResult};

static UNTOUCHED: PathHistory = PathHistory {
    printed_before: 0,
    changes: 0,
    last_change: 0,
    is_rewritten: false,
    is_written: false,
    may_hold_process_id: false,
    is_synced: false,
    saved_lens: Vec::new(),
    new_names: BTreeSet::new(),
};

pub(super) struct WriteHistory(BTreeMap<PathBuf, PathHistory>);

#[derive(Default)]
pub(super) struct PathHistory {
    /// How many bytes the command had printed before its first operation.
    pub(super) printed_before: usize,
    /// How many operations have changed what the path holds.
    pub(super) changes: usize,
    /// The number of the last of them.
    pub(super) last_change: usize,
    /// Whether it was written from scratch, and not only updated in place or appended to.
    pub(super) is_rewritten: bool,
    /// Whether it has got data, by a write or from another name.
    pub(super) is_written: bool,
    /// Whether its last write was at its start, and as long as the id of the writer.
    pub(super) may_hold_process_id: bool,
    pub(super) is_synced: bool,
    /// The length of each file that was renamed to it.
    saved_lens: Vec<u64>,
    /// What it was renamed to.
    pub(super) new_names: BTreeSet<PathBuf>,
}

impl WriteHistory {
    pub(super) fn new(operations: &[FileOperation]) -> WriteHistory {
        let mut history = WriteHistory(BTreeMap::new());
        for operation in operations.iter().filter(|it| it.result == OperationResult::Done) {
            history.add(operation);
        }
        history
    }

    pub(super) fn of(&self, path: &Path) -> &PathHistory {
        self.0.get(path).unwrap_or(&UNTOUCHED)
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        self.0.contains_key(path)
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = &Path> {
        self.0.keys().map(PathBuf::as_path)
    }

    fn add(&mut self, operation: &FileOperation) {
        let is_source_synced = operation.from.as_ref().is_some_and(|from| self.of(from).is_synced);
        let new = || PathHistory { printed_before: operation.printed_bytes, ..Default::default() };
        if let Some(from) = &operation.from {
            self.0.entry(from.clone()).or_insert_with(new).new_names.insert(operation.path.clone());
        }
        let path = self.0.entry(operation.path.clone()).or_insert_with(new);
        match operation.kind {
            OperationKind::Create => path.is_rewritten = true,
            OperationKind::Truncate => path.is_rewritten |= operation.bytes.end == 0,
            OperationKind::Rename | OperationKind::Link => {
                path.is_rewritten = true;
                path.is_written = true;
                path.is_synced = is_source_synced;
                path.saved_lens.push(operation.old_len);
            }
            OperationKind::Write => {
                let digits = operation.process.to_string().len() as u64;
                path.is_written = true;
                path.may_hold_process_id = [0..digits, 0..digits + 1].contains(&operation.bytes);
            }
            OperationKind::Remove => {}
            kind => {
                path.is_synced |= kind == OperationKind::Sync;
                return;
            }
        }
        path.changes += 1;
        path.last_change = operation.number;
    }
}

impl PathHistory {
    /// Whether an atomic save of this length was followed by a further change.
    pub(super) fn has_earlier_save(&self, len: u64) -> bool {
        self.saved_lens.iter().take(self.changes.saturating_sub(1)).any(|saved| *saved == len)
    }
}
