//! A machine's simulated directories, and the changes of names that a loss of power could undo.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_engine::Stream;
use quorate_engine::trace::DiskOperation;

use super::inode::{Inode, InodeKind, InodeRef};
use crate::machine_settings::FileSystem;
use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

#[derive(Debug)]
pub(in crate::kernel) struct Tree {
    pub(super) root: InodeRef,
    file_system: FileSystem,
    last_number: u64,
    /// The changes on the disk that are not durable, the oldest first. Each is kept or lost as a
    /// whole.
    unsynced: Vec<(Vec<Edit>, DiskOperation)>,
}

/// The effect of a change on one directory entry.
#[derive(Debug)]
pub(super) struct Edit {
    directory: InodeRef,
    name: OsString,
    before: Option<InodeRef>,
    after: Option<InodeRef>,
}

impl Edit {
    pub(super) fn new(
        directory: &InodeRef,
        name: &std::ffi::OsStr,
        after: Option<InodeRef>,
    ) -> Edit {
        let mut edit =
            Edit { directory: Rc::clone(directory), name: name.to_owned(), before: None, after };
        edit.before = edit.present();
        edit
    }

    fn present(&self) -> Option<InodeRef> {
        self.directory.borrow().entries()?.get(&self.name).cloned()
    }

    fn set(&self, inode: Option<&InodeRef>) {
        let old = match (&mut self.directory.borrow_mut().kind, inode) {
            (InodeKind::Directory(entries), Some(inode)) => {
                entries.insert(self.name.clone(), Rc::clone(inode))
            }
            (InodeKind::Directory(entries), None) => entries.remove(&self.name),
            _ => unreachable!("names lie in directories"),
        };
        inode.into_iter().for_each(|inode| inode.borrow_mut().links += 1);
        old.into_iter().for_each(|old| old.borrow_mut().links -= 1);
    }

    /// Whether the name is as this edit has found it.
    fn applies(&self) -> bool {
        self.present().as_ref().map(Rc::as_ptr) == self.before.as_ref().map(Rc::as_ptr)
    }

    fn has_same_name(&self, other: &Edit) -> bool {
        Rc::ptr_eq(&self.directory, &other.directory) && self.name == other.name
    }
}

impl Tree {
    pub(in crate::kernel) fn new(file_system: FileSystem) -> Tree {
        let root = Inode::detached(InodeKind::Directory(BTreeMap::new()));
        let mut tree = Tree { root, file_system, last_number: 1, unsynced: Vec::new() };
        let data = tree.make_directories(Path::new(DATA_DIRECTORY));
        (data.borrow_mut().is_on_disk, data.borrow_mut().permissions) = (true, 0o700);
        tree.empty_temporary_folders();
        tree
    }

    fn make_directories(&mut self, path: &Path) -> InodeRef {
        let mut directory = Rc::clone(&self.root);
        for name in path.iter().skip(1) {
            let edit = Edit::new(&directory, name, None);
            directory = edit.before.clone().unwrap_or_else(|| {
                let new = self.new_inode(InodeKind::Directory(BTreeMap::new()), 0o1777, false);
                edit.set(Some(&new));
                new
            });
        }
        directory
    }

    pub(super) fn empty_temporary_folders(&mut self) {
        for folder in TEMPORARY_FOLDERS {
            self.make_directories(Path::new(folder)).borrow_mut().kind =
                InodeKind::Directory(BTreeMap::new());
        }
    }

    pub(super) fn new_inode(
        &mut self,
        kind: InodeKind,
        permissions: u32,
        is_on_disk: bool,
    ) -> InodeRef {
        self.last_number += 1;
        Rc::new(RefCell::new(Inode {
            number: self.last_number,
            permissions,
            links: 0,
            modified: 0,
            is_on_disk,
            kind,
        }))
    }

    /// Whether a path without links and dots lies in a simulated folder.
    pub(super) fn covers(path: &Path) -> bool {
        let disk = Path::new(DATA_DIRECTORY).parent().expect("it is not the root");
        path.starts_with(disk) || TEMPORARY_FOLDERS.iter().any(|folder| path.starts_with(folder))
    }

