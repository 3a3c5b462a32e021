//! The parts of a program's memory that one call reads or fills.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;

use super::answer::{Answer, require};
use super::arguments::Ptr;
use super::call::Call;
use crate::tracee::Memory;

const MAX_PARTS: usize = 1024;
/// The maximum that one call moves. Callers expect short counts.
const MAX_TRANSFER_BYTES: usize = 0x7fff_f000;

#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Iovec {
    address: u64,
    len: usize,
}

#[derive(Debug)]
pub(super) struct Buffers {
    memory: Memory,
    parts: Vec<Iovec>,
    /// The bytes to be read, if they come from another file.
    copied: Option<Vec<u8>>,
}

impl Buffers {
    pub(super) fn one(call: &Call<'_>, bytes: Ptr<u8>, len: usize) -> Buffers {
        Buffers {
            memory: call.memory,
            parts: vec![Iovec { address: bytes.address, len }],
            copied: None,
        }
    }

    pub(super) fn many(call: &Call<'_>, parts: Ptr<Iovec>, count: usize) -> Answer<Buffers> {
        require(count <= MAX_PARTS, Errno::EINVAL)?;
        let parts = call.load_all(parts, count)?;
        require(parts.iter().all(|part| isize::try_from(part.len).is_ok()), Errno::EINVAL)?;
        Ok(Buffers { memory: call.memory, parts, copied: None })
    }

    /// Bytes that the kernel itself writes to a file.
    pub(super) fn copied(call: &Call<'_>, bytes: Vec<u8>) -> Buffers {
        let parts = vec![Iovec { address: 0, len: bytes.len() }];
        Buffers { memory: call.memory, parts, copied: Some(bytes) }
    }

    pub(super) fn len(&self) -> usize {
        let lens = self.parts.iter().map(|part| part.len);
        lens.fold(0, usize::saturating_add).min(MAX_TRANSFER_BYTES)
    }

    /// Whether each part begins and ends at a multiple of this many bytes.
    pub(super) fn is_aligned(&self, bytes: u64) -> bool {
        self.parts
            .iter()
            .all(|part| part.len == 0 || (part.address | part.len as u64).is_multiple_of(bytes))
    }

    /// The addresses and lengths of up to `limit` bytes after the first `skip`.
    fn range(&self, mut skip: usize, mut limit: usize) -> Vec<(u64, usize)> {
        let cut = |&Iovec { address, len }: &Iovec| {
            let skipped = skip.min(len);
            let taken = limit.min(len - skipped);
            (skip, limit) = (skip - skipped, limit - taken);
            (taken > 0).then_some((address.wrapping_add(skipped as u64), taken))
        };
        self.parts.iter().filter_map(cut).collect()
    }

    pub(super) fn read(&self, skip: usize, limit: usize) -> Answer<Vec<u8>> {
        if let Some(rest) = self.copied.as_ref().and_then(|bytes| bytes.get(skip..)) {
            return Ok(rest[..limit.min(rest.len())].to_vec());
        }
        Ok(self.memory.read_parts(&self.range(skip, limit.min(MAX_TRANSFER_BYTES)))?)
    }

    /// Like [`Buffers::read`], for a file, which takes the bytes before a bad address.
    pub(super) fn read_mapped(&self, skip: usize, limit: usize) -> Answer<Vec<u8>> {
        match self.copied {
            Some(_) => self.read(skip, limit),
            None => Ok(self.memory.read_mapped(&self.range(skip, limit))?),
        }
    }

    /// Like [`Buffers::write`], for a file, which fills them up to a bad address. The bytes fit.
    pub(super) fn write_mapped(&self, skip: usize, bytes: &[u8]) -> Answer {
        Ok(self.memory.write_mapped(&self.range(skip, bytes.len()), bytes)? as u64)
    }

    pub(super) fn read_all(&self) -> Answer<Vec<u8>> {
        self.read(0, usize::MAX)
    }

    /// Fills the buffers from `skip` on, and returns the number of bytes that fit.
    pub(super) fn write(&self, skip: usize, bytes: &[u8]) -> Answer {
        let parts = self.range(skip, bytes.len());
        let len = parts.iter().map(|(_, len)| len).sum();
        self.memory.write_parts(&parts, &bytes[..len])?;
        Ok(len as u64)
    }
}
