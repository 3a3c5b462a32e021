//! Files. Each machine has its data directory and its temporary folders in the supervisor's memory,
//! and sees the rest of the host's files without being able to change them.

mod contents;
mod data;
mod durability;
mod inode;
mod locks;
mod mapping;
mod names;
mod open;
mod paths;
mod status;
mod synthetic;
mod tree;

pub(super) use self::inode::{Device, OpenInode};
pub(super) use self::locks::{Lock, LockOwner};
pub(super) use self::paths::{Follow, Target};
pub(super) use self::status::Attribute;
pub(super) use self::tree::Tree;
