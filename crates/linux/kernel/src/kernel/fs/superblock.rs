//! The file systems to which inodes belong.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::sync::Arc;

use quorate_image::Image;
use quorate_world::NodeId;

use super::inode::{InodeId, SuperblockId};
use super::journal::Journal;
use crate::PAGE_BYTES;
use crate::kernel::config::Config;

/// The devices of containers' file systems lie above those that all machines have.
const FIRST_DEVICE: u64 = 0xf010;

/// One file system.
#[derive(Clone, Debug)]
pub(crate) struct Superblock {
    pub(crate) medium: Medium,
    pub(crate) lower: Lower,
    /// The inodes of the lower files, by their original paths. They are never freed.
    pub(super) imported: BTreeMap<OsString, InodeId>,
    /// Those of them that have several names, by their devices and inodes on the host.
    pub(super) hard_links: BTreeMap<(u64, u64), InodeId>,
    /// A loss of power strikes the files below this inode.
    pub(super) root: Option<InodeId>,
    /// The containers that have entered it since they started, and so may have seen its files.
    pub(super) visitors: BTreeSet<NodeId>,
    pub(super) journal: Journal,
    pub(crate) is_read_only: bool,
    pub(crate) total_blocks: u64,
    /// No less than the blocks in use. Freed blocks are noticed only at the next count.
    pub(super) max_used_blocks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Medium {
    Memory,
    /// The writable layer of a container, which never fails and loses nothing.
    Layer,
    Disk,
}

/// Where a file system finds the files with which it begins, if it has any.
#[derive(Clone, Debug)]
pub(crate) enum Lower {
    /// The host's files, with the rights that the host gives.
    Host,
    /// The host's files, as a container sees those that are bound into it.
    Bound,
    Image(Arc<Image>),
}

impl Superblock {
    pub(super) fn new(config: &Config, medium: Medium, lower: Lower) -> Superblock {
        Superblock {
            medium,
            lower,
            imported: BTreeMap::new(),
            hard_links: BTreeMap::new(),
            root: None,
            visitors: BTreeSet::new(),
            journal: Journal::new(config.file_system),
            is_read_only: false,
            total_blocks: config.disk_bytes / PAGE_BYTES,
            max_used_blocks: 0,
        }
    }
}

impl SuperblockId {
    /// What `stat` says of a file system of a container.
    pub(crate) fn device(self) -> u64 {
        FIRST_DEVICE + self.0 as u64
    }

    pub(crate) fn is_of_container(self) -> bool {
        self > SuperblockId::DATA
    }
}
