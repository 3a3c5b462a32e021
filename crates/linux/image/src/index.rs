//! All of an image but the contents of its files, as the cache and archives store it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{OpenOptionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::config::Config;
use crate::image::{Entry, EntryKind, Image, follow};

/// The stored form of an [`Image`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Index {
    digest: String,
    config: Config,
    entries: Vec<NamedEntry>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct NamedEntry(#[serde(with = "crate::stored_path")] PathBuf, Entry);

impl Index {
    /// The index of an image.
    pub fn of(image: &Image) -> Index {
        Index::new(image.digest.clone(), image.config.clone(), image.entries.clone())
    }

    pub(crate) fn new(
        digest: String,
        config: Config,
        entries: impl IntoIterator<Item = (PathBuf, Entry)>,
    ) -> Index {
        let entries = entries.into_iter().map(|(path, entry)| NamedEntry(path, entry)).collect();
        Index { digest, config, entries }
    }

    /// Makes the image in an empty folder, whose path has no links. `contents` is asked for each
    /// regular file in order, by the first of its paths. One for which it has none gets zeros.
    ///
    /// # Errors
    /// If the entries are no tree, or a file cannot be written.
    pub fn unpack<R: Read>(
        self,
        folder: &Path,
        mut contents: impl FnMut(&Path, &Entry) -> io::Result<Option<R>>,
    ) -> io::Result<Image> {
        let mut made = BTreeMap::new();
        self.create(folder, |path, real, entry, len| {
            let first = made.entry(entry.inode).or_insert_with(|| real.to_owned());
            if first != real {
                return share(first, real);
            }
            let mut file = create_file(real)?;
            match contents(path, entry)? {
                Some(contents) => io::copy(&mut contents.take(len), &mut file).map(drop),
                None => file.set_len(len),
            }
        })
    }

    /// The image whose files are in `folder` already.
    pub(crate) fn into_image(self, folder: &Path) -> Image {
        let entries = self.entries.into_iter().map(|NamedEntry(path, entry)| (path, entry));
        Image {
            digest: self.digest,
            folder: folder.to_owned(),
            entries: entries.collect(),
            config: self.config,
        }
    }

    /// `make_file` gets a regular file's path in the image, its real path, its entry and its size.
    /// All is created anew, in a folder that was created before, and so never through a link.
    pub(crate) fn create(
        self,
        folder: &Path,
        mut make_file: impl FnMut(&Path, &Path, &Entry, u64) -> io::Result<()>,
    ) -> io::Result<Image> {
        let image = self.into_image(folder);
        check_is_tree(&image.entries)?;
        for (path, entry) in &image.entries {
            let real = image.real(path);
            let made = match entry.kind {
                EntryKind::Directory => std::fs::create_dir(real),
                EntryKind::File(len) => make_file(path, &real, entry, len),
                EntryKind::Link(_) => symlink(confined_target(&image, path), real),
            };
            made.map_err(|error| io::Error::new(error.kind(), format!("{path:?}: {error}")))?;
        }
        Ok(image)
    }
}

/// The simulated kernel checks rights by the entries. On disk each file can be read and executed,
/// and none written, since images share them.
pub(crate) fn create_file(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o555).open(path)
}

/// Links a file, or copies it on a file system that cannot.
pub(crate) fn share(from: &Path, to: &Path) -> io::Result<()> {
    std::fs::hard_link(from, to)
        .or_else(|_| io::copy(&mut File::open(from)?, &mut create_file(to)?).map(drop))
}

fn check_is_tree(entries: &BTreeMap<PathBuf, Entry>) -> io::Result<()> {
    let is_folder = |it: &Path| entries.get(it).is_some_and(|it| it.kind == EntryKind::Directory);
    for path in entries.keys().map(PathBuf::as_path).chain([Path::new("/")]) {
        let is_plain = path.is_absolute() && path.components().all(|it| it != Component::ParentDir);
        if !is_plain || !is_folder(path.parent().unwrap_or(path)) {
            return Err(io::Error::other(format!("its entry {path:?} is not possible")));
        }
    }
    Ok(())
}

/// A relative target that leads through no other link, and so cannot leave the root. A link of a
/// loop leads to itself.
fn confined_target(image: &Image, link: &Path) -> PathBuf {
    let end = follow(link, |it| image.entries.get(it)).map_or(link.to_owned(), |it| it.path);
    let folder = link.parent().unwrap_or(link);
    let common = folder.iter().zip(&end).take_while(|(one, other)| one == other).count();
    let mut target = PathBuf::from(".");
    target.extend(folder.iter().skip(common).map(|_| ".."));
    target.extend(end.iter().skip(common));
    target
}
