//! The changes of names and of other metadata on a disk that are not durable yet.
//!
//! The model of ext4 follows the kernel's `admin-guide/ext4.rst` (`data=ordered`, `commit`,
//! `auto_da_alloc`), and ALICE (Pillai et al., OSDI 2014, table 1). It also allows what an image
//! cannot show: that the device's cache reorders and tears writes, and that Linux commits early.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;

use quorate_world::trace::DiskOperation;

use super::inode::{InodeId, Times};
use super::stored::FileChange;
use crate::machine_settings::FileSystem;

#[derive(Clone, Debug, Default)]
pub(super) struct Journal {
    pub(super) file_system: FileSystem,
    /// By their numbers. Each is kept or lost as a whole.
    changes: BTreeMap<u64, Change>,
    /// The numbers of the changes of each name in a directory. A file's own have no name.
    index: BTreeSet<(InodeId, OsString, u64)>,
    pub(super) last_number: u64,
    /// The numbers of the changes that give a directory another parent.
    directory_moves: BTreeSet<u64>,
    /// What inodes had before the changes with these numbers.
    pub(super) old_attributes: BTreeMap<(InodeId, u64), OldAttributes>,
    /// The inodes that the running transaction has changed, and the syncs that commit it.
    pub(super) touched: BTreeMap<InodeId, SyncKind>,
    /// For how many seconds that transaction has been running.
    pub(super) age: u32,
    /// How many pages it holds.
    pub(super) page_count: u64,
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    Names(Vec<Edit>, DiskOperation),
    File(InodeId, FileChange),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct OldAttributes {
    pub(super) permissions: u32,
    pub(super) rights_of_host: u32,
    pub(super) user: u32,
    pub(super) group: u32,
    pub(super) times: Times,
}

/// Each covers the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SyncKind {
    /// As `fdatasync`: the data, and the metadata that is needed to read it.
    Data,
    /// As `fsync`: times and the number of links too.
    Full,
}

/// The effect of a change on one directory entry.
#[derive(Clone, Debug)]
pub(super) struct Edit {
    pub(super) directory: InodeId,
    pub(super) name: OsString,
    pub(super) before: Option<InodeId>,
    pub(super) after: Option<InodeId>,
}

impl Edit {
    pub(super) fn inodes(&self) -> impl Iterator<Item = InodeId> + use<> {
        [Some(self.directory), self.before, self.after].into_iter().flatten()
    }
}

impl Change {
    fn keys(&self, number: u64) -> Vec<(InodeId, OsString, u64)> {
        match self {
            Change::Names(edits, _) => {
                edits.iter().map(|edit| (edit.directory, edit.name.clone(), number)).collect()
            }
            Change::File(inode, _) => vec![(*inode, OsString::new(), number)],
        }
    }
}

impl Journal {
    pub(super) fn new(file_system: FileSystem) -> Journal {
        Journal { file_system, ..Journal::default() }
    }

    /// Whether changes become durable in their order, as on ext4 and XFS.
    pub(super) fn is_ordered(&self) -> bool {
        self.file_system != FileSystem::Posix
    }

    pub(super) fn is_xfs(&self) -> bool {
        self.file_system == FileSystem::Xfs
    }

    pub(super) fn is_ext4(&self) -> bool {
        self.file_system == FileSystem::Ext4
    }

    /// Writes of data are numbered too, so that all changes of a disk have one order.
    pub(super) fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn numbers(&self) -> impl Iterator<Item = u64> {
        self.changes.keys().copied()
    }

    pub(super) fn changes(&self) -> impl Iterator<Item = (u64, &Change)> {
        self.changes.iter().map(|(number, change)| (*number, change))
    }

    /// A loss begins at a change of metadata. So of many writes in a row, only the first counts.
    pub(super) fn save_attributes(&mut self, inode: InodeId, old: OldAttributes) {
        let last_change = self.changes.last_key_value().map_or(0, |(number, _)| *number);
        let mut since = self.old_attributes.range((inode, last_change + 1)..=(inode, u64::MAX));
        if since.next().is_none() {
            self.old_attributes.insert((inode, self.last_number + 1), old);
        }
    }

    pub(super) fn add(&mut self, change: Change) {
        let number = self.next_number();
        if let Change::File(_, FileChange::Place(pages, _)) = &change {
            self.page_count += pages.len() as u64;
        }
        self.index.extend(change.keys(number));
        self.changes.insert(number, change);
    }

    /// Notes that the last change has moved a directory. Such moves become durable in their order, or
    /// a loss of power could leave two directories within each other.
    pub(super) fn note_directory_move(&mut self) {
        self.directory_moves.insert(self.last_number);
    }

    /// Notes that a sync of this kind of an inode has to commit the running transaction.
    pub(super) fn touch(&mut self, inode: InodeId, kind: SyncKind) {
        if self.is_ordered() {
            self.touched.entry(inode).and_modify(|old| *old = kind.min(*old)).or_insert(kind);
        }
    }

    pub(super) fn take_all(&mut self) -> BTreeMap<u64, Change> {
        (self.index, self.touched, self.age, self.page_count) = Default::default();
        self.old_attributes.clear();
        self.directory_moves.clear();
        std::mem::take(&mut self.changes)
    }

    /// Takes the changes of a file, or of the names in a directory. A change of a name cannot be
    /// durable without the earlier ones of that name, so those come with it.
    pub(super) fn take_changes_of(&mut self, inode: InodeId) -> BTreeMap<u64, Change> {
        let saved = self.old_attributes.range((inode, 0)..=(inode, u64::MAX));
        for key in Vec::from_iter(saved.map(|(key, _)| *key)) {
            self.old_attributes.remove(&key);
        }
        let own = self.index.range((inode, OsString::new(), 0)..).take_while(|key| key.0 == inode);
        let (mut due, mut taken) = (BTreeSet::from_iter(own.map(|key| key.2)), BTreeMap::new());
        while let Some((number, change)) =
            due.pop_last().and_then(|it| self.changes.remove_entry(&it))
        {
            for key in change.keys(number) {
                self.index.remove(&key);
                let earlier = self.index.range((key.0, key.1.clone(), 0)..key).next_back();
                due.extend(earlier.map(|key| key.2));
            }
            if self.directory_moves.remove(&number) {
                due.extend(self.directory_moves.range(..number).next_back().copied());
            }
            taken.insert(number, change);
        }
        taken
    }
}
