//! A machine's inodes and directories, and the changes of names that a loss of power could undo.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};

use quorate_engine::Stream;
use quorate_engine::trace::DiskOperation;

use super::inode::{Inode, InodeId, InodeKind, UNNAMED};
use crate::kernel::ids::IdMap;
use crate::machine_settings::FileSystem;
use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

const ROOT: InodeId = InodeId(1);

#[derive(Clone, Debug)]
pub(crate) struct Tree {
    inodes: IdMap<InodeId, Inode>,
    file_system: FileSystem,
    last_id: u64,
    last_number: u64,
    /// The changes on the disk that are not durable, the oldest first. Each is kept or lost as a
    /// whole.
    unsynced: Vec<(Vec<Edit>, DiskOperation)>,
    /// The inodes to which perhaps nothing refers.
    maybe_unused: Vec<InodeId>,
}

/// The effect of a change on one directory entry.
#[derive(Clone, Debug)]
pub(super) struct Edit {
    directory: InodeId,
    name: OsString,
    before: Option<InodeId>,
    after: Option<InodeId>,
}

impl Edit {
    fn has_same_name(&self, other: &Edit) -> bool {
        self.directory == other.directory && self.name == other.name
    }

    fn inodes(&self) -> impl Iterator<Item = InodeId> + use<> {
        [Some(self.directory), self.before, self.after].into_iter().flatten()
    }
}

impl Tree {
    pub(super) fn new(file_system: FileSystem) -> Tree {
        let mut tree = Tree {
            inodes: IdMap::default(),
            file_system,
            last_id: 0,
            last_number: UNNAMED,
            unsynced: Vec::new(),
            maybe_unused: Vec::new(),
        };
        let root = tree.add_unnamed(InodeKind::Directory(BTreeMap::new()));
        tree.hold(root);
        let data = tree.make_directories(Path::new(DATA_DIRECTORY));
        (tree[data].is_on_disk, tree[data].permissions) = (true, 0o700);
        tree.empty_temporary_folders();
        tree
    }

    fn make_directories(&mut self, path: &Path) -> InodeId {
        path.iter().skip(1).fold(ROOT, |directory, name| {
            self.entry(directory, name).unwrap_or_else(|| {
                let new = self.add(InodeKind::Directory(BTreeMap::new()), 0o1777, false);
                self.set_entry(directory, name, Some(new));
                new
            })
        })
    }

    pub(super) fn empty_temporary_folders(&mut self) {
        for folder in TEMPORARY_FOLDERS {
            let folder = self.make_directories(Path::new(folder));
            self.empty(folder);
        }
    }

    fn empty(&mut self, directory: InodeId) {
        if let InodeKind::Directory(entries) = &mut self[directory].kind {
            std::mem::take(entries).into_values().for_each(|entry| self.drop_link(entry));
        }
    }

    /// Adds an inode, which lasts until the next [`Tree::free_unused`] unless it is used.
    pub(crate) fn add(&mut self, kind: InodeKind, permissions: u32, is_on_disk: bool) -> InodeId {
        let id = self.add_unnamed(kind);
        self.last_number += 1;
        let inode = &mut self.inodes[id];
        (inode.number, inode.permissions, inode.is_on_disk) =
            (self.last_number, permissions, is_on_disk);
        id
    }

    /// Like [`Tree::add`], for an inode that no directory is to hold.
    pub(crate) fn add_unnamed(&mut self, kind: InodeKind) -> InodeId {
        self.last_id += 1;
        let (id, number, permissions) = (InodeId(self.last_id), UNNAMED, 0o666);
        let inode =
            Inode { number, permissions, links: 0, holds: 0, modified: 0, is_on_disk: false, kind };
        self.inodes.insert(id, inode);
        self.maybe_unused.push(id);
        id
    }

    pub(super) fn hold(&mut self, id: InodeId) {
        self[id].holds += 1;
    }

    pub(super) fn release(&mut self, id: InodeId) {
        self[id].holds -= 1;
        self.maybe_unused.push(id);
    }

    fn drop_link(&mut self, id: InodeId) {
        self[id].links -= 1;
        self.maybe_unused.push(id);
    }

    /// Frees the inodes to which nothing refers. Ids that the caller keeps may be invalid then.
    pub(crate) fn free_unused(&mut self) {
        while let Some(id) = self.maybe_unused.pop() {
            if self.inodes.get(&id).is_some_and(|inode| inode.links == 0 && inode.holds == 0) {
                self.empty(id);
                self.inodes.remove(&id);
            }
        }
    }

    fn entry(&self, directory: InodeId, name: &OsStr) -> Option<InodeId> {
        self[directory].entries()?.get(name).copied()
    }

