//! The part of an image that an archive has: all its entries, and the contents that a run has read.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use quorate_image::{EntryKind, Image, Index};
use quorate_linux::host_files::Use;
use serde::{Deserialize, Serialize};

use super::audience::{Audience, audience_in_image};

/// Within the archive, and within the folder into which it is unpacked.
const IMAGES: &str = "images";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PackedImage {
    index: Index,
    /// The inodes whose contents the archive has, each under the first of its paths.
    read: BTreeSet<u64>,
}

/// A file whose contents go into an archive.
pub(super) struct Member {
    pub(super) name: PathBuf,
    pub(super) real: PathBuf,
    /// What the user is told of it.
    pub(super) shown: PathBuf,
    pub(super) len: u64,
    pub(super) audience: Audience,
}

impl PackedImage {
    pub(super) fn new(image: &Image, uses: &BTreeMap<PathBuf, Use>) -> PackedImage {
        let root = image.root();
        let real = uses.iter().filter(|(_, how)| **how == Use::Read).map(|(real, _)| real);
        let paths = real.filter_map(|real| image.resolve(real.strip_prefix(&root).ok()?));
        let read = paths.map(|path| image.entries[&path].inode).collect();
        PackedImage { index: Index::of(image), read }
    }

    /// `position` is that among the archive's images, and `name` the one in the plan.
    pub(super) fn members(&self, image: &Image, position: usize, name: &str) -> Vec<Member> {
        let mut left = self.read.clone();
        let members = image.entries.iter().filter_map(|(path, entry)| match entry.kind {
            EntryKind::File(len) if left.remove(&entry.inode) => Some(Member {
                name: member_name(position, path),
                real: image.real(path),
                shown: format!("{name}:{}", path.display()).into(),
                len,
                audience: audience_in_image(path),
            }),
            _ => None,
        });
        members.collect()
    }

    /// `next` gives the archive's next member, which has to have that name.
    pub(super) fn unpack<R: Read>(
        &self,
        position: usize,
        folder: &Path,
        mut next: impl FnMut(&Path) -> io::Result<R>,
    ) -> io::Result<Image> {
        let folder = folder.join(IMAGES).join(position.to_string());
        std::fs::create_dir_all(&folder)?;
        self.index.clone().unpack(&folder, |path, entry| {
            self.read.contains(&entry.inode).then(|| next(&member_name(position, path))).transpose()
        })
    }

    /// The real paths of the files that were unpacked without their contents.
    pub(super) fn unread(&self, image: &Image) -> impl Iterator<Item = PathBuf> {
        let files = image.entries.iter().filter(|(_, it)| matches!(it.kind, EntryKind::File(1..)));
        files.filter(|(_, it)| !self.read.contains(&it.inode)).map(|(path, _)| image.real(path))
    }
}

fn member_name(position: usize, path: &Path) -> PathBuf {
    Path::new(IMAGES).join(position.to_string()).join(path.strip_prefix("/").unwrap_or(path))
}
