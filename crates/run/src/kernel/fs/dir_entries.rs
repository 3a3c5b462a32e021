//! Creating, renaming and removing directory entries.

use std::path::Path;

use nix::errno::Errno;
use quorate_engine::trace::{DiskAction, DiskOperation};

use super::Storage;
use super::disk::Space;
use super::inode::{InodeId, InodeKind};
use super::journal::Edit;
use super::paths::Entry;
use crate::kernel::world::World;
use crate::machine_settings::Moment;
use crate::trace::shown_path;

const MAX_NAME_BYTES: usize = 255;

/// What a rename does to a file that has the new name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replacement {
    Replace,
    Refuse,
    Exchange,
}

impl Storage {
    fn edit(&self, entry: &Entry, after: Option<InodeId>) -> Result<Edit, Errno> {
        if entry.name().len() > MAX_NAME_BYTES {
            return Err(Errno::ENAMETOOLONG);
        }
        Ok(self.tree.edit(entry.directory.ok_or(Errno::EACCES)?, entry.name(), after))
    }

    fn is_on_disk(&self, entry: &Entry) -> bool {
        entry.directory.is_some_and(|directory| self.tree[directory].is_on_disk)
    }

    /// Fails unless an entry and an inode belong to the same file system.
    fn check_same_device(
        &self,
        entry: &Entry,
        inode: InodeId,
        otherwise: Errno,
    ) -> Result<(), Errno> {
        if self.is_on_disk(entry) == self.tree[inode].is_on_disk { Ok(()) } else { Err(otherwise) }
    }

    /// Changes directory entries, unless a fault makes that fail. `from` is the old name in a
    /// rename.
    fn change_names(
        &mut self,
        world: &mut World,
        moment: Moment,
        entry: &Entry,
        edits: Vec<Edit>,
        from: Option<&Path>,
    ) -> Result<(), Errno> {
        let space = if moment == Moment::Create { Space::Needed } else { Space::NotNeeded };
        let is_on_disk = self.is_on_disk(entry);
        let failure = is_on_disk.then(|| self.disk.next_failure(world, space)).flatten();
        let path = shown_path(&entry.path);
        let operation = match from {
            Some(from) => DiskOperation::rename(shown_path(from), path),
            None if moment == Moment::Create => DiskOperation::new(DiskAction::Create, path),
            None => DiskOperation::new(DiskAction::Remove, path),
        };
        if failure.is_none() {
            self.tree.change(edits, operation.clone(), self.date(world));
        }
        if is_on_disk {
            world.reach(self.node, moment);
            world.trace.disk(world.now, self.node, operation, failure.is_some());
        }
        failure.map_or(Ok(()), Err)
    }

    /// Gives an entry that does not exist a new inode.
    pub(crate) fn create(
        &mut self,
        world: &mut World,
        entry: &Entry,
        kind: InodeKind,
        permissions: u32,
    ) -> Result<InodeId, Errno> {
        let inode = self.tree.add(kind, permissions, self.is_on_disk(entry));
        self.tree[inode].modified = self.date(world);
        self.change_names(
            world,
            Moment::Create,
            entry,
            vec![self.edit(entry, Some(inode))?],
            None,
        )?;
        Ok(inode)
    }

    pub(crate) fn link(
        &mut self,
        world: &mut World,
        inode: InodeId,
        new: &Entry,
    ) -> Result<(), Errno> {
        if self.tree[inode].is_directory() {
            return Err(Errno::EPERM);
        }
        self.check_same_device(new, inode, Errno::EXDEV)?;
        self.change_names(world, Moment::Create, new, vec![self.edit(new, Some(inode))?], None)
    }

    pub(crate) fn unlink(
        &mut self,
        world: &mut World,
        entry: &Entry,
        is_for_directories: bool,
    ) -> Result<(), Errno> {
        self.check_removal(entry.inode()?, is_for_directories)?;
        self.check_same_device(entry, entry.inode()?, Errno::EBUSY)?;
        self.change_names(world, Moment::Remove, entry, vec![self.edit(entry, None)?], None)
    }

    pub(crate) fn rename(
        &mut self,
        world: &mut World,
        old: &Entry,
        new: &Entry,
        replacement: Replacement,
    ) -> Result<(), Errno> {
        let inode = old.inode()?;
        self.check_same_device(old, inode, Errno::EBUSY)?;
        self.check_same_device(new, inode, Errno::EXDEV)?;
        let left_behind = match (replacement, new.node) {
            (Replacement::Refuse, Some(_)) => return Err(Errno::EEXIST),
            (_, Some(other)) if other == inode => return Ok(()),
            _ if new.path.starts_with(&old.path) => return Err(Errno::EINVAL),
            (Replacement::Exchange, _) if old.path.starts_with(&new.path) => {
                return Err(Errno::EINVAL);
            }
            (Replacement::Exchange, _) => Some(new.inode()?),
            (_, Some(other)) => {
                self.check_removal(other, self.tree[inode].is_directory()).map(|()| None)?
            }
            (_, None) => None,
        };
        let edits = vec![self.edit(old, left_behind)?, self.edit(new, Some(inode))?];
        self.change_names(world, Moment::Rename, new, edits, Some(&old.path))
    }

    /// Checks that a call for directories, or for other files, may unlink this inode.
    fn check_removal(&self, inode: InodeId, is_for_directories: bool) -> Result<(), Errno> {
        match (self.tree[inode].entries(), is_for_directories) {
            (Some(_), false) => Err(Errno::EISDIR),
            (Some(entries), true) if !entries.is_empty() => Err(Errno::ENOTEMPTY),
            (None, true) => Err(Errno::ENOTDIR),
            _ => Ok(()),
        }
    }
}
