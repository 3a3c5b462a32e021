//! The production disk: the [`Disk`] seam over real files.
//!
//! Owns real I/O and nothing above it: no format, no retry, no thread. The only crate of the
//! core's side that touches files. It keeps the promises of [`quorate_vfs`] where the file
//! system keeps those of POSIX: `fdatasync` makes a file's content and size durable, `fsync` of a
//! directory its names, and a rename replaces atomically.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the production disk is what touches files"
)]

mod memory_overlay;
mod open_files;
mod page_cache;
mod shared_mem_disk;
mod short_reads;

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, DiskView, ReadDisk};
use rustix::fs::{FallocateFlags, FlockOperation};
use rustix::io::Errno;

pub use memory_overlay::Overlay;
pub use shared_mem_disk::SharedDisk;

use crate::open_files::OpenFiles;

/// Reads up to this size do not look up the file's length first.
const SMALL_READ_BYTES: usize = 64 << 10;

/// Why a folder cannot serve as a disk.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// Another process uses the folder.
    #[error("{root}: in use by another process, which holds its lock")]
    Locked {
        /// The folder.
        root: PathBuf,
    },
    /// The path, or one of its ancestors, is not a directory.
    #[error("{root}: not a directory")]
    NotADirectory {
        /// The offending path.
        root: PathBuf,
    },
    /// The operating system failed.
    #[error("{root}: cannot be opened as a data directory: {source}")]
    Io {
        /// The folder.
        root: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

impl OpenError {
    /// How to resolve the error, unless the operating system's message says so already.
    #[must_use]
    pub fn remedy(&self) -> Option<&'static str> {
        match self {
            OpenError::Locked { .. } => Some("stop that process, or choose another data directory"),
            OpenError::NotADirectory { .. } => Some("choose another data directory"),
            OpenError::Io { .. } => None,
        }
    }
}

/// Real files under one root folder, which is locked against other processes as long as this
/// lives.
#[derive(Debug)]
pub struct FsDisk {
    root: PathBuf,
    /// The [readers](FsDisk::reader) of this disk share the lock.
    lock: Arc<Lock>,
    /// So that writing, syncing and reading do not look names up.
    files: Arc<OpenFiles>,
}

/// The handle that holds a folder's lock.
#[derive(Debug)]
struct Lock(File);

impl Drop for Lock {
    /// Closing the handle is not enough: a child that another thread is starting has a copy of it,
    /// which would keep the lock until the child runs its program.
    fn drop(&mut self) {
        let _ = rustix::fs::flock(&self.0, FlockOperation::Unlock);
    }
}

/// The file that is locked where a folder cannot be.
const LOCK_FILE: &str = "lock";

/// Locks [`LOCK_FILE`]. A disk that writes creates it; one that only reads needs it to exist.
fn lock_file(root: &Path, lock: FlockOperation) -> io::Result<File> {
    let writes = matches!(lock, FlockOperation::NonBlockingLockExclusive);
    let file = OpenOptions::new()
        .read(true)
        .write(writes)
        .create(writes)
        .truncate(false)
        .mode(0o600)
        .open(root.join(LOCK_FILE))?;
    rustix::fs::flock(&file, lock)?;
    Ok(file)
}

impl FsDisk {
    /// Opens a folder as a disk, creating it if need be.
    ///
    /// # Errors
    /// [`OpenError::Locked`] if another process, or another `FsDisk`, has locked it.
    pub fn open(root: impl Into<PathBuf>) -> Result<FsDisk, OpenError> {
        // Without a trailing slash or dot, which would hide a link and cannot be created.
        let root: PathBuf = root.into().components().collect();
        let there = root.ancestors().find(|folder| folder.exists() || folder.is_symlink());
        if let Some(file) = there.filter(|there| !there.is_dir()) {
            return Err(OpenError::NotADirectory { root: file.to_owned() });
        }
        let opened = create_durably(&root).and_then(|()| File::open(&root));
        FsDisk::locked(root, opened, FlockOperation::NonBlockingLockExclusive)
    }

    /// A read-only handle that sees this disk's writes, also on another thread. The folder stays
    /// locked until both are gone.
    ///
    /// # Errors
    /// None at present.
    pub fn reader(&self) -> Result<ReadOnlyDisk, OpenError> {
        Ok(ReadOnlyDisk(self.second_writer()))
    }

