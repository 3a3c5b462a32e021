//! Keeps the tracer's copy of a process's memory in step with the real one.
//!
//! Both have the same readable mappings, and each private page either follows its file in both or in
//! neither. Only the pages that the program can write to may be newer in the copy.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsFd as _;

use nix::unistd::Pid;
use quorate_resident::{Backing, Host, Region, Space};

use super::mapped_files::MappedFiles;
use crate::PAGE_BYTES;
use crate::tracee::placement::END_OF_MEMORY;
use crate::tracee::remapping::PageMap;
use crate::tracee::{Mapping, Memory};

pub(super) const ALL: Range<u64> = 0..END_OF_MEMORY;
/// Finding the changed pages takes a millisecond for each of these. Sanitizers map terabytes.
const MAX_MAPPED_BYTES: u64 = 4 << 30;
const PAGES_AT_ONCE: usize = 32;

#[derive(Debug)]
pub(super) struct MemoryCopy {
    pub(super) space: Space,
    process: Pid,
}

impl MemoryCopy {
    pub(super) fn empty(process: Pid) -> MemoryCopy {
        MemoryCopy { space: Space::empty(), process }
    }

    /// Drops the regions that the process no longer has, and copies those that it has got.
    pub(super) fn follow(
        &mut self,
        mappings: &[Mapping],
        files: &mut MappedFiles,
    ) -> io::Result<()> {
        let is_used = |it: &&Mapping| {
            (it.is_readable || it.is_writable || it.is_executable) && it.addresses.end <= ALL.end
        };
        let mappings = Vec::from_iter(mappings.iter().filter(is_used));
        let mapped: u64 = mappings.iter().map(|it| it.addresses.end - it.addresses.start).sum();
        if mapped > MAX_MAPPED_BYTES || mappings.iter().any(|it| !it.is_readable) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        for gone in gaps(ALL, mappings.iter().map(|it| it.addresses.clone())) {
            self.space.unmap(gone);
        }
        let pages = PageMap::of(self.process)?;
        // The segments of a library come in a row.
        let mut last_file: Option<(&Mapping, File)> = None;
        for mapping in mappings {
            let known = self.space.regions_in(mapping.addresses.clone()).map(|it| it.addresses);
            for addresses in gaps(mapping.addresses.clone(), known) {
                last_file.take_if(|(last, _)| {
                    mapping.is_shared || (last.inode, &last.path) != (mapping.inode, &mapping.path)
                });
                if last_file.is_none() && mapping.inode != 0 {
                    last_file = Some((mapping, files.open(mapping)?));
                }
                let offset = mapping.offset + (addresses.start - mapping.addresses.start);
                let file = last_file.as_ref().map(|(_, file)| (file.as_fd(), offset));
                let changed = if mapping.is_shared {
                    Vec::new()
                } else {
                    runs(pages.private_pages(&addresses)?)
                };
                let Mapping { is_writable, is_executable, is_shared, .. } = *mapping;
                let region = Region {
                    addresses,
                    is_writable,
                    is_executable,
                    is_shared,
                    has_file: file.is_some(),
                };
                self.space.map(
                    region,
                    Backing { file, process: self.process.as_raw(), changed: &changed },
                )?;
            }
        }
        Ok(())
    }

    /// Gives the process the pages at these addresses that have changed. Writing the others too
    /// would make Linux copy those that it shares with checkpoints.
    pub(super) fn write_back_pages(&self, host: &Host, addresses: Range<u64>) -> io::Result<()> {
        let real = Memory::real(self.process);
        // A write parts a page from its file, even if it changes no byte.
        let parted = self.private_file_pages(self.process, addresses.clone())?;
        let must_part = &self.private_file_pages(Pid::this(), addresses.clone())? - &parted;
        let mut own = [0; PAGE_BYTES as usize];
        for pages in self.written_pages(addresses.clone())?.chunks(PAGES_AT_ONCE) {
            let parts = Vec::from_iter(pages.iter().map(|page| (*page, own.len())));
            let (mut changed, mut bytes) = (Vec::new(), Vec::new());
            for (part, old) in parts.iter().zip(real.read_parts(&parts)?.chunks(own.len())) {
                if self.space.read(host, part.0, &mut own) == own.len()
                    && (own != old || must_part.contains(&part.0))
                {
                    changed.push(*part);
                    bytes.extend_from_slice(&own);
                }
            }
            real.write_parts(&changed, &bytes)?;
        }
        // Reading a page makes it count as memory of that process.
        for pages in self.touched_file_pages(addresses)?.chunks(PAGES_AT_ONCE) {
            real.read_parts(&Vec::from_iter(pages.iter().map(|page| (*page, 1))))?;
        }
        Ok(())
    }

