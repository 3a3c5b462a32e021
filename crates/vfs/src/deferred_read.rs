//! Reads as data, for a caller that must not wait for the disk and lets another thread read.

use bytes::Bytes;

use super::{DiskError, DiskPath, ReadDisk};

/// One call of [`ReadDisk`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskRead {
    /// The file, or the directory to list.
    pub path: DiskPath,
    /// The method.
    pub kind: ReadKind,
}

/// A method of [`ReadDisk`], with its other arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadKind {
    /// [`ReadDisk::read`].
    Bytes {
        /// The first byte.
        offset: u64,
        /// How many bytes to read at most.
        len: usize,
    },
    /// [`ReadDisk::read_uncached`].
    Uncached {
        /// The first byte.
        offset: u64,
        /// How many bytes to read at most.
        len: usize,
    },
    /// [`ReadDisk::len`].
    Len,
    /// [`ReadDisk::data_end`].
    DataEnd,
    /// [`ReadDisk::list`].
    List,
}

/// What a [`DiskRead`] has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadValue {
    /// A part of a file.
    Bytes(Bytes),
    /// A file's length, or the end of its data.
    Offset(u64),
    /// The files of a directory.
    Names(Vec<DiskPath>),
}

impl DiskRead {
    /// Carries the read out.
    ///
    /// # Errors
    /// The error of the disk's method.
    pub fn execute(&self, disk: &dyn ReadDisk) -> Result<ReadValue, DiskError> {
        let path = &self.path;
        match self.kind {
            ReadKind::Bytes { offset, len } => disk.read(path, offset, len).map(ReadValue::Bytes),
            ReadKind::Uncached { offset, len } => {
                disk.read_uncached(path, offset, len).map(ReadValue::Bytes)
            }
            ReadKind::Len => disk.len(path).map(ReadValue::Offset),
            ReadKind::DataEnd => disk.data_end(path).map(ReadValue::Offset),
            ReadKind::List => disk.list(path).map(ReadValue::Names),
        }
    }
}
