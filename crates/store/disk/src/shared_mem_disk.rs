//! A disk in memory that several threads can use, like the files of a folder.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};

/// A disk in memory for several writers and readers. A clone is another handle to the same disk,
/// so that the disk outlives a server that runs on a clone.
#[derive(Clone, Debug, Default)]
pub struct SharedDisk(Arc<Mutex<MemDisk>>);

impl SharedDisk {
    /// Calls `act` with the disk itself, for example to simulate a loss of power.
    pub fn with<T>(&self, act: impl FnOnce(&mut MemDisk) -> T) -> T {
        act(&mut self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, MemDisk> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsRef<dyn Disk> for SharedDisk {
    fn as_ref(&self) -> &(dyn Disk + 'static) {
        self
    }
}

impl ReadDisk for SharedDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.lock().list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.lock().len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.lock().data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.lock().read(file, offset, len)
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        self.read(file, offset, len).ok()
    }
}

impl Disk for SharedDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.lock().create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.lock().create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.lock().set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.lock().write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.lock().sync(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.lock().sync_dir(dir)
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.lock().rename(from, to)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.lock().remove(file)
    }
}
