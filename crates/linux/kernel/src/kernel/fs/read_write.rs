//! Reading, writing and resizing files.

use std::ops::Range;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use quorate_vfs::SECTOR_BYTES;
use quorate_world::Count;
use quorate_world::trace::{DiskAction, DiskOperation};

use super::Storage;
use super::disk::Space;
use super::inode::{Device, InodeId, InodeKind};
use super::layer::errno_of;
use super::pages::touched_pages;
use super::stored::FileChange;
use crate::fault_points::OperationKind;
use crate::kernel::ids::FileId;
use crate::kernel::randomness::RandomUse;
use crate::kernel::world::World;
use crate::machine_settings::Moment;
use crate::trace::shown_path;
use crate::{PAGE_BYTES, TEST_ORDER_FILE};

const MAX_DEVICE_READ_BYTES: usize = 1 << 20;
/// ext4's limit.
const MAX_FILE_BYTES: u64 = (1 << 44) - PAGE_BYTES;

/// What `fallocate` does to a range of bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allocation {
    pub(crate) reserves: bool,
    pub(crate) zeroes: bool,
    /// Whether the file grows to the end of the range.
    pub(crate) extends: bool,
}

impl Storage {
    /// Reads at an offset, or else at the file's own position.
    pub(crate) fn read(
        &mut self,
        world: &mut World,
        file: FileId,
        offset: Option<u64>,
        len: usize,
    ) -> Result<Vec<u8>, Errno> {
        let open = &mut self.open[file];
        let id = open.inode;
        let inode = &self.tree[id];
        let start = offset.unwrap_or(open.offset);
        let read_of = |path, len: usize| {
            let mut read = DiskOperation::write(path, start, len as u64);
            read.action = DiskAction::Read;
            read
        };
        if inode.is_on_disk && self.disks[self.node].next_read_fails(world.now) {
            world.faults.count_name(Count::ReadError.name(), 1);
            self.trace_operation(world, id, |path| read_of(path, len), Some(Errno::EIO));
            return Err(Errno::EIO);
        }
        let bytes = match &inode.kind {
            InodeKind::File(contents) => contents.read(start, len),
            InodeKind::HostFile(lower) => lower.read(start, len).map_err(errno_of)?,
            InodeKind::Device(Device::Null) => Vec::new(),
            InodeKind::Device(Device::Zero | Device::Full) => {
                vec![0; len.min(MAX_DEVICE_READ_BYTES)]
            }
            InodeKind::Device(Device::Random) => {
                let len = len.min(MAX_DEVICE_READ_BYTES);
                return Ok(world.random_bytes(self.node, RandomUse::Numbers, len));
            }
            _ => return Err(Errno::EISDIR),
        };
        if offset.is_none() {
            open.offset += bytes.len() as u64;
        }
        // The first read tells that a file is used. Those of programs and libraries are no news.
        if start == 0 && matches!(inode.kind, InodeKind::File(_)) {
            self.trace_operation(world, id, |path| read_of(path, bytes.len()), None);
        }
        if !bytes.is_empty() {
            self.tree.note_read(id, self.date(world));
        }
        Ok(bytes)
    }

    /// Writes to a regular file, and returns how many bytes that has taken.
    pub(crate) fn write(
        &mut self,
        world: &mut World,
        id: InodeId,
        offset: u64,
        bytes: &[u8],
    ) -> Result<u64, Errno> {
        world.hash_bytes(bytes);
        if offset >= MAX_FILE_BYTES {
            return Err(Errno::EFBIG);
        }
        let wanted = offset..MAX_FILE_BYTES.min(offset + bytes.len() as u64);
        self.find_stores(id, &wanted);
        let end = self.end_of_write(world, id, &wanted);
        let range = offset..end.unwrap_or(wanted.end);
        let len = range.end - offset;
        if end.is_ok() {
            self.tree.note_write(id, self.date(world));
            let (blocks, pages) = (self.missing_blocks(id, &range), touched_pages(&range));
            let appended = offset.max(self.tree[id].len())..range.end;
            self.tree.file(id).ok_or(Errno::EINVAL)?.write(offset, &bytes[..len as usize]);
            self.mark_dirty(id, pages.clone());
            self.journal_write(id, world.now, appended);
            self.charge(id, blocks, pages.end - pages.start);
            if world.features.is_on && self.tree[id].is_on_disk {
                world.note_write(&self.tree.last_path_of(id), offset, &bytes[..len as usize]);
            }
        }
        let operation = |path| {
            let mut write = DiskOperation::write(path, offset, len);
            write.requested = Some(bytes.len() as u64).filter(|requested| *requested > len);
            write
        };
        let step = world.trace.next_step();
        let result = self.note_operation(world, id, Moment::Write, operation, end.err());
        world.trace.add_written_bytes(step, bytes);
        result.map(|()| len)
    }

