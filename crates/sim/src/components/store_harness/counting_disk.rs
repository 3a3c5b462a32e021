//! A simulated disk that counts its operations, so that no drill takes a store's word for its cost.

use std::cell::RefCell;
use std::fmt;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};

#[derive(Clone, Debug, Default)]
pub(crate) struct CountingDisk {
    /// Faults and checks use it directly, and are not counted.
    pub(crate) inner: MemDisk,
    counts: RefCell<DiskCounts>,
    /// Reads fail for the files whose names end like this.
    pub(crate) unreadable: Option<&'static str>,
    log: RefCell<Option<Vec<LoggedRead>>>,
}

/// A read that has succeeded.
#[derive(Clone, Debug)]
pub(crate) struct LoggedRead {
    pub(crate) file: DiskPath,
    pub(crate) offset: u64,
    /// What the reader has asked for. The file may end before that.
    pub(crate) asked: u64,
    pub(crate) bytes: Bytes,
}

impl fmt::Display for LoggedRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes at {} of {}", self.asked, self.offset, self.file)
    }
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

    /// The result of an action, and its reads.
    pub(crate) fn log_reads<T>(&self, action: impl FnOnce() -> T) -> (T, Vec<LoggedRead>) {
        self.log.replace(Some(Vec::new()));
        let result = action();
        (result, self.log.take().unwrap_or_default())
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
        if self.unreadable.is_some_and(|suffix| file.name().ends_with(suffix)) {
            let message = "the drill fails it".to_owned();
            let error = DiskError::Io { path: file.clone(), operation: "read", message };
            return self.count_read(Err(error));
        }
        let bytes = self.count_read(self.inner.read(file, offset, len))?;
        if let Some(log) = &mut *self.log.borrow_mut() {
            log.push(LoggedRead {
                file: file.clone(),
                offset,
                asked: len as u64,
                bytes: bytes.clone(),
            });
        }
        Ok(bytes)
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
