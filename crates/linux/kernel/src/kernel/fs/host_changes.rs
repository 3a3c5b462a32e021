//! Finds how a machine's files differ from the host's. It looks only at inodes, and so at the files
//! that the run has used.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::Storage;
use super::inode::{Inode, InodeId, InodeKind, SuperblockId};
use super::layer::times_at;
use super::mounts::Mounts;
use super::tree::Tree;
use crate::changed_files::{ChangedFiles, Details, FileBytes, FileKind, FileVersion, Metadata};
use crate::host_files::HostFiles;

/// A time of modification that is further from the last change may have been set by a program.
const MAX_LAG_NANOS: i128 = 1_000_000_000;

impl Storage {
    /// The files on the disk into which programs could have stored without a system call.
    pub(in crate::kernel) fn files_mapped_for_writing(&self) -> impl Iterator<Item = PathBuf> {
        let mapped = self.tree.inodes().iter().filter(|(_, inode)| {
            inode.is_on_disk
                && matches!(&inode.kind, InodeKind::File(file) if file.is_mapped_for_writing)
        });
        mapped.map(|(id, _)| self.logged_path(*id))
    }
}

impl Tree {
    pub(in crate::kernel) fn changed_files(&self, mounts: &Mounts) -> ChangedFiles {
        let mut files = ChangedFiles {
            host: mounts.host.clone(),
            hidden: mounts.view.unlisted.clone(),
            ..ChangedFiles::default()
        };
        let Some(root) = self.imported(mounts.layer, Path::new("/")) else { return files };
        let mut versions = BTreeMap::new();
        let mut in_place = BTreeSet::new();
        for (path, id) in self.walk(root) {
            let inode = &self[id];
            let is_in_place = !inode.was_moved()
                && self.parent(id).is_none_or(|parent| in_place.contains(&parent));
            if is_in_place {
                in_place.insert(id);
            } else if inode.is_directory() {
                let origin = inode.lower.as_ref().map(|lower| lower.original.clone());
                files.origins.insert(path.clone(), origin);
            }
            if !is_in_place || inode.was_modified() {
                versions.insert(path, Some(version_of(inode, &mounts.host)));
            }
        }
        for (original, id) in &self[mounts.layer].imported {
            if !in_place.contains(id) {
                let gone = self.paths_of_entry(mounts.layer, original.as_ref());
                gone.for_each(|path| _ = versions.entry(path).or_insert(None));
            }
        }
        for (identity, id) in &self[mounts.layer].hard_links {
            if self[*id].was_modified() {
                files.hard_links.insert(*identity, version_of(&self[*id], &mounts.host));
            }
        }
        files.add(versions);
        files
    }

    pub(in crate::kernel) fn details_of_files(&self, mounts: &Mounts) -> Details {
        let own = self.walk(InodeId::ROOT).into_iter();
        let own_files = own.map(|(path, id)| (path, version_of(&self[id], &mounts.host))).collect();
        let root = self.imported(mounts.layer, Path::new("/"));
        let mut times = BTreeSet::new();
        let mut metadata = BTreeMap::new();
        for (path, id) in root.into_iter().flat_map(|root| self.walk(root)) {
            let inode = &self[id];
            if inode.has_new_time() {
                times.insert((inode.times.modified, path.clone()));
            }
            metadata.extend(inode.new_metadata().map(|it| (path, it)));
        }
        Details { by_age: times.into_iter().map(|(_, path)| path).collect(), metadata, own_files }
    }

    /// The path of an entry of the host, and the one that it would have where its folder is now.
    fn paths_of_entry(&self, of: SuperblockId, original: &Path) -> impl Iterator<Item = PathBuf> {
        let folder = original.parent().and_then(|it| self.path_of(self.imported(of, it)?));
        let moved = folder.zip(original.file_name()).map(|(folder, name)| folder.join(name));
        let is_vacant = !self.may_have_lower_file(of, original);
        is_vacant.then(|| original.to_owned()).into_iter().chain(moved)
    }

    /// Whether a path leads into a folder of the host, by a name that has no inode yet.
    fn may_have_lower_file(&self, of: SuperblockId, path: &Path) -> bool {
        let Some(mut at) = self.imported(of, Path::new("/")) else { return true };
        for name in path.iter().skip(1) {
            let Some(entry) = self.entry(at, name) else {
                let lower = self[at].lower.as_ref().filter(|_| self[at].is_directory());
                return lower
                    .is_some_and(|it| self.imported(of, &it.original.join(name)).is_none());
            };
            at = entry;
        }
        false
    }
}

impl Inode {
    /// False only if it has just the entry by which it was imported.
    pub(super) fn was_moved(&self) -> bool {
        self.lower.is_none() || self.names.len() > 1 || self.last_directory.is_some()
    }

    /// `None` if nothing has changed since it was imported.
    fn new_metadata(&self) -> Option<Metadata> {
        let original = self.lower.as_ref().map(|lower| times_at(lower.attributes.modified));
        let lag = self.times.changed - self.times.modified;
        original.is_none_or(|it| it.changed != self.times.changed).then(|| Metadata {
            owner: (self.user, self.group),
            names: self.names.len(),
            extended: self.extended.clone(),
            set_time: (!(0..=MAX_LAG_NANOS).contains(&lag)).then_some(self.times.modified),
        })
    }

    fn has_new_time(&self) -> bool {
        let original = self.lower.as_ref().map(|lower| times_at(lower.attributes.modified));
        !self.is_directory() && original.is_none_or(|it| it.modified != self.times.modified)
    }

    /// False only if it has the bytes and the mode with which it was imported.
    pub(super) fn was_modified(&self) -> bool {
        matches!(self.kind, InodeKind::File(_))
            || self.lower.as_ref().is_none_or(|lower| lower.attributes.mode != self.mode())
    }
}

fn version_of(inode: &Inode, host: &HostFiles) -> FileVersion {
    let kind = match (&inode.kind, inode.host_file()) {
        (_, Some(lower)) => {
            FileKind::File(FileBytes::of_host(host, lower.real.clone(), inode.len()))
        }
        (InodeKind::File(contents), _) => {
            let pages = std::mem::take(&mut *contents.snapshot().cache);
            FileKind::File(FileBytes::of_pages(pages, inode.len()))
        }
        (InodeKind::Directory(_), _) => FileKind::Folder,
        (InodeKind::Link(target), _) => FileKind::Link(target.clone()),
        _ => FileKind::Special,
    };
    FileVersion { kind, mode: inode.permissions }
}