    /// How far a write gets before a fault or the disk's size stops it.
    fn end_of_write(
        &mut self,
        world: &mut World,
        id: InodeId,
        bytes: &Range<u64>,
    ) -> Result<u64, Errno> {
        if let Some(errno) = self.disks[self.node].write_error.take_if(|_| self.tree[id].is_on_disk)
        {
            self.disks[self.node].note_result(world.now, true);
            return Err(errno);
        }
        self.disks[self.node].check_trigger(world)?;
        let mut end = self.end_of_space(id, bytes);
        if end == bytes.start && !bytes.is_empty() {
            return Err(Errno::ENOSPC);
        }
        let failure = self.failure_of(world, id, bytes);
        if failure == Some(Errno::ENOSPC) && world.file_operations.has_onset {
            end = self.end_of_blocks(id, &(bytes.start..end));
            if end == bytes.start {
                return Err(Errno::ENOSPC);
            }
        } else if let Some(errno) = failure {
            // Linux reports a write that fails half way by a short count, and by an error at the
            // next one. It gets its pages and blocks one by one, so it never gives up within a
            // sector.
            let cut =
                bytes.start + self.disks[self.node].chance.below(2 * (end - bytes.start).max(1));
            end = Some(cut - cut % SECTOR_BYTES)
                .filter(|cut| (bytes.start + 1..end).contains(cut))
                .ok_or(errno)?;
            // A full disk refuses the next write by itself, if that needs space.
            self.disks[self.node].write_error = Some(errno).filter(|errno| *errno != Errno::ENOSPC);
        } else if self.tree[id].is_on_disk && world.faults.crash_at_write.contains(&self.node) {
            // Linux looks for SIGKILL between the pages of a write. Headers lie in the first few.
            let pages = touched_pages(&(bytes.start..end));
            let most = (2 * (pages.end - pages.start)) >> self.disks[self.node].chance.below(5);
            let written = 1 + self.disks[self.node].chance.below(most + 1);
            end = end.min((pages.start + written) * PAGE_BYTES);
        }
        Ok(end)
    }

    pub(crate) fn set_len(
        &mut self,
        world: &mut World,
        id: InodeId,
        len: u64,
    ) -> Result<(), Errno> {
        if self.tree[id].format() != libc::S_IFREG || (len as i64) < 0 {
            return Err(Errno::EINVAL);
        } else if len > MAX_FILE_BYTES {
            return Err(Errno::EFBIG);
        }
        self.announce(world, OperationKind::Truncate, id, len..len)?;
        let failure = self.failure_of(world, id, &(0..0));
        if failure.is_none() {
            self.tree.note_write(id, self.date(world));
            self.prepare_length(id, len);
            self.tree.file(id).ok_or(Errno::EINVAL)?.set_len(len);
            self.tree.change_file(id, FileChange::SetLen(len));
        }
        let operation = |path| DiskOperation::set_len(path, len);
        self.note_operation(world, id, Moment::Write, operation, failure)
    }

    /// Carries out `fallocate` on a regular file.
    pub(crate) fn allocate(
        &mut self,
        world: &mut World,
        id: InodeId,
        bytes: Range<u64>,
        how: Allocation,
    ) -> Result<(), Errno> {
        if bytes.end > MAX_FILE_BYTES {
            return Err(Errno::EFBIG);
        }
        self.announce(world, OperationKind::Allocate, id, bytes.clone())?;
        let reserved = if how.reserves { bytes.clone() } else { 0..0 };
        let failure = match self.end_of_space(id, &reserved) == reserved.end {
            true => self.failure_of(world, id, &reserved),
            false => Some(Errno::ENOSPC),
        };
        let (old_len, is_xfs) = (self.tree[id].len(), self.tree.journal(id).is_xfs());
        let len = if how.extends { old_len.max(bytes.end) } else { old_len };
        if failure.is_none() {
            let blocks = self.missing_blocks(id, &reserved);
            if is_xfs && how.zeroes {
                self.write_and_wait(id, &bytes);
            } else if how.zeroes {
                self.wait_for_write_back(id, &bytes);
            }
            if len > old_len {
                self.prepare_length(id, len);
            }
            self.tree.note_write(id, self.date(world));
            let file = self.tree.file(id).ok_or(Errno::EINVAL)?;
            if how.zeroes {
                file.punch_hole(&bytes);
            }
            if len > old_len {
                file.set_len(len);
            }
            file.blocks.insert(touched_pages(&reserved));
            // ext4's length on the disk may lag behind, and catches up as far as the call reaches.
            let catches_up = how.extends || (how.zeroes && bytes.start <= len);
            let reaches = len > old_len || (catches_up && !is_xfs);
            self.tree
                .change_file(id, FileChange::Grow(if reaches { len.min(bytes.end) } else { 0 }));
            if how.zeroes {
                self.note_hole(id, &bytes);
            }
            self.tree
                .file(id)
                .ok_or(Errno::EINVAL)?
                .stored
                .reserved
                .insert(touched_pages(&reserved));
            self.charge(id, blocks, 0);
        }
        let operation = |path| match how.zeroes {
            true => DiskOperation::write(path, bytes.start, bytes.end - bytes.start),
            false => DiskOperation::set_len(path, len),
        };
        self.note_operation(world, id, Moment::Write, operation, failure)
    }

