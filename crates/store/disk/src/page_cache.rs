//! Tells the page cache and the medium apart: reads from only one of them.

use std::fs::File;
use std::io;
use std::path::Path;

use bytes::Bytes;

use crate::short_reads::read_at_least;

/// A direct read needs its offset, length and buffer aligned to the device's logical block, which
/// is this large at most on nearly all devices.
const DIRECT_ALIGNMENT: usize = 4096;

/// The cache is dropped in aligned parts of this size. Linux keeps a folio that is only partly
/// within the range, and a folio has up to 2 MiB.
const EVICTION_BYTES: u64 = 2 << 20;

/// Reads from the medium, and leaves the cache as it is. Linux first writes the range's dirty pages.
/// `None` if the system or the file system has no direct reads.
pub(crate) fn read_direct(path: &Path, offset: u64, len: usize) -> io::Result<Option<Bytes>> {
    match open_direct(path).and_then(|file| read_aligned(&file, offset, len)) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(None),
        read => read.map(Some),
    }
}

#[cfg(target_os = "linux")]
fn open_direct(path: &Path) -> io::Result<File> {
    use rustix::fs::{Mode, OFlags};
    let flags = OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC;
    Ok(rustix::fs::open(path, flags, Mode::empty())?.into())
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_: &Path) -> io::Result<File> {
    Err(io::ErrorKind::InvalidInput.into())
}

fn read_aligned(file: &File, offset: u64, len: usize) -> io::Result<Bytes> {
    let left = file.metadata()?.len().saturating_sub(offset);
    let len = len.min(usize::try_from(left).unwrap_or(usize::MAX));
    if len == 0 {
        return Ok(Bytes::new());
    }
    let skipped = (offset % DIRECT_ALIGNMENT as u64) as usize;
    let first_block = offset - skipped as u64;
    let wanted = skipped + len;
    let blocks_len = wanted.next_multiple_of(DIRECT_ALIGNMENT);
    let mut buffer = vec![0; blocks_len + DIRECT_ALIGNMENT];
    let start = buffer.as_ptr().addr().wrapping_neg() % DIRECT_ALIGNMENT;
    let blocks = &mut buffer[start..start + blocks_len];
    let filled = read_at_least(file, first_block, blocks, wanted)?;
    Ok(Bytes::from(buffer).slice(start + skipped..start + filled.clamp(skipped, wanted)))
}

/// Reads from the cache. `None` if that lacks a byte, or the file system cannot tell.
#[cfg(target_os = "linux")]
pub(crate) fn read_without_waiting(file: &File, offset: u64, len: usize) -> Option<Bytes> {
    use rustix::io::{ReadWriteFlags, preadv2};
    let left = || usize::try_from(file.metadata().ok()?.len().saturating_sub(offset)).ok();
    let mut bytes = vec![0; if len > crate::SMALL_READ_BYTES { len.min(left()?) } else { len }];
    let buffers = &mut [io::IoSliceMut::new(&mut bytes)];
    let filled = preadv2(file, buffers, offset, ReadWriteFlags::NOWAIT).ok()?;
    // A short read ends either with the file, or at the first page that is not cached.
    if filled < bytes.len() && filled != left()? {
        return None;
    }
    bytes.truncate(filled);
    Some(Bytes::from(bytes))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn read_without_waiting(_: &File, _: u64, _: usize) -> Option<Bytes> {
    None
}

/// The offset from which a file has only holes and preallocated space.
///
/// Linux reports preallocated space as data while its zeros are in the cache, where readahead or
/// a copy of the directory puts them. So this drops the cache from the end, part by part, until the
/// data stays. Pages that are not written yet stay in the cache, and count as data.
pub(crate) fn data_end(file: &File) -> io::Result<u64> {
    let len = file.metadata()?.len();
    let mut end = last_data(file).unwrap_or(len);
    while end > 0 {
        let part = (end - 1) / EVICTION_BYTES * EVICTION_BYTES;
        evict_from(file, part);
        end = last_data(file).unwrap_or(len);
        if end > part {
            break;
        }
    }
    // The file may have grown meanwhile.
    Ok(end.min(len))
}

/// The end of the last range that the system reports as data; `None` if it cannot tell.
#[cfg(target_os = "linux")]
fn last_data(file: &File) -> Option<u64> {
    use rustix::fs::{SeekFrom, seek};
    let mut end = 0;
    loop {
        match seek(file, SeekFrom::Data(end)) {
            Ok(data) => end = seek(file, SeekFrom::Hole(data)).ok().filter(|hole| *hole > end)?,
            Err(rustix::io::Errno::NXIO) => return Some(end),
            Err(_) => return None,
        }
    }
}

#[cfg(not(target_os = "linux"))]
fn last_data(_: &File) -> Option<u64> {
    None
}

/// Drops a file's clean pages from the cache, from an offset on. The kernel may ignore this advice,
/// so log and store do not rely on it.
pub(crate) fn evict_from(file: &File, offset: u64) {
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fadvise(file, offset, None, rustix::fs::Advice::DontNeed);
    #[cfg(not(target_os = "linux"))]
    let _ = (file, offset);
}