    /// The same for a few bytes, whether they have changed or not.
    pub(super) fn write_back_bytes(&self, host: &Host, addresses: Range<u64>) -> io::Result<()> {
        self.private_parts(Pid::this(), addresses)?.into_iter().try_for_each(
            |Range { start, end }| {
                let mut bytes = vec![0; (end - start) as usize];
                let len = self.space.read(host, start, &mut bytes);
                Ok(Memory::real(self.process).write(start, &bytes[..len])?)
            },
        )
    }

    /// Takes those bytes back after Linux may have changed them.
    pub(super) fn fetch_bytes(&mut self, host: &Host, addresses: Range<u64>) -> io::Result<()> {
        for Range { start, end } in self.private_parts(self.process, addresses)? {
            let bytes = Memory::real(self.process).read(start, (end - start) as usize)?;
            self.space.write(host, start, &bytes);
        }
        Ok(())
    }

    /// The pages at these addresses that can be newer than those of the process.
    pub(super) fn written_pages(&self, addresses: Range<u64>) -> io::Result<Vec<u64>> {
        let own = PageMap::of(Pid::this())?;
        let lists = self.writable(addresses).map(|it| own.private_pages(&it.addresses));
        Ok(lists.collect::<io::Result<Vec<_>>>()?.concat())
    }

    /// The pages of mapped data that the copy has used. Code is too small to matter.
    pub(super) fn touched_file_pages(&self, addresses: Range<u64>) -> io::Result<Vec<u64>> {
        let own = PageMap::of(Pid::this())?;
        let data = self.space.regions_in(addresses).filter(|it| it.has_file && !it.is_executable);
        let lists = data.map(|it| own.file_pages(&it.addresses));
        Ok(lists.collect::<io::Result<Vec<_>>>()?.concat())
    }

    /// The writable bytes at these addresses, without those that follow a file in that process.
    fn private_parts(&self, process: Pid, addresses: Range<u64>) -> io::Result<Vec<Range<u64>>> {
        let Range { start, end } = addresses;
        let pages = self.private_file_pages(process, addresses.clone())?.into_iter();
        let of_files = pages.map(|page| page.max(start)..end.min(page + PAGE_BYTES));
        let anonymous = self.writable(addresses).filter(|it| !it.has_file).map(|it| it.addresses);
        Ok(anonymous.chain(of_files).collect())
    }

    /// The writable pages with one of these addresses that no longer follow their file in that process.
    fn private_file_pages(&self, process: Pid, addresses: Range<u64>) -> io::Result<BTreeSet<u64>> {
        let mut pages = BTreeSet::new();
        for region in self.writable(addresses).filter(|it| it.has_file) {
            let Range { start, end } = region.addresses;
            let whole = start / PAGE_BYTES * PAGE_BYTES..end.next_multiple_of(PAGE_BYTES);
            pages.extend(PageMap::of(process)?.private_pages(&whole)?);
        }
        Ok(pages)
    }

    fn writable(&self, addresses: Range<u64>) -> impl Iterator<Item = Region> {
        self.space.regions_in(addresses).filter(|it| it.is_writable && !it.is_shared)
    }
}

/// What is left of a range without some parts of it, which are in order.
fn gaps(whole: Range<u64>, parts: impl Iterator<Item = Range<u64>>) -> Vec<Range<u64>> {
    let (mut gaps, mut start) = (Vec::new(), whole.start);
    for part in parts.chain(std::iter::once(whole.end..whole.end)) {
        gaps.extend((start < part.start).then_some(start..part.start));
        start = part.end;
    }
    gaps
}

fn runs(pages: Vec<u64>) -> Vec<Range<u64>> {
    let rows = pages.chunk_by(|page, next| page + PAGE_BYTES == *next);
    rows.map(|row| row[0]..row[row.len() - 1] + PAGE_BYTES).collect()
}