    /// The inode at an absolute path without links and dots.
    pub(super) fn get(&self, path: &Path) -> Option<InodeRef> {
        let step = |directory: InodeRef, name| directory.borrow().entries()?.get(name).cloned();
        path.iter().skip(1).try_fold(Rc::clone(&self.root), step)
    }

    /// All inodes that have a name, each directory before its entries.
    pub(super) fn walk(&self) -> Vec<(PathBuf, InodeRef)> {
        let (mut all, mut next) = (vec![(PathBuf::from("/"), Rc::clone(&self.root))], 0);
        while let Some((path, inode)) = all.get(next).cloned() {
            let inode = inode.borrow();
            let entries = inode.entries().into_iter().flatten();
            all.extend(entries.map(|(name, entry)| (path.join(name), Rc::clone(entry))));
            next += 1;
        }
        all
    }

    pub(super) fn path_of(&self, inode: &InodeRef) -> Option<PathBuf> {
        if let InodeKind::HostDirectory(path) = &inode.borrow().kind {
            return Some(path.clone());
        }
        self.walk().into_iter().find(|(_, other)| Rc::ptr_eq(other, inode)).map(|(path, _)| path)
    }

    pub(super) fn change(&mut self, edits: Vec<Edit>, operation: DiskOperation, time: u64) {
        for edit in &edits {
            edit.set(edit.after.as_ref());
            edit.directory.borrow_mut().modified = time;
        }
        if edits[0].directory.borrow().is_on_disk {
            self.unsynced.push((edits, operation));
        }
    }

    /// Makes the names durable that a sync of this inode covers.
    pub(super) fn sync_names(&mut self, inode: &InodeRef) {
        if self.file_system == FileSystem::Journaled {
            return self.sync_all_names();
        }
        // A change cannot be durable without the earlier ones of the same names.
        let mut durable: Vec<Edit> = Vec::new();
        for position in (0..self.unsynced.len()).rev() {
            let is_covered = |edit: &Edit| {
                Rc::ptr_eq(&edit.directory, inode)
                    || durable.iter().any(|it| it.has_same_name(edit))
            };
            if self.unsynced[position].0.iter().any(is_covered) {
                durable.extend(self.unsynced.remove(position).0);
            }
        }
    }

    pub(super) fn sync_all_names(&mut self) {
        self.unsynced.clear();
    }

    /// Undoes some of the changes that are not durable, and returns them.
    pub(super) fn lose_names(&mut self, chance: &mut Stream) -> Vec<DiskOperation> {
        let (unsynced, mut lost) = (std::mem::take(&mut self.unsynced), Vec::new());
        unsynced
            .iter()
            .flat_map(|(edits, _)| edits)
            .rev()
            .for_each(|edit| edit.set(edit.before.as_ref()));
        let in_journal = chance.below(unsynced.len() as u64 + 1) as usize;
        for (position, (change, operation)) in unsynced.into_iter().enumerate() {
            let is_kept = match self.file_system {
                FileSystem::Journaled => position < in_journal,
                FileSystem::Posix => chance.chance(500_000),
            };
            if is_kept && change.iter().all(Edit::applies) && !change.iter().any(makes_a_cycle) {
                change.iter().for_each(|edit| edit.set(edit.after.as_ref()));
            } else {
                lost.push(operation);
            }
        }
        lost
    }
}

/// Whether an edit would move a directory into itself, since an earlier move was lost.
fn makes_a_cycle(edit: &Edit) -> bool {
    fn holds(inode: &InodeRef, directory: &InodeRef) -> bool {
        Rc::ptr_eq(inode, directory)
            || inode
                .borrow()
                .entries()
                .is_some_and(|all| all.values().any(|entry| holds(entry, directory)))
    }
    edit.after.as_ref().is_some_and(|moved| holds(moved, &edit.directory))
}