    /// Another handle, for a thread that changes other files than this one does at the same time.
    #[doc(hidden)]
    #[must_use]
    pub fn second_writer(&self) -> FsDisk {
        FsDisk {
            root: self.root.clone(),
            lock: Arc::clone(&self.lock),
            files: Arc::clone(&self.files),
        }
    }

    fn locked(
        root: PathBuf,
        opened: io::Result<File>,
        lock: FlockOperation,
    ) -> Result<FsDisk, OpenError> {
        let handle = match opened {
            Ok(handle) => handle,
            Err(source) => return Err(OpenError::Io { root, source }),
        };
        let is_exclusive = matches!(lock, FlockOperation::NonBlockingLockExclusive);
        let locked = match rustix::fs::flock(&handle, lock) {
            // On NFS an exclusive lock needs a file that is open for writing, which no folder can
            // be.
            Err(Errno::BADF) if is_exclusive => lock_file(&root, lock),
            Ok(()) if !is_exclusive && root.join(LOCK_FILE).exists() => lock_file(&root, lock),
            locked => locked.map(|()| handle).map_err(io::Error::from),
        };
        match locked {
            Ok(handle) => {
                let lock = Arc::new(Lock(handle));
                Ok(FsDisk { root, lock, files: Arc::default() })
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                Err(OpenError::Locked { root })
            }
            Err(source) => Err(OpenError::Io { root, source }),
        }
    }

    fn real(&self, path: &DiskPath) -> PathBuf {
        // A `DiskPath` cannot be absolute or lead upwards.
        self.root.join(path.as_str())
    }

    fn reading<T>(
        &self,
        path: &DiskPath,
        operation: &'static str,
        read: impl FnOnce(&File) -> io::Result<T>,
    ) -> Result<T, DiskError> {
        let open = || self.files.open_to_read(path, || File::open(self.real(path)));
        let file = self.files.get(path).map_or_else(open, Ok);
        file.and_then(|file| read(&file)).map_err(|error| disk_error(path, operation, &error))
    }

    fn writing<T>(
        &mut self,
        path: &DiskPath,
        operation: &'static str,
        write: impl FnOnce(&File) -> io::Result<T>,
    ) -> Result<T, DiskError> {
        let file = self.files.writable(path).map_or_else(|| self.open_to_write(path), Ok);
        file.and_then(|file| write(&file)).map_err(|error| disk_error(path, operation, &error))
    }

    fn open_to_write(&self, path: &DiskPath) -> io::Result<Arc<File>> {
        let file = Arc::new(OpenOptions::new().read(true).write(true).open(self.real(path))?);
        self.files.keep_writable(path, Arc::clone(&file));
        Ok(file)
    }
}

/// Real files under one root folder, to be read only. Several may read a folder at the same time.
/// While an [`FsDisk`] writes to it, only that disk's own [readers](FsDisk::reader) may: to others,
/// a write in progress looks torn.
#[derive(Debug)]
pub struct ReadOnlyDisk(FsDisk);

impl ReadOnlyDisk {
    /// Opens an existing folder without changing it.
    ///
    /// # Errors
    /// [`OpenError::Locked`] if an [`FsDisk`] of some process has locked it, [`OpenError::Io`] if
    /// there is no such folder.
    pub fn open(root: impl Into<PathBuf>) -> Result<ReadOnlyDisk, OpenError> {
        let root = root.into();
        let opened = File::open(&root).and_then(|handle| match handle.metadata()?.is_dir() {
            true => Ok(handle),
            false => Err(io::ErrorKind::NotADirectory.into()),
        });
        FsDisk::locked(root, opened, FlockOperation::NonBlockingLockShared).map(ReadOnlyDisk)
    }
}

impl DiskView for ReadOnlyDisk {
    fn source(&self) -> &dyn ReadDisk {
        &self.0
    }
}

/// Gives shared access only, so that no method that writes can be called.
impl AsRef<dyn Disk> for ReadOnlyDisk {
    fn as_ref(&self) -> &(dyn Disk + 'static) {
        &self.0
    }
}

/// Creates a folder and those above it, each of them durably.
fn create_durably(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    let above = match folder.parent() {
        Some(above) if !above.as_os_str().is_empty() => above,
        _ => Path::new("."),
    };
    create_durably(above)?;
    match create_private(folder) {
        // Another process may have created it first.
        Err(_) if folder.is_dir() => {}
        done => done?,
    }
    File::open(above)?.sync_all()
}

/// Only the owner may read a data directory, as in etcd.
fn create_private(folder: &Path) -> io::Result<()> {
    std::fs::DirBuilder::new().mode(0o700).create(folder)
}

