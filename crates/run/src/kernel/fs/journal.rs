//! The changes on a disk that are not durable yet.

use std::ffi::OsString;

use quorate_engine::trace::DiskOperation;

use super::inode::InodeId;
use crate::machine_settings::FileSystem;

#[derive(Clone, Debug)]
pub(super) struct Journal {
    pub(super) file_system: FileSystem,
    /// The oldest first. Each is kept or lost as a whole.
    pub(super) changes: Vec<(Vec<Edit>, DiskOperation)>,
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
    pub(super) fn has_same_name(&self, other: &Edit) -> bool {
        self.directory == other.directory && self.name == other.name
    }

    pub(super) fn inodes(&self) -> impl Iterator<Item = InodeId> + use<> {
        [Some(self.directory), self.before, self.after].into_iter().flatten()
    }
}

impl Journal {
    pub(super) fn new(file_system: FileSystem) -> Journal {
        Journal { file_system, changes: Vec::new() }
    }
}
