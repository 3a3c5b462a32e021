//! Reading, writing and resizing files.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::NodeId;
use quorate_engine::trace::DiskOperation;
use quorate_vfs::SECTOR_BYTES;

use super::durability::Space;
use super::inode::{Device, InodeKind, InodeRef, OpenInode};
use super::paths::{Follow, Target};
use crate::kernel::descriptors::{FileId, FileKind};
use crate::kernel::io::Buffers;
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, require};
use crate::kernel::{Kernel, Moment};
use crate::trace::shown_path;

/// A file takes memory up to the last byte that was written.
const MAX_WRITTEN_BYTES: u64 = 2 << 30;
const MAX_DEVICE_READ_BYTES: usize = 1 << 20;

impl Kernel {
    /// `otherwise` is the error for a file of another kind.
    pub(super) fn open_inode(
        &mut self,
        file: FileId,
        otherwise: Errno,
    ) -> Result<&mut OpenInode, Errno> {
        match &mut self.files[file].kind {
            FileKind::Inode(open) => Ok(open),
            _ => Err(otherwise),
        }
    }

    pub(in crate::kernel) fn read_inode(
        &mut self,
        file: FileId,
        offset: Option<u64>,
        len: usize,
    ) -> Answer<Vec<u8>> {
        let (node, open) = (self.files[file].node, self.open_inode(file, Errno::EINVAL)?);
        let inode = open.inode.clone();
        if inode.borrow().is_on_disk && self.machine(node).next_read_fails() {
            self.count_name("read_error", 1);
            return fail(Errno::EIO);
        }
        let open = self.open_inode(file, Errno::EINVAL)?;
        let bytes = match &inode.borrow().kind {
            InodeKind::File(contents) => contents.read(offset.unwrap_or(open.offset), len),
            InodeKind::Device(Device::Null) => Vec::new(),
            InodeKind::Device(Device::Zero) => vec![0; len.min(MAX_DEVICE_READ_BYTES)],
            InodeKind::Device(Device::Random) => {
                return Ok(self.machine(node).random_bytes(len.min(MAX_DEVICE_READ_BYTES)));
            }
            _ => return fail(Errno::EISDIR),
        };
        if offset.is_none() {
            open.offset += bytes.len() as u64;
        }
        Ok(bytes)
    }

    /// Makes the `number`-th next read of a machine's disk fail, counted from 1.
    pub(crate) fn fail_read(&mut self, node: NodeId, number: u32) {
        self.machine(node).reads_until_error = number;
    }

    pub(in crate::kernel) fn write_inode(
        &mut self,
        call: Call,
        file: FileId,
        offset: Option<u64>,
        from: &Buffers,
    ) -> Answer {
        let (flags, len) = (self.files[file].flags, from.len() as u64);
        let open = self.open_inode(file, Errno::EINVAL)?;
        let inode = open.inode.clone();
        if inode.borrow().format() != libc::S_IFREG || len == 0 {
            return Ok(len);
        }
        if !call.is_retry {
            let at = if flags & libc::O_APPEND != 0 {
                inode.borrow().len()
            } else {
                offset.unwrap_or(open.offset)
            };
            let written = self.write_at(call.node, &inode, at, &from.read(0, usize::MAX)?)?;
            if offset.is_none() {
                self.open_inode(file, Errno::EINVAL)?.offset = at + written;
            }
            if written < len {
                return Ok(written);
            }
        }
        if flags & libc::O_DSYNC != 0 {
            self.sync_inode(call, &inode)?;
        }
        Ok(len)
    }

    fn write_at(
        &mut self,
        node: NodeId,
        inode: &InodeRef,
        offset: u64,
        mut bytes: &[u8],
    ) -> Answer {
        if offset.saturating_add(bytes.len() as u64) > MAX_WRITTEN_BYTES {
            return Err(NoResult::Refused {
                action:
                    "writes more than 2 GiB into a file, and simulated files are kept in memory"
                        .to_owned(),
                remedy: "tell it to use smaller files",
            });
        }
        self.hash_bytes(bytes);
        let is_on_disk = inode.borrow().is_on_disk;
        let mut failure = self.machine(node).write_error.take_if(|_| is_on_disk);
        self.machine(node).disk_has_failed |= failure.is_some();
        if failure.is_none()
            && let Some(errno) = self.failure_of(node, inode, Space::Needed)
        {
            // Linux reports a write that fails half way by a short count, and by an error at the
            // next one. It gets its pages and blocks one by one, so it never gives up within a
            // sector.
            let machine = self.machine(node);
            let end = offset + machine.disk_chance.below(2 * bytes.len() as u64);
            let done = (end - end % SECTOR_BYTES).saturating_sub(offset) as usize;
            match (1..bytes.len()).contains(&done) {
                true => (bytes, machine.write_error) = (&bytes[..done], Some(errno)),
                false => failure = Some(errno),
            }
        }
        if failure.is_none() {
            let mut inode = inode.borrow_mut();
            inode.modified = self.machines[node.index()].real_time(self.now);
            let contents = inode.contents().ok_or(Errno::EINVAL)?;
            contents.write(offset, bytes);
            if !is_on_disk {
                contents.forget_history();
            }
        }
        let len = bytes.len() as u64;
        self.note_operation(
            node,
            inode,
            Moment::Write,
            |path| DiskOperation::write(path, offset, len),
            failure,
        )?;
        Ok(len)
    }

