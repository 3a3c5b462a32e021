//! Files, directories and devices, whatever their names are.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;

use nix::libc;

use super::contents::Contents;
use crate::kernel::descriptors::FileKind;

/// An inode lives as long as a name, an open file or a change that could be undone refers to it.
pub(super) type InodeRef = Rc<RefCell<Inode>>;

#[derive(Debug)]
pub(in crate::kernel) struct Inode {
    pub(super) number: u64,
    pub(super) permissions: u32,
    pub(super) links: u32,
    /// In nanoseconds of the machine's real-time clock.
    pub(super) modified: u64,
    /// Whether the inode is in the data directory. Other inodes are never slow, never fail, and
    /// vanish at a power loss.
    pub(super) is_on_disk: bool,
    pub(super) kind: InodeKind,
}

#[derive(Debug)]
pub(super) enum InodeKind {
    File(Contents),
    Directory(BTreeMap<OsString, InodeRef>),
    /// A directory of the host. The kernel lists it, so that its order is the same everywhere.
    HostDirectory(PathBuf),
    Link(PathBuf),
    Socket,
    Device(Device),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::kernel) enum Device {
    Null,
    Zero,
    Random,
}

#[derive(Debug)]
pub(in crate::kernel) struct OpenInode {
    pub(super) inode: InodeRef,
    pub(in crate::kernel) offset: u64,
    /// A directory's entries that were not read yet, the last one first.
    pub(super) listing: Vec<Vec<u8>>,
}

impl Inode {
    /// An inode that no directory holds.
    pub(super) fn detached(kind: InodeKind) -> InodeRef {
        let inode =
            Inode { number: 1, permissions: 0o666, links: 1, modified: 0, is_on_disk: false, kind };
        Rc::new(RefCell::new(inode))
    }

    pub(super) fn entries(&self) -> Option<&BTreeMap<OsString, InodeRef>> {
        match &self.kind {
            InodeKind::Directory(entries) => Some(entries),
            _ => None,
        }
    }

    pub(super) fn contents(&mut self) -> Option<&mut Contents> {
        match &mut self.kind {
            InodeKind::File(contents) => Some(contents),
            _ => None,
        }
    }

    /// The file type bits of the mode.
    pub(super) fn format(&self) -> u32 {
        match self.kind {
            InodeKind::File(_) => libc::S_IFREG,
            InodeKind::Directory(_) | InodeKind::HostDirectory(_) => libc::S_IFDIR,
            InodeKind::Link(_) => libc::S_IFLNK,
            InodeKind::Socket => libc::S_IFSOCK,
            InodeKind::Device(_) => libc::S_IFCHR,
        }
    }

    pub(super) fn is_directory(&self) -> bool {
        self.format() == libc::S_IFDIR
    }

    pub(super) fn len(&self) -> u64 {
        match &self.kind {
            InodeKind::File(contents) => contents.len(),
            InodeKind::Link(target) => target.as_os_str().len() as u64,
            InodeKind::Directory(_) | InodeKind::HostDirectory(_) => 4096,
            InodeKind::Socket | InodeKind::Device(_) => 0,
        }
    }
}

impl Device {
    pub(in crate::kernel) fn open(self) -> FileKind {
        OpenInode::of(Inode::detached(InodeKind::Device(self)))
    }
}

impl OpenInode {
    pub(super) fn of(inode: InodeRef) -> FileKind {
        FileKind::Inode(OpenInode { inode, offset: 0, listing: Vec::new() })
    }

    pub(in crate::kernel) fn bytes_left(&self) -> u64 {
        self.inode.borrow().len().saturating_sub(self.offset)
    }
}
