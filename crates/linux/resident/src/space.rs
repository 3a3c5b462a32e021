//! The memory of a program, at its own addresses within this process.
//!
//! Rust never has a reference into it. It is only copied, by Linux or by an instruction whose faults
//! the host's handler ends, since a mapped file can become shorter at any time.

use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd as _, BorrowedFd};

use nix::libc::{self, PROT_READ, PROT_WRITE, c_void};

use crate::keys::Key;
use crate::{Host, checked, switch};

const PAGE_BYTES: u64 = 4096;
const HUGE_PAGE_BYTES: u64 = 2 << 20;
/// Linux's `IOV_MAX`.
const MAX_PARTS: usize = 1024;

/// A mapping that the program can read.
#[derive(Clone, Debug)]
pub struct Region {
    /// Whole pages.
    pub addresses: Range<u64>,
    /// Whether it has `PROT_WRITE`.
    pub is_writable: bool,
    /// Whether it has `PROT_EXEC`.
    pub is_executable: bool,
    /// Whether it has `MAP_SHARED`.
    pub is_shared: bool,
    /// Whether it maps a file, as shared anonymous memory does too.
    pub has_file: bool,
}

/// Where a region's contents come from.
#[derive(Clone, Copy, Debug)]
pub struct Backing<'a> {
    /// A file and an offset, unless it is anonymous.
    pub file: Option<(BorrowedFd<'a>, u64)>,
    /// A process that has the same region.
    pub process: libc::pid_t,
    /// The pages which that process has changed.
    pub changed: &'a [Range<u64>],
}

/// The regions of one program. It replaces no mapping that it has not made itself.
#[derive(Debug)]
pub struct Space {
    /// In order.
    regions: Vec<Region>,
    pub(crate) key: Option<Key>,
}

impl Region {
    fn protection(&self) -> i32 {
        PROT_READ
            | (PROT_WRITE * i32::from(self.is_writable))
            | (libc::PROT_EXEC * i32::from(self.is_executable))
    }
}

impl Space {
    /// One without any region.
    pub fn empty() -> Space {
        Space { regions: Vec::new(), key: Key::allocate() }
    }

    /// Whether it has a protection key. Only two spaces that both have one cannot reach each other.
    pub fn is_protected(&self) -> bool {
        self.key.is_some()
    }

    /// The parts of its regions that lie at these addresses.
    pub fn regions_in(&self, wanted: Range<u64>) -> impl Iterator<Item = Region> {
        let first = self.regions.partition_point(|it| it.addresses.end <= wanted.start);
        self.regions[first..].iter().map_while(move |region| {
            let addresses =
                region.addresses.start.max(wanted.start)..region.addresses.end.min(wanted.end);
            (!addresses.is_empty()).then_some(Region { addresses, ..*region })
        })
    }

    /// Adds a region. It fails if this process has anything at those addresses.
    pub fn map(&mut self, region: Region, backing: Backing<'_>) -> io::Result<()> {
        let Range { start, end } = region.addresses;
        let is_within = |it: &Range<u64>| start <= it.start && it.start < it.end && it.end <= end;
        assert!(end.is_multiple_of(PAGE_BYTES) && backing.changed.iter().all(is_within));
        let (file, offset) =
            backing.file.map_or((-1, 0), |(file, at)| (file.as_raw_fd(), at as i64));
        let sharing = if region.is_shared { libc::MAP_SHARED } else { libc::MAP_PRIVATE };
        let anonymous = libc::MAP_ANONYMOUS * i32::from(backing.file.is_none());
        let flags = sharing | anonymous | libc::MAP_FIXED_NOREPLACE | libc::MAP_NORESERVE;
        let wanted = region.protection();
        let first = if backing.changed.is_empty() { wanted } else { PROT_READ | PROT_WRITE };
        let (address, len) = (start as *mut c_void, (end - start) as usize);
        // SAFETY: it replaces nothing. Every Linux that has a host knows that flag.
        checked(unsafe { libc::mmap(address, len, first, flags, file, offset) } as i64)?;
        let position = self.regions.partition_point(|it| it.addresses.start < start);
        self.regions.insert(position, region);
        if end - start >= HUGE_PAGE_BYTES && anonymous != 0 {
            // SAFETY: the pages are ours. A huge one would count as changed as a whole.
            unsafe { libc::madvise(address, len, libc::MADV_NOHUGEPAGE) };
        }
        let mut filled = self.fetch(backing.process, backing.changed);
        if first != wanted || self.key.is_some() {
            filled = filled.and_then(|()| self.protect(start..end, wanted));
        }
        filled.inspect_err(|_| self.unmap(start..end))
    }

