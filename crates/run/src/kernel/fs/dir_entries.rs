//! Creating, renaming and removing directory entries.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use quorate_engine::trace::{DiskAction, DiskOperation};

use super::durability::Space;
use super::inode::{InodeKind, InodeRef};
use super::paths::{Entry, Follow, Target, errno_of};
use super::tree::Edit;
use crate::kernel::syscall_result::{Answer, Call, fail, has, require};
use crate::kernel::{Kernel, Moment};
use crate::trace::shown_path;

const MAX_NAME_BYTES: usize = 255;

impl Entry {
    fn edit(&self, after: Option<&InodeRef>) -> Answer<Edit> {
        require(self.name().len() <= MAX_NAME_BYTES, Errno::ENAMETOOLONG)?;
        Ok(Edit::new(self.directory.as_ref().ok_or(Errno::EACCES)?, self.name(), after.cloned()))
    }

    fn is_on_disk(&self) -> bool {
        self.directory.as_ref().is_some_and(|directory| directory.borrow().is_on_disk)
    }
}

impl Target {
    /// The simulated entry, which must not exist yet.
    fn into_new(self) -> Answer<Entry> {
        match self {
            Target::Entry(entry) if entry.node.is_none() => Ok(entry),
            Target::Host(host) if host.path.symlink_metadata().is_err() => {
                require(host.path.parent().is_some_and(Path::is_dir), Errno::ENOENT)?;
                host.refuse("creates")
            }
            _ => fail(Errno::EEXIST),
        }
    }

    /// The simulated entry, which must exist, and its inode.
    fn into_existing(self, verb: &str) -> Answer<(Entry, InodeRef)> {
        match self {
            Target::Entry(entry) => Ok(entry.inode().cloned().map(|inode| (entry, inode))?),
            Target::Host(host) => {
                host.path.symlink_metadata().map_err(|error| errno_of(&error))?;
                host.refuse(verb)
            }
            Target::Open(_) => fail(Errno::EPERM),
        }
    }
}

impl Kernel {
    /// Changes directory entries, unless a fault makes that fail. `from` is the old name in a
    /// rename.
    fn change_names(
        &mut self,
        call: Call,
        moment: Moment,
        entry: &Entry,
        edits: Vec<Edit>,
        from: Option<&Path>,
    ) -> Answer {
        let space = if moment == Moment::Create { Space::Needed } else { Space::NotNeeded };
        let failure = entry.is_on_disk().then(|| self.disk_failure(call.node, space)).flatten();
        let operation = match from {
            Some(from) => DiskOperation::rename(shown_path(from), shown_path(&entry.path)),
            None if moment == Moment::Create => {
                DiskOperation::new(DiskAction::Create, shown_path(&entry.path))
            }
            None => DiskOperation::new(DiskAction::Remove, shown_path(&entry.path)),
        };
        let machine = &mut self.machines[call.node.index()];
        if failure.is_none() {
            machine.tree.change(edits, operation.clone(), machine.real_time(self.now));
        }
        if entry.is_on_disk() {
            self.reach(call.node, moment);
            self.trace.disk(self.now, call.node, operation, failure.is_some());
        }
        failure.map_or(Ok(0), fail)
    }

    pub(super) fn create(
        &mut self,
        call: Call,
        entry: &Entry,
        kind: InodeKind,
        mode: u64,
    ) -> Answer<InodeRef> {
        let permissions = mode as u32 & 0o7777 & !self.processes[call.process].umask;
        let machine = &mut self.machines[call.node.index()];
        let inode = machine.tree.new_inode(kind, permissions, entry.is_on_disk());
        inode.borrow_mut().modified = machine.real_time(self.now);
        self.change_names(call, Moment::Create, entry, vec![entry.edit(Some(&inode))?], None)?;
        Ok(inode)
    }

    pub(in crate::kernel) fn mkdir(
        &mut self,
        call: Call,
        [directory, path, mode]: [u64; 3],
    ) -> Answer {
        let entry = self.resolve(call, directory, path, Follow::No)?.into_new()?;
        self.create(call, &entry, InodeKind::Directory([].into()), mode).map(|_| 0)
    }

