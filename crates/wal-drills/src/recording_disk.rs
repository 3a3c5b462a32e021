//! A disk that counts its reads and lists its changes, so that they can be repeated in part.

use std::cell::Cell;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath, DiskView, MemDisk, ReadDisk};

#[derive(Default)]
pub(super) struct RecordingDisk {
    pub(super) disk: MemDisk,
    pub(super) changes: Vec<DiskOp>,
    pub(super) reads: Cell<usize>,
    pub(super) read_bytes: Cell<usize>,
}

impl RecordingDisk {
    pub(super) fn copy_of(disk: &MemDisk) -> RecordingDisk {
        RecordingDisk { disk: disk.clone(), ..RecordingDisk::default() }
    }

    fn change(&mut self, change: DiskOp) -> Result<(), DiskError> {
        change.execute(&mut self.disk)?;
        self.changes.push(change);
        Ok(())
    }
}

impl DiskView for RecordingDisk {
    fn source(&self) -> &dyn ReadDisk {
        &self.disk
    }

    fn shown(&self, _: &DiskPath, _: u64, bytes: Bytes) -> Bytes {
        self.reads.set(self.reads.get() + 1);
        self.read_bytes.set(self.read_bytes.get() + bytes.len());
        bytes
    }
}

impl Disk for RecordingDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.disk.create_dir(dir)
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
