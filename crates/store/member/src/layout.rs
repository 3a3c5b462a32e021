//! The layout of a data directory. The log and the snapshots are where etcd keeps them.
//!
//! ```text
//! member/
//!     wal/          the write-ahead log
//!     snap/         snapshots: manifests of the store
//!     store/        the store's segments
//!     lost-record   exists after a member without peers has lost a record
//! ```

use quorate_vfs::DiskPath;

/// The directory in a data directory that holds all of a member's files.
pub const MEMBER_DIR: &str = "member";
/// The log's directory, in [`MEMBER_DIR`].
pub const WAL_DIR: &str = "wal";
/// The snapshots' directory, in [`MEMBER_DIR`].
pub const SNAPSHOT_DIR: &str = "snap";
/// The store's directory, in [`MEMBER_DIR`].
pub const STORE_DIR: &str = "store";
/// The marker file that names a lost record, in [`MEMBER_DIR`].
pub(crate) const LOST_RECORD_FILE: &str = "lost-record";

/// The directories of a member on a disk. The default is for a disk whose root is a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Layout {
    /// The directory that holds the others.
    pub member: DiskPath,
    /// The log's directory.
    pub wal: DiskPath,
    /// The snapshots' directory.
    pub snapshots: DiskPath,
    /// The store's directory.
    pub store: DiskPath,
}

impl Layout {
    /// The layout of a member directory that has another path, such as a renamed copy.
    #[must_use]
    pub fn at(member: DiskPath) -> Layout {
        let [wal, snapshots, store] =
            [WAL_DIR, SNAPSHOT_DIR, STORE_DIR].map(|dir| member.join(dir));
        Layout { member, wal, snapshots, store }
    }
}

impl Default for Layout {
    fn default() -> Layout {
        Layout::at(DiskPath::root().join(MEMBER_DIR))
    }
}

/// Whether `path` is the subdirectory `directory` of [`MEMBER_DIR`], or lies in it.
pub(crate) fn is_in(directory: &str, path: &DiskPath) -> bool {
    let mut names = path.as_str().split('/').filter(|name| !name.is_empty());
    names.next() == Some(MEMBER_DIR) && names.next() == Some(directory)
}
