//! Reading, writing and resizing files.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::trace::DiskOperation;
use quorate_vfs::SECTOR_BYTES;

use super::Storage;
use super::disk::Space;
use super::inode::{Device, InodeId, InodeKind};
use crate::kernel::clocks::ClockKind;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::machine_settings::Moment;
use crate::trace::shown_path;

const MAX_DEVICE_READ_BYTES: usize = 1 << 20;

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
        let inode = &self.tree[open.inode];
        if inode.is_on_disk && self.disk.next_read_fails() {
            world.faults.count_name("read_error", 1);
            return Err(Errno::EIO);
        }
        let bytes = match &inode.kind {
            InodeKind::File(contents) => contents.read(offset.unwrap_or(open.offset), len),
            InodeKind::Device(Device::Null) => Vec::new(),
            InodeKind::Device(Device::Zero) => vec![0; len.min(MAX_DEVICE_READ_BYTES)],
            InodeKind::Device(Device::Random) => {
                return Ok(world.random_bytes(self.node, len.min(MAX_DEVICE_READ_BYTES)));
            }
            _ => return Err(Errno::EISDIR),
        };
        if offset.is_none() {
            open.offset += bytes.len() as u64;
        }
        Ok(bytes)
    }

    /// Writes to a regular file, and returns how many bytes that has taken.
    pub(crate) fn write(
        &mut self,
        world: &mut World,
        id: InodeId,
        offset: u64,
        mut bytes: &[u8],
    ) -> Result<u64, Errno> {
        world.hash_bytes(bytes);
        let is_on_disk = self.tree[id].is_on_disk;
        let mut failure = self.disk.write_error.take_if(|_| is_on_disk);
        self.disk.has_failed |= failure.is_some();
        if failure.is_none()
            && let Some(errno) = self.failure_of(world, id, Space::Needed)
        {
            // Linux reports a write that fails half way by a short count, and by an error at the
            // next one. It gets its pages and blocks one by one, so it never gives up within a
            // sector.
            let end = offset + self.disk.chance.below(2 * bytes.len() as u64);
            let done = (end - end % SECTOR_BYTES).saturating_sub(offset) as usize;
            match (1..bytes.len()).contains(&done) {
                true => (bytes, self.disk.write_error) = (&bytes[..done], Some(errno)),
                false => failure = Some(errno),
            }
        }
        if failure.is_none() {
            self.tree.note_write(id, self.date(world));
            let contents = self.tree[id].contents().ok_or(Errno::EINVAL)?;
            contents.write(offset, bytes);
            if !is_on_disk {
                contents.forget_history();
            }
        }
        let len = bytes.len() as u64;
        let operation = |path| DiskOperation::write(path, offset, len);
        self.note_operation(world, id, Moment::Write, operation, failure).map(|()| len)
    }

    pub(crate) fn set_len(
        &mut self,
        world: &mut World,
        id: InodeId,
        len: u64,
    ) -> Result<(), Errno> {
        if self.tree[id].format() != libc::S_IFREG || (len as i64) < 0 {
            return Err(Errno::EINVAL);
        }
        let space = if len > self.tree[id].len() { Space::Needed } else { Space::NotNeeded };
        let failure = self.failure_of(world, id, space);
        if failure.is_none() {
            self.tree.note_write(id, self.date(world));
            self.tree[id].contents().ok_or(Errno::EINVAL)?.set_len(len);
        }
        self.note_operation(
            world,
            id,
            Moment::Write,
            |path| DiskOperation::set_len(path, len),
            failure,
        )
    }

    pub(crate) fn seek(&mut self, file: FileId, offset: i64, from: i32) -> Result<u64, Errno> {
        let open = self.open.get_mut(&file).ok_or(Errno::ESPIPE)?;
        let len = self.tree[open.inode].len();
        let position = match from {
            libc::SEEK_DATA | libc::SEEK_HOLE if offset as u64 >= len => return Err(Errno::ENXIO),
            libc::SEEK_SET | libc::SEEK_DATA => Some(offset as u64),
            libc::SEEK_CUR => open.offset.checked_add_signed(offset),
            libc::SEEK_END => len.checked_add_signed(offset),
            libc::SEEK_HOLE => Some(len),
            _ => None,
        };
        open.offset = position.filter(|position| *position as i64 >= 0).ok_or(Errno::EINVAL)?;
        Ok(open.offset)
    }

    pub(super) fn date(&self, world: &World) -> u64 {
        world.read_clock(self.node, ClockKind::RealTime)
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
            world.reach(self.node, moment);
            if world.trace.is_on() {
                let path = self.tree.path_of(id).unwrap_or_else(|| "a removed file".into());
                world.trace.disk(
                    world.now,
                    self.node,
                    operation(shown_path(&path)),
                    failure.is_some(),
                );
            }
        }
        failure.map_or(Ok(()), Err)
    }

    fn failure_of(&mut self, world: &mut World, id: InodeId, space: Space) -> Option<Errno> {
        self.tree[id].is_on_disk.then(|| self.disk.next_failure(world, space)).flatten()
    }
}
