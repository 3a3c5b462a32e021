//! The errors of disk operations.

use super::DiskPath;

/// Why a disk operation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DiskError {
    /// No file or directory of that name.
    #[error("{path}: no such file or directory")]
    NotFound {
        /// The missing path.
        path: DiskPath,
    },
    /// The name is taken.
    #[error("{path}: exists already")]
    AlreadyExists {
        /// The name.
        path: DiskPath,
    },
    /// The disk, or the quota on it, is full.
    #[error("{path}: no space left on the disk")]
    NoSpace {
        /// The path that was being written.
        path: DiskPath,
    },
    /// The path is malformed, or not usable for the operation.
    #[error("{path:?}: {reason}")]
    InvalidPath {
        /// The name as given.
        path: String,
        /// What is wrong with it.
        reason: &'static str,
    },
    /// The operating system or the medium failed.
    #[error("{path}: cannot {operation}: {message}")]
    Io {
        /// The path of the failed operation.
        path: DiskPath,
        /// The operation, as a verb.
        operation: &'static str,
        /// The operating system's message.
        message: String,
    },
    /// The read would have to wait for the medium, and this view of the disk never does. Nothing is
    /// wrong with the file: the caller tries again later.
    #[doc(hidden)]
    #[error("{path}: not read yet")]
    NotReady {
        /// The path that was to be read.
        path: DiskPath,
    },
}
