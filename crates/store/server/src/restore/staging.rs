//! The staging directory, in which a restore writes a member's files before it publishes them.
//!
//! It lies inside the data directory, so that one rename publishes the files even if that is a link
//! or a mount point. No member starts in a directory that has only unfinished files.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use quorate_member::layout::MEMBER_DIR;

use super::RestoreError;

/// The staging directory's name, in a data directory.
pub(crate) const UNFINISHED: &str = ".unfinished";

/// Unfinished files in a data directory, whose lock the caller holds.
#[derive(Debug)]
pub(crate) struct Staging {
    path: PathBuf,
}

impl Staging {
    /// Creates the staging directory, or empties that of an interrupted restore. It is never
    /// removed in between, since it keeps a member from starting with an empty store.
    pub(crate) fn begin(data_dir: &Path) -> Result<Staging, RestoreError> {
        let path = data_dir.join(UNFINISHED);
        drop(quorate_disk::FsDisk::open(&path)?);
        remove_all(&path.join(MEMBER_DIR))?;
        Ok(Staging { path })
    }

    /// The data directory of the unfinished member.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Moves the member's files, which have to be durable, to their place in the data directory.
    pub(crate) fn publish(self, to: &Path) -> Result<(), RestoreError> {
        rename(&self.path.join(MEMBER_DIR), to)?;
        remove_all(&self.path)
    }
}

/// Renames a directory durably.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), RestoreError> {
    fs::rename(from, to).map_err(unwritable(to))?;
    for parent in [to, from].into_iter().filter_map(Path::parent) {
        File::open(parent).and_then(|dir| dir.sync_all()).map_err(unwritable(parent))?;
    }
    Ok(())
}

/// Removes a directory with all that is in it, if it exists.
pub(crate) fn remove_all(dir: &Path) -> Result<(), RestoreError> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(unwritable(dir)(error)),
        _ => Ok(()),
    }
}

pub(crate) fn unwritable<E: ToString>(path: &Path) -> impl Fn(E) -> RestoreError {
    move |error| RestoreError::Write { path: path.to_owned(), error: error.to_string() }
}
