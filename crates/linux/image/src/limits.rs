//! How large an image may be. A few compressed kilobytes can describe more than any machine holds.

use std::cell::Cell;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

/// The files of an image's layers together, or a decompressed archive.
pub(crate) const MAX_BYTES: u64 = 64 << 30;
pub(crate) const MAX_ENTRIES: u64 = 2_000_000;
/// The paths and the targets of links together, which stay in memory.
const MAX_NAME_BYTES: usize = 512 << 20;
/// Linux's `PATH_MAX`.
const MAX_PATH_BYTES: usize = 4096;
/// Go's reader of tar, which Docker uses, has this limit for long names and attributes.
pub(crate) const MAX_HEADER_BYTES: u64 = 1 << 20;
/// An index, a manifest or a configuration. Registries accept manifests of 4 MiB.
pub(crate) const MAX_JSON_BYTES: u64 = 16 << 20;

/// Counts what an image has, and fails beyond the limits.
#[derive(Default)]
pub(crate) struct Usage {
    bytes: u64,
    entries: u64,
    name_bytes: usize,
}

impl Usage {
    pub(crate) fn add_entry(&mut self, path: &Path) -> io::Result<()> {
        self.entries += 1;
        if self.entries > MAX_ENTRIES {
            return Err(exceeded(&format!("{MAX_ENTRIES} files")));
        }
        self.add_name(path)
    }

    pub(crate) fn add_name(&mut self, path: &Path) -> io::Result<()> {
        self.name_bytes += path.as_os_str().len();
        if path.as_os_str().len() > MAX_PATH_BYTES {
            return Err(exceeded(&format!("{MAX_PATH_BYTES} bytes in a path")));
        }
        if self.name_bytes > MAX_NAME_BYTES {
            return Err(exceeded(&format!("{} MiB of names", MAX_NAME_BYTES >> 20)));
        }
        Ok(())
    }

    pub(crate) fn add_bytes(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > MAX_BYTES {
            return Err(exceeded(&format!("{} GiB", MAX_BYTES >> 30)));
        }
        Ok(())
    }
}

pub(crate) fn exceeded(limit: &str) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, format!("it exceeds the limit of {limit}"))
}

/// The crate `tar` reads a header of any size into memory.
pub(crate) struct LimitedReader<'a, R> {
    pub(crate) inner: R,
    pub(crate) budget: &'a Cell<u64>,
}

impl<R: Read> Read for LimitedReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.inner.read(buffer)?;
        let left = self.budget.get().checked_sub(len as u64);
        self.budget.set(left.ok_or_else(|| exceeded("1 MiB in a file's header"))?);
        Ok(len)
    }
}

impl<R: Seek> Seek for LimitedReader<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.inner.seek(to)
    }
}
