//! The operations by which programs change their disks, and the faults that can wait for one.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_world::{NodeId, WorldTime};
use serde::{Deserialize, Serialize};

use crate::PAGE_BYTES;
use crate::path_shapes::{matches, shape_of};
use crate::request_points::RequestFault;

/// A call that has changed or synced a disk, or that a fault has kept from doing so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileOperation {
    /// Its position in the log.
    pub number: usize,
    /// When the call began.
    pub time: WorldTime,
    pub node: NodeId,
    /// The name of the calling program.
    pub program: Arc<str>,
    /// The id of the calling process.
    pub process: u32,
    pub thread: u32,
    pub kind: OperationKind,
    /// As the machine sees it. That of a rename or a link is the new name, and a removed file has
    /// its last one.
    pub path: PathBuf,
    /// The old name in a rename or a hard link.
    pub from: Option<PathBuf>,
    /// The number of the file's inode, or 0 for a sync of whole disks.
    pub inode: u64,
    /// The file's length before the operation.
    pub old_len: u64,
    /// Those of the file that gets or loses a name.
    pub permissions: Option<u32>,
    /// What a write or an allocation is asked to cover. A truncation has the new length at both ends.
    pub bytes: Range<u64>,
    pub result: OperationResult,
    /// How many bytes all programs of the run had printed before it.
    pub printed_bytes: usize,
    /// Whether a trigger has struck just before it, or halfway through it.
    pub is_struck: bool,
    /// Whether a power loss has undone it, or a part of it.
    pub is_lost: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationKind {
    /// Of a file, a named pipe or a socket.
    Create,
    CreateFolder,
    Symlink,
    Link,
    /// Any change of a length by `O_TRUNC`, `truncate` or `ftruncate`.
    Truncate,
    Allocate,
    Write,
    /// Of a file, also by `msync` or `O_SYNC`.
    Sync,
    SyncFolder,
    /// `sync` or `syncfs`.
    SyncAll,
    Rename,
    Remove,
    RemoveFolder,
    ChangeMode,
    /// Of a regular file. It is an operation only for a trigger that waits for one.
    Read,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationResult {
    Done,
    /// A write has taken only this many bytes.
    Short(u64),
    /// With this `errno`.
    Failed(i32),
    /// A fault has come first, or a sync has not returned. A call that begins again is logged again.
    Unfinished,
}

/// The operations that count as repeats of each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultPoint {
    pub node: NodeId,
    pub kind: OperationKind,
    /// A pattern that [`matches()`] their paths.
    pub shape: String,
}

/// What a trigger injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PointFault {
    /// All processes of the machine get `SIGKILL`.
    Kill,
    /// The foreground group gets `SIGINT`, as from Ctrl-C.
    #[serde(rename = "ctrl-c", alias = "interrupt")]
    Interrupt,
    PowerLoss,
    /// The disk is full from then on. A write may be cut short.
    DiskFull,
    /// That one call fails with `EIO`.
    IoError,
    #[serde(untagged)]
    AtRequest(RequestFault),
}

/// How a trigger's fault meets its operation. A fault with an onset draws nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Onset {
    /// A full disk gives no further block. A failed sync writes no page, and the cache keeps all.
    AtOnce,
    /// The same, or a kill, after a write has got to its [tear](FileOperation::tear).
    Halfway,
}

impl FileOperation {
    /// Where a write of more than a page can stop. Linux gets blocks, and looks for `SIGKILL`,
    /// between its pages.
    pub fn middle(&self) -> Option<u64> {
        let Range { start, end } = self.bytes;
        if self.kind != OperationKind::Write || end - start <= PAGE_BYTES {
            return None;
        }
        let page = (start.midpoint(end) / PAGE_BYTES).max(start / PAGE_BYTES + 1);
        Some(page * PAGE_BYTES)
    }

    /// The start of a page within a short write, at which that can stop just as well.
    pub fn inner_page(&self) -> Option<u64> {
        let next = (self.bytes.start / PAGE_BYTES + 1) * PAGE_BYTES;
        (self.kind == OperationKind::Write && next < self.bytes.end).then_some(next)
    }

    /// Whether it is an append that would cross a page if the file had more or fewer such records.
    pub fn may_cross_page(&self) -> bool {
        let Range { start, end } = self.bytes;
        let len = end - start;
        let is_append = self.kind == OperationKind::Write && start == self.old_len && start > 0;
        is_append && len > 1 && !(PAGE_BYTES.is_multiple_of(len) && start.is_multiple_of(len))
    }

    /// Where a fault stops a write halfway. Within one page, that is as if a page ended there.
    pub fn tear(&self) -> Option<u64> {
        let within_page =
            || self.may_cross_page().then(|| self.bytes.start.midpoint(self.bytes.end));
        self.middle().or_else(|| self.inner_page()).or_else(within_page)
    }

