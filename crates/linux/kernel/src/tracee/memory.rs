//! Reads and writes the memory of a stopped thread.

use std::io::{IoSlice, IoSliceMut};
use std::ops::Range;

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;
use quorate_resident::{Host, Space};

use super::{Residents, SpaceId};
use crate::PAGE_BYTES;

/// Most paths are shorter, and take one read.
const STRING_CHUNK_BYTES: u64 = 256;
const MAX_STRING_BYTES: usize = 4096;

/// A process's memory. Every access to an address that is not mapped fails with `EFAULT`, as in
/// Linux.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Memory {
    thread: Pid,
    /// While this is resident, its copy has the memory.
    space: Option<SpaceId>,
}

fn remote(parts: &[(u64, usize)]) -> Vec<RemoteIoVec> {
    parts.iter().map(|(address, len)| RemoteIoVec { base: *address as usize, len: *len }).collect()
}

/// Has `copy` move each part from or to its place in a buffer, up to the first that is short.
fn copy_parts(parts: &[(u64, usize)], mut copy: impl FnMut(u64, Range<usize>) -> usize) -> usize {
    let mut done = 0;
    for (address, len) in parts {
        let copied = copy(*address, done..done + len);
        done += copied;
        if copied < *len {
            break;
        }
    }
    done
}

impl Memory {
    pub(super) fn of(thread: Pid, space: SpaceId) -> Memory {
        Memory { thread, space: Some(space) }
    }

    /// That of the real process, even if it is resident.
    pub(super) fn real(thread: Pid) -> Memory {
        Memory { thread, space: None }
    }

    fn in_copy<T>(self, work: impl FnOnce(&mut Space, &Host) -> T) -> Option<T> {
        let id = self.space?;
        Residents::with(|it| it.memory_of(id).map(|(space, host)| work(space, host)))
    }

    /// Returns the number of bytes before the first bad address.
    fn gather(self, parts: &[(u64, usize)], bytes: &mut [u8]) -> usize {
        let copied = self.in_copy(|space, host| {
            copy_parts(parts, |address, place| space.read(host, address, &mut bytes[place]))
        });
        copied.unwrap_or_else(|| {
            process_vm_readv(self.thread, &mut [IoSliceMut::new(bytes)], &remote(parts))
                .unwrap_or(0)
        })
    }

    pub(crate) fn read_into(self, address: u64, bytes: &mut [u8]) -> nix::Result<()> {
        let len = bytes.len();
        if len == 0 || self.gather(&[(address, len)], bytes) == len {
            Ok(())
        } else {
            Err(Errno::EFAULT)
        }
    }

    /// A byte of a process, if that is resident.
    pub(super) fn read_copy(self, address: u64) -> Option<u8> {
        let mut byte = [0];
        (self.in_copy(|space, host| space.read(host, address, &mut byte))? == 1).then_some(byte[0])
    }

    pub(crate) fn read(self, address: u64, len: usize) -> nix::Result<Vec<u8>> {
        self.read_parts(&[(address, len)])
    }

    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> nix::Result<()> {
        self.write_parts(&[(address, bytes.len())], bytes)
    }

    /// Reads several parts, each an address and a length, as one.
    pub(crate) fn read_parts(self, parts: &[(u64, usize)]) -> nix::Result<Vec<u8>> {
        let len: usize = parts.iter().map(|(_, len)| len).sum();
        Some(self.read_mapped(parts)?).filter(|bytes| bytes.len() == len).ok_or(Errno::EFAULT)
    }

    /// The same up to the first bad address. It fails only if that comes first.
    pub(crate) fn read_mapped(self, parts: &[(u64, usize)]) -> nix::Result<Vec<u8>> {
        let mut bytes = vec![0; parts.iter().map(|(_, len)| len).sum()];
        if !bytes.is_empty() {
            let len = Some(self.gather(parts, &mut bytes)).filter(|len| *len > 0);
            bytes.truncate(len.ok_or(Errno::EFAULT)?);
        }
        Ok(bytes)
    }

    /// Scatters `bytes` over parts whose lengths add up to theirs.
    pub(crate) fn write_parts(self, parts: &[(u64, usize)], bytes: &[u8]) -> nix::Result<()> {
        if self.write_mapped(parts, bytes)? == bytes.len() { Ok(()) } else { Err(Errno::EFAULT) }
    }

    /// The same up to the first bad address. It fails only if that comes first.
    pub(crate) fn write_mapped(self, parts: &[(u64, usize)], bytes: &[u8]) -> nix::Result<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        let copied = self.in_copy(|space, host| {
            let clipped = |place: Range<usize>| &bytes[place.start..place.end.min(bytes.len())];
            copy_parts(parts, |address, place| space.write(host, address, clipped(place)))
        });
        let len = copied.unwrap_or_else(|| {
            process_vm_writev(self.thread, &[IoSlice::new(bytes)], &remote(parts)).unwrap_or(0)
        });
        Some(len).filter(|len| *len > 0).ok_or(Errno::EFAULT)
    }

    /// Reads a structure of 64-bit fields.
    pub(crate) fn read_words<const N: usize>(self, address: u64) -> nix::Result<[u64; N]> {
        let mut words = [[0; 8]; N];
        self.read_into(address, words.as_flattened_mut())?;
        Ok(words.map(u64::from_le_bytes))
    }

    /// Writes a structure of 64-bit fields.
    pub(crate) fn write_words<const N: usize>(
        self,
        address: u64,
        words: [u64; N],
    ) -> nix::Result<()> {
        self.write(address, words.map(u64::to_le_bytes).as_flattened())
    }

    /// Reads up to the next zero byte.
    pub(crate) fn read_c_string(self, mut address: u64) -> nix::Result<Vec<u8>> {
        let mut text = Vec::new();
        while text.len() < MAX_STRING_BYTES {
            let len = STRING_CHUNK_BYTES.min(PAGE_BYTES - address % PAGE_BYTES);
            let part = self.read(address, len as usize)?;
            let end = part.iter().position(|byte| *byte == 0);
            text.extend_from_slice(&part[..end.unwrap_or(part.len())]);
            if end.is_some() {
                return Ok(text);
            }
            address += len;
        }
        Err(Errno::ENAMETOOLONG)
    }
}
