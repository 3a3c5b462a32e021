//! Files, directories and devices, whatever their names are.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use nix::libc;

use super::contents::Contents;
use crate::host_files::Attributes;
use crate::kernel::credentials::ROOT;
use crate::kernel::ids::TerminalId;
use crate::listing_order::ListingOrder;

/// Where the files of `memfd_create` are said to have been.
pub(super) const MEMFD_PATH: &str = "/memfd:";

/// In nanoseconds of the machine's real-time clock. A program may set one before 1970.
pub(crate) type Timestamp = i128;

/// An inode lives as long as a name, an open file or a change that could be undone refers to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InodeId(pub(super) u64);

/// Names a [file system](super::superblock).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SuperblockId(pub(super) usize);

impl InodeId {
    /// The own folders of a machine that is no container lie below this root. The host's files have
    /// another one.
    pub(super) const ROOT: InodeId = InodeId(1);
}

/// The file systems of a machine that is no container.
impl SuperblockId {
    /// The temporary folders and the layer. It also has all files that never had a name.
    pub(crate) const MEMORY: SuperblockId = SuperblockId(0);
    pub(crate) const DATA: SuperblockId = SuperblockId(1);
}

#[derive(Clone, Debug)]
pub(crate) struct Inode {
    pub(crate) number: u64,
    pub(crate) permissions: u32,
    pub(crate) user: u32,
    pub(crate) group: u32,
    /// The entries that refer to it, each with its directory.
    pub(super) names: BTreeSet<(InodeId, OsString)>,
    /// How many more names it has on the host.
    pub(super) unseen_names: u32,
    /// Where it was before its last name was removed, or where a pseudo file is shown.
    pub(super) last_path: PathBuf,
    /// The directory that has lost it last. That may be gone.
    pub(super) last_directory: Option<InodeId>,
    pub(super) subdirectories: u32,
    /// That of its first listing with several entries. No file system reorders a directory at will.
    pub(crate) listing_order: Option<ListingOrder>,
    /// Whether it is a file of `O_TMPFILE` that may still get its first name.
    pub(super) is_linkable: bool,
    /// Whether it was made for one lookup, as devices and the files of `/proc` are.
    pub(crate) is_pseudo: bool,
    /// How many open files and changes that could be undone refer to it.
    pub(super) holds: u32,
    /// How many of them are open files, working directories and running programs.
    pub(super) uses: u32,
    pub(crate) times: Times,
    /// The names and values of its extended attributes, with the oldest first.
    pub(super) extended: Vec<(Vec<u8>, Arc<[u8]>)>,
    pub(crate) superblock: SuperblockId,
    /// Whether it is the top of a tree, and so needs no name.
    pub(super) is_root: bool,
    /// Whether its file system is on a disk. Other inodes are never slow, and never fail.
    pub(crate) is_on_disk: bool,
    /// Its device, if the inode belongs to the layer above the host's files, or to a container.
    pub(crate) layer_device: Option<u64>,
    /// The file of the host from which it was imported.
    pub(crate) lower: Option<Arc<LowerFile>>,
    /// The rights on which the host decides, and not the mode, until a program changes that.
    pub(crate) rights_of_host: u32,
    pub(crate) readers: Readers,
    pub(crate) kind: InodeKind,
}

/// A file of the host or of an image, with its [two paths](crate::host_files). Neither has links.
#[derive(Debug)]
pub(crate) struct LowerFile {
    pub(crate) original: PathBuf,
    pub(crate) real: PathBuf,
    pub(crate) attributes: Attributes,
}

