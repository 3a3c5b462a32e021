//! Makes a [`Disk`] of a view that only reads.

use super::{Disk, DiskError, DiskPath, DiskView, ReadDisk, Uncached};

/// Refuses all changes.
#[derive(Clone, Copy, Debug)]
pub struct ReadOnly<R>(pub R);

impl<R: ReadDisk> DiskView for ReadOnly<R> {
    fn source(&self) -> &dyn ReadDisk {
        &self.0
    }
}

/// The methods of [`Disk`] for a view that only reads.
macro_rules! refuse_changes {
    () => {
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
    };
}

/// The store's readers take a `&dyn Disk`, through which none of these can be called.
impl<R: ReadDisk> Disk for ReadOnly<R> {
    refuse_changes!();
}

impl Disk for Uncached<'_> {
    refuse_changes!();
}

fn refuse(path: &DiskPath) -> Result<(), DiskError> {
    let message = "this view of the disk only reads".to_owned();
    Err(DiskError::Io { path: path.clone(), operation: "change", message })
}
