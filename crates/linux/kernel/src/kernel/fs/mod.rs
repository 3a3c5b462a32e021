//! Files. Each machine has its data directory and its temporary folders in the supervisor's memory,
//! and sees the rest of the host's files below a writable layer. A container has volumes too, and
//! may have an image in the place of the host. With [`Config::has_host_on_disk`] that layer lies on
//! the disk of the data directory, and `/tmp` is a part of it.

mod announcements;
mod attributes;
mod contents;
mod digests;
mod dir_entries;
mod disk;
mod durability;
mod early_write_back;
mod export;
mod extended_attributes;
mod file_events;
mod host_changes;
mod inode;
mod inotify;
mod journal;
mod layer;
mod locks;
mod loss;
mod loss_candidates;
mod loss_listing;
mod manner;
mod mount_points;
mod mounts;
mod pages;
mod paths;
mod permissions;
mod power_loss;
mod read_write;
mod replacement;
mod space;
mod storages;
mod stored;
mod superblock;
mod tree;
mod unsynced_attributes;
mod unsynced_names;
mod volumes;
mod walk;
mod write_back;

use std::collections::BTreeSet;

use quorate_world::NodeId;

pub(crate) use self::attributes::{Attribute, NewTime};
pub(crate) use self::contents::Contents;
pub(crate) use self::dir_entries::Replacement;
use self::disk::Disk;
pub(crate) use self::durability::{FileSync, SyncScope};
pub(crate) use self::inode::{
    Device, InodeId, InodeKind, LowerFile, Readers, SuperblockId, Times, Timestamp,
};
pub(crate) use self::journal::SyncKind;
use self::locks::Locks;
pub(crate) use self::locks::{Lock, LockKind, LockOwner};
pub(crate) use self::mounts::{HostPath, MountId, MountTables, Mounts};
pub(crate) use self::pages::WHOLE_FILE;
pub(crate) use self::paths::{Directory, Ending, Entry, Follow, Lookup, Walked};
pub(crate) use self::permissions::{Actor, EXECUTE, READ, WRITE};
pub(crate) use self::read_write::Allocation;
pub use self::replacement::DiskVersions;
pub(crate) use self::space::Shortage;
use self::space::Usage;
pub(crate) use self::storages::Storages;
pub(crate) use self::superblock::{Lower, Medium};
pub(crate) use self::tree::Tree;
use super::config::Config;
use super::ids::{FileId, IdMap};

/// The files of one machine, or of all containers, since those can share volumes.
#[derive(Clone, Debug)]
pub struct Storage {
    /// The machine that acts. Its clock dates a change, and its faults strike it.
    node: NodeId,
    pub(crate) tree: Tree,
    pub(crate) locks: Locks,
    disks: IdMap<NodeId, Disk>,
    usage: Usage,
    /// The open files whose next sync reports that an earlier one has failed.
    unreported_files: BTreeSet<FileId>,
    /// The files whose data has failed to be written, which no program has learned yet.
    unreported_inodes: BTreeSet<InodeId>,
    /// The files that may have dirty pages, and for how many seconds they have had them.
    dirty: IdMap<InodeId, u32>,
    /// The files that programs have mapped, each with the open file of its last mapping.
    mapped: IdMap<InodeId, FileId>,
    /// The files with a shared mapping that `mprotect` can make writable.
    pub(crate) write_protected: BTreeSet<InodeId>,
    open: IdMap<FileId, OpenInode>,
    /// The open ends of named pipes and of terminals.
    special_files: IdMap<FileId, InodeId>,
}

#[derive(Clone, Debug)]
pub(crate) struct OpenInode {
    pub(crate) inode: InodeId,
    /// The mount through which it was opened.
    pub(crate) mount: Option<MountId>,
    pub(crate) offset: u64,
    /// A directory's entries, as they were when its listing began. The offset counts them.
    pub(crate) listing: Vec<Vec<u8>>,
}

impl Storage {
    pub(super) fn new(node: NodeId, config: &Config) -> Storage {
        let mut disks = IdMap::default();
        disks.insert(node, Disk::new(node, config.seed));
        Storage {
            node,
            tree: Tree::new(config),
            locks: Locks::default(),
            disks,
            usage: Usage::default(),
            unreported_files: BTreeSet::new(),
            unreported_inodes: BTreeSet::new(),
            dirty: IdMap::default(),
            mapped: IdMap::default(),
            write_protected: BTreeSet::new(),
            open: IdMap::default(),
            special_files: IdMap::default(),
        }
    }

    pub(crate) fn disk(&mut self) -> &mut Disk {
        &mut self.disks[self.node]
    }

    pub(super) fn open(&mut self, file: FileId, inode: InodeId) {
        self.tree.begin_use(inode);
        self.open.insert(file, OpenInode { inode, mount: None, offset: 0, listing: Vec::new() });
    }

    pub(crate) fn add_special_file(&mut self, file: FileId, inode: InodeId) {
        self.tree.begin_use(inode);
        self.special_files.insert(file, inode);
    }

    /// Like [`Storage::inode_of`], also for an end of a named pipe or of a terminal.
    pub(crate) fn named_inode_of(&self, file: FileId) -> Option<InodeId> {
        self.inode_of(file).or_else(|| self.special_files.get(&file).copied())
    }

    pub(super) fn close(&mut self, file: FileId) {
        self.special_files.remove(&file).into_iter().for_each(|inode| self.tree.end_use(inode));
        if let Some(open) = self.open.remove(&file) {
            self.note_close(open.inode);
            self.tree.end_use(open.inode);
        }
    }

    /// `None` for a file of another kind.
    pub(crate) fn opened(&mut self, file: FileId) -> Option<&mut OpenInode> {
        self.open.get_mut(&file)
    }

    /// The open files of an inode.
    pub(super) fn files_of(&self, inode: InodeId) -> Vec<FileId> {
        self.open.ids(|open| open.inode == inode)
    }

    pub(crate) fn mount_of(&self, file: FileId) -> Option<MountId> {
        self.open.get(&file)?.mount
    }

    pub(crate) fn inode_of(&self, file: FileId) -> Option<InodeId> {
        self.open.get(&file).map(|open| open.inode)
    }
}

#[cfg(test)]
mod disk_tests;
#[cfg(test)]
mod tests;
