//! The directory entries of a simulated disk, and their changes that are not durable yet.

use std::collections::{BTreeMap, BTreeSet};

use crate::DiskPath;

/// Identifies a file across renames, like an inode number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId(u64);

impl FileId {
    pub(super) fn next(self) -> FileId {
        FileId(self.0 + 1)
    }
}

/// The directories (besides the root) and files of a disk.
#[derive(Debug, Clone, Default)]
pub(super) struct Namespace {
    pub(super) dirs: BTreeSet<DiskPath>,
    pub(super) files: BTreeMap<DiskPath, FileId>,
}

impl Namespace {
    pub(super) fn has_dir(&self, dir: &DiskPath) -> bool {
        dir.parent().is_none() || self.dirs.contains(dir)
    }

    pub(super) fn has_parent_of(&self, path: &DiskPath) -> bool {
        match path.parent() {
            None | Some("") => true,
            Some(parent) => self.dirs.iter().any(|dir| dir.as_str() == parent),
        }
    }

    pub(super) fn in_dir(&self, dir: &DiskPath) -> impl Iterator<Item = &DiskPath> {
        self.files.keys().filter(move |file| file.is_in(dir))
    }

    /// The number of names that `others` adds, lacks, or gives to another file.
    pub(super) fn differences(&self, others: &Namespace) -> u64 {
        let other = |(file, id): &(&DiskPath, &FileId)| others.files.get(*file) != Some(*id);
        let changed = self.files.iter().filter(other).count();
        let added = others.files.keys().filter(|file| !self.files.contains_key(*file)).count();
        (changed + added + self.dirs.symmetric_difference(&others.dirs).count()) as u64
    }

    /// Removes entries whose parent directory does not exist.
    pub(super) fn drop_unreachable(&mut self) {
        // In ascending order every directory comes after its parent.
        for dir in self.dirs.clone() {
            if !self.has_parent_of(&dir) {
                self.dirs.remove(&dir);
            }
        }
        let files = std::mem::take(&mut self.files);
        self.files = files.into_iter().filter(|(file, _)| self.has_parent_of(file)).collect();
    }
}

/// A change of one directory. It carries its file's id, so that it still applies if an earlier
/// change is lost.
#[derive(Debug, Clone)]
pub(super) enum NameChange {
    CreateDir { dir: DiskPath },
    Create { file: DiskPath, id: FileId },
    Rename { from: DiskPath, to: DiskPath, id: FileId },
    Remove { file: DiskPath, id: FileId },
}

impl NameChange {
    /// A name in the directory that has to be synced for the change to be durable.
    pub(super) fn path(&self) -> &DiskPath {
        match self {
            NameChange::CreateDir { dir } => dir,
            NameChange::Create { file, .. } | NameChange::Remove { file, .. } => file,
            NameChange::Rename { to, .. } => to,
        }
    }

    /// Whether the change would give this file a name.
    pub(super) fn names(&self, file: FileId) -> bool {
        match self {
            NameChange::Create { id, .. } | NameChange::Rename { id, .. } => *id == file,
            NameChange::CreateDir { .. } | NameChange::Remove { .. } => false,
        }
    }

    pub(super) fn apply(&self, names: &mut Namespace) {
        match self {
            NameChange::CreateDir { dir } => {
                names.dirs.insert(dir.clone());
            }
            NameChange::Create { file, id } => {
                names.files.insert(file.clone(), *id);
            }
            NameChange::Rename { from, to, id } => {
                if names.files.get(from) == Some(id) {
                    names.files.remove(from);
                }
                names.files.insert(to.clone(), *id);
            }
            NameChange::Remove { file, id } => {
                if names.files.get(file) == Some(id) {
                    names.files.remove(file);
                }
            }
        }
    }
}
