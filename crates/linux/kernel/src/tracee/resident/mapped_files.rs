//! Opens the file behind a mapping of another process. Linux's own links to those need a privilege.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::tracee::Mapping;

#[derive(Debug, Default)]
pub(super) struct MappedFiles {
    /// The tracer has made each file in memory that a program can map. These are its descriptors, by
    /// their inodes. They may have been closed since.
    in_memory: BTreeMap<u64, PathBuf>,
}

impl MappedFiles {
    pub(super) fn open(&mut self, mapping: &Mapping) -> io::Result<File> {
        let is_meant =
            |path: &Path| path.metadata().is_ok_and(|it| it.is_file() && it.ino() == mapping.inode);
        let mut path = &mapping.path;
        if mapping.is_code_copy || mapping.is_anonymous_and_shared() || names_memory(path) {
            if !self
                .in_memory
                .get(&mapping.inode)
                .is_some_and(|it| is_in_memory(it) && is_meant(it))
            {
                let links = std::fs::read_dir("/proc/self/fd")?.flatten().map(|it| it.path());
                let with_inode = |link: PathBuf| Some((link.metadata().ok()?.ino(), link));
                self.in_memory =
                    links.filter(|it| is_in_memory(it)).filter_map(with_inode).collect();
            }
            path = self.in_memory.get(&mapping.inode).ok_or(io::ErrorKind::NotFound)?;
        } else if !is_meant(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        File::options().read(true).write(mapping.is_shared && mapping.is_writable).open(path)
    }
}

fn is_in_memory(link: &Path) -> bool {
    link.read_link().is_ok_and(|it| names_memory(&it))
}

fn names_memory(path: &Path) -> bool {
    path.as_os_str().as_bytes().starts_with(b"/memfd:")
}
