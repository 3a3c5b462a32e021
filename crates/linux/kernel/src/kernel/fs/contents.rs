//! The bytes of a file as programs see them, and a copy in Linux once a program maps the file.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::sync::Arc;

use rustix::fs::{FallocateFlags, MemfdFlags, SeekFrom, fallocate, memfd_create, seek};

use super::pages::{Pages, WHOLE_FILE, ZEROS, covered_pages, touched_pages};
use super::stored::Stored;
use crate::PAGE_BYTES;
use crate::ranges::Ranges;

/// How many pages of a mapped file are compared with the cache at once.
const COMPARED_PAGES: u64 = 32;
const IN_MEMORY: &str = "the copy of a mapped file is in memory";

/// A clone shares the copy, until that is replaced.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contents {
    /// The pages that were written. They are zero beyond the file's end.
    pub(super) cache: Pages,
    len: u64,
    /// The pages that take space, whether they are written or only reserved.
    pub(super) blocks: Ranges,
    /// It stays empty unless the file is on a disk.
    pub(super) stored: Stored,
    /// That of the bytes that were copied up, on a disk with the host's files.
    pub(super) digest_on_host: Option<u64>,
    /// The pages in which stores through a mapping were found, until somebody takes them.
    pub(super) found_stores: Vec<u64>,
    pub(super) copy: Option<Arc<File>>,
    /// Whether programs may have changed the copy.
    pub(super) is_mapped_for_writing: bool,
}

impl Contents {
    pub(crate) fn of(bytes: &[u8]) -> Contents {
        let mut contents = Contents::default();
        contents.write(0, bytes);
        contents
    }

    /// The bytes alone, for a file that is on no disk.
    pub(crate) fn snapshot(&self) -> Contents {
        let (cache, blocks) = (self.cache.clone(), self.blocks.clone());
        let mut snapshot = Contents { cache, len: self.len, blocks, ..Contents::default() };
        if let Some(copy) = self.changed_copy() {
            snapshot.take_stores(copy, &WHOLE_FILE, u64::MAX);
        }
        Contents { found_stores: Vec::new(), ..snapshot }
    }

    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// The space that the file takes.
    pub(crate) fn allocated_bytes(&self) -> u64 {
        self.blocks.count() * PAGE_BYTES
    }

