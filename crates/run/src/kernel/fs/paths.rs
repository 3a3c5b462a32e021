//! Follows a path through a machine's simulated directories.

use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;

use super::inode::{InodeId, InodeKind};
use super::mounts::{MAX_LINKS, Mounts};
use super::tree::Tree;

/// Whether a link at the end of a path is followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Follow {
    Yes,
    No,
}

/// A simulated directory entry, existing or not.
#[derive(Debug)]
pub(crate) struct Entry {
    pub(crate) path: PathBuf,
    /// `None` if the name cannot be changed.
    pub(super) directory: Option<InodeId>,
    pub(crate) node: Option<InodeId>,
}

/// Where a path ends.
#[derive(Debug)]
pub(crate) enum Walked {
    Entry(Entry),
    /// Outside of the simulated directories.
    Outside {
        /// The path without dots.
        plain: PathBuf,
        /// A path by which the host finds the file, unless it is the given one.
        changed: Option<PathBuf>,
    },
}

impl Entry {
    pub(crate) fn fixed(path: PathBuf, node: Option<InodeId>) -> Entry {
        Entry { path, directory: None, node }
    }

    pub(crate) fn inode(&self) -> Result<InodeId, Errno> {
        self.node.ok_or(Errno::ENOENT)
    }

    pub(super) fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }
}

impl Tree {
    /// Follows an absolute path. Linux follows the host's links, so they are taken for directories
    /// here.
    pub(crate) fn follow(
        &self,
        mounts: &Mounts,
        path: &Path,
        follow: Follow,
    ) -> Result<Walked, Errno> {
        self.follow_links(mounts, path, follow, MAX_LINKS)
    }

    fn follow_links(
        &self,
        mounts: &Mounts,
        given: &Path,
        follow: Follow,
        links_left: u32,
    ) -> Result<Walked, Errno> {
        let is_simulated = |path: &Path| Tree::covers(path) && !mounts.shows_host_at(path);
        let (mut path, mut was_simulated) = (PathBuf::new(), false);
        let mut components = given.components();
        while let Some(component) = components.next() {
            match component {
                Component::ParentDir => _ = path.pop(),
                name => path.push(name),
            }
            if !is_simulated(&path) {
                continue;
            }
            let rest = components.as_path();
            let is_last = rest.as_os_str().is_empty();
            was_simulated |= rest.starts_with("..");
            match self.get(&path).map(|inode| &self[inode].kind) {
                Some(InodeKind::Link(target)) if !is_last || follow == Follow::Yes => {
                    let path = path.with_file_name("").join(target).join(rest);
                    let links_left = links_left.checked_sub(1).ok_or(Errno::ELOOP)?;
                    return self.follow_links(mounts, &path, follow, links_left);
                }
                Some(InodeKind::Directory(_)) => {}
                _ if is_last => {}
                Some(_) => return Err(Errno::ENOTDIR),
                None => return Err(Errno::ENOENT),
            }
        }
        if is_simulated(&path) {
            let directory = path.parent().filter(|it| Tree::covers(it)).and_then(|it| self.get(it));
            return Ok(Walked::Entry(Entry { directory, node: self.get(&path), path }));
        }
        let changed = match was_simulated {
            true => Some(path.clone()),
            false => (links_left < MAX_LINKS).then(|| given.to_owned()),
        };
        Ok(Walked::Outside { plain: path, changed })
    }
}
