//! A simulated disk that records its use, so that no drill takes a component's word for its cost.

use std::cell::RefCell;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath, MemDisk, ReadDisk};

/// Counts its reads, and can list its changes or let reads go wrong.
#[derive(Clone, Debug, Default)]
pub struct RecordingDisk {
    /// Faults and checks use it directly, and are not counted.
    pub inner: MemDisk,
    /// What uncached reads see, if that differs from the page cache.
    pub medium: Option<MemDisk>,
    changes: Option<Vec<DiskOp>>,
    counts: RefCell<DiskCounts>,
    /// Reads fail for the files whose names end like this.
    pub unreadable: Option<&'static str>,
    log: RefCell<Option<Vec<LoggedRead>>>,
    /// A file, and how many of its reads come before one that goes wrong.
    misread: RefCell<Option<(DiskPath, u32)>>,
}

/// A read in the log. That of a missing file has no bytes.
#[derive(Clone, Debug)]
pub struct LoggedRead {
    /// The file that was read.
    pub file: DiskPath,
    /// Where the read began.
    pub offset: u64,
    /// What the file had there.
    pub bytes: Bytes,
}

/// The cost of reading.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DiskCounts {
    /// The number of reads, failed ones too.
    pub reads: u64,
    /// The bytes that reads have returned.
    pub read_bytes: u64,
}

impl RecordingDisk {
    /// A copy of a disk, which lists its changes so that they can be repeated in part.
    pub fn copy_of(disk: &MemDisk) -> RecordingDisk {
        RecordingDisk { inner: disk.clone(), changes: Some(Vec::new()), ..RecordingDisk::default() }
    }

    /// The changes since [`copy_of`](Self::copy_of).
    pub fn changes(&self) -> &[DiskOp] {
        self.changes.as_deref().expect("only a copy lists its changes")
    }

    /// The reads since the last call.
    pub fn take_counts(&self) -> DiskCounts {
        self.counts.take()
    }

    /// The result of an action, and its reads.
    pub fn log_reads<T>(&self, action: impl FnOnce() -> T) -> (T, Vec<LoggedRead>) {
        self.log.replace(Some(Vec::new()));
        let result = action();
        (result, self.log.take().unwrap_or_default())
    }

    /// Lets one read of a file return wrong bytes, after so many right ones.
    pub fn misread(&self, file: &DiskPath, after: u32) {
        self.misread.replace(Some((file.clone(), after)));
    }

    /// Lets all reads return the right bytes again.
    pub fn cancel_misread(&self) {
        self.misread.take();
    }

    fn change(&mut self, change: DiskOp) -> Result<(), DiskError> {
        change.execute(&mut self.inner)?;
        if let Some(changes) = &mut self.changes {
            changes.push(change);
        }
        Ok(())
    }

    fn read_from(
        &self,
        disk: &MemDisk,
        file: &DiskPath,
        offset: u64,
        len: usize,
    ) -> Result<Bytes, DiskError> {
        let read = disk.read(file, offset, len);
        if let Some(log) = &mut *self.log.borrow_mut() {
            let bytes = read.clone().unwrap_or_default();
            log.push(LoggedRead { file: file.clone(), offset, bytes });
        }
        let bytes = read?;
        let misread = self.misread.borrow_mut().take_if(|(target, _)| target == file);
        match misread {
            Some((_, 0)) => return Ok(bytes.iter().map(|byte| !byte).collect()),
            Some((_, after)) => self.misread(file, after - 1),
            None => {}
        }
        Ok(bytes)
    }

    fn count_read(&self, read: Result<Bytes, DiskError>) -> Result<Bytes, DiskError> {
        let mut counts = self.counts.borrow_mut();
        counts.reads += 1;
        read.inspect(|bytes| counts.read_bytes += bytes.len() as u64)
    }
}

impl ReadDisk for RecordingDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.inner.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.inner.len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.inner.data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        if self.unreadable.is_some_and(|suffix| file.name().ends_with(suffix)) {
            let message = "the drill fails it".to_owned();
            let error = DiskError::Io { path: file.clone(), operation: "read", message };
            return self.count_read(Err(error));
        }
        self.count_read(self.read_from(&self.inner, file, offset, len))
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let medium = self.medium.as_ref().unwrap_or(&self.inner);
        self.count_read(self.read_from(medium, file, offset, len))
    }
}

impl Disk for RecordingDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.inner.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(DiskOp::Create { file: file.clone() })
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.change(DiskOp::SetLen { file: file.clone(), len })
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.change(DiskOp::Write { file: file.clone(), offset, data: data.to_vec().into() })
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(DiskOp::Sync { file: file.clone() })
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.change(DiskOp::SyncDir { dir: dir.clone() })
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.change(DiskOp::Rename { from: from.clone(), to: to.clone() })
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.change(DiskOp::Remove { file: file.clone() })
    }
}