/// Converts an error of the operating system.
fn disk_error(path: &DiskPath, operation: &'static str, error: &io::Error) -> DiskError {
    let path = path.clone();
    match error.kind() {
        io::ErrorKind::NotFound => DiskError::NotFound { path },
        io::ErrorKind::AlreadyExists => DiskError::AlreadyExists { path },
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => DiskError::NoSpace { path },
        _ => DiskError::Io { path, operation, message: error.to_string() },
    }
}

impl ReadDisk for FsDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        let list = || -> io::Result<Vec<DiskPath>> {
            let mut names = Vec::new();
            for found in std::fs::read_dir(self.real(dir))? {
                let found = found?;
                // No file of ours has a name that is not UTF-8.
                if let (true, Ok(name)) =
                    (found.file_type()?.is_file(), found.file_name().into_string())
                {
                    names.push(dir.join(&name));
                }
            }
            names.sort_unstable();
            Ok(names)
        };
        list().map_err(|error| disk_error(dir, "list the directory", &error))
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.reading(file, "look up the file's length", |real| Ok(real.metadata()?.len()))
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.reading(file, "look up the end of the file's data", page_cache::data_end)
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let direct = page_cache::read_direct(&self.real(file), offset, len);
        let direct = direct.map_err(|error| disk_error(file, "read the file", &error))?;
        direct.map_or_else(|| self.read(file, offset, len), Ok)
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        // Opening a file may have to read its directory.
        let real = self.files.get(file)?;
        page_cache::read_without_waiting(&real, offset, len)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.reading(file, "read the file", |real| {
            let mut len = len;
            if len > SMALL_READ_BYTES {
                let left = real.metadata()?.len().saturating_sub(offset);
                len = len.min(usize::try_from(left).unwrap_or(usize::MAX));
            }
            let mut bytes = vec![0; len];
            let filled = short_reads::read_at_least(real, offset, &mut bytes, len)?;
            bytes.truncate(filled);
            Ok(Bytes::from(bytes))
        })
    }
}

impl Disk for FsDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        match create_private(&self.real(dir)) {
            Err(error)
                if error.kind() == io::ErrorKind::AlreadyExists && self.real(dir).is_dir() =>
            {
                Ok(())
            }
            done => done.map_err(|error| disk_error(dir, "create the directory", &error)),
        }
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        let mut options = OpenOptions::new();
        let created =
            options.read(true).write(true).create_new(true).mode(0o600).open(self.real(file));
        let real = created.map_err(|error| disk_error(file, "create the file", &error))?;
        self.files.keep_writable(file, Arc::new(real));
        Ok(())
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.writing(file, "set the file's length", |real| {
            let now = real.metadata()?.len();
            if len > now {
                // Allocate the blocks, so that a full disk shows here and not in the middle of a
                // batch, and a later sync has less to do.
                loop {
                    match rustix::fs::fallocate(real, FallocateFlags::empty(), now, len - now) {
                        Ok(()) => return Ok(()),
                        // Retry after a signal.
                        Err(Errno::INTR) => {}
                        Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => break,
                        Err(errno) => return Err(errno.into()),
                    }
                }
            }
            real.set_len(len)
        })
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.writing(file, "write to the file", |real| real.write_all_at(data, offset))
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        // After a failed sync Linux counts pages as clean that it could not write, and the next
        // start has to read what the medium holds.
        self.writing(file, "sync the file", |real| {
            real.sync_data().inspect_err(|_| page_cache::evict_from(real, 0))
        })
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        File::open(self.real(dir))
            .and_then(|real| real.sync_all())
            .map_err(|error| disk_error(dir, "sync the directory", &error))
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.len(from)?;
        if from.parent() != to.parent() {
            return Err(DiskError::InvalidPath {
                path: to.as_str().to_owned(),
                reason: "a rename must stay in its directory",
            });
        }
        std::fs::rename(self.real(from), self.real(to))
            .map_err(|error| disk_error(from, "rename the file", &error))?;
        self.files.forget(to);
        if let Some(file) = self.files.forget(from) {
            self.files.keep_writable(to, file);
        }
        Ok(())
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        // Whoever closes a removed file last frees its blocks, and that should not be a reader.
        self.files.forget(file);
        std::fs::remove_file(self.real(file))
            .map_err(|error| disk_error(file, "remove the file", &error))?;
        // A reader may have opened it again.
        self.files.forget(file);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
