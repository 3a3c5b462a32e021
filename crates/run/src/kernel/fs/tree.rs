//! A machine's inodes and directories.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};

use super::inode::{Inode, InodeId, InodeKind, UNNAMED};
use super::journal::Journal;
use crate::kernel::ids::IdMap;
use crate::machine_settings::FileSystem;
use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

const ROOT: InodeId = InodeId(1);

#[derive(Clone, Debug)]
pub(crate) struct Tree {
    inodes: IdMap<InodeId, Inode>,
    pub(super) journal: Journal,
    last_id: u64,
    last_number: u64,
    /// The inodes to which perhaps nothing refers.
    maybe_unused: Vec<InodeId>,
}

impl Tree {
    pub(super) fn new(file_system: FileSystem) -> Tree {
        let mut tree = Tree {
            inodes: IdMap::default(),
            journal: Journal::new(file_system),
            last_id: 0,
            last_number: UNNAMED,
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

    pub(super) fn entry(&self, directory: InodeId, name: &OsStr) -> Option<InodeId> {
        self[directory].entries()?.get(name).copied()
    }

    pub(super) fn set_entry(&mut self, directory: InodeId, name: &OsStr, inode: Option<InodeId>) {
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