    pub(crate) fn read(&self, offset: u64, len: usize) -> Vec<u8> {
        let range = offset.min(self.len)..offset.saturating_add(len as u64).min(self.len);
        let Some(copy) = self.changed_copy() else { return self.cache.read(range) };
        let mut bytes = vec![0; (range.end - range.start) as usize];
        copy.read_exact_at(&mut bytes, range.start).expect(IN_MEMORY);
        bytes
    }

    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) {
        let range = offset..offset + bytes.len() as u64;
        self.cache.write(offset, bytes);
        self.blocks.insert(touched_pages(&range));
        self.len = self.len.max(range.end);
        self.copy.iter().for_each(|copy| copy.write_all_at(bytes, offset).expect(IN_MEMORY));
    }

    pub(super) fn set_len(&mut self, len: u64) {
        if len <= self.len {
            self.cache.zero(&(len..WHOLE_FILE.end));
            self.blocks.remove(covered_pages(&(len..WHOLE_FILE.end)));
        }
        self.len = len;
        self.copy.iter().for_each(|copy| copy.set_len(len).expect(IN_MEMORY));
    }

    pub(super) fn punch_hole(&mut self, bytes: &Range<u64>) {
        self.cache.zero(bytes);
        self.blocks.remove(covered_pages(bytes));
        if let Some(copy) = &self.copy {
            let mode = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            fallocate(copy, mode, bytes.start, bytes.end - bytes.start).expect(IN_MEMORY);
        }
    }

    /// The first byte from an offset on that lies in no hole.
    pub(super) fn next_data(&self, offset: u64) -> Option<u64> {
        let (number, _) = self.cache.range(offset / PAGE_BYTES..).next()?;
        Some(offset.max(number * PAGE_BYTES))
    }

    /// The file's end counts as a hole.
    pub(super) fn next_hole(&self, offset: u64) -> u64 {
        let first = offset / PAGE_BYTES;
        let pages = self.cache.range(first..).zip(first..);
        let written = pages.take_while(|((number, _), next)| *number == next).count() as u64;
        ((first + written) * PAGE_BYTES).max(offset).min(self.len)
    }

    /// Writes the contents into an empty file of the host, with their holes.
    pub(crate) fn export(&self, to: &File) -> io::Result<()> {
        for (number, page) in self.cache.iter().filter(|(_, page)| **page != *ZEROS) {
            to.write_all_at(&page[..], number * PAGE_BYTES)?;
        }
        to.set_len(self.len)
    }

    /// The file that programs map. `name` distinguishes it from others in their memory maps.
    pub(crate) fn copy_for_mapping(
        &mut self,
        name: &str,
        is_for_writing: bool,
    ) -> io::Result<&File> {
        if self.copy.is_none() {
            let copy = memfd_create(name, MemfdFlags::CLOEXEC)?.into();
            self.export(&copy)?;
            self.copy = Some(Arc::new(copy));
        }
        self.is_mapped_for_writing |= is_for_writing;
        Ok(self.copy.as_ref().expect("it was just made"))
    }

    /// No more pages than these can hold stores.
    pub(super) fn pages_in_copy(&self) -> u64 {
        let metadata = self.changed_copy().and_then(|copy| copy.metadata().ok());
        metadata.map_or(0, |metadata| metadata.blocks() * 512 / PAGE_BYTES)
    }

    /// Brings into the cache what programs have stored in these bytes through their mappings.
    /// Returns false if that takes more blocks than are free.
    pub(super) fn find_stores(&mut self, bytes: &Range<u64>, free_blocks: u64) -> bool {
        let Some(copy) = self.copy.take_if(|_| self.is_mapped_for_writing) else { return true };
        let fits = self.take_stores(&copy, bytes, self.blocks.count().saturating_add(free_blocks));
        self.copy = Some(copy);
        fits
    }

    /// Drops a page from the cache, so that programs see what the disk has.
    pub(super) fn evict(&mut self, number: u64) {
        let (start, page) = (number * PAGE_BYTES, self.stored.pages.page(number).clone());
        self.write(start, &page[..PAGE_BYTES.min(self.len - start) as usize]);
    }

    /// Leaves only what the disk has. No program may be running.
    pub(super) fn drop_cache(&mut self) {
        (self.cache, self.len) = (self.stored.pages.clone(), self.stored.len);
        (self.copy, self.is_mapped_for_writing) = (None, false);
        self.blocks.remove(covered_pages(&(self.len..WHOLE_FILE.end)));
        self.cache.keys().for_each(|number| self.blocks.insert(*number..number + 1));
    }

    fn changed_copy(&self) -> Option<&File> {
        self.copy.as_deref().filter(|_| self.is_mapped_for_writing)
    }

    fn take_stores(&mut self, copy: &File, bytes: &Range<u64>, max_blocks: u64) -> bool {
        let pages = touched_pages(&(bytes.start..bytes.end.min(self.len)));
        let mut next = pages.start;
        while next < pages.end {
            // `madvise` can make a hole in the copy where the cache has data.
            let in_copy = seek(copy, SeekFrom::Data(next * PAGE_BYTES)).ok();
            let starts = [in_copy, self.next_data(next * PAGE_BYTES)].into_iter().flatten();
            let first = starts.min().map_or(pages.end, |at| pages.end.min(at / PAGE_BYTES));
            next = pages.end.min(first + COMPARED_PAGES);
            let len = self.len.min(next * PAGE_BYTES).saturating_sub(first * PAGE_BYTES);
            let mut mapped = vec![0; len as usize];
            copy.read_exact_at(&mut mapped, first * PAGE_BYTES).expect(IN_MEMORY);
            for (number, page) in (first..).zip(mapped.chunks(PAGE_BYTES as usize)) {
                if *page == self.cache.page(number)[..page.len()] {
                    continue;
                } else if self.blocks.count() >= max_blocks && !self.blocks.contains(number) {
                    return false;
                }
                self.cache.write(number * PAGE_BYTES, page);
                self.blocks.insert(number..number + 1);
                self.found_stores.push(number);
            }
        }
        true
    }
}
