//! Copies a machine's disks to the host, so that a user can look at a run that has stopped.

use std::collections::BTreeSet;
use std::fs::{File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use super::Storage;
use super::inode::{InodeId, InodeKind};
use super::mounts::{MountPoint, Mounts};
use super::pages::WHOLE_FILE;
use super::superblock::Lower;
use crate::DATA_DIRECTORY;

impl Storage {
    /// Copies the data directory to `data` in a folder. Each other volume gets an entry such as
    /// `volumes/var%lib%redis`, so that no link in one leads into another.
    pub(in crate::kernel) fn export(&mut self, mounts: &Mounts, folder: &Path) -> io::Result<()> {
        std::fs::create_dir_all(folder)?;
        if let Some(root) = self.tree.data_directory(self.node) {
            self.export_disk(mounts, root, &folder.join("data"))?;
        }
        let points = Vec::from_iter(self.tree.mount_points_of(self.node).map(|it| it.1.clone()));
        let mut exported = BTreeSet::from([DATA_DIRECTORY[1..].replace('/', "%")]);
        for MountPoint { target, root, .. } in points.into_iter().rev() {
            let name = target.to_string_lossy()[1..].replace('/', "%");
            if exported.insert(name.clone()) && self.tree[root].is_on_disk {
                self.export_disk(mounts, root, &folder.join("volumes").join(name))?;
            }
        }
        Ok(())
    }

    /// Of a bound folder it copies only what the run has written, since the user has the rest.
    fn export_disk(&mut self, mounts: &Mounts, root: InodeId, to: &Path) -> io::Result<()> {
        let is_bound = matches!(self.tree.superblock_of(root).lower, Lower::Bound);
        if !is_bound {
            self.import_all(mounts, root)?;
        }
        for (path, id) in self.tree.walk(root) {
            let inode = &self.tree[id];
            if !is_bound || inode.lower.is_none() || matches!(inode.kind, InodeKind::File(_)) {
                let copy = PathBuf::from_iter(to.iter().chain(path.iter().skip(1)));
                std::fs::create_dir_all(copy.parent().unwrap_or(to))?;
                self.export_inode(mounts, id, &copy)?;
            }
        }
        Ok(())
    }

    /// Gives inodes to those files that a volume has from its image, and that no path has led to.
    fn import_all(&mut self, mounts: &Mounts, root: InodeId) -> io::Result<()> {
        let mut pending = vec![root];
        while let Some(id) = pending.pop() {
            if self.tree[id].is_directory() {
                for (name, _) in self.tree.lower_entries(mounts, id)? {
                    self.tree.merged_entry(mounts, id, &name)?;
                }
                pending.extend(self.tree[id].entries().into_iter().flatten().map(|(_, it)| *it));
            }
        }
        Ok(())
    }

    fn export_inode(&mut self, mounts: &Mounts, id: InodeId, copy: &Path) -> io::Result<()> {
        self.find_stores(id, &WHOLE_FILE);
        let inode = &mut self.tree[id];
        match &mut inode.kind {
            InodeKind::Directory(_) => std::fs::create_dir_all(copy)?,
            InodeKind::File(contents) => contents.export(&File::create_new(copy)?)?,
            // An archive lacks the files that its run has not read.
            InodeKind::HostFile(lower) if mounts.host.open(&lower.real).is_ok() => {
                io::copy(&mut File::open(&lower.real)?, &mut File::create_new(copy)?)?;
            }
            InodeKind::Link(target) => return symlink(target, copy),
            _ => return Ok(()),
        }
        // The copy belongs to whoever runs quorate, and a setuid bit would lend that user's rights.
        let own_rights = if inode.is_directory() { 0o700 } else { 0o600 };
        std::fs::set_permissions(
            copy,
            Permissions::from_mode(inode.permissions & 0o777 | own_rights),
        )
    }
}
