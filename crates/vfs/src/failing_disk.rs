//! A disk that fails after a number of changes, for tests of a process that dies at any moment, or
//! of a failing disk.

use super::{Disk, DiskError, DiskPath, DiskView, MemDisk, ReadDisk};

/// A disk whose changes fail once `changes_left` have succeeded. Reads always work.
#[derive(Debug)]
pub struct CutOff {
    /// The disk that is changed.
    pub disk: MemDisk,
    /// The number of changes that will still succeed.
    pub changes_left: u32,
}

impl CutOff {
    fn change(&mut self, path: &DiskPath) -> Result<&mut MemDisk, DiskError> {
        let left = self.changes_left.checked_sub(1);
        self.changes_left = left.ok_or_else(|| DiskError::Io {
            path: path.clone(),
            operation: "change",
            message: "a bad day".to_owned(),
        })?;
        Ok(&mut self.disk)
    }
}

impl DiskView for CutOff {
    fn source(&self) -> &dyn ReadDisk {
        &self.disk
    }
}

impl Disk for CutOff {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.change(dir)?.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(file)?.create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.change(file)?.set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.change(file)?.write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(file)?.sync(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.change(dir)?.sync_dir(dir)
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.change(from)?.rename(from, to)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(file)?.remove(file)
    }
}
