//! Who may read, write and search which inodes.

use nix::errno::Errno;
use nix::libc;

use super::inode::Inode;
use crate::kernel::capabilities::{CapabilitySet, DAC_OVERRIDE, DAC_READ_SEARCH, FOWNER, FSETID};
use crate::kernel::credentials::{Credentials, ROOT};

pub(crate) const READ: u32 = 4;
pub(crate) const WRITE: u32 = 2;
/// For a directory this is the right to look names up.
pub(crate) const EXECUTE: u32 = 1;

/// The ids by which a call uses files. The default is root.
#[derive(Clone, Debug, Default)]
pub(crate) struct Actor {
    pub(crate) user: u32,
    pub(crate) group: u32,
    groups: Vec<u32>,
    missing_capabilities: CapabilitySet,
}

impl Actor {
    pub(crate) fn of(Credentials { user, group, groups, capabilities }: &Credentials) -> Actor {
        Actor {
            user: user.file_system,
            group: group.file_system,
            groups: groups.clone(),
            missing_capabilities: !capabilities.effective,
        }
    }

    /// `access` asks about the real ids.
    pub(crate) fn real(Credentials { user, group, groups, capabilities }: &Credentials) -> Actor {
        let missing_capabilities = !capabilities.of_real_user(user.real == ROOT);
        Actor { user: user.real, group: group.real, groups: groups.clone(), missing_capabilities }
    }

    pub(super) fn has(&self, capability: CapabilitySet) -> bool {
        self.missing_capabilities & capability == 0
    }

    pub(crate) fn is_root(&self) -> bool {
        self.user == ROOT
    }

    pub(super) fn is_in(&self, group: u32) -> bool {
        self.group == group || self.groups.contains(&group)
    }

    /// Whether it may give a file of this group the bit that passes the group on.
    pub(super) fn may_use_group(&self, group: u32) -> bool {
        self.has(FSETID) || self.is_in(group)
    }

    /// The rights that a mode gives it.
    pub(crate) fn rights(&self, mode: u32, (user, group): (u32, u32)) -> u32 {
        let is_directory = mode & libc::S_IFMT == libc::S_IFDIR;
        let is_executable = is_directory || mode & 0o111 != 0;
        let to_search = if self.has(DAC_READ_SEARCH) { READ | u32::from(is_directory) } else { 0 };
        let rights = match () {
            () if self.has(DAC_OVERRIDE) => READ | WRITE | u32::from(is_executable),
            () if self.user == user => mode >> 6,
            () if self.is_in(group) => mode >> 3,
            () => mode,
        };
        rights & 0o7 | to_search
    }

    pub(crate) fn check(&self, inode: &Inode, wanted: u32) -> Result<(), Errno> {
        let rights = self.rights(inode.mode(), (inode.user, inode.group)) | inode.rights_of_host;
        (wanted & !rights == 0).then_some(()).ok_or(Errno::EACCES)
    }

    pub(crate) fn check_owner(&self, inode: &Inode) -> Result<(), Errno> {
        (self.has(FOWNER) || self.user == inode.user).then_some(()).ok_or(Errno::EPERM)
    }

    /// In a sticky directory, only its owner and that of a file may remove the file's name.
    pub(super) fn check_removal(&self, directory: &Inode, inode: &Inode) -> Result<(), Errno> {
        self.check(directory, WRITE | EXECUTE)?;
        match directory.permissions & libc::S_ISVTX {
            0 => Ok(()),
            _ => self.check_owner(directory).or(self.check_owner(inode)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::inode::InodeKind;
    use super::*;

    fn inode(kind: InodeKind, permissions: u32, user: u32) -> Inode {
        Inode { user, group: 7, ..Inode::new(1, kind, permissions, true) }
    }

    fn actor(user: u32, groups: &[u32]) -> Actor {
        let missing_capabilities = if user == ROOT { 0 } else { CapabilitySet::MAX };
        Actor { user, group: user, groups: groups.to_vec(), missing_capabilities }
    }

    #[test]
    fn only_the_first_class_that_fits_counts_and_root_needs_a_bit_to_execute() {
        let actors = [actor(1, &[7]), actor(2, &[7]), actor(3, &[]), actor(ROOT, &[])];
        let rights = actors.map(|actor| actor.rights(libc::S_IFREG | 0o046, (1, 7)));
        assert_eq!(rights, [0, READ, READ | WRITE, READ | WRITE]);
    }

    #[test]
    fn a_sticky_directory_protects_the_names_of_others() {
        let directory = inode(InodeKind::Directory([].into()), 0o1777, 1);
        let file = inode(InodeKind::Socket, 0o777, 2);
        let removals = [1, 2, 3, ROOT].map(|it| actor(it, &[]).check_removal(&directory, &file));
        assert_eq!(removals, [Ok(()), Ok(()), Err(Errno::EPERM), Ok(())]);
    }
}
