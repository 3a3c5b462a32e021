//! What programs learn about a file of the host without reading it.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use quorate_image::{Entry, EntryKind};
use rustix::fs::{Access, FileType};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Attributes {
    pub(crate) device: u64,
    pub(crate) inode: u64,
    pub(crate) mode: u32,
    pub(crate) owner: u32,
    /// How many names it has. Older archives do not say.
    #[serde(default)]
    pub(crate) links: u32,
    pub len: u64,
    /// In seconds and nanoseconds.
    pub(crate) modified: [i64; 2],
    /// What `access` allows the packer. Only archives need it.
    pub(super) rights: u32,
}

impl Attributes {
    pub(super) fn of(file: &Metadata) -> Attributes {
        Attributes {
            device: file.dev(),
            inode: file.ino(),
            mode: file.mode(),
            owner: file.uid(),
            links: file.nlink() as u32,
            len: file.len(),
            modified: [file.mtime(), file.mtime_nsec()],
            rights: 0,
        }
    }

    pub(crate) fn in_image(entry: &Entry) -> Attributes {
        let (kind, len) = match entry.kind {
            EntryKind::File(len) => (FileType::RegularFile, len),
            EntryKind::Directory => (FileType::Directory, 0),
            EntryKind::Link(_) => (FileType::Symlink, 0),
        };
        let format: u32 = kind.as_raw_mode() as _;
        Attributes {
            device: 0,
            inode: entry.inode,
            mode: format | entry.mode,
            owner: entry.user,
            links: entry.links,
            len,
            modified: [entry.modified as i64, 0],
            rights: 0,
        }
    }

    /// Does not follow a link at the end of the path.
    pub fn with_rights(path: &Path) -> io::Result<Attributes> {
        let all = [Access::READ_OK, Access::WRITE_OK, Access::EXEC_OK].into_iter();
        let rights = Access::from_iter(all.filter(|it| rustix::fs::access(path, *it).is_ok()));
        Ok(Attributes { rights: rights.bits() as _, ..Attributes::of(&path.symlink_metadata()?) })
    }

    pub(super) fn allows(&self, wanted: Access) -> bool {
        Access::from_bits_truncate(self.rights as _).contains(wanted)
    }

    pub(crate) fn is_of_same_file(&self, other: &Attributes) -> bool {
        self.identity() == other.identity()
    }

    /// What all names of one file have in common.
    pub(crate) fn identity(&self) -> (u64, u64) {
        (self.device, self.inode)
    }

    pub(crate) fn kind(&self) -> FileType {
        FileType::from_raw_mode(self.mode as _)
    }

    pub fn is_directory(&self) -> bool {
        self.kind() == FileType::Directory
    }
}
