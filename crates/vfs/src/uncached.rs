//! A view of a disk whose reads pass by the page cache.

use bytes::Bytes;

use super::{Disk, DiskError, DiskPath, ReadDisk};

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

/// The store's readers take a `&dyn Disk`, through which none of these can be called.
impl Disk for Uncached<'_> {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        refuse(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        refuse(file)
    }

    fn set_len(&mut self, file: &DiskPath, _: u64) -> Result<(), DiskError> {
        refuse(file)
    }

    fn write(&mut self, file: &DiskPath, _: u64, _: &[u8]) -> Result<(), DiskError> {
        refuse(file)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        refuse(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        refuse(dir)
    }

    fn rename(&mut self, from: &DiskPath, _: &DiskPath) -> Result<(), DiskError> {
        refuse(from)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        refuse(file)
    }
}

fn refuse(path: &DiskPath) -> Result<(), DiskError> {
    let message = "this view of the disk only reads".to_owned();
    Err(DiskError::Io { path: path.clone(), operation: "change", message })
}
