//! Copies the memory that `fork` would leave shared between a run and its checkpoint.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;

use nix::libc;
use rustix::fs::{MemfdFlags, SeekFrom, memfd_create, seek};

use super::memory_map::ANONYMOUS_NAME;
use super::{Mapping, SharedPages, Tracee, Tracer};
use crate::PAGE_BYTES;

const CHUNK_BYTES: u64 = 256 << 10;
/// Reading anonymous memory allocates it.
const MAX_ANONYMOUS_BYTES: u64 = 1 << 30;

/// Copies of files in memory, by the inodes of the originals.
#[derive(Debug, Default)]
pub(crate) struct MemoryCopies {
    files: BTreeMap<u64, Arc<File>>,
    /// The copies that are filled from mappings, and the parts that they have.
    filled: BTreeMap<u64, BTreeSet<(u64, u64)>>,
}

/// A mapping of a file in memory, which gets another file in each copy of its process.
#[derive(Debug)]
pub(super) struct SharedMapping {
    pub(super) mapping: Mapping,
    pub(super) file: Arc<File>,
    may_write: bool,
    /// The pages that a private mapping has changed.
    changed: Vec<(u64, Vec<u8>)>,
}

/// The name of a file in memory, from its path in `/proc`.
fn name_in(path: &Path) -> Option<&str> {
    let name = path.to_str()?.strip_suffix(" (deleted)")?;
    name.strip_prefix("/memfd:").or(Some(name).filter(|name| *name == ANONYMOUS_NAME))
}

/// A file in memory with the same name, contents and holes.
fn copy_of(file: &File) -> io::Result<File> {
    let path = std::fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))?;
    let copy = File::from(memfd_create(name_in(&path).unwrap_or_default(), MemfdFlags::CLOEXEC)?);
    copy.set_len(file.metadata()?.len())?;
    let mut end = 0;
    while let Ok(start) = seek(file, SeekFrom::Data(end)) {
        end = seek(file, SeekFrom::Hole(start))?;
        for at in (start..end).step_by(CHUNK_BYTES as usize) {
            let mut bytes = vec![0; CHUNK_BYTES.min(end - at) as usize];
            file.read_exact_at(&mut bytes, at)?;
            copy.write_all_at(&bytes, at)?;
        }
    }
    Ok(copy)
}

impl MemoryCopies {
    /// Replaces a file by its copy.
    pub(crate) fn replace(&mut self, file: &mut Arc<File>) -> io::Result<()> {
        *file = Arc::clone(match self.files.entry(file.metadata()?.ino()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(copy_of(file)?.into()),
        });
        Ok(())
    }

    /// The inode of each copy, by that of its original.
    pub(crate) fn inodes(&self) -> io::Result<BTreeMap<u64, u64>> {
        self.files.iter().map(|(old, copy)| Ok((*old, copy.metadata()?.ino()))).collect()
    }

    /// The memory that the copies take.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.values().flat_map(|copy| copy.metadata()).map(|it| it.blocks() * 512).sum()
    }

    /// Copies memory of which the supervisor has no file, through a process that has mapped it.
    fn fill(&mut self, name: &str, mapping: &Mapping, process: &Tracee) -> io::Result<()> {
        let Range { start, end } = mapping.addresses;
        if let Entry::Vacant(new) = self.files.entry(mapping.inode) {
            new.insert(File::from(memfd_create(name, MemfdFlags::CLOEXEC)?).into());
            self.filled.insert(mapping.inode, BTreeSet::new());
        }
        if !self
            .filled
            .get_mut(&mapping.inode)
            .is_some_and(|it| it.insert((mapping.offset, end - start)))
        {
            return Ok(());
        } else if name == ANONYMOUS_NAME && end - start > MAX_ANONYMOUS_BYTES {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        let (memory, copy) = (process.memory_file()?, &self.files[&mapping.inode]);
        let (mut bytes, mut done) = (vec![0; CHUNK_BYTES as usize], 0);
        // A read fails beyond the end of the file.
        while let wanted @ 1.. = CHUNK_BYTES.min(end - start - done) as usize
            && let Ok(len @ 1..) = memory.read_at(&mut bytes[..wanted], start + done)
        {
            for page in bytes[..len].chunks(PAGE_BYTES as usize) {
                if page != [0; PAGE_BYTES as usize] {
                    copy.write_all_at(page, mapping.offset + done)?;
                }
                done += page.len() as u64;
            }
        }
        copy.set_len(copy.metadata()?.len().max(mapping.offset + done))
    }
}

impl SharedMapping {
    /// `None` for memory that no run changes for another. `flags` are those of `smaps`.
    pub(super) fn of(
        mapping: Mapping,
        flags: &str,
        process: &Tracee,
        copies: &mut MemoryCopies,
    ) -> io::Result<Option<SharedMapping>> {
        let Some(name) = name_in(&mapping.path).filter(|_| !SharedPages::is_mapped_by(&mapping))
        else {
            return Ok(None);
        };
        if mapping.is_shared {
            copies.fill(name, &mapping, process)?;
        }
        let Some(file) = copies.files.get(&mapping.inode).cloned() else { return Ok(None) };
        let changed = if mapping.is_shared {
            Vec::new()
        } else {
            process.read_private_pages(&mapping.addresses)?
        };
        Ok(Some(SharedMapping { mapping, file, may_write: flags.contains("mw"), changed }))
    }

    pub(super) fn map_into(
        &self,
        process: &mut Tracee,
        tracer: &mut Tracer,
        scratch: u64,
        copies: &mut MemoryCopies,
    ) -> io::Result<()> {
        let (mapping, mut file) = (&self.mapping, Arc::clone(&self.file));
        copies.replace(&mut file)?;
        let access =
            if mapping.is_shared && self.may_write { libc::O_RDWR } else { libc::O_RDONLY };
        process.map_over(tracer, scratch, mapping, (&file, access), &self.changed)
    }
}
