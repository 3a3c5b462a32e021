//! The `Disk` seam: the only way in which the core reaches durable storage.
//!
//! Owns paths, the operations as calls ([`Disk`]) and as data ([`DiskOp`]), their errors, and the
//! simulated disk ([`MemDisk`]). Never touches a real file: that is the crate `quorate-disk`.
//!
//! # Assumptions about the medium
//! - A write reaches the page cache at once: it is seen by every later read, and survives the
//!   death of the process.
//! - It survives a loss of power only once [`Disk::sync`] of that file returned. Until then each
//!   [sector](SECTOR_BYTES) that it touched has, independently, either its old or its new content,
//!   never a mix.
//! - After a failed sync, reads may still show what was written, and later syncs may succeed
//!   without writing it. It is durable only if it is written again, and then synced.
//! - A created, renamed or removed name survives a loss of power only once [`Disk::sync_dir`] of
//!   its directory returned. Until then each of these is, independently, done or not done. A
//!   rename is never half done.
//! - A file that [`Disk::set_len`] has extended reads as zeros where it was not written.
//! - A sector may become unreadable. A write of a part of it then fails too.

mod bad_sectors;
#[cfg(any(test, feature = "conformance"))]
pub mod conformance;
mod deferred_read;
mod delegate_reads;
mod error;
#[cfg(any(test, feature = "conformance"))]
mod failing_disk;
mod mem;
mod op;
mod path;
mod read_only;
mod uncached;

use bytes::Bytes;

#[doc(hidden)]
pub use bad_sectors::{read_ahead, read_past_bad_sectors};
#[doc(hidden)]
pub use deferred_read::{DiskRead, ReadKind, ReadValue};
pub use delegate_reads::DiskView;
pub use error::DiskError;
#[cfg(any(test, feature = "conformance"))]
pub use failing_disk::CutOff;
pub use mem::{DiskFailure, FaultCounts, MemDisk, MemFile, PowerLoss, Unsynced};
pub use op::DiskOp;
pub use path::DiskPath;
#[doc(hidden)]
pub use read_only::ReadOnly;
#[doc(hidden)]
pub use uncached::Uncached;

/// The unit in which a disk writes: at a loss of power a sector has either its old or its new
/// content. Disks with larger sectors also guarantee this for 512 bytes.
pub const SECTOR_BYTES: u64 = 512;

/// Read access to the files under one root directory.
pub trait ReadDisk {
    /// The names in a directory, without those of their subdirectories, in ascending order.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such directory.
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError>;

    /// A file's length in bytes.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn len(&self, file: &DiskPath) -> Result<u64, DiskError>;

    /// An offset, at most the file's length, from which the file is known to hold only zeros. It
    /// spares a reader the preallocated rest of a file. A disk that does not know returns the
    /// file's length.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.len(file)
    }

    /// Up to `len` bytes from `offset` on: fewer, or none, only where the file ends.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError>;

    /// Like [`read`](ReadDisk::read), but from the medium, which may have rotted below an intact
    /// copy in the page cache. A disk without such a cache needs no method of its own.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.read(file, offset, len)
    }

    /// What [`read`](ReadDisk::read) would return, if that takes no wait for the medium. `None` if
    /// it would, if it fails, or if the disk cannot tell.
    #[doc(hidden)]
    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        let _ = (file, offset, len);
        None
    }
}

/// Files that can be changed, with the guarantees that the [module](self) states.
///
/// Calls take effect in order. After a failed change it is unknown how much of it took effect.
/// After a failed [`sync`](Disk::sync) the same holds for earlier writes, and a second sync proves
/// nothing. The caller then has to stop and recover.
pub trait Disk: ReadDisk {
    /// Creates a directory whose parent exists. Does nothing if the directory exists already.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if the parent does not exist.
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError>;

    /// Creates an empty file.
    ///
    /// # Errors
    /// [`DiskError::AlreadyExists`] if the name is taken, [`DiskError::NotFound`] if the directory
    /// does not exist.
    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError>;

    /// Extends a file with zeros, or truncates it.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError>;

    /// Writes all of `data` at `offset`. Beyond the end it lengthens the file, with zeros in
    /// between.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file, [`DiskError::NoSpace`] on a full disk.
    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError>;

    /// Makes a file's content and length durable. Its name is durable only through
    /// [`sync_dir`](Disk::sync_dir).
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError>;

    /// Makes a directory's entries durable.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such directory.
    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError>;

    /// Renames a file within its directory, replacing any file of the new name.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file, [`DiskError::InvalidPath`] if `to` is in
    /// another directory.
    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError>;

    /// Removes a file.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError>;
}
