//! How a machine's files differ from the host's, at one moment. `Kernel::changed_files` takes it.
//!
//! It shares its pages with the kernel, and reads the host only when it is asked. All paths are
//! absolute, and have no links or dots.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::FileType;

use crate::PAGE_BYTES;
use crate::host_files::{Attributes, HostFiles};

const COMPARED_BYTES: usize = 256 << 10;

type Pages = BTreeMap<u64, Arc<[u8; PAGE_BYTES as usize]>>;

#[derive(Clone, Debug, Default)]
pub struct ChangedFiles {
    pub(crate) host: HostFiles,
    /// The host's paths that the machine does not see, such as quorate's own output.
    pub(crate) hidden: Vec<PathBuf>,
    /// `None` stands for a path that has no file any more.
    pub(crate) changes: BTreeMap<PathBuf, Option<FileVersion>>,
    /// The paths that were changed or replaced, and yet are as on the host.
    pub(crate) unchanged: BTreeSet<PathBuf>,
    /// The folders that are not where the host has them, each with its path there, if it is not new.
    pub(crate) origins: BTreeMap<PathBuf, Option<PathBuf>>,
    /// The host's files that have names to which no path has led, by their devices and inodes.
    pub(crate) hard_links: BTreeMap<(u64, u64), FileVersion>,
}

/// What a program can see of the files besides their [versions](FileVersion).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Details {
    /// The files that have got a new time of modification, with the oldest first.
    pub(crate) by_age: Vec<PathBuf>,
    /// Of the files that the run has changed in any way.
    pub(crate) metadata: BTreeMap<PathBuf, Metadata>,
    /// The files of the machine's own folders, such as `/dev/shm`.
    pub(crate) own_files: BTreeMap<PathBuf, FileVersion>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Metadata {
    pub(crate) owner: (u32, u32),
    pub(crate) names: usize,
    pub(crate) extended: Vec<(Vec<u8>, Arc<[u8]>)>,
    /// Its time of modification, unless that is just when it was changed.
    pub(crate) set_time: Option<i128>,
}

/// What a path names. Owners and times are left out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileVersion {
    pub kind: FileKind,
    /// The permissions.
    pub mode: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FileKind {
    File(FileBytes),
    Folder,
    Link(PathBuf),
    /// A socket, a pipe or a device.
    Special,
}

/// The contents of a regular file. Two are equal if their bytes are.
#[derive(Clone, Debug)]
pub struct FileBytes {
    len: u64,
    source: Source,
}

#[derive(Clone, Debug)]
enum Source {
    Memory(Arc<Pages>),
    Host { host: HostFiles, real: PathBuf },
}

impl ChangedFiles {
    /// The paths that differ from the host's, in order. Of a folder that was moved as a whole, these
    /// are the folder and the files in it that the run has used; [`Self::get`] knows the others too.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.changes.keys().map(PathBuf::as_path)
    }

    pub fn is_same(&self, other: &ChangedFiles) -> bool {
        self.changes == other.changes
    }

    /// What the machine has at any path, changed or not.
    pub fn get(&self, path: &Path) -> Option<FileVersion> {
        if let Some(version) = self.changes.get(path) {
            return version.clone();
        } else if self.unchanged.contains(path) {
            return self.original(path);
        }
        let (real, attributes) = self.look_up(&self.origin_of(path)?)?;
        let linked = self.hard_links.get(&attributes.identity()).cloned();
        linked.or_else(|| FileVersion::of_host(&self.host, real, &attributes))
    }

    /// What the host has at a path, and so what the machine had at its start.
    pub fn original(&self, path: &Path) -> Option<FileVersion> {
        let (real, attributes) = self.look_up(path)?;
        FileVersion::of_host(&self.host, real, &attributes)
    }

    /// Notes what these paths have now, which may be what the host has.
    pub(crate) fn add(&mut self, versions: BTreeMap<PathBuf, Option<FileVersion>>) {
        // The host is not asked about each file in a folder that it lacks.
        let mut missing: Option<PathBuf> = None;
        for (path, version) in versions {
            missing.take_if(|folder| !path.starts_with(folder));
            let original = if missing.is_some() { None } else { self.original(&path) };
            if original.is_none() {
                missing.get_or_insert_with(|| path.clone());
            }
            if version == original {
                self.unchanged.insert(path);
            } else {
                self.changes.insert(path, version);
            }
        }
    }

    fn look_up(&self, original: &Path) -> Option<(PathBuf, Attributes)> {
        if self.hidden.iter().any(|hidden| original.starts_with(hidden)) {
            return None;
        }
        let real = self.host.locate(original.to_owned());
        let attributes = self.host.attributes(&real, false).ok()?;
        Some((real, attributes))
    }

    /// Where the host has the file of a path that is not among the changes.
    fn origin_of(&self, path: &Path) -> Option<PathBuf> {
        for folder in path.ancestors().skip(1) {
            if let Some(origin) = self.origins.get(folder) {
                return Some(origin.as_ref()?.join(path.strip_prefix(folder).ok()?));
            }
            match self.changes.get(folder) {
                // If it were a folder, it would be among the origins.
                None if self.unchanged.contains(folder) => return None,
                None | Some(Some(FileVersion { kind: FileKind::Folder, .. })) => {}
                Some(_) => return None,
            }
        }
        Some(path.to_owned())
    }
}

