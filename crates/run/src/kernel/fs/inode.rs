//! Files, directories and devices, whatever their names are.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

use nix::libc;

use super::contents::Contents;

/// The number that `stat` shows for devices and for the files that describe a machine.
pub(super) const UNNAMED: u64 = 1;

/// An inode lives as long as a name, an open file or a change that could be undone refers to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InodeId(pub(super) u64);

#[derive(Clone, Debug)]
pub(crate) struct Inode {
    pub(crate) number: u64,
    pub(crate) permissions: u32,
    pub(super) links: u32,
    /// How many open files and changes that could be undone refer to it.
    pub(super) holds: u32,
    /// In nanoseconds of the machine's real-time clock.
    pub(crate) modified: u64,
    /// Whether the inode is in the data directory. Other inodes are never slow, never fail, and
    /// vanish at a power loss.
    pub(crate) is_on_disk: bool,
    pub(crate) kind: InodeKind,
}

#[derive(Clone, Debug)]
pub(crate) enum InodeKind {
    File(Contents),
    Directory(BTreeMap<OsString, InodeId>),
    /// A directory of the host. The kernel lists it, so that its order is the same everywhere.
    HostDirectory(PathBuf),
    Link(PathBuf),
    Socket,
    Device(Device),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Device {
    Null,
    Zero,
    Random,
}

impl Inode {
    pub(crate) fn links(&self) -> u32 {
        if self.number == UNNAMED { 1 } else { self.links }
    }

    pub(crate) fn entries(&self) -> Option<&BTreeMap<OsString, InodeId>> {
        match &self.kind {
            InodeKind::Directory(entries) => Some(entries),
            _ => None,
        }
    }

    pub(crate) fn contents(&mut self) -> Option<&mut Contents> {
        match &mut self.kind {
            InodeKind::File(contents) => Some(contents),
            _ => None,
        }
    }

    /// The file type bits of the mode.
    pub(crate) fn format(&self) -> u32 {
        match self.kind {
            InodeKind::File(_) => libc::S_IFREG,
            InodeKind::Directory(_) | InodeKind::HostDirectory(_) => libc::S_IFDIR,
            InodeKind::Link(_) => libc::S_IFLNK,
            InodeKind::Socket => libc::S_IFSOCK,
            InodeKind::Device(_) => libc::S_IFCHR,
        }
    }

    pub(crate) fn is_directory(&self) -> bool {
        self.format() == libc::S_IFDIR
    }

    pub(crate) fn len(&self) -> u64 {
        match &self.kind {
            InodeKind::File(contents) => contents.len(),
            InodeKind::Link(target) => target.as_os_str().len() as u64,
            InodeKind::Directory(_) | InodeKind::HostDirectory(_) => 4096,
            InodeKind::Socket | InodeKind::Device(_) => 0,
        }
    }
}
