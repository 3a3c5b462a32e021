//! Reads and writes the memory of a stopped thread.

use std::io::{IoSlice, IoSliceMut};

use nix::errno::Errno;
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::unistd::Pid;

use crate::PAGE_BYTES;

/// Most paths are shorter, and take one read.
const STRING_CHUNK_BYTES: u64 = 256;
const MAX_STRING_BYTES: usize = 4096;

/// A process's memory. Every access to an address that is not mapped fails with `EFAULT`, as in
/// Linux.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Memory(Pid);

fn remote(parts: &[(u64, usize)]) -> Vec<RemoteIoVec> {
    parts.iter().map(|(address, len)| RemoteIoVec { base: *address as usize, len: *len }).collect()
}

impl Memory {
    pub(super) fn of(thread: Pid) -> Memory {
        Memory(thread)
    }

    pub(crate) fn read_into(self, address: u64, bytes: &mut [u8]) -> nix::Result<()> {
        let len = bytes.len();
        let remote = [RemoteIoVec { base: address as usize, len }];
        match len == 0
            || process_vm_readv(self.0, &mut [IoSliceMut::new(bytes)], &remote) == Ok(len)
        {
            true => Ok(()),
            false => Err(Errno::EFAULT),
        }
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
            let len = process_vm_readv(self.0, &mut [IoSliceMut::new(&mut bytes)], &remote(parts));
            bytes.truncate(len.map_err(|_| Errno::EFAULT)?);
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
        process_vm_writev(self.0, &[IoSlice::new(bytes)], &remote(parts)).map_err(|_| Errno::EFAULT)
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
