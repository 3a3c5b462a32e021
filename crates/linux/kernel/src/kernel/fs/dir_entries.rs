//! Creating, renaming and removing directory entries. The checks come in Linux's order.

use std::path::Path;

use nix::errno::Errno;
use nix::libc::{S_ISGID, S_IXGRP};
use quorate_world::trace::{DiskAction, DiskOperation};

use super::Storage;
use super::disk::Space;
use super::inode::{InodeId, InodeKind, SuperblockId, Times};
use super::journal::Edit;
use super::paths::{Ending, Entry};
use super::permissions::{EXECUTE, WRITE};
use crate::fault_points::OperationKind;
use crate::kernel::world::World;
use crate::machine_settings::Moment;
use crate::trace::shown_path;

/// What a rename does to a file that has the new name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replacement {
    Replace,
    Refuse,
    Exchange,
}

fn check(condition: bool, otherwise: Errno) -> Result<(), Errno> {
    condition.then_some(()).ok_or(otherwise)
}

impl Storage {
    fn edit(&self, entry: &Entry, after: Option<InodeId>) -> Result<Edit, Errno> {
        Ok(self.tree.edit(entry.directory.ok_or(Errno::EACCES)?, entry.name(), after))
    }

    fn is_on_disk(&self, entry: &Entry) -> bool {
        entry.directory.is_some_and(|directory| self.tree[directory].is_on_disk)
    }

    /// Whether a name can move or be linked from the file system of one inode to that of another.
    fn is_same_device(&self, world: &World, inodes: [Option<InodeId>; 2]) -> bool {
        if self.tree.has_host_on_disk {
            let [one, other] = inodes.map(|inode| inode.map(|it| self.device_of(it)));
            return one == other;
        }
        // Most users have `/tmp` on the file system of their project, and tests come to rely on it.
        let is_layer_apart = world.config.view.caller.is_none();
        let [one, other] = inodes.map(|inode| {
            let inode = &self.tree[inode?];
            Some((inode.superblock.0, is_layer_apart && inode.layer_device.is_some()))
        });
        one.unwrap_or_default() == other.unwrap_or_default()
    }

