//! A view of a disk whose reads pass by the page cache.

use bytes::Bytes;

use super::{DiskError, DiskPath, ReadDisk};

/// Turns each read into [`ReadDisk::read_uncached`], and refuses changes.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct Uncached<'a>(pub &'a dyn ReadDisk);

impl std::fmt::Debug for Uncached<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Uncached")
    }
}

impl ReadDisk for Uncached<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.0.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.0.len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.0.data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.0.read_uncached(file, offset, len)
    }
}
