//! Changes of names and of other metadata: how they become durable, and how a loss of power undoes
//! the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;

use quorate_world::trace::DiskOperation;

use super::contents::Contents;
use super::inode::{InodeId, SuperblockId};
use super::journal::{Change, Edit, SyncKind};
use super::stored::FileChange;
use super::tree::Tree;

/// What a loss of power has taken from the journal.
#[derive(Debug, Default)]
pub(super) struct LostChanges {
    pub(super) numbers: BTreeSet<u64>,
    pub(super) names: Vec<DiskOperation>,
    pub(super) of_files: BTreeMap<InodeId, Vec<(u64, FileChange)>>,
}

impl Tree {
    pub(super) fn edit(&self, directory: InodeId, name: &OsStr, after: Option<InodeId>) -> Edit {
        Edit { directory, name: name.to_owned(), before: self.entry(directory, name), after }
    }

    pub(super) fn change(&mut self, edits: Vec<Edit>, operation: DiskOperation, time: u64) {
        let directory = edits[0].directory;
        let is_on_disk = self[directory].is_on_disk;
        for inode in edits.iter().flat_map(Edit::inodes).filter(|_| is_on_disk) {
            // For XFS only times are too little to make `fdatasync` commit.
            let is_needed = self[inode].names.is_empty() || !self.journal(inode).is_ext4();
            self.journal(inode)
                .touch(inode, if is_needed { SyncKind::Data } else { SyncKind::Full });
            self.hold(inode);
        }
        for edit in &edits {
            self.set_entry(edit.directory, &edit.name, edit.after);
            self.note_write(edit.directory, time);
        }
        if is_on_disk {
            let moves_directory = edits.iter().any(|edit| edit.directory != directory)
                && edits.iter().filter_map(|edit| edit.after).any(|it| self[it].is_directory());
            self.journal(directory).add(Change::Names(edits, operation));
            // Stored runs, whose disks lack the host's files, have these in any order.
            if moves_directory && self.has_host_on_disk {
                self.journal(directory).note_directory_move();
            }
        }
    }

    /// `None` if the inode is freed, or is no regular file.
    pub(super) fn file(&mut self, id: InodeId) -> Option<&mut Contents> {
        self.inodes().contains_key(&id).then(|| self[id].contents())?
    }

    /// Notes a change of a file's metadata.
    pub(super) fn change_file(&mut self, id: InodeId, change: FileChange) {
        if self[id].is_on_disk {
            self.file(id).into_iter().for_each(|file| file.stored.begin(&change));
            self.journal(id).touch(id, SyncKind::Data);
            self.journal(id).add(Change::File(id, change));
        }
    }

    pub(super) fn commit_all(&mut self, disk: SuperblockId) {
        self[disk].journal.take_all().into_iter().for_each(|(number, it)| self.commit(number, it));
    }

    /// Makes the metadata durable that a sync of this inode covers.
    pub(super) fn commit_for(&mut self, id: InodeId, kind: SyncKind) {
        if !self.journal(id).is_ordered() {
            let changes = self.journal(id).take_changes_of(id);
            changes.into_iter().for_each(|(number, change)| self.commit(number, change));
        } else if (self.journal(id).is_ext4() && self[id].is_directory())
            || self.journal(id).touched.get(&id).is_some_and(|needed| kind >= *needed)
        {
            self.commit_all(self[id].superblock);
        }
    }

    fn commit(&mut self, number: u64, change: Change) {
        match change {
            Change::Names(edits, _) => self.forget(&edits),
            Change::File(id, change) => {
                if let Some(file) = self.file(id) {
                    file.stored.commit(number, change);
                }
            }
        }
    }

    fn forget(&mut self, edits: &[Edit]) {
        edits.iter().flat_map(Edit::inodes).for_each(|inode| self.release(inode));
    }

    /// Commits the changes whose numbers `keeps` chooses, and undoes the others.
    pub(super) fn lose_changes(
        &mut self,
        disk: SuperblockId,
        mut keeps: impl FnMut(u64) -> bool,
    ) -> LostChanges {
        let (changes, mut lost) = (self[disk].journal.take_all(), LostChanges::default());
        for change in changes.values().rev() {
            let Change::Names(edits, _) = change else { continue };
            edits.iter().rev().for_each(|it| self.set_entry(it.directory, &it.name, it.before));
        }
        for (number, change) in changes {
            match (keeps(number), change) {
                (true, Change::Names(edits, _)) if edits.iter().all(|edit| self.allows(edit)) => {
                    edits.iter().for_each(|it| self.set_entry(it.directory, &it.name, it.after));
                    self.forget(&edits);
                }
                (_, Change::Names(edits, operation)) => {
                    lost.numbers.insert(number);
                    lost.names.push(operation);
                    self.forget(&edits);
                }
                // Only a sync or the timer puts a length ahead of its data. A commit that a program's
                // own sync has begun comes after the data, and no other program uses a node's disk. On
                // the host's, any other program may sync at any time.
                (true, Change::File(_, FileChange::Append(_))) if !self.has_host_on_disk => {}
                (true, change) => self.commit(number, change),
                (false, Change::File(id, change)) => {
                    lost.numbers.insert(number);
                    lost.of_files.entry(id).or_default().push((number, change));
                }
            }
        }
        lost
    }

    /// Whether an edit can be repeated although earlier ones were lost: the name is as it has found
    /// it, and it moves no directory into itself.
    fn allows(&self, edit: &Edit) -> bool {
        self.entry(edit.directory, &edit.name) == edit.before
            && !edit.after.is_some_and(|moved| self.contains(moved, edit.directory))
    }

    /// Moves that are undone out of their order can leave a cycle.
    fn contains(&self, outer: InodeId, inner: InodeId) -> bool {
        let mut pending = vec![outer];
        let mut seen = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if seen.insert(id) {
                pending.extend(self[id].entries().into_iter().flat_map(BTreeMap::values).copied());
            }
        }
        seen.contains(&inner)
    }
}
