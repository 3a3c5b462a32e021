//! An image whose layers have been applied.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::ops::Bound;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use crate::config::Config;

/// Linux follows this many links in one path.
const MAX_LINKS: u32 = 40;

/// An image in the cache.
pub struct Image {
    /// The digest of its configuration, which Docker calls the image's ID.
    pub digest: String,
    /// Its files lie in `root` within this folder, whose path has no links. They belong to the user
    /// who has unpacked them, and no link among them leads out of `root`.
    pub folder: PathBuf,
    /// What the layers say of each file, by its absolute path in the image.
    pub entries: BTreeMap<PathBuf, Entry>,
    /// How its containers start.
    pub config: Config,
}

/// One file of an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its type.
    pub kind: EntryKind,
    /// Its permissions, with the three special bits.
    pub mode: u32,
    /// The id of its owner.
    pub user: u32,
    /// The id of its group.
    pub group: u32,
    /// When it was last changed, in seconds since 1970.
    pub modified: u64,
    /// Its number in the image, from 1. Hard links have the same.
    pub inode: u64,
    /// How many entries have that number.
    pub links: u32,
    /// Its attribute `security.capability`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<u8>>,
}

/// The type of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EntryKind {
    /// A regular file with this many bytes.
    File(u64),
    /// A folder.
    Directory,
    /// A symbolic link with this target.
    Link(#[serde(with = "crate::stored_path")] PathBuf),
}

impl Image {
    /// The folder of the host that has its files.
    pub fn root(&self) -> PathBuf {
        self.folder.join("root")
    }

    /// Where the host has one of the `entries`.
    pub fn real(&self, path: &Path) -> PathBuf {
        let mut real = self.root();
        real.extend(path.components().filter(|it| matches!(it, Component::Normal(_))));
        real
    }

    /// The entry to which a path leads, after all links. A relative path starts at the root.
    pub fn resolve(&self, path: &Path) -> Option<PathBuf> {
        let end = follow(path, |it| self.entries.get(it))?;
        end.exists.then_some(end.path)
    }

    /// The contents of the file to which a path leads.
    ///
    /// # Errors
    /// If there is no such file.
    pub fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        std::fs::read(self.real(&self.resolve(path).ok_or(io::ErrorKind::NotFound)?))
    }

    /// Whether it differs from another at most in its labels and its times, as two builds of one
    /// source do.
    pub fn has_same_contents(&self, other: &Image) -> bool {
        let mut files = self.entries.iter().filter(|(_, it)| matches!(it.kind, EntryKind::File(_)));
        self.digest == other.digest
            || self.config == other.config
                && self.attributes().eq(other.attributes())
                && files.all(|(path, _)| {
                    are_equal(&self.real(path), &other.real(path)).unwrap_or(false)
                })
    }

    fn attributes(&self) -> impl Iterator<Item = (&PathBuf, &EntryKind, [u32; 3])> {
        self.entries.iter().map(|(path, it)| (path, &it.kind, [it.mode, it.user, it.group]))
    }

    /// What lies in the folder to which a path leads, in the order of the names.
    pub fn children(&self, path: &Path) -> Vec<(&OsStr, &Entry)> {
        let mut children = Vec::new();
        let Some(folder) = self.resolve(path) else { return children };
        let mut after = folder.clone();
        while let Some((child, entry)) =
            self.entries.range((Bound::Excluded(after), Bound::Unbounded)).next()
            && child.parent() == Some(&folder)
        {
            children.extend(child.file_name().map(|name| (name, entry)));
            // Paths are ordered name by name, so this one comes right after all within the child.
            after = child.clone();
            after.as_mut_os_string().push("\0");
        }
        children
    }
}

/// Whether two files of the cache have the same bytes. Those of a shared layer are one file.
fn are_equal(one: &Path, other: &Path) -> io::Result<bool> {
    if one.metadata()?.ino() == other.metadata()?.ino() {
        return Ok(true);
    }
    let mut one = BufReader::new(File::open(one)?);
    let mut other = BufReader::new(File::open(other)?);
    loop {
        let len = one.fill_buf()?.len().min(other.fill_buf()?.len());
        if len == 0 || one.buffer()[..len] != other.buffer()[..len] {
            return Ok(one.buffer().is_empty() && other.buffer().is_empty());
        }
        one.consume(len);
        other.consume(len);
    }
}

impl fmt::Debug for Image {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Image").field("digest", &self.digest).finish_non_exhaustive()
    }
}

/// Where a path leads.
pub(crate) struct Destination {
    /// It is absolute, and has neither links nor dots.
    pub(crate) path: PathBuf,
    pub(crate) exists: bool,
}

/// Follows a path as after `chroot`, and takes a missing name for an empty folder. Returns `None`
/// for a loop of links.
pub(crate) fn follow<'a>(
    path: &'a Path,
    entry_at: impl Fn(&Path) -> Option<&'a Entry>,
) -> Option<Destination> {
    let mut at = PathBuf::from("/");
    let mut exists = true;
    let mut links_left = MAX_LINKS;
    let mut ahead = Vec::from_iter(path.components().rev());
    while let Some(component) = ahead.pop() {
        match component {
            Component::CurDir => continue,
            Component::ParentDir => _ = at.pop(),
            name => at.push(name),
        }
        match entry_at(&at).map(|entry| &entry.kind) {
            Some(EntryKind::Link(target)) => {
                links_left = links_left.checked_sub(1)?;
                at.pop();
                ahead.extend(target.components().rev());
            }
            Some(EntryKind::Directory) => {}
            Some(EntryKind::File(_)) => exists &= ahead.is_empty(),
            None => exists = false,
        }
    }
    Some(Destination { path: at, exists })
}