impl FileVersion {
    pub fn bytes(&self) -> Option<&FileBytes> {
        if let FileKind::File(bytes) = &self.kind { Some(bytes) } else { None }
    }

    fn of_host(host: &HostFiles, real: PathBuf, attributes: &Attributes) -> Option<FileVersion> {
        let kind = match attributes.kind() {
            FileType::RegularFile => FileKind::File(FileBytes::of_host(host, real, attributes.len)),
            FileType::Directory => FileKind::Folder,
            FileType::Symlink => FileKind::Link(host.read_link(&real).ok()?),
            _ => FileKind::Special,
        };
        Some(FileVersion { kind, mode: attributes.mode & 0o7777 })
    }
}

impl FileBytes {
    pub(crate) fn of_pages(pages: Pages, len: u64) -> FileBytes {
        FileBytes { len, source: Source::Memory(Arc::new(pages)) }
    }

    pub(crate) fn of_host(host: &HostFiles, real: PathBuf, len: u64) -> FileBytes {
        FileBytes { len, source: Source::Host { host: host.clone(), real } }
    }

    pub fn len(&self) -> u64 {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Up to `max_len` bytes from an offset on. Only a file of the host can fail to be read.
    pub fn read(&self, offset: u64, max_len: usize) -> io::Result<Vec<u8>> {
        let len = self.len.saturating_sub(offset).min(max_len as u64);
        let mut bytes = vec![0; len as usize];
        match &self.source {
            Source::Host { host, real } => {
                host.open(real)?;
                File::open(real)?.read_exact_at(&mut bytes, offset)?;
            }
            Source::Memory(pages) => {
                let numbers = offset / PAGE_BYTES..(offset + len).div_ceil(PAGE_BYTES);
                for (number, page) in pages.range(numbers) {
                    let start = offset.max(number * PAGE_BYTES);
                    let from = &page[(start % PAGE_BYTES) as usize..];
                    let to = &mut bytes[(start - offset) as usize..];
                    let count = from.len().min(to.len());
                    to[..count].copy_from_slice(&from[..count]);
                }
            }
        }
        Ok(bytes)
    }

    /// A file that cannot be read begins only with itself, and with an empty one.
    pub fn starts_with(&self, prefix: &FileBytes) -> bool {
        match (&self.source, &prefix.source) {
            _ if self.len < prefix.len => false,
            (Source::Host { real: one, .. }, Source::Host { real, .. }) if one == real => true,
            (Source::Memory(one), Source::Memory(other)) if one == other => true,
            _ => (0..prefix.len).step_by(COMPARED_BYTES).all(|offset| {
                let Ok(part) = prefix.read(offset, COMPARED_BYTES) else { return false };
                self.read(offset, part.len()).is_ok_and(|own| own == part)
            }),
        }
    }
}

impl PartialEq for FileBytes {
    fn eq(&self, other: &FileBytes) -> bool {
        self.len == other.len && self.starts_with(other)
    }
}

impl Eq for FileBytes {}