    /// A file counts as its directory, since overlayfs may give it the device of a lower layer.
    fn device_of(&self, id: InodeId) -> (SuperblockId, Option<u64>) {
        let directory = self.tree.parent(id).filter(|_| !self.tree[id].is_directory());
        let inode = &self.tree[directory.unwrap_or(id)];
        (inode.superblock, inode.layer_device)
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
        let failure =
            is_on_disk.then(|| self.disks[self.node].next_failure(world, space)).flatten();
        let path = shown_path(&entry.path);
        let operation = match from {
            Some(from) => DiskOperation::rename(shown_path(from), path),
            None if moment == Moment::Create => DiskOperation::new(DiskAction::Create, path),
            None => DiskOperation::new(DiskAction::Remove, path),
        };
        if failure.is_none() {
            let now = self.date(world);
            for inode in edits.iter().flat_map(|edit| [edit.before, edit.after]).flatten() {
                self.tree.save_attributes(inode);
                self.tree[inode].times.changed = now.into();
            }
            entry.node.into_iter().for_each(|old| self.tree[old].last_path = entry.path.clone());
            self.tree.change(edits, operation.clone(), now);
        }
        if is_on_disk {
            world.reach_at_file(self.node, moment, || entry.path.clone());
            world.note_name(moment.name(), &entry.path.to_string_lossy());
        }
        if world.trace.has_file(is_on_disk) {
            world.trace.disk(world.now, self.node, operation, failure);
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
        check_free(entry, matches!(kind, InodeKind::Directory(_)))?;
        let directory = self.check_creation(entry)?;
        let operation = match kind {
            InodeKind::Directory(_) => OperationKind::CreateFolder,
            InodeKind::Link(_) => OperationKind::Symlink,
            _ => OperationKind::Create,
        };
        let inode = self.add_inode(world, entry, directory, kind, permissions);
        self.announce_name(world, operation, inode, entry, None)?;
        let edits = vec![self.edit(entry, Some(inode))?];
        self.change_names(world, Moment::Create, entry, edits, None)?;
        self.tree.report_creation(entry, inode);
        Ok(inode)
    }

    /// Makes a file of `O_TMPFILE` in a directory. If it is linkable, it can get a name later.
    pub(crate) fn create_unnamed(
        &mut self,
        world: &World,
        entry: &Entry,
        kind: InodeKind,
        permissions: u32,
        is_linkable: bool,
    ) -> Result<InodeId, Errno> {
        let directory = entry.inode()?;
        check(self.tree[directory].is_directory(), Errno::ENOTDIR)?;
        self.tree.check_writable(entry)?;
        entry.actor.check(&self.tree[directory], WRITE | EXECUTE)?;
        check(!self.tree[directory].is_pseudo, Errno::EOPNOTSUPP)?;
        let id = self.add_inode(world, entry, directory, kind, permissions);
        let inode = &mut self.tree[id];
        inode.last_path = entry.path.join(format!("#{}", inode.number));
        inode.is_linkable = is_linkable;
        Ok(id)
    }

    /// A directory with the set-group-ID bit passes its group on, and to directories the bit too.
    fn add_inode(
        &mut self,
        world: &World,
        Entry { actor, .. }: &Entry,
        directory: InodeId,
        kind: InodeKind,
        permissions: u32,
    ) -> InodeId {
        let (parent, now) = (&self.tree[directory], self.date(world));
        let inherited = parent.permissions & S_ISGID;
        let group = if inherited == 0 { actor.group } else { parent.group };
        let id = self.tree.add_for(directory, kind, permissions);
        let inode = &mut self.tree[id];
        (inode.user, inode.group, inode.times) = (actor.user, group, Times::all(now.into()));
        if inode.is_directory() {
            inode.permissions |= inherited;
        } else if permissions & S_IXGRP != 0 && !actor.may_use_group(group) {
            inode.permissions &= !S_ISGID;
        }
        id
    }

    pub(crate) fn link(
        &mut self,
        world: &mut World,
        inode: InodeId,
        new: &Entry,
    ) -> Result<(), Errno> {
        check_free(new, false)?;
        let is_near = self.is_same_device(world, [new.directory, Some(inode)]);
        check(is_near && !self.tree[inode].is_pseudo, Errno::EXDEV)?;
        self.check_creation(new)?;
        let old = &self.tree[inode];
        check(!old.is_directory(), Errno::EPERM)?;
        check(!old.is_removed() || old.is_linkable, Errno::ENOENT)?;
        self.announce_name(world, OperationKind::Link, inode, new, None)?;
        self.change_names(world, Moment::Create, new, vec![self.edit(new, Some(inode))?], None)?;
        self.tree[inode].is_linkable = false;
        self.tree.report_links(inode);
        self.tree.report_creation(new, inode);
        Ok(())
    }

    pub(crate) fn unlink(
        &mut self,
        world: &mut World,
        entry: &Entry,
        is_for_directories: bool,
    ) -> Result<(), Errno> {
        match (entry.ending, is_for_directories) {
            (Ending::Dot, true) => return Err(Errno::EINVAL),
            (Ending::TwoDots, true) => return Err(Errno::ENOTEMPTY),
            (Ending::Name, _) | (Ending::NameAndSlash, true) => {}
            _ if self.tree[entry.inode()?].is_directory() => return Err(Errno::EISDIR),
            _ => return Err(Errno::ENOTDIR),
        }
        if self.tree.mounted_at(self.node, &entry.path).is_some() {
            return self.check_type(entry.inode()?, is_for_directories).and(Err(Errno::EBUSY));
        }
        self.tree.check_writable(entry)?;
        self.check_removal(entry, is_for_directories)?;
        self.check_empty(entry.inode()?)?;
        let kind =
            if is_for_directories { OperationKind::RemoveFolder } else { OperationKind::Remove };
        self.announce_name(world, kind, entry.inode()?, entry, None)?;
        self.change_names(world, Moment::Remove, entry, vec![self.edit(entry, None)?], None)?;
        self.tree.report_removal(entry, entry.inode()?);
        Ok(())
    }

    pub(crate) fn rename(
        &mut self,
        world: &mut World,
        old: &Entry,
        new: &Entry,
        replacement: Replacement,
    ) -> Result<(), Errno> {
        let is_exchange = replacement == Replacement::Exchange;
        let inode = self.check_names_of_rename(world, old, new, replacement)?;
        if new.node == Some(inode) {
            return Ok(());
        }
        let is_directory = |inode: InodeId| self.tree[inode].is_directory();
        self.check_removal(old, is_directory(inode))?;
        match new.node {
            Some(other) => {
                self.check_removal(new, is_directory(if is_exchange { other } else { inode }))?
            }
            None => _ = self.check_creation(new)?,
        }
        let left_behind = new.node.filter(|_| is_exchange);
        // A directory that moves gets another `..`.
        for moved in [inode].into_iter().chain(left_behind).filter(|it| is_directory(*it)) {
            if old.directory != new.directory {
                old.actor.check(&self.tree[moved], WRITE)?;
            }
        }
        new.node.filter(|_| !is_exchange).map_or(Ok(()), |other| self.check_empty(other))?;
        self.announce_name(world, OperationKind::Rename, inode, new, Some(old))?;
        if new.node.is_some() && left_behind.is_none() {
            self.prepare_replacement(inode);
        }
        let edits = vec![self.edit(old, left_behind)?, self.edit(new, Some(inode))?];
        self.change_names(world, Moment::Rename, new, edits, Some(&old.path))?;
        self.tree.report_rename(old, new, is_exchange);
        Ok(())
    }

    /// The checks that need no permission. Returns the inode that moves.
    fn check_names_of_rename(
        &self,
        world: &World,
        old: &Entry,
        new: &Entry,
        replacement: Replacement,
    ) -> Result<InodeId, Errno> {
        let is_exchange = replacement == Replacement::Exchange;
        let is_name = |entry: &Entry| matches!(entry.ending, Ending::Name | Ending::NameAndSlash);
        let may_replace = replacement != Replacement::Refuse;
        check(is_name(old), Errno::EBUSY)?;
        check(is_name(new), if may_replace { Errno::EBUSY } else { Errno::EEXIST })?;
        if [old, new].iter().any(|entry| self.tree.holds_mount_point(self.node, &entry.path)) {
            return check(may_replace || new.node.is_none(), Errno::EEXIST).and(Err(Errno::EBUSY));
        }
        let is_near = self.is_same_device(world, [old.directory, new.directory]);
        check(is_near && old.is_in_mount_of(new, world), Errno::EXDEV)?;
        self.tree.check_writable(old)?;
        let inode = old.inode()?;
        new.check_name()?;
        check(new.directory.is_none_or(|it| !self.tree[it].is_removed()), Errno::ENOENT)?;
        check(may_replace || new.node.is_none(), Errno::EEXIST)?;
        let at_new = if is_exchange { new.inode()? } else { inode };
        for (entry, inode) in [(old, inode), (new, at_new)] {
            check(entry.ending == Ending::Name || self.tree[inode].is_directory(), Errno::ENOTDIR)?;
        }
        let holds = |outer: &Entry, inner: &Entry| {
            inner
                .directory
                .zip(outer.node)
                .is_some_and(|(at, outer)| self.tree.is_within(at, outer))
        };
        check(!holds(old, new), Errno::EINVAL)?;
        check(!holds(new, old), if is_exchange { Errno::EINVAL } else { Errno::ENOTEMPTY })?;
        Ok(inode)
    }

    /// Returns the directory that is to get the name.
    fn check_creation(&self, entry: &Entry) -> Result<InodeId, Errno> {
        let directory = entry.directory.ok_or(entry.write_error.unwrap_or(Errno::EACCES))?;
        check(!self.tree[directory].is_removed(), Errno::ENOENT)?;
        self.tree.check_writable(entry)?;
        entry.actor.check(&self.tree[directory], WRITE | EXECUTE).map(|()| directory)
    }

    /// Checks that a call for directories, or for other files, may remove this name.
    fn check_removal(&self, entry: &Entry, is_for_directories: bool) -> Result<(), Errno> {
        let (inode, directory) = (entry.inode()?, entry.directory.ok_or(Errno::EACCES)?);
        entry.actor.check_removal(&self.tree[directory], &self.tree[inode])?;
        self.check_type(inode, is_for_directories)?;
        check(self.is_on_disk(entry) == self.tree[inode].is_on_disk, Errno::EBUSY)
    }

    fn check_type(&self, inode: InodeId, is_for_directories: bool) -> Result<(), Errno> {
        match (self.tree[inode].is_directory(), is_for_directories) {
            (true, false) => Err(Errno::EISDIR),
            (false, true) => Err(Errno::ENOTDIR),
            _ => Ok(()),
        }
    }

    fn check_empty(&self, inode: InodeId) -> Result<(), Errno> {
        check(self.tree[inode].entries().is_none_or(|it| it.is_empty()), Errno::ENOTEMPTY)
    }
}

/// Checks that a new directory, or another file, can have this name.
fn check_free(entry: &Entry, is_directory: bool) -> Result<(), Errno> {
    entry.check_name()?;
    check(entry.node.is_none(), Errno::EEXIST)?;
    check(is_directory || entry.ending == Ending::Name, Errno::ENOENT)
}
