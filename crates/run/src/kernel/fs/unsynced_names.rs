//! Changes of names: how they become durable, and how a loss of power undoes the others.

use std::collections::BTreeMap;
use std::ffi::OsStr;

use quorate_engine::Stream;
use quorate_engine::trace::DiskOperation;

use super::inode::InodeId;
use super::journal::Edit;
use super::tree::Tree;
use crate::machine_settings::FileSystem;

impl Tree {
    pub(super) fn edit(&self, directory: InodeId, name: &OsStr, after: Option<InodeId>) -> Edit {
        Edit { directory, name: name.to_owned(), before: self.entry(directory, name), after }
    }

    pub(super) fn change(&mut self, edits: Vec<Edit>, operation: DiskOperation, time: u64) {
        for edit in &edits {
            self.set_entry(edit.directory, &edit.name, edit.after);
            self.note_write(edit.directory, time);
        }
        if self[edits[0].directory].is_on_disk {
            edits.iter().flat_map(Edit::inodes).for_each(|inode| self.hold(inode));
            self.journal.changes.push((edits, operation));
        }
    }

    fn forget(&mut self, edits: &[Edit]) {
        edits.iter().flat_map(Edit::inodes).for_each(|inode| self.release(inode));
    }

    /// Makes the names durable that a sync of this inode covers.
    pub(super) fn sync_names(&mut self, inode: InodeId) {
        if self.journal.file_system == FileSystem::Journaled {
            return self.sync_all_names();
        }
        // A change cannot be durable without the earlier ones of the same names.
        let mut durable: Vec<Edit> = Vec::new();
        for position in (0..self.journal.changes.len()).rev() {
            let is_covered = |edit: &Edit| {
                edit.directory == inode || durable.iter().any(|it| it.has_same_name(edit))
            };
            if self.journal.changes[position].0.iter().any(is_covered) {
                durable.extend(self.journal.changes.remove(position).0);
            }
        }
        self.forget(&durable);
    }

    pub(super) fn sync_all_names(&mut self) {
        std::mem::take(&mut self.journal.changes).iter().for_each(|(edits, _)| self.forget(edits));
    }

    /// Undoes some of the changes that are not durable, and returns them.
    pub(super) fn lose_names(&mut self, chance: &mut Stream) -> Vec<DiskOperation> {
        let (unsynced, mut lost) = (std::mem::take(&mut self.journal.changes), Vec::new());
        for edit in unsynced.iter().flat_map(|(edits, _)| edits).rev() {
            self.set_entry(edit.directory, &edit.name, edit.before);
        }
        let in_journal = chance.below(unsynced.len() as u64 + 1) as usize;
        for (position, (change, operation)) in unsynced.into_iter().enumerate() {
            let is_kept = match self.journal.file_system {
                FileSystem::Journaled => position < in_journal,
                FileSystem::Posix => chance.chance(500_000),
            };
            if is_kept && change.iter().all(|edit| self.allows(edit)) {
                change
                    .iter()
                    .for_each(|edit| self.set_entry(edit.directory, &edit.name, edit.after));
            } else {
                lost.push(operation);
            }
            self.forget(&change);
        }
        lost
    }

    /// Whether an edit can be repeated although earlier ones were lost: the name is as it has found
    /// it, and it moves no directory into itself.
    fn allows(&self, edit: &Edit) -> bool {
        self.entry(edit.directory, &edit.name) == edit.before
            && !edit.after.is_some_and(|moved| self.contains(moved, edit.directory))
    }

    fn contains(&self, outer: InodeId, inner: InodeId) -> bool {
        let mut entries = self[outer].entries().into_iter().flat_map(BTreeMap::values);
        outer == inner || entries.any(|entry| self.contains(*entry, inner))
    }
}