    fn set_entry(&mut self, directory: InodeId, name: &OsStr, inode: Option<InodeId>) {
        let old = match (&mut self[directory].kind, inode) {
            (InodeKind::Directory(entries), Some(inode)) => entries.insert(name.to_owned(), inode),
            (InodeKind::Directory(entries), None) => entries.remove(name),
            _ => unreachable!("names lie in directories"),
        };
        inode.into_iter().for_each(|inode| self[inode].links += 1);
        old.into_iter().for_each(|old| self.drop_link(old));
    }

    /// Whether a path without links and dots lies in a simulated folder.
    pub(super) fn covers(path: &Path) -> bool {
        let disk = Path::new(DATA_DIRECTORY).parent().expect("it is not the root");
        path.starts_with(disk) || TEMPORARY_FOLDERS.iter().any(|folder| path.starts_with(folder))
    }

    /// The inode at an absolute path without links and dots.
    pub(super) fn get(&self, path: &Path) -> Option<InodeId> {
        path.iter().skip(1).try_fold(ROOT, |directory, name| self.entry(directory, name))
    }

    /// All inodes that have a name, each directory before its entries.
    pub(crate) fn walk(&self) -> Vec<(PathBuf, InodeId)> {
        let (mut all, mut next) = (vec![(PathBuf::from("/"), ROOT)], 0);
        while let Some((path, inode)) = all.get(next).cloned() {
            let entries = self[inode].entries().into_iter().flatten();
            all.extend(entries.map(|(name, entry)| (path.join(name), *entry)));
            next += 1;
        }
        all
    }

    pub(crate) fn path_of(&self, inode: InodeId) -> Option<PathBuf> {
        if let InodeKind::HostDirectory(path) = &self[inode].kind {
            return Some(path.clone());
        }
        self.walk().into_iter().find(|(_, other)| *other == inode).map(|(path, _)| path)
    }

    pub(super) fn edit(&self, directory: InodeId, name: &OsStr, after: Option<InodeId>) -> Edit {
        Edit { directory, name: name.to_owned(), before: self.entry(directory, name), after }
    }

    pub(super) fn change(&mut self, edits: Vec<Edit>, operation: DiskOperation, time: u64) {
        for edit in &edits {
            self.set_entry(edit.directory, &edit.name, edit.after);
            self[edit.directory].modified = time;
        }
        if self[edits[0].directory].is_on_disk {
            edits.iter().flat_map(Edit::inodes).for_each(|inode| self.hold(inode));
            self.unsynced.push((edits, operation));
        }
    }

    fn forget(&mut self, edits: &[Edit]) {
        edits.iter().flat_map(Edit::inodes).for_each(|inode| self.release(inode));
    }

    /// Makes the names durable that a sync of this inode covers.
    pub(super) fn sync_names(&mut self, inode: InodeId) {
        if self.file_system == FileSystem::Journaled {
            return self.sync_all_names();
        }
        // A change cannot be durable without the earlier ones of the same names.
        let mut durable: Vec<Edit> = Vec::new();
        for position in (0..self.unsynced.len()).rev() {
            let is_covered = |edit: &Edit| {
                edit.directory == inode || durable.iter().any(|it| it.has_same_name(edit))
            };
            if self.unsynced[position].0.iter().any(is_covered) {
                durable.extend(self.unsynced.remove(position).0);
            }
        }
        self.forget(&durable);
    }

    pub(super) fn sync_all_names(&mut self) {
        std::mem::take(&mut self.unsynced).iter().for_each(|(edits, _)| self.forget(edits));
    }

    /// Undoes some of the changes that are not durable, and returns them.
    pub(super) fn lose_names(&mut self, chance: &mut Stream) -> Vec<DiskOperation> {
        let (unsynced, mut lost) = (std::mem::take(&mut self.unsynced), Vec::new());
        for edit in unsynced.iter().flat_map(|(edits, _)| edits).rev() {
            self.set_entry(edit.directory, &edit.name, edit.before);
        }
        let in_journal = chance.below(unsynced.len() as u64 + 1) as usize;
        for (position, (change, operation)) in unsynced.into_iter().enumerate() {
            let is_kept = match self.file_system {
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

    #[cfg(test)]
    pub(super) fn inode_count(&self) -> usize {
        self.inodes.len()
    }
}

impl Index<InodeId> for Tree {
    type Output = Inode;

    fn index(&self, id: InodeId) -> &Inode {
        &self.inodes[id]
    }
}

impl IndexMut<InodeId> for Tree {
    fn index_mut(&mut self, id: InodeId) -> &mut Inode {
        &mut self.inodes[id]
    }
}
