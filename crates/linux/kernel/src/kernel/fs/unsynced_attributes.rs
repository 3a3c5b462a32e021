//! Modes, owners and times that a loss of power can take back.
//!
//! A file with its old bytes and a new time looks up to date to a build tool. Only a disk with the
//! host's files undoes them: on the others, stored runs have them durable at once.

use super::inode::{Inode, InodeId, SuperblockId};
use super::journal::OldAttributes;
use super::tree::Tree;

impl Tree {
    /// Comes before a change of attributes, which is kept or lost with the disk's next change.
    /// Returns whether it can be lost.
    pub(super) fn save_attributes(&mut self, id: InodeId) -> bool {
        let Inode { permissions, rights_of_host, user, group, times, is_on_disk, .. } = self[id];
        let can_be_lost = is_on_disk && self.has_host_on_disk;
        if can_be_lost {
            let old = OldAttributes { permissions, rights_of_host, user, group, times };
            self.journal(id).save_attributes(id, old);
        }
        can_be_lost
    }

    /// Gives all inodes the attributes that they had before the change with this number.
    pub(super) fn undo_attributes(&mut self, disk: SuperblockId, first_lost: u64) {
        let saved = std::mem::take(&mut self[disk].journal.old_attributes);
        for ((id, number), old) in saved.into_iter().rev() {
            if number >= first_lost && self.inodes().contains_key(&id) {
                let inode = &mut self[id];
                inode.permissions = old.permissions;
                inode.rights_of_host = old.rights_of_host;
                inode.user = old.user;
                inode.group = old.group;
                inode.times = old.times;
            }
        }
    }
}
