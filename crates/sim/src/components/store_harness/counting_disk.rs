//! A simulated disk that counts its operations, so that no drill takes a store's word for its cost.

use std::cell::RefCell;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};

#[derive(Clone, Debug, Default)]
pub(crate) struct CountingDisk {
    /// Faults and checks use it directly, and are not counted.
    pub(crate) inner: MemDisk,
    counts: RefCell<DiskCounts>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct DiskCounts {
    pub(crate) reads: u64,
    /// The bytes that reads have returned.
    pub(crate) read_bytes: u64,
    pub(crate) writes: u64,
    pub(crate) written_bytes: u64,
    /// Syncs of files and of directories.
    pub(crate) syncs: u64,
}

impl CountingDisk {
    /// The operations since the last call.
    pub(crate) fn take_counts(&self) -> DiskCounts {
        self.counts.take()
    }

    fn count_read(&self, read: Result<Bytes, DiskError>) -> Result<Bytes, DiskError> {
        let mut counts = self.counts.borrow_mut();
        counts.reads += 1;
        read.inspect(|bytes| counts.read_bytes += bytes.len() as u64)
    }
}

impl ReadDisk for CountingDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.inner.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.inner.len(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.count_read(self.inner.read(file, offset, len))
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.count_read(self.inner.read_uncached(file, offset, len))
    }
}

impl Disk for CountingDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.inner.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.inner.create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.inner.set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        let counts = self.counts.get_mut();
        counts.writes += 1;
        counts.written_bytes += data.len() as u64;
        self.inner.write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.counts.get_mut().syncs += 1;
        self.inner.sync(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.counts.get_mut().syncs += 1;
        self.inner.sync_dir(dir)
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.inner.rename(from, to)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.inner.remove(file)
    }
}