    pub(in crate::kernel) fn symlink(
        &mut self,
        call: Call,
        [target, directory, path]: [u64; 3],
    ) -> Answer {
        let target = OsString::from_vec(call.memory.read_c_string(target)?);
        let entry = self.resolve(call, directory, path, Follow::No)?.into_new()?;
        self.create(call, &entry, InodeKind::Link(target.into()), 0o777).map(|_| 0)
    }

    /// Makes the name of a Unix socket, and returns its absolute path.
    pub(in crate::kernel) fn create_socket(&mut self, call: Call, path: &Path) -> Answer<PathBuf> {
        let target = self.resolve_path(call, libc::AT_FDCWD as u64, path, Follow::No)?;
        require(
            !matches!(&target, Target::Entry(entry) if entry.node.is_some()),
            Errno::EADDRINUSE,
        )?;
        let entry = target.into_new()?;
        self.create(call, &entry, InodeKind::Socket, 0o777).map(|_| entry.path)
    }

    pub(in crate::kernel) fn link(&mut self, call: Call, arguments: [u64; 5]) -> Answer {
        let [old_directory, old, new_directory, new, flags] = arguments;
        let follow = if has(flags, libc::AT_SYMLINK_FOLLOW) { Follow::Yes } else { Follow::No };
        let Target::Entry(old) = self.resolve(call, old_directory, old, follow)? else {
            return fail(Errno::EXDEV);
        };
        let (inode, new) =
            (old.inode()?, self.resolve(call, new_directory, new, Follow::No)?.into_new()?);
        require(!inode.borrow().is_directory(), Errno::EPERM)?;
        require(inode.borrow().is_on_disk == new.is_on_disk(), Errno::EXDEV)?;
        self.change_names(call, Moment::Create, &new, vec![new.edit(Some(inode))?], None)
    }

    pub(in crate::kernel) fn unlink(
        &mut self,
        call: Call,
        [directory, path, flags]: [u64; 3],
    ) -> Answer {
        let (entry, inode) =
            self.resolve(call, directory, path, Follow::No)?.into_existing("removes")?;
        check_replacement(&inode, has(flags, libc::AT_REMOVEDIR))?;
        require(entry.is_on_disk() == inode.borrow().is_on_disk, Errno::EBUSY)?;
        self.change_names(call, Moment::Remove, &entry, vec![entry.edit(None)?], None)
    }

    pub(in crate::kernel) fn rename(&mut self, call: Call, arguments: [u64; 5]) -> Answer {
        let [old_directory, old, new_directory, new, flags] = arguments;
        let (old, inode) =
            self.resolve(call, old_directory, old, Follow::No)?.into_existing("renames")?;
        let Target::Entry(new) = self.resolve(call, new_directory, new, Follow::No)? else {
            return fail(Errno::EXDEV);
        };
        let is_on_disk = inode.borrow().is_on_disk;
        require(old.is_on_disk() == is_on_disk, Errno::EBUSY)?;
        require(new.is_on_disk() == is_on_disk, Errno::EXDEV)?;
        let left_behind = match (flags as u32, &new.node) {
            (libc::RENAME_NOREPLACE, Some(_)) => return fail(Errno::EEXIST),
            (_, Some(other)) if Rc::ptr_eq(other, &inode) => return Ok(0),
            _ if new.path.starts_with(&old.path) => return fail(Errno::EINVAL),
            (libc::RENAME_EXCHANGE, _) if old.path.starts_with(&new.path) => {
                return fail(Errno::EINVAL);
            }
            (libc::RENAME_EXCHANGE, _) => Some(new.inode()?),
            (0, Some(other)) => {
                check_replacement(other, inode.borrow().is_directory()).map(|()| None)?
            }
            (0 | libc::RENAME_NOREPLACE, None) => None,
            _ => return fail(Errno::EINVAL),
        };
        let edits = vec![old.edit(left_behind)?, new.edit(Some(&inode))?];
        self.change_names(call, Moment::Rename, &new, edits, Some(&old.path))
    }
}

/// Checks that a call for directories, or for other files, may unlink this inode.
fn check_replacement(inode: &InodeRef, is_for_directories: bool) -> Answer<()> {
    match (inode.borrow().entries(), is_for_directories) {
        (Some(_), false) => fail(Errno::EISDIR),
        (Some(entries), true) => require(entries.is_empty(), Errno::ENOTEMPTY),
        (None, _) => require(!is_for_directories, Errno::ENOTDIR),
    }
}