    pub fn point(&self) -> FaultPoint {
        FaultPoint { node: self.node, kind: self.kind, shape: shape_of(&self.path) }
    }
}

impl OperationKind {
    /// Those that change or sync a disk.
    pub const ALL: [OperationKind; 14] = [
        OperationKind::Create,
        OperationKind::CreateFolder,
        OperationKind::Symlink,
        OperationKind::Link,
        OperationKind::Truncate,
        OperationKind::Allocate,
        OperationKind::Write,
        OperationKind::Sync,
        OperationKind::SyncFolder,
        OperationKind::SyncAll,
        OperationKind::Rename,
        OperationKind::Remove,
        OperationKind::RemoveFolder,
        OperationKind::ChangeMode,
    ];

    /// As in files.
    pub fn name(self) -> &'static str {
        match self {
            OperationKind::Create => "create",
            OperationKind::CreateFolder => "create-folder",
            OperationKind::Symlink => "symlink",
            OperationKind::Link => "link",
            OperationKind::Truncate => "truncate",
            OperationKind::Allocate => "allocate",
            OperationKind::Write => "write",
            OperationKind::Sync => "sync",
            OperationKind::SyncFolder => "sync-folder",
            OperationKind::SyncAll => "sync-all",
            OperationKind::Rename => "rename",
            OperationKind::Remove => "remove",
            OperationKind::RemoveFolder => "remove-folder",
            OperationKind::ChangeMode => "change-mode",
            OperationKind::Read => "read",
        }
    }

    pub fn named(name: &str) -> Option<OperationKind> {
        let name =
            quorate_base::spelling::meant(name, OperationKind::ALL.map(OperationKind::name))?;
        OperationKind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    pub fn is_sync(self) -> bool {
        matches!(self, OperationKind::Sync | OperationKind::SyncFolder | OperationKind::SyncAll)
    }

    /// What a program does, in words that the path can follow.
    pub fn action(self) -> &'static str {
        match self {
            OperationKind::Create => "creates",
            OperationKind::CreateFolder => "creates the folder",
            OperationKind::Symlink => "creates the symbolic link",
            OperationKind::Link => "creates the link",
            OperationKind::Truncate => "truncates",
            OperationKind::Allocate => "allocates space in",
            OperationKind::Write => "writes to",
            OperationKind::Sync => "syncs",
            OperationKind::SyncFolder => "syncs the folder",
            OperationKind::SyncAll => "syncs all below",
            OperationKind::Rename => "renames a file to",
            OperationKind::Remove => "removes",
            OperationKind::RemoveFolder => "removes the folder",
            OperationKind::ChangeMode => "changes the mode of",
            OperationKind::Read => "reads",
        }
    }
}

impl std::fmt::Display for PointFault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&quorate_base::spelling::with_underscores(self.name()))
    }
}

impl PointFault {
    /// Those for an operation on a file, in the order in which a sweep tries them.
    pub const AT_FILES: &[PointFault] =
        &[Self::Kill, Self::Interrupt, Self::PowerLoss, Self::DiskFull, Self::IoError];

    /// As in JSON and repro files. Flags and reports have its `Display`.
    pub fn name(self) -> &'static str {
        match self {
            PointFault::Kill => "kill",
            PointFault::Interrupt => "ctrl-c",
            PointFault::PowerLoss => "power-loss",
            PointFault::DiskFull => "disk-full",
            PointFault::IoError => "io-error",
            PointFault::AtRequest(fault) => fault.name(),
        }
    }

    pub fn at_request(self) -> Option<RequestFault> {
        if let PointFault::AtRequest(fault) = self { Some(fault) } else { None }
    }

    pub fn is_power_loss(self) -> bool {
        matches!(self, PointFault::PowerLoss | PointFault::AtRequest(RequestFault::CalleePowerLoss))
    }

    /// Whether it can disturb such an operation. A full disk fails only those that need space.
    pub fn applies_to(self, kind: OperationKind) -> bool {
        use OperationKind::{Allocate, Create, CreateFolder, Link, Symlink, Write};
        match self {
            _ if kind == OperationKind::Read => self == PointFault::IoError,
            PointFault::DiskFull => {
                matches!(kind, Create | CreateFolder | Symlink | Link | Allocate | Write)
            }
            _ => true,
        }
    }
}

/// The operations that a trigger counts. What is `None` does not matter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationFilter {
    pub kind: Option<OperationKind>,
    /// A pattern for [`matches()`].
    pub path: Option<String>,
}

impl OperationFilter {
    pub fn accepts(&self, operation: &FileOperation) -> bool {
        self.kind.is_none_or(|kind| kind == operation.kind)
            && self.path.as_ref().is_none_or(|pattern| matches(pattern, &operation.path))
    }
}
