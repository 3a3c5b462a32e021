//! Reading and writing, for every kind of file.

use nix::errno::Errno;
use nix::libc;

use super::Kernel;
use super::descriptors::{FileId, FileKind};
use super::syscall_result::{Answer, Call, fail, require};
use crate::tracee::Memory;

const MAX_PARTS: u64 = 1024;
/// The maximum that one call moves. Callers expect short counts.
const MAX_TRANSFER_BYTES: usize = 0x7fff_f000;

/// Parts of a program's memory that one call reads or fills, as addresses and lengths.
#[derive(Debug)]
pub(super) struct Buffers {
    memory: Memory,
    parts: Vec<(u64, usize)>,
}

impl Buffers {
    pub(super) fn one(call: Call, address: u64, len: u64) -> Buffers {
        Buffers {
            memory: call.memory,
            parts: vec![(address, (len as usize).min(MAX_TRANSFER_BYTES))],
        }
    }

    /// From an array of `iovec`.
    pub(super) fn many(call: Call, address: u64, count: u64) -> Answer<Buffers> {
        require(count <= MAX_PARTS, Errno::EINVAL)?;
        let bytes = call.memory.read(address, count as usize * 16)?;
        let part = |[address, len]: &[[u8; 8]; 2]| {
            (u64::from_le_bytes(*address), usize::from_le_bytes(*len).min(MAX_TRANSFER_BYTES))
        };
        Ok(Buffers {
            memory: call.memory,
            parts: bytes.as_chunks().0.as_chunks().0.iter().map(part).collect(),
        })
    }

    pub(super) fn len(&self) -> usize {
        self.parts.iter().map(|(_, len)| len).sum::<usize>().min(MAX_TRANSFER_BYTES)
    }

    /// The parts that hold up to `limit` bytes after the first `skip`.
    fn range(&self, mut skip: usize, mut limit: usize) -> Vec<(u64, usize)> {
        let cut = |(address, len): &(u64, usize)| {
            let skipped = skip.min(*len);
            let taken = limit.min(len - skipped);
            (skip, limit) = (skip - skipped, limit - taken);
            (taken > 0).then_some((address.wrapping_add(skipped as u64), taken))
        };
        self.parts.iter().filter_map(cut).collect()
    }

    pub(super) fn read(&self, skip: usize, limit: usize) -> Answer<Vec<u8>> {
        Ok(self.memory.read_parts(&self.range(skip, limit.min(MAX_TRANSFER_BYTES)))?)
    }

    /// Fills the buffers from `skip` on, and returns the number of bytes that fit.
    pub(super) fn write(&self, skip: usize, bytes: &[u8]) -> Answer {
        let parts = self.range(skip, bytes.len());
        let len = parts.iter().map(|(_, len)| len).sum();
        self.memory.write_parts(&parts, &bytes[..len])?;
        Ok(len as u64)
    }
}

/// An offset of -1 stands for the file's own position.
pub(super) fn explicit(offset: u64) -> Option<u64> {
    (offset != u64::MAX).then_some(offset)
}

impl Kernel {
    pub(super) fn read(
        &mut self,
        call: Call,
        id: FileId,
        into: &Buffers,
        offset: Option<u64>,
    ) -> Answer {
        let file = &mut self.files[id];
        require(file.is_readable(), Errno::EBADF)?;
        let bytes = match &mut file.kind {
            FileKind::Inode(_) => Some(self.read_inode(id, offset, into.len())?),
            _ if offset.is_some() => return fail(Errno::ESPIPE),
            FileKind::Socket(_) => return Ok(self.receive(call, id, into, 0)?.len),
            FileKind::Output(_) | FileKind::Epoll(_) => return fail(Errno::EINVAL),
            _ if into.len() < 8 => return fail(Errno::EINVAL),
            FileKind::Event { count, is_semaphore } => {
                let taken = if *is_semaphore { (*count).min(1) } else { *count };
                *count -= taken;
                counter_bytes(taken)
            }
            FileKind::Timer(timer) => {
                counter_bytes(std::mem::take(&mut self.timers[*timer].expirations))
            }
            &mut FileKind::Signals { set, .. } => self.read_signal(call, set),
        };
        match bytes {
            Some(bytes) => into.write(0, &bytes),
            None => self.block_on_file(call, id, true),
        }
    }

    pub(super) fn write(
        &mut self,
        call: Call,
        id: FileId,
        from: &Buffers,
        offset: Option<u64>,
    ) -> Answer {
        let file = &mut self.files[id];
        require(file.is_writable(), Errno::EBADF)?;
        match &mut file.kind {
            FileKind::Inode(_) => return self.write_inode(call, id, offset, from),
            _ if offset.is_some() => return fail(Errno::ESPIPE),
            FileKind::Socket(_) => return self.send(call, id, from, 0, None),
            FileKind::Output(output) => {
                let bytes = from.read(0, usize::MAX)?;
                output.write(&bytes, &mut self.notices);
                self.hash_bytes(&bytes);
            }
            FileKind::Event { count, .. } => {
                let added = from.read(0, 8)?.try_into().map_err(|_| Errno::EINVAL)?;
                *count = count.saturating_add(u64::from_le_bytes(added));
                self.notify(id, libc::EPOLLIN);
                return Ok(8);
            }
            _ => return fail(Errno::EINVAL),
        }
        Ok(from.len() as u64)
    }

    /// Copies through the caller's scratch memory, so each call moves only a little.
    pub(super) fn sendfile(&mut self, call: Call, [to, from, offset_at, len]: [u64; 4]) -> Answer {
        let to = self.file(call, to).map_err(|_| Errno::EBADF)?;
        // Callers fall back to reading and writing.
        let from = self.file(call, from).map_err(|_| Errno::EINVAL)?;
        let FileKind::Inode(open) = &self.files[from].kind else { return fail(Errno::EINVAL) };
        let [offset] =
            if offset_at == 0 { [open.offset] } else { call.memory.read_words(offset_at)? };
        let bytes =
            self.read_inode(from, Some(offset), (len as usize).min(crate::tracee::SCRATCH_BYTES))?;
        let scratch = self.write_scratch(call, &bytes)?;
        let sent = self.write(call, to, &Buffers::one(call, scratch, bytes.len() as u64), None)?;
        match (&mut self.files[from].kind, offset_at) {
            (FileKind::Inode(open), 0) => open.offset = offset + sent,
            _ => call.memory.write_words(offset_at, [offset + sent])?,
        }
        Ok(sent)
    }
}

fn counter_bytes(count: u64) -> Option<Vec<u8>> {
    (count > 0).then(|| count.to_le_bytes().to_vec())
}