    /// Records an operation if it concerns the disk, and returns its failure.
    pub(super) fn note_operation(
        &mut self,
        node: NodeId,
        inode: &InodeRef,
        moment: Moment,
        operation: impl FnOnce(String) -> DiskOperation,
        failure: Option<Errno>,
    ) -> Answer<()> {
        if inode.borrow().is_on_disk {
            self.reach(node, moment);
            if self.trace.is_on() {
                let path = self
                    .machine(node)
                    .tree
                    .path_of(inode)
                    .unwrap_or_else(|| "a removed file".into());
                self.trace.disk(self.now, node, operation(shown_path(&path)), failure.is_some());
            }
        }
        failure.map_or(Ok(()), fail)
    }

    fn failure_of(&mut self, node: NodeId, inode: &InodeRef, space: Space) -> Option<Errno> {
        let is_on_disk = inode.borrow().is_on_disk;
        is_on_disk.then(|| self.disk_failure(node, space)).flatten()
    }

    pub(super) fn set_len(&mut self, call: Call, inode: &InodeRef, len: u64) -> Answer {
        require(inode.borrow().format() == libc::S_IFREG && len as i64 >= 0, Errno::EINVAL)?;
        let space = if len > inode.borrow().len() { Space::Needed } else { Space::NotNeeded };
        let failure = self.failure_of(call.node, inode, space);
        if failure.is_none() {
            let mut inode = inode.borrow_mut();
            inode.modified = self.machines[call.node.index()].real_time(self.now);
            inode.contents().ok_or(Errno::EINVAL)?.set_len(len);
        }
        self.note_operation(
            call.node,
            inode,
            Moment::Write,
            |path| DiskOperation::set_len(path, len),
            failure,
        )
        .map(|()| 0)
    }

    pub(in crate::kernel) fn truncate(&mut self, call: Call, path: u64, len: u64) -> Answer {
        match self.resolve(call, libc::AT_FDCWD as u64, path, Follow::Yes)? {
            Target::Host(host) => host.refuse("truncates"),
            Target::Entry(entry) => self.set_len(call, entry.inode()?, len),
            Target::Open(_) => fail(Errno::EINVAL),
        }
    }

    fn writable_inode(&mut self, call: Call, descriptor: u64) -> Answer<InodeRef> {
        let file = self.file(call, descriptor)?;
        require(self.files[file].is_writable(), Errno::EINVAL)?;
        Ok(self.open_inode(file, Errno::EINVAL)?.inode.clone())
    }

    pub(in crate::kernel) fn ftruncate(&mut self, call: Call, descriptor: u64, len: u64) -> Answer {
        let inode = self.writable_inode(call, descriptor)?;
        self.set_len(call, &inode, len)
    }

    pub(in crate::kernel) fn fallocate(
        &mut self,
        call: Call,
        [descriptor, mode, offset, len]: [u64; 4],
    ) -> Answer {
        let (inode, end) = (self.writable_inode(call, descriptor)?, offset.saturating_add(len));
        require(len > 0 && end as i64 > 0, Errno::EINVAL)?;
        let grows = end > inode.borrow().len();
        match mode as i32 {
            0 if grows => self.set_len(call, &inode, end),
            0 | libc::FALLOC_FL_KEEP_SIZE => Ok(0),
            _ => fail(Errno::EOPNOTSUPP),
        }
    }

    pub(in crate::kernel) fn lseek(
        &mut self,
        call: Call,
        descriptor: u64,
        offset: i64,
        from: i32,
    ) -> Answer {
        let open = self.open_inode(self.file(call, descriptor)?, Errno::ESPIPE)?;
        let len = open.inode.borrow().len();
        let position = match from {
            libc::SEEK_DATA | libc::SEEK_HOLE if offset as u64 >= len => return fail(Errno::ENXIO),
            libc::SEEK_SET | libc::SEEK_DATA => Some(offset as u64),
            libc::SEEK_CUR => open.offset.checked_add_signed(offset),
            libc::SEEK_END => len.checked_add_signed(offset),
            libc::SEEK_HOLE => Some(len),
            _ => None,
        };
        open.offset = position.filter(|position| *position as i64 >= 0).ok_or(Errno::EINVAL)?;
        Ok(open.offset)
    }
}