/// Who keeps the open files of a [`InodeKind::HostFile`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readers {
    NoneYet,
    InLinux,
    Simulated,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Times {
    pub(crate) accessed: Timestamp,
    /// The last change of the contents.
    pub(crate) modified: Timestamp,
    /// The last change of anything.
    pub(crate) changed: Timestamp,
    pub(crate) born: Timestamp,
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all inodes are files")]
pub(crate) enum InodeKind {
    File(Contents),
    Directory(BTreeMap<OsString, InodeId>),
    /// A file whose bytes are still the host's, or a device or a pipe of the host.
    HostFile(Arc<LowerFile>),
    Link(PathBuf),
    Socket,
    /// A named pipe, and the number of the network's pipe behind it.
    Pipe(u32),
    Device(Device),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Device {
    Null,
    Zero,
    Full,
    Random,
    /// `/dev/tty`, the controlling terminal of whoever opens it.
    Terminal,
    /// `/dev/ptmx`, which gives the master of a new pseudo-terminal.
    Multiplexer,
    Slave(TerminalId),
}

impl LowerFile {
    pub(crate) fn read(&self, offset: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; len.min(self.attributes.len.saturating_sub(offset) as usize)];
        File::open(&self.real)?.read_exact_at(&mut bytes, offset).map(|()| bytes)
    }
}

impl Times {
    pub(crate) fn all(time: Timestamp) -> Times {
        Times { accessed: time, modified: time, changed: time, born: time }
    }
}

impl Inode {
    /// It belongs to root, and has no name yet.
    pub(super) fn new(number: u64, kind: InodeKind, permissions: u32, is_on_disk: bool) -> Inode {
        Inode {
            number,
            permissions,
            user: ROOT,
            group: ROOT,
            names: BTreeSet::new(),
            unseen_names: 0,
            last_path: PathBuf::new(),
            last_directory: None,
            subdirectories: 0,
            listing_order: None,
            is_linkable: false,
            is_pseudo: false,
            holds: 0,
            uses: 0,
            times: Times::default(),
            extended: Vec::new(),
            superblock: SuperblockId::MEMORY,
            is_root: false,
            is_on_disk,
            layer_device: None,
            lower: None,
            rights_of_host: 0,
            readers: Readers::NoneYet,
            kind,
        }
    }

    /// The dots in a directory and in its subdirectories count too.
    pub(crate) fn links(&self) -> u32 {
        match self.is_directory() && !self.is_removed() {
            // As in overlayfs, 1 says that the subdirectories were not counted.
            true if self.lower.is_some() => 1,
            true => 2 + self.subdirectories,
            false => (self.names.len() as u32 + self.unseen_names)
                .max(u32::from(self.is_pseudo || self.is_root)),
        }
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.names.is_empty() && !self.is_pseudo && !self.is_root
    }

    pub(crate) fn is_memfd(&self) -> bool {
        self.is_removed() && self.last_path.as_os_str() == MEMFD_PATH
    }

    /// The number that programs see. The host's are unique only within a device.
    pub(crate) fn shown_number(&self) -> u64 {
        self.lower.as_ref().map_or(self.number, |lower| lower.attributes.inode)
    }

    /// The regular file of the host that has its bytes, unless they were copied up.
    pub(crate) fn host_file(&self) -> Option<Arc<LowerFile>> {
        match &self.kind {
            InodeKind::HostFile(lower) if self.format() == libc::S_IFREG => Some(Arc::clone(lower)),
            _ => None,
        }
    }

    pub(crate) fn mode(&self) -> u32 {
        self.format() | self.permissions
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
        match &self.kind {
            InodeKind::File(_) => libc::S_IFREG,
            InodeKind::Directory(_) => libc::S_IFDIR,
            InodeKind::HostFile(lower) => lower.attributes.mode & libc::S_IFMT,
            InodeKind::Link(_) => libc::S_IFLNK,
            InodeKind::Socket => libc::S_IFSOCK,
            InodeKind::Pipe(_) => libc::S_IFIFO,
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
            InodeKind::Directory(_) => 4096,
            InodeKind::HostFile(lower) => lower.attributes.len,
            InodeKind::Socket | InodeKind::Pipe(_) | InodeKind::Device(_) => 0,
        }
    }
}
