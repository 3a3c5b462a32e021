//! Files. Each machine has its data directory and its temporary folders in the supervisor's memory,
//! and sees the rest of the host's files without being able to change them.

mod contents;
mod dir_entries;
mod durability;
mod inode;
mod locks;
mod mmap;
mod mounts;
mod open;
mod paths;
mod pseudo_files;
mod read_write;
mod scripts;
mod stat;
mod tree;

pub(super) use self::inode::{Device, OpenInode};
pub(super) use self::locks::{Lock, LockOwner};
pub(super) use self::mounts::Mounts;
pub(super) use self::paths::{Follow, HostPath, Target};
pub(super) use self::stat::Attribute;
pub(super) use self::tree::Tree;
