//! Extended attributes, as on a file system without access control lists. Like modes and owners they
//! are durable at once.
//!
//! A file of the host begins without any. The real ones, such as the labels of SELinux, would differ
//! between hosts.
//!
//! # Limits
//!
//! A file can have 128 KiB of them, far more than on ext4, and they do not count towards `disk_size`.

use std::sync::Arc;

use nix::errno::Errno;
use nix::libc::{IN_ATTRIB, S_IFDIR, S_IFREG, S_ISVTX, XATTR_CREATE, XATTR_REPLACE};

use super::inode::{Inode, InodeId};
use super::permissions::{Actor, READ, WRITE};
use super::tree::Tree;
use crate::kernel::capabilities::{FileCapabilities, SETFCAP, SYS_ADMIN};

/// For all names and values of an inode. ext4 has one block, and XFS no limit. Here the largest
/// value fits, so a program that works on either works.
const MAX_BYTES: usize = 128 << 10;
pub(super) const CAPABILITY: &[u8] = b"security.capability";
const USER: &[u8] = b"user.";
const TRUSTED: &[u8] = b"trusted.";
const SECURITY: &[u8] = b"security.";
const SYSTEM: &[u8] = b"system.";

impl Inode {
    /// Those that the actor may know of, each with a zero at its end.
    pub(crate) fn extended_names(&self, actor: &Actor) -> Vec<u8> {
        let names = self.extended.iter().map(|(name, _)| name);
        let shown = names.filter(|name| !name.starts_with(TRUSTED) || actor.has(SYS_ADMIN));
        shown.flat_map(|name| name.iter().copied().chain([0])).collect()
    }

    pub(crate) fn extended_value(&self, actor: &Actor, name: &[u8]) -> Result<Arc<[u8]>, Errno> {
        let position = self.find_extended(actor, name, READ)?.ok_or(Errno::ENODATA)?;
        Ok(Arc::clone(&self.extended[position].1))
    }

    /// Those that `setcap` has given it.
    pub(super) fn capabilities(&self) -> Option<FileCapabilities> {
        let (_, value) = self.extended.iter().find(|(name, _)| name == CAPABILITY)?;
        FileCapabilities::decode(value)
    }

    fn find_extended(
        &self,
        actor: &Actor,
        name: &[u8],
        wanted: u32,
    ) -> Result<Option<usize>, Errno> {
        self.check_extended(actor, name, wanted)?;
        let key = [USER, TRUSTED, SECURITY].iter().find_map(|prefix| name.strip_prefix(*prefix));
        match key.filter(|_| !self.is_pseudo) {
            None => Err(Errno::EOPNOTSUPP),
            Some([]) => Err(Errno::EINVAL),
            Some(_) => Ok(self.extended.iter().position(|(own, _)| own == name)),
        }
    }

    /// Each namespace has its own rule; see xattr(7).
    fn check_extended(&self, actor: &Actor, name: &[u8], wanted: u32) -> Result<(), Errno> {
        let refusal = if wanted == WRITE { Errno::EPERM } else { Errno::ENODATA };
        let require = |is_allowed: bool| is_allowed.then_some(()).ok_or(refusal);
        if name.starts_with(SYSTEM) {
            return Ok(());
        } else if name.starts_with(TRUSTED) {
            return require(actor.has(SYS_ADMIN));
        } else if name.starts_with(SECURITY) {
            let needed = if name == CAPABILITY { SETFCAP } else { SYS_ADMIN };
            return require(wanted == READ || actor.has(needed));
        } else if name.starts_with(USER) {
            require(matches!(self.format(), S_IFREG | S_IFDIR))?;
            if wanted == WRITE && self.is_directory() && self.permissions & S_ISVTX != 0 {
                actor.check_owner(self)?;
            }
        }
        actor.check(self, wanted)
    }
}

impl Tree {
    /// Without a value it removes the attribute. The flags are those of `setxattr`.
    pub(crate) fn set_extended(
        &mut self,
        id: InodeId,
        actor: &Actor,
        name: &[u8],
        value: Option<&[u8]>,
        flags: i32,
        now: u64,
    ) -> Result<(), Errno> {
        let inode = &mut self[id];
        let others = inode.extended.iter().filter(|(other, _)| other != name);
        let used: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        match (inode.find_extended(actor, name, WRITE)?, value) {
            (None, None) => return Err(Errno::ENODATA),
            (None, _) if flags & XATTR_REPLACE != 0 => return Err(Errno::ENODATA),
            (Some(_), _) if flags & XATTR_CREATE != 0 => return Err(Errno::EEXIST),
            (_, Some(value)) if used + name.len() + value.len() > MAX_BYTES => {
                return Err(Errno::ENOSPC);
            }
            (None, Some(value)) => inode.extended.push((name.to_vec(), value.into())),
            (Some(position), Some(value)) => inode.extended[position].1 = value.into(),
            (Some(position), None) => _ = inode.extended.remove(position),
        }
        inode.times.changed = now.into();
        self.report_use(id, IN_ATTRIB);
        Ok(())
    }
}