    /// Removes what it has in these pages.
    pub fn unmap(&mut self, pages: Range<u64>) {
        assert!(pages.start.is_multiple_of(PAGE_BYTES) && pages.end.is_multiple_of(PAGE_BYTES));
        let mut runs: Vec<Range<u64>> = Vec::new();
        for Region { addresses, .. } in self.regions_in(pages.clone()) {
            match runs.last_mut().filter(|run| run.end == addresses.start) {
                Some(run) => run.end = addresses.end,
                None => runs.push(addresses),
            }
        }
        if runs.is_empty() {
            return;
        }
        self.regions =
            self.regions_in(0..pages.start).chain(self.regions_in(pages.end..u64::MAX)).collect();
        for Range { start, end } in runs {
            // SAFETY: the pages are ours, and nothing refers to them.
            unsafe { libc::munmap(start as *mut c_void, (end - start) as usize) };
        }
    }

    /// Reads up to the first bad address, and returns the number of bytes.
    pub fn read(&self, _: &Host, address: u64, bytes: &mut [u8]) -> usize {
        let len = self.accessible(address, bytes.len(), |_| true);
        // SAFETY: the source is ours, `bytes` has room, and the host's handler ends a fault.
        len - unsafe { switch::copy(bytes.as_mut_ptr(), address as *const u8, 0, len) }
    }

    /// Writes up to the first bad address, and returns the number of bytes.
    pub fn write(&mut self, _: &Host, address: u64, bytes: &[u8]) -> usize {
        let len = self.accessible(address, bytes.len(), |region| region.is_writable);
        // SAFETY: the target is ours, `bytes` is as long, and the host's handler ends a fault.
        len - unsafe { switch::copy(address as *mut u8, bytes.as_ptr(), 0, len) }
    }

    /// Writes to private regions whatever their protection, as a debugger does.
    pub fn overwrite(&mut self, _: &Host, address: u64, bytes: &[u8]) -> io::Result<()> {
        for region in Vec::from_iter(self.regions_in(address..address + bytes.len() as u64)) {
            let Range { start, end } = region.addresses;
            let pages = start / PAGE_BYTES * PAGE_BYTES..end.next_multiple_of(PAGE_BYTES);
            let part = &bytes[(start - address) as usize..(end - address) as usize];
            self.protect(pages.clone(), PROT_READ | PROT_WRITE)?;
            // SAFETY: as in `write`.
            unsafe { switch::copy(start as *mut u8, part.as_ptr(), 0, part.len()) };
            self.protect(pages, region.protection())?;
        }
        Ok(())
    }

    /// How many of these bytes lie in a row of such regions.
    fn accessible(&self, address: u64, len: usize, allows: impl Fn(&Region) -> bool) -> usize {
        let mut end = address;
        for region in self.regions_in(address..address.saturating_add(len as u64)) {
            if region.addresses.start != end || !allows(&region) {
                break;
            }
            end = region.addresses.end;
        }
        (end - address) as usize
    }

    /// The pages have to be ours.
    fn protect(&mut self, Range { start, end }: Range<u64>, protection: i32) -> io::Result<()> {
        if let Some(key) = &self.key {
            // SAFETY: nothing refers to them.
            return unsafe { key.protect(start..end, protection) };
        }
        // SAFETY: nothing refers to them.
        checked(unsafe { libc::mprotect(start as *mut c_void, (end - start) as usize, protection) })
            .map(drop)
    }

    /// Copies pages of ours from the same addresses of a process.
    fn fetch(&mut self, process: libc::pid_t, pages: &[Range<u64>]) -> io::Result<()> {
        for runs in pages.chunks(MAX_PARTS) {
            let part = |it: &Range<u64>| libc::iovec {
                iov_base: it.start as *mut c_void,
                iov_len: (it.end - it.start) as usize,
            };
            let parts = Vec::from_iter(runs.iter().map(part));
            let (list, count) = (parts.as_ptr(), parts.len() as u64);
            // SAFETY: Linux writes only to those pages, to which nothing refers.
            let copied =
                checked(
                    unsafe { libc::process_vm_readv(process, list, count, list, count, 0) } as i64
                )?;
            if copied as usize != parts.iter().map(|it| it.iov_len).sum() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }
}

impl Drop for Space {
    fn drop(&mut self) {
        self.unmap(0..u64::MAX / PAGE_BYTES * PAGE_BYTES);
    }
}
