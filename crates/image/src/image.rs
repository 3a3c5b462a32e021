//! An image whose layers have been applied.

use std::collections::BTreeMap;
use std::path::PathBuf;

/// An image in the cache.
#[derive(Debug)]
pub struct Image {
    /// The digest of its configuration, which Docker calls the image's ID.
    pub digest: String,
    /// Its files lie in `root` within this folder, whose path has no links. They belong to the user
    /// who has unpacked them, and no link among them leads out of `root`.
    pub folder: PathBuf,
    /// What the layers say of each file, by its absolute path in the image.
    pub entries: BTreeMap<PathBuf, Entry>,
}

/// One file of an image.
#[derive(Clone, Debug, PartialEq, Eq)]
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
}

/// The type of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A regular file with this many bytes.
    File(u64),
    /// A folder.
    Directory,
    /// A symbolic link with this target.
    Link(PathBuf),
}
