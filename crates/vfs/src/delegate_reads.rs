//! Delegation of reads to another disk, for wrappers.

use bytes::Bytes;

use super::{DiskError, DiskPath, ReadDisk};

/// A wrapper that delegates its reads to another disk. Every implementor is a [`ReadDisk`].
pub trait DiskView {
    /// The wrapped disk.
    fn source(&self) -> &dyn ReadDisk;

    /// Transforms the `bytes` that the wrapped disk has at `offset` of `file`. Must keep their
    /// length.
    fn shown(&self, file: &DiskPath, offset: u64, bytes: Bytes) -> Bytes {
        let _ = (file, offset);
        bytes
    }
}

impl<V: DiskView> ReadDisk for V {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.source().list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.source().len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.source().data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let bytes = self.source().read(file, offset, len)?;
        Ok(self.shown(file, offset, bytes))
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let bytes = self.source().read_uncached(file, offset, len)?;
        Ok(self.shown(file, offset, bytes))
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        let bytes = self.source().read_cached(file, offset, len)?;
        Some(self.shown(file, offset, bytes))
    }
}
