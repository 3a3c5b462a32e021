//! What follows from the places at which containers have their file systems.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use quorate_world::NodeId;

use super::contents::Contents;
use super::inode::{InodeId, InodeKind, SuperblockId};
use super::mounts::{MountId, MountPoint};
use super::paths::Entry;
use super::superblock::Medium;
use super::tree::Tree;
use crate::DATA_DIRECTORY;

impl Tree {
    /// In the order in which they were mounted. Only containers have any.
    pub(crate) fn mount_points_of(
        &self,
        node: NodeId,
    ) -> impl DoubleEndedIterator<Item = (MountId, &MountPoint)> {
        let own = self.mount_points.iter().enumerate().filter(move |(_, it)| it.node == Some(node));
        own.map(|(index, point)| (MountId::Volume(index), point))
    }

    /// What is mounted at a path without links and dots.
    pub(super) fn mounted_at(&self, node: NodeId, path: &Path) -> Option<(MountId, InodeId)> {
        let mut points = self.mount_points_of(node);
        let (id, point) = points.rfind(|(_, it)| it.target.as_os_str() == path.as_os_str())?;
        Some((id, point.root))
    }

    /// Whether something is mounted at a path, or below it.
    pub(super) fn holds_mount_point(&self, node: NodeId, path: &Path) -> bool {
        self.mount_points_of(node).any(|(_, point)| point.target.starts_with(path))
    }

    pub(super) fn mount_point(&self, mount: Option<MountId>) -> Option<&MountPoint> {
        mount.and_then(MountId::volume).map(|index| &self.mount_points[index])
    }

    /// `None` if the inode does not lie within what is mounted there.
    pub(super) fn path_through(&self, point: &MountPoint, inode: InodeId) -> Option<PathBuf> {
        self.path_below(&point.target, inode, |at| at == point.root)
    }

    /// A path at which a machine has a file, unless that was removed.
    pub(crate) fn path_on(&self, node: NodeId, inode: InodeId) -> Option<PathBuf> {
        let mounted = self.mount_points_of(node).find_map(|(_, it)| self.path_through(it, inode));
        mounted.or_else(|| self.path_of(inode))
    }

    pub(crate) fn data_directory(&self, node: NodeId) -> Option<InodeId> {
        let path = Path::new(DATA_DIRECTORY);
        self.mounted_at(node, path).map(|(_, root)| root).or_else(|| self.get(InodeId::ROOT, path))
    }

    /// The disks to which a machine can write.
    pub(crate) fn disks_of(&self, node: NodeId) -> BTreeSet<SuperblockId> {
        if self.mount_points.is_empty() {
            return [SuperblockId::DATA].into();
        }
        let writable = self.mount_points_of(node).filter(|(_, point)| !point.is_read_only);
        let mounted = writable.map(|(_, point)| self[point.root].superblock);
        mounted.filter(|id| self[*id].medium == Medium::Disk).collect()
    }

    /// The containers that have mounted a file system, or have entered it from another.
    pub(super) fn users_of(&self, id: SuperblockId) -> impl Iterator<Item = NodeId> {
        let points = self.mount_points.iter();
        let points = points.filter(move |point| self[point.root].superblock == id);
        points.filter_map(|point| point.node).chain(self[id].visitors.iter().copied())
    }

    fn is_read_only(&self, inode: InodeId, mount: Option<MountId>) -> bool {
        self.superblock_of(inode).is_read_only
            || self.mount_point(mount).is_some_and(|point| point.is_read_only)
    }

    /// Fails if an entry, existing or not, lies where nothing can be changed.
    pub(crate) fn check_writable(&self, entry: &Entry) -> Result<(), Errno> {
        match entry.node.or(entry.directory) {
            Some(inode) if self.is_read_only(inode, entry.mount) => Err(Errno::EROFS),
            _ => entry.write_error.map_or(Ok(()), Err),
        }
    }

    /// A container begins anew: its file systems in memory are empty, and it has seen no others.
    pub(in crate::kernel) fn remount(&mut self, node: NodeId) {
        self.superblocks.iter_mut().for_each(|it| _ = it.visitors.remove(&node));
        let points = Vec::from_iter(self.mount_points_of(node).map(|(_, point)| point.clone()));
        for point in points {
            if self.superblock_of(point.root).medium == Medium::Memory {
                self.keep_only_mount_points(node, point.root, &point.target);
            }
        }
    }

    pub(super) fn unmount_all(&mut self, node: NodeId) {
        for point in &mut self.mount_points {
            point.node.take_if(|it| *it == node);
        }
    }

    /// Undoes what programs have written to a file that the engine mounts, such as `/etc/hosts`.
    pub(in crate::kernel) fn renew_file(&mut self, node: NodeId, path: &Path, text: &str) {
        if let Some((_, file)) = self.mounted_at(node, path)
            && self.superblock_of(file).medium == Medium::Layer
        {
            self[file].kind = InodeKind::File(Contents::of(text.as_bytes()));
        }
    }

    fn keep_only_mount_points(&mut self, node: NodeId, directory: InodeId, path: &Path) {
        for (name, entry) in self[directory].entries().cloned().unwrap_or_default() {
            match self.holds_mount_point(node, &path.join(&name)) {
                true => self.keep_only_mount_points(node, entry, &path.join(&name)),
                false => self.set_entry(directory, &name, None),
            }
        }
    }
}
