//! A member's disk: in memory, with a page cache that misses, and writes that can fail.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use bytes::Bytes;
use quorate_disk::SharedDisk;
use quorate_vfs::{Disk, DiskError, DiskPath, ReadDisk};

#[derive(Clone, Default)]
pub(crate) struct FaultyDisk {
    files: SharedDisk,
    fails_next_write: Arc<AtomicBool>,
}

impl FaultyDisk {
    /// Returns whether the next write was still to fail.
    pub(crate) fn set_fails_next_write(&self, fails: bool) -> bool {
        self.fails_next_write.swap(fails, Relaxed)
    }

    /// Loses all that was not synced, or a random half of it.
    pub(crate) fn lose_power(&self) {
        let keeps_some: bool = rand::random();
        self.files.with(|files| files.power_loss(|_| keeps_some && rand::random()));
    }
}

impl AsRef<dyn Disk> for FaultyDisk {
    fn as_ref(&self) -> &(dyn Disk + 'static) {
        self
    }
}

impl ReadDisk for FaultyDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.files.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.files.len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.files.data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.files.read(file, offset, len)
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        rand::random_ratio(3, 4).then(|| self.files.read_cached(file, offset, len))?
    }
}

impl Disk for FaultyDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.files.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.files.create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.files.set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        if self.fails_next_write.swap(false, Relaxed) {
            let message = "Input/output error".to_owned();
            return Err(DiskError::Io { path: file.clone(), operation: "write", message });
        }
        self.files.write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.files.sync(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.files.sync_dir(dir)
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.files.rename(from, to)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.files.remove(file)
    }
}