    pub(crate) fn seek(&mut self, file: FileId, offset: i64, from: i32) -> Result<u64, Errno> {
        if !(libc::SEEK_SET..=libc::SEEK_HOLE).contains(&from) {
            return Err(Errno::EINVAL);
        }
        let open = self.open.get(&file).ok_or(Errno::ESPIPE)?;
        let (id, own, len) = (open.inode, open.offset, self.tree[open.inode].len());
        let position = match from {
            _ if matches!(self.tree[id].kind, InodeKind::Device(_)) => Some(0),
            libc::SEEK_SET => Some(offset as u64),
            libc::SEEK_CUR => own.checked_add_signed(offset),
            libc::SEEK_END => len.checked_add_signed(offset),
            _ if offset as u64 >= len => return Err(Errno::ENXIO),
            _ => {
                self.find_stores(id, &(offset as u64..len));
                match (self.tree.file(id), from) {
                    (Some(it), libc::SEEK_DATA) => {
                        Some(it.next_data(offset as u64).ok_or(Errno::ENXIO)?)
                    }
                    (Some(it), _) => Some(it.next_hole(offset as u64)),
                    (None, _) => Some(if from == libc::SEEK_DATA { offset as u64 } else { len }),
                }
            }
        };
        let position = position.filter(|position| *position as i64 >= 0).ok_or(Errno::EINVAL)?;
        self.open[file].offset = position;
        Ok(position)
    }

    pub(super) fn date(&self, world: &World) -> u64 {
        world.file_time(self.node)
    }

    /// Records an operation if it concerns the disk, and returns its failure.
    pub(super) fn note_operation(
        &self,
        world: &mut World,
        id: InodeId,
        moment: Moment,
        operation: impl FnOnce(String) -> DiskOperation,
        failure: Option<Errno>,
    ) -> Result<(), Errno> {
        if self.tree[id].is_on_disk {
            world.reach_at_file(self.node, moment, || self.logged_path(id));
        }
        self.trace_operation(world, id, operation, failure);
        failure.map_or(Ok(()), Err)
    }

    fn trace_operation(
        &self,
        world: &mut World,
        id: InodeId,
        operation: impl FnOnce(String) -> DiskOperation,
        failure: Option<Errno>,
    ) {
        if world.trace.has_file(self.tree[id].is_on_disk) {
            let path = self.tree.path_on(self.node, id);
            // A nameless file in memory is a buffer, such as that of a test's captured output.
            let path = path.or(self.tree[id].is_on_disk.then(|| "a removed file".into()));
            let Some(path) = path.filter(|it| !is_no_data(it)) else { return };
            world.trace.disk(world.now, self.node, operation(shown_path(&path)), failure);
        }
    }

    /// The error with which a fault ends a change that needs blocks for these bytes.
    fn failure_of(&mut self, world: &mut World, id: InodeId, bytes: &Range<u64>) -> Option<Errno> {
        let space =
            if self.missing_blocks(id, bytes) > 0 { Space::Needed } else { Space::NotNeeded };
        self.tree[id].is_on_disk.then(|| self.disks[self.node].next_failure(world, space)).flatten()
    }
}

/// Settings of the kernel and the messages of a test framework's adapter explain no failure.
fn is_no_data(path: &Path) -> bool {
    path.starts_with("/proc") || path.parent() == Path::new(TEST_ORDER_FILE).parent()
}
