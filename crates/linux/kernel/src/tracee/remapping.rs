//! Puts another file behind a mapping, and finds the pages that no longer follow their file.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;

use nix::libc;
use nix::unistd::Pid;
use syscalls::Sysno;

use super::{INT3, Mapping, SharedPages, Tracee, Tracer, io_result};
use crate::PAGE_BYTES;

/// In `/proc/PID/pagemap`, a page is in memory or swapped out, and it is a file's.
pub(super) const PAGE_IS_USED: u64 = 3 << 62;
const PAGE_IS_OF_FILE: u64 = 1 << 61;

/// Tells the state of each page of a process.
pub(super) struct PageMap(File);

impl PageMap {
    pub(super) fn of(process: Pid) -> io::Result<PageMap> {
        File::open(format!("/proc/{process}/pagemap")).map(PageMap)
    }

    /// See [`Tracee::private_pages`].
    pub(super) fn private_pages(&self, addresses: &Range<u64>) -> io::Result<Vec<u64>> {
        self.used_pages(addresses, 0)
    }

    /// The pages that it has touched, and shares with their file.
    pub(super) fn file_pages(&self, addresses: &Range<u64>) -> io::Result<Vec<u64>> {
        self.used_pages(addresses, PAGE_IS_OF_FILE)
    }

    fn used_pages(&self, addresses: &Range<u64>, kind: u64) -> io::Result<Vec<u64>> {
        let Range { start, end } = *addresses;
        let mut states = vec![0; ((end - start) / PAGE_BYTES * 8) as usize];
        self.0.read_exact_at(&mut states, start / PAGE_BYTES * 8)?;
        let states = states.as_chunks().0.iter().map(|state| u64::from_le_bytes(*state));
        let pages = (start..end).step_by(PAGE_BYTES as usize).zip(states);
        let is_wanted = |state: u64| state & PAGE_IS_USED != 0 && state & PAGE_IS_OF_FILE == kind;
        Ok(pages.filter(|(_, state)| is_wanted(*state)).map(|(address, _)| address).collect())
    }
}

impl Tracee {
    /// Maps a copy in the place of code whose file has the `original` bytes. The process keeps its
    /// changes, except in pages that have only got breakpoints. After an error all is as it was.
    pub(crate) fn replace_code(
        &mut self,
        tracer: &mut Tracer,
        scratch: u64,
        mapping: &Mapping,
        copy: &File,
        original: &[u8],
    ) -> io::Result<()> {
        self.evict();
        let mut changed = self.read_private_pages(&mapping.addresses)?;
        changed.retain(|(address, page)| {
            let original = original.get((address - mapping.addresses.start) as usize..);
            page.iter()
                .zip(original.unwrap_or_default())
                .any(|(new, old)| new != old && *new != INT3)
        });
        // Some machines forbid such writes, and that has to show before the pages are gone.
        self.write_pages(&changed[..changed.len().min(1)])?;
        let before = self.clone();
        let mapped = self.map_over(tracer, scratch, mapping, (copy, libc::O_RDONLY), &changed);
        self.become_like(&before, tracer);
        mapped
    }

    /// Maps a file, which it opens with this access, in the place of a mapping, and then writes the
    /// `changed` pages.
    pub(super) fn map_over(
        &mut self,
        tracer: &mut Tracer,
        scratch: u64,
        mapping: &Mapping,
        (file, access): (&File, i32),
        changed: &[(u64, Vec<u8>)],
    ) -> io::Result<()> {
        self.memory().write(scratch, &SharedPages::path_of(file))?;
        let descriptor = io_result(self.open_beyond_limit(tracer, scratch, access))?;
        let protection = (libc::PROT_READ * i32::from(mapping.is_readable))
            | (libc::PROT_WRITE * i32::from(mapping.is_writable))
            | (libc::PROT_EXEC * i32::from(mapping.is_executable));
        let flags =
            libc::MAP_FIXED | if mapping.is_shared { libc::MAP_SHARED } else { libc::MAP_PRIVATE };
        let Range { start, end } = mapping.addresses;
        let arguments =
            [start, end - start, protection as u64, flags as u64, descriptor, mapping.offset];
        let mapped = self.try_execute(tracer, Sysno::mmap, &arguments);
        let written = mapped.and_then(|_| self.write_pages(changed));
        self.try_execute(tracer, Sysno::close, &[descriptor])?;
        written
    }

    /// The addresses of the pages of a private mapping that the process has changed, in order.
    pub(crate) fn private_pages(&self, addresses: &Range<u64>) -> io::Result<Vec<u64>> {
        PageMap::of(self.tid)?.private_pages(addresses)
    }

    /// The same with their bytes.
    pub(super) fn read_private_pages(
        &self,
        addresses: &Range<u64>,
    ) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let memory = self.memory_file()?;
        let read = |address| {
            let mut page = vec![0; PAGE_BYTES as usize];
            memory.read_exact_at(&mut page, address).map(|()| (address, page))
        };
        self.private_pages(addresses)?.into_iter().map(read).collect()
    }

    fn write_pages(&self, pages: &[(u64, Vec<u8>)]) -> io::Result<()> {
        if pages.is_empty() {
            return Ok(());
        }
        let memory = self.memory_file()?;
        pages.iter().try_for_each(|(address, page)| memory.write_all_at(page, *address))
    }
}
