//! The folder in which layers and images stay unpacked.
//!
//! All is made under a temporary name, renamed when it is whole and durable, and never changed.
//! So processes need no lock, and neither a kill nor a power loss leaves a part that would be used.

use std::fs::{DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_base::Error;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::NamedTempFile;

use crate::digest::Digest;
use crate::image::Image;
use crate::index::{Index, share};
use crate::tree::Tree;

/// A change of what is stored needs another name here.
pub const VERSION: &str = "images-1";
const LAYERS: &str = "layers";
const IMAGES: &str = "images";
const MEMOS: &str = "memos";
const TEMPORARY: &str = "tmp";
const INDEX: &str = "index.json";
/// No unpacking takes this long, so an older temporary folder is that of a killed process.
const MAX_TEMPORARY_AGE: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) struct Cache {
    folder: PathBuf,
}

impl Cache {
    pub(crate) fn open(folder: Option<&Path>) -> Result<Cache, Error> {
        let remedy = "set QUORATE_CACHE to a folder that you can write to";
        let folder = folder.ok_or_else(|| {
            Error::with_remedy(
                "there is no folder for unpacked images, since HOME is not set",
                remedy,
            )
        })?;
        Cache::create(&folder.join(VERSION)).map_err(|error| {
            Error::with_remedy(
                format!("cannot keep images in {}: {error}", folder.display()),
                remedy,
            )
        })
    }

    fn create(folder: &Path) -> io::Result<Cache> {
        for part in [LAYERS, IMAGES, MEMOS, TEMPORARY] {
            // Images may hold secrets.
            DirBuilder::new().recursive(true).mode(0o700).create(folder.join(part))?;
        }
        for leftover in folder.join(TEMPORARY).read_dir()?.flatten() {
            let modified = leftover.metadata().and_then(|it| it.modified());
            if modified.is_ok_and(|it| it.elapsed().is_ok_and(|age| age > MAX_TEMPORARY_AGE)) {
                let _ = std::fs::remove_dir_all(leftover.path());
            }
        }
        Ok(Cache { folder: folder.canonicalize()? })
    }

    pub(crate) fn image(&self, id: &Digest) -> Result<Option<Image>, Error> {
        let folder = self.path(IMAGES, id);
        if !folder.exists() {
            return Ok(None);
        }
        let index: Index = read_json(&folder.join(INDEX)).map_err(|error| {
            Error::with_remedy(
                format!("the cache of images is damaged: {error}"),
                format!("remove {}", self.folder.display()),
            )
        })?;
        Ok(Some(index.into_image(&folder)))
    }

    pub(crate) fn add_image(&self, id: &Digest, index: Index, tree: &Tree) -> io::Result<Image> {
        let folder = self.path(IMAGES, id);
        self.make_once(&folder, |new| {
            std::fs::write(new.join(INDEX), serde_json::to_vec(&index)?)?;
            index.clone().create(new, |path, real, _, _| share(tree.contents(path), real)).map(drop)
        })?;
        Ok(index.into_image(&folder))
    }

    /// The folder of a layer, which `unpack` fills if it is new.
    pub(crate) fn layer(
        &self,
        diff_id: &Digest,
        unpack: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<PathBuf> {
        let folder = self.path(LAYERS, diff_id);
        self.make_once(&folder, unpack).map(|()| folder)
    }

    /// What was [memoized](Cache::memoize) under this key.
    pub(crate) fn memo<T: DeserializeOwned>(&self, key: &Digest) -> Option<T> {
        read_json(&self.path(MEMOS, key)).ok()
    }

    /// Keeps an answer that was slow to find. If that fails, it is found again.
    pub(crate) fn memoize(&self, key: &Digest, value: &impl Serialize) {
        let _ = NamedTempFile::new_in(self.folder.join(TEMPORARY)).and_then(|mut file| {
            file.write_all(&serde_json::to_vec(value)?)?;
            Ok(file.persist(self.path(MEMOS, key))?)
        });
    }

    /// A file without a name. `TMPDIR` is often memory, and too small for an image.
    pub(crate) fn temporary_file(&self) -> io::Result<File> {
        tempfile::tempfile_in(self.folder.join(TEMPORARY))
    }

    fn path(&self, part: &str, digest: &Digest) -> PathBuf {
        self.folder.join(part).join(digest.hex())
    }

    fn make_once(
        &self,
        folder: &Path,
        fill: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        if folder.exists() {
            return Ok(());
        }
        let new = tempfile::tempdir_in(self.folder.join(TEMPORARY))?;
        fill(new.path())?;
        sync_contents(new.path())?;
        match std::fs::rename(new.path(), folder) {
            // Another process has made the same meanwhile.
            Err(_) if folder.exists() => Ok(()),
            result => result,
        }
    }
}

/// A sync of each file would take minutes for a large image, so this syncs the whole file system.
#[cfg(target_os = "linux")]
fn sync_contents(folder: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(folder)?)?)
}

#[cfg(not(target_os = "linux"))]
fn sync_contents(_: &Path) -> io::Result<()> {
    rustix::fs::sync();
    Ok(())
}

fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<T> {
    Ok(serde_json::from_slice(&std::fs::read(path)?)?)
}
