//! The words for operations on a disk. Only in this crate does a new variant demand its own.

use crate::{DiskAction, DiskOutcome};

impl DiskAction {
    #[doc(hidden)]
    pub const fn verb(self) -> &'static str {
        match self {
            DiskAction::Create => "creates",
            DiskAction::Write => "writes",
            DiskAction::SetLen => "resizes",
            DiskAction::Sync => "syncs",
            DiskAction::SyncDir => "syncs the entries of",
            DiskAction::Rename => "renames",
            DiskAction::Remove => "removes",
            DiskAction::Read => "reads",
        }
    }

    #[doc(hidden)]
    pub const fn noun(self) -> &'static str {
        match self {
            DiskAction::Create => "creation",
            DiskAction::Write => "write",
            DiskAction::SetLen => "new length",
            DiskAction::Sync | DiskAction::SyncDir => "sync",
            DiskAction::Rename => "renaming",
            DiskAction::Remove => "removal",
            DiskAction::Read => "read",
        }
    }
}

impl DiskOutcome {
    /// The remark on an operation that a fault undoes later.
    #[doc(hidden)]
    pub const fn remark(self) -> &'static str {
        match self {
            DiskOutcome::Lost => " (not synced before the power loss)",
            DiskOutcome::Cancelled => " (which the disk never finishes)",
            DiskOutcome::Failed => " (which fails)",
            DiskOutcome::Damaged => " (which is damaged later)",
        }
    }
}
