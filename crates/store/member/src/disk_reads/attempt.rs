//! A view of the disk that never waits.

use std::cell::RefCell;
use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, DiskRead, ReadDisk, ReadKind, ReadOnly, ReadValue};

use super::shelf::Shelf;
use crate::api::disk_reads::Reader;

/// The disk for one attempt at a piece of work.
pub(crate) type Attempt<'a> = ReadOnly<Deferring<'a>>;

pub(crate) struct Deferring<'a> {
    reader: Option<Reader>,
    disk: &'a dyn Disk,
    /// `None` during the start, which waits for its reads.
    shelf: Option<RefCell<Shelf>>,
    lacking: RefCell<BTreeSet<DiskRead>>,
}

impl<'a> Deferring<'a> {
    pub(super) fn new(reader: Option<Reader>, shelf: Option<Shelf>, disk: &'a dyn Disk) -> Self {
        let shelf = shelf.map(|shelf| RefCell::new(shelf.for_next_attempt()));
        Deferring { reader, disk, shelf, lacking: RefCell::default() }
    }

    pub(super) fn into_parts(self) -> Option<(Reader, Shelf, BTreeSet<DiskRead>)> {
        Some((self.reader?, self.shelf?.into_inner(), self.lacking.into_inner()))
    }

    /// Keeps the results for a moment, for work that is repeated often while damage blocks it. It
    /// would otherwise read the same bytes again as soon as it has them.
    pub(crate) fn note_damage(&self) {
        if let Some(shelf) = &self.shelf {
            shelf.borrow_mut().has_shown_damage = true;
        }
    }

    /// Whether a read has not been ready, so that the work will be repeated.
    pub(crate) fn has_lacked_a_read(&self) -> bool {
        !self.lacking.borrow().is_empty()
    }

    fn get(&self, path: &DiskPath, kind: ReadKind) -> Result<ReadValue, DiskError> {
        let read = DiskRead { path: path.clone(), kind };
        let Some(shelf) = &self.shelf else { return read.execute(self.disk) };
        let mut shelf = shelf.borrow_mut();
        if let Some(result) = shelf.get(&read) {
            return result;
        }
        if let ReadKind::Bytes { offset, len } = kind
            && let Some(bytes) = self.disk.read_cached(path, offset, len)
        {
            // The page cache may lose what a repeated attempt will need again.
            if shelf.is_retried() {
                shelf.insert(read, Ok(ReadValue::Bytes(bytes.clone())));
            }
            return Ok(ReadValue::Bytes(bytes));
        }
        self.lacking.borrow_mut().insert(read);
        Err(DiskError::NotReady { path: path.clone() })
    }

    fn bytes(&self, file: &DiskPath, kind: ReadKind) -> Result<Bytes, DiskError> {
        match self.get(file, kind)? {
            ReadValue::Bytes(bytes) => Ok(bytes),
            other => unreachable!("{kind:?} has found {other:?}"),
        }
    }

    fn offset(&self, file: &DiskPath, kind: ReadKind) -> Result<u64, DiskError> {
        match self.get(file, kind)? {
            ReadValue::Offset(offset) => Ok(offset),
            other => unreachable!("{kind:?} has found {other:?}"),
        }
    }
}

impl ReadDisk for Deferring<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        match self.get(dir, ReadKind::List)? {
            ReadValue::Names(names) => Ok(names),
            other => unreachable!("a listing has found {other:?}"),
        }
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.offset(file, ReadKind::Len)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.offset(file, ReadKind::DataEnd)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.bytes(file, ReadKind::Bytes { offset, len })
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.bytes(file, ReadKind::Uncached { offset, len })
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        self.disk.read_cached(file, offset, len)
    }
}
