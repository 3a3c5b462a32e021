//! Changes of an inode's mode, owner and times.

use nix::errno::Errno;
use nix::libc::{IN_ACCESS, IN_ATTRIB, IN_MODIFY, S_ISGID, S_ISUID, S_IXGRP};

use super::inode::{Inode, InodeId, Timestamp};
use super::journal::SyncKind;
use super::permissions::{Actor, WRITE};
use super::tree::Tree;
use crate::kernel::capabilities::CHOWN;
use crate::kernel::clocks::SECOND;
use crate::kernel::credentials::{ProgramIds, ROOT};

/// As with the mount option `relatime`, a read renews a time of access that is this old.
const MAX_ACCESS_AGE: Timestamp = 24 * 3600 * SECOND as Timestamp;

/// What a call changes. `None` stays as it is.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Attribute {
    Mode(u32),
    Owner {
        user: Option<u32>,
        group: Option<u32>,
    },
    /// Of the last access, and of the last change of the contents.
    Times([Option<NewTime>; 2]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NewTime {
    Now,
    At(Timestamp),
}

impl Tree {
    pub(crate) fn set_attribute(
        &mut self,
        id: InodeId,
        actor: &Actor,
        attribute: Attribute,
        now: u64,
    ) -> Result<(), Errno> {
        if self.save_attributes(id) {
            self.journal(id).touch(id, SyncKind::Full);
        }
        let inode = &mut self[id];
        let event = match attribute {
            Attribute::Owner { user: None, group: None } if inode.privilege_bits() == 0 => 0,
            Attribute::Times([_, None]) => IN_ACCESS,
            Attribute::Times([None, _]) => IN_MODIFY,
            _ => IN_ATTRIB,
        };
        match attribute {
            Attribute::Mode(mode) => {
                actor.check_owner(inode)?;
                let denied = if actor.may_use_group(inode.group) { 0 } else { S_ISGID };
                inode.permissions = mode & 0o7777 & !denied;
                inode.rights_of_host = 0;
            }
            Attribute::Owner { user, group } => inode.set_owner(actor, user, group)?,
            Attribute::Times(times) => inode.set_times(actor, times, now.into())?,
        }
        inode.times.changed = now.into();
        self.report_use(id, event);
        Ok(())
    }

    /// A program has changed the contents of a file, or the entries of a directory.
    pub(crate) fn note_write(&mut self, id: InodeId, now: u64) {
        self.save_attributes(id);
        let inode = &mut self[id];
        (inode.times.modified, inode.times.changed) = (now.into(), now.into());
        // Linux spares the bits if root writes, who mostly is the owner then.
        if inode.user != ROOT {
            inode.permissions &= !inode.privilege_bits();
        }
        if !inode.is_directory() {
            self.report_use(id, IN_MODIFY);
        }
    }

    /// A program has read a file, or listed a directory.
    pub(crate) fn note_read(&mut self, id: InodeId, now: u64) {
        // Linux reads most files of the host unseen, so all of them are as with `noatime`.
        let is_own = self[id].lower.is_none();
        let (times, now) = (&mut self[id].times, Timestamp::from(now));
        if is_own && times.accessed <= times.modified.max(times.changed).max(now - MAX_ACCESS_AGE) {
            times.accessed = now;
        }
        self.report_use(id, IN_ACCESS);
    }
}

impl Inode {
    pub(crate) fn program_ids(&self) -> ProgramIds {
        let has = |bit: u32| self.privilege_bits() & bit != 0;
        ProgramIds {
            user: has(S_ISUID).then_some(self.user),
            group: has(S_ISGID).then_some(self.group),
            capabilities: self.capabilities(),
        }
    }

    /// The bits that would let a program run as its owner or its group.
    fn privilege_bits(&self) -> u32 {
        let of_group = if self.permissions & S_IXGRP == 0 { 0 } else { S_ISGID };
        if self.is_directory() { 0 } else { self.permissions & (S_ISUID | of_group) }
    }

    fn set_owner(
        &mut self,
        actor: &Actor,
        user: Option<u32>,
        group: Option<u32>,
    ) -> Result<(), Errno> {
        if self.privilege_bits() != 0 {
            actor.check_owner(self)?;
        }
        let is_owner = actor.user == self.user;
        let needs_no_privilege = user.is_none_or(|user| is_owner && user == self.user)
            && group.is_none_or(|group| is_owner && (group == self.group || actor.is_in(group)));
        let user = user.unwrap_or(self.user);
        let group = group.unwrap_or(self.group);
        if !needs_no_privilege && !actor.has(CHOWN) {
            return Err(Errno::EPERM);
        }
        if user != self.user {
            self.rights_of_host = 0;
        }
        (self.user, self.group) = (user, group);
        self.permissions &= !self.privilege_bits();
        Ok(())
    }

    fn set_times(
        &mut self,
        actor: &Actor,
        new: [Option<NewTime>; 2],
        now: Timestamp,
    ) -> Result<(), Errno> {
        match new {
            [Some(NewTime::Now), Some(NewTime::Now)] => {
                actor.check_owner(self).or(actor.check(self, WRITE))?;
            }
            _ => actor.check_owner(self)?,
        }
        for (time, new) in [&mut self.times.accessed, &mut self.times.modified].into_iter().zip(new)
        {
            *time = new.map_or(*time, |new| if let NewTime::At(time) = new { time } else { now });
        }
        Ok(())
    }
}
