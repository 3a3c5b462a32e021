//! Makes the roots and the volumes of containers, and mounts them, as a container engine does.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use quorate_image::EntryKind;
use quorate_world::NodeId;

use super::contents::Contents;
use super::inode::{Device, InodeId, InodeKind, SuperblockId, Times, Timestamp};
use super::mounts::{MountPoint, Mounts};
use super::paths::{Directory, Follow, Lookup, Walked};
use super::permissions::Actor;
use super::superblock::{Lower, Medium, Superblock};
use super::tree::Tree;
use crate::container::{Volume, VolumeSource};
use crate::host_files::HostFiles;
use crate::kernel::clocks::SECOND;
use crate::kernel::config::{Config, MachineConfig};
use crate::kernel::credentials::ROOT;
use crate::kernel::net::name_files;
use crate::{DATA_DIRECTORY, PAGE_BYTES};

const PSEUDO_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];
/// By this file programs tell that they run in a container.
const ENGINE_MARK: &str = "/.dockerenv";

/// The disks of all containers. They outlast a container that is replaced.
#[derive(Clone, Debug, Default)]
pub(super) struct Volumes {
    /// The roots of the disks so far, by their names.
    disks: BTreeMap<String, InodeId>,
    /// The roots of the machines' data directories.
    data_directories: BTreeMap<NodeId, InodeId>,
    /// The paths that any container binds, each with whether that is read-only.
    bound: BTreeSet<(PathBuf, bool)>,
    /// The folders that a container writes to without binding what lies above them. Each has a disk of
    /// its own, so that it loses power with that container.
    separate: BTreeSet<PathBuf>,
    /// The roots of the disks that some of these have got.
    bound_disks: BTreeMap<PathBuf, InodeId>,
}

struct Builder<'a> {
    tree: &'a mut Tree,
    config: &'a Config,
    volumes: &'a mut Volumes,
}

impl Volumes {
    pub(super) fn new(config: &Config) -> Volumes {
        let mut volumes = Volumes::default();
        let of_machines = config.machines.iter().map(|it| Vec::from_iter(volumes_of(it)));
        for own in of_machines.chain([Vec::from_iter(&config.later_volumes)]) {
            let bound = BTreeSet::from_iter(own.into_iter().filter_map(|it| match &it.source {
                VolumeSource::Bind { path } => {
                    Some((without_links(&config.host, path), it.is_read_only))
                }
                _ => None,
            }));
            let is_written = |path: &Path| bound.contains(&(path.to_owned(), false));
            let separate = bound.iter().map(|(path, _)| path).filter(|path| {
                is_written(path)
                    && !path.ancestors().skip(1).any(is_written)
                    && !config.host.locate((*path).clone()).is_file()
            });
            volumes.separate.extend(separate.cloned());
            volumes.bound.extend(bound);
        }
        volumes
    }

    /// Whoever mounts a disk with such a root from now on gets a new one.
    pub(super) fn forget(&mut self, is_meant: impl Fn(InodeId) -> bool) {
        self.disks.retain(|_, root| !is_meant(*root));
        self.data_directories.retain(|_, root| !is_meant(*root));
        self.bound_disks.retain(|_, root| !is_meant(*root));
    }

    /// Adds the files of a machine's container to a tree, in the place of any earlier one.
    pub(super) fn create_container(
        &mut self,
        tree: &mut Tree,
        config: &Config,
        node: NodeId,
    ) -> Mounts {
        tree.unmount_all(node);
        let machine = &config.machines[node.index()];
        let mut builder = Builder { tree, config, volumes: self };
        let mut mounts = builder.add_layer(node, machine);
        builder.mount_name_files(&mounts, node);
        mounts.failure = builder.mount_volumes(&mounts, node, machine).err();
        tree.remount(node);
        mounts
    }
}

fn volumes_of(machine: &MachineConfig) -> impl Iterator<Item = &Volume> {
    machine.container.iter().flat_map(|container| &container.volumes)
}

/// Follows the links in a path of the host, as far as it exists.
fn without_links(host: &HostFiles, path: &Path) -> PathBuf {
    match (host.locate(path.to_owned()).canonicalize(), path.parent().zip(path.file_name())) {
        (Ok(real), _) => host.original(&real).to_owned(),
        (_, Some((parent, name))) => without_links(host, parent).join(name),
        _ => path.to_owned(),
    }
}

fn directory() -> InodeKind {
    InodeKind::Directory([].into())
}

fn empty_file() -> InodeKind {
    InodeKind::File(Contents::default())
}

impl Builder<'_> {
    fn add_layer(&mut self, node: NodeId, machine: &MachineConfig) -> Mounts {
        let mut mounts = Mounts::of_container(self.config, node);
        let lower = machine.image.clone().map_or(Lower::Host, Lower::Image);
        mounts.layer = self.add_superblock(Medium::Layer, lower);
        self.tree[mounts.layer].is_read_only =
            machine.container.as_ref().is_some_and(|container| container.is_read_only);
        if machine.image.is_none() {
            mounts.host_layer = mounts.layer;
            mounts.own_root = self.tree.add_own_folders(mounts.layer);
            return mounts;
        }
        mounts.host_layer = self.add_superblock(Medium::Layer, Lower::Bound);
        self.tree[mounts.host_layer].is_read_only = true;
        // An image that has something else in their way does without them.
        if let Ok(root) = self.tree.import_root(&mounts) {
            for folder in PSEUDO_FOLDERS {
                _ = self.make_below(&mounts, root, folder.trim_start_matches('/').as_ref());
            }
        }
        // Harnesses for Antithesis write there as any user.
        if machine
            .image
            .as_ref()
            .is_some_and(|image| !image.entries.contains_key(Path::new("/run")))
            && let Ok((_, Some(run))) = self.tree.make_path(&mounts, "/run".as_ref(), directory())
        {
            self.tree[run].permissions = 0o1777;
        }
        _ = self.tree.make_path(&mounts, ENGINE_MARK.as_ref(), empty_file());
        mounts
    }

    /// They hide even links at their paths.
    fn mount_name_files(&mut self, mounts: &Mounts, node: NodeId) {
        for (path, text) in name_files(self.config, node) {
            _ = self.tree.make_path(mounts, path.as_ref(), empty_file());
            let kind = InodeKind::File(Contents::of(text.as_bytes()));
            let root = self.add_root(Medium::Layer, kind, 0o644, [ROOT; 2]);
            let is_read_only = self.tree[mounts.layer].is_read_only;
            self.tree.mount_points.push(MountPoint {
                node: Some(node),
                target: path.into(),
                root,
                is_read_only,
            });
        }
    }

    fn mount_volumes(
        &mut self,
        mounts: &Mounts,
        node: NodeId,
        machine: &MachineConfig,
    ) -> Result<(), String> {
        let mut points = Vec::new();
        for (path, medium) in [(DATA_DIRECTORY, Medium::Disk), ("/dev/shm", Medium::Memory)] {
            if volumes_of(machine).all(|volume| volume.target != Path::new(path)) {
                let root = match medium {
                    Medium::Disk => self.data_directory(node),
                    _ => self.add_root(medium, directory(), 0o1777, [ROOT; 2]),
                };
                points.push(MountPoint {
                    node: Some(node),
                    target: path.into(),
                    root,
                    is_read_only: false,
                });
            }
        }
        let explain = |target: &Path, reason: &str| {
            format!("the volume at {} cannot be mounted: {reason}", target.display())
        };
        for Volume { target, source, is_read_only } in volumes_of(machine).cloned() {
            let root = self.root_of(mounts, source).map_err(|it| explain(&target, it.desc()))?;
            points.push(MountPoint { node: Some(node), target, root, is_read_only });
        }
        points.sort_by_key(|point| point.target.components().count());
        for point in points {
            let target =
                self.make_target(mounts, &point).map_err(|it| explain(&point.target, it))?;
            self.tree.hold(point.root);
            self.tree.mount_points.push(MountPoint { target, ..point });
        }
        Ok(())
    }

    fn data_directory(&mut self, node: NodeId) -> InodeId {
        if let Some(root) = self.volumes.data_directories.get(&node) {
            return *root;
        }
        let root = self.add_root(Medium::Disk, directory(), 0o1777, [ROOT; 2]);
        self.volumes.data_directories.insert(node, root);
        root
    }

    /// Returns the target without links.
    fn make_target(
        &mut self,
        mounts: &Mounts,
        point: &MountPoint,
    ) -> Result<PathBuf, &'static str> {
        let is_directory = self.tree[point.root].is_directory();
        let kind = if is_directory { directory() } else { empty_file() };
        let (target, covered) =
            self.tree.make_path(mounts, &point.target, kind).map_err(Errno::desc)?;
        match covered.map(|inode| self.tree[inode].is_directory()) {
            _ if target.parent().is_none() => Err("that is the container's root"),
            Some(true) if !is_directory => {
                Err("it is a file, and the container has a folder there")
            }
            Some(false) if is_directory => {
                Err("its source is a folder or is missing, and the container has a file there")
            }
            _ => Ok(target),
        }
    }

    fn root_of(&mut self, mounts: &Mounts, source: VolumeSource) -> Result<InodeId, Errno> {
        Ok(match source {
            VolumeSource::Disk { name, .. } if self.volumes.disks.contains_key(&name) => {
                self.volumes.disks[&name]
            }
            VolumeSource::Disk { name, .. } => {
                let root = self.add_disk(mounts, &name)?;
                *self.volumes.disks.entry(name).or_insert(root)
            }
            VolumeSource::Bind { path } => self.bind(mounts, &path)?,
            VolumeSource::Tmpfs { bytes, mode, user, group } => {
                let root = self.add_root(Medium::Memory, directory(), mode, [user, group]);
                let superblock = self.tree[root].superblock;
                // For Linux a size of 0 is no limit.
                if let Some(bytes @ 1..) = bytes {
                    self.tree[superblock].total_blocks = bytes.div_ceil(PAGE_BYTES);
                }
                root
            }
            VolumeSource::Text { text, mode, user, group } => {
                let kind = InodeKind::File(Contents::of(text.as_bytes()));
                self.add_root(Medium::Memory, kind, mode, [user, group])
            }
        })
    }

    /// Docker copies from each container's image until the volume has a file. So the folder that has
    /// files counts, and otherwise one that an image has prepared for its user.
    fn add_disk(&mut self, mounts: &Mounts, disk: &str) -> Result<InodeId, Errno> {
        let mut mode = 0o755;
        let mut folders = Vec::new();
        for machine in &self.config.machines {
            for volume in volumes_of(machine) {
                let VolumeSource::Disk { name, copies_image } = &volume.source else { continue };
                match &machine.image {
                    None if name == disk => mode = 0o777,
                    Some(image) if name == disk && *copies_image => {
                        folders.extend(image.resolve(&volume.target).map(|path| (image, path)));
                    }
                    _ => {}
                }
            }
        }
        folders.retain(|(image, path)| image.entries[path].kind == EntryKind::Directory);
        let best = folders.into_iter().min_by_key(|(image, path)| {
            (image.children(path).is_empty(), image.entries[path].user == ROOT)
        });
        match best {
            Some((image, path)) => self.import_disk(mounts, Lower::Image(Arc::clone(image)), path),
            None => Ok(self.add_root(Medium::Disk, directory(), mode, [ROOT; 2])),
        }
    }

    fn bind(&mut self, mounts: &Mounts, path: &Path) -> Result<InodeId, Errno> {
        let device = match path.to_str() {
            Some("/dev/null") => Some(Device::Null),
            Some("/dev/zero") => Some(Device::Zero),
            Some("/dev/random" | "/dev/urandom") => Some(Device::Random),
            _ => None,
        };
        if let Some(device) = device {
            return Ok(self.add_root(Medium::Memory, InodeKind::Device(device), 0o666, [ROOT; 2]));
        }
        let path = without_links(&mounts.host, path);
        let separate = path.ancestors().find(|it| self.volumes.separate.contains(*it));
        let outermost = || self.outermost(&path, false).or(self.outermost(&path, true));
        let top = separate.or_else(outermost).unwrap_or(&path);
        let is_new = !self.volumes.bound_disks.contains_key(top);
        let root = self.bound_disk(mounts, top)?;
        // A folder above only shows the disks within it, which so lose power one by one.
        if let Some((folder, name)) = top.parent().zip(top.file_name()).filter(|_| is_new)
            && [true, false].into_iter().any(|it| self.outermost(folder, it).is_some())
        {
            let folder = self.bind(mounts, folder)?;
            self.tree[folder].entries().ok_or(Errno::ENOTDIR)?;
            self.tree.set_entry(folder, name, Some(root));
        }
        self.make_below(mounts, root, path.strip_prefix(top).expect("it is an ancestor"))
    }

    /// The first path on the way to this one that any container binds in this manner.
    fn outermost<'p>(&self, path: &'p Path, is_read_only: bool) -> Option<&'p Path> {
        path.ancestors()
            .filter(|it| self.volumes.bound.contains(&(it.to_path_buf(), is_read_only)))
            .last()
    }

    fn bound_disk(&mut self, mounts: &Mounts, path: &Path) -> Result<InodeId, Errno> {
        if let Some(root) = self.volumes.bound_disks.get(path) {
            return Ok(*root);
        }
        let root = match self.import_disk(mounts, Lower::Bound, path.to_owned()) {
            Err(Errno::ENOENT) => self.add_root(Medium::Disk, directory(), 0o755, [ROOT; 2]),
            root => root?,
        };
        self.volumes.bound_disks.insert(path.to_owned(), root);
        Ok(root)
    }

    /// The inode at a relative path without links. What is missing becomes a folder.
    fn make_below(&mut self, mounts: &Mounts, top: InodeId, path: &Path) -> Result<InodeId, Errno> {
        path.iter().try_fold(top, |at, name| {
            self.tree[at].entries().ok_or(Errno::ENOTDIR)?;
            let existing = self.tree.merged_entry(mounts, at, name)?;
            Ok(existing.unwrap_or_else(|| self.tree.add_durable_entry(at, name, directory())))
        })
    }

    fn add_superblock(&mut self, medium: Medium, lower: Lower) -> SuperblockId {
        self.tree.superblocks.push(Superblock::new(self.config, medium, lower));
        SuperblockId(self.tree.superblocks.len() - 1)
    }

    /// Returns the root of a new disk that begins with these files.
    fn import_disk(
        &mut self,
        mounts: &Mounts,
        lower: Lower,
        at: PathBuf,
    ) -> Result<InodeId, Errno> {
        let superblock = self.add_superblock(Medium::Disk, lower);
        let root = self.tree.import(mounts, superblock, at, None)?;
        Ok(*self.tree[superblock].root.insert(root))
    }

    /// Returns the only inode of a new file system.
    fn add_root(&mut self, medium: Medium, kind: InodeKind, mode: u32, owner: [u32; 2]) -> InodeId {
        let superblock = self.add_superblock(medium, Lower::Bound);
        let root = self.tree.add_root(kind, mode & 0o7777, superblock);
        let inode = &mut self.tree[root];
        [inode.user, inode.group] = owner;
        inode.times = Times::all(Timestamp::from(self.config.start_date) * Timestamp::from(SECOND));
        *self.tree[superblock].root.insert(root)
    }
}

impl Tree {
    /// Makes what is missing of an absolute path, even where programs could not. Returns the path
    /// without links, and its inode unless it lies among the pseudo files.
    pub(in crate::kernel) fn make_path(
        &mut self,
        mounts: &Mounts,
        path: &Path,
        kind: InodeKind,
    ) -> Result<(PathBuf, Option<InodeId>), Errno> {
        if path.as_os_str().len() >= nix::libc::PATH_MAX as usize {
            return Err(Errno::ENAMETOOLONG);
        }
        let is_pseudo = |path: &Path| PSEUDO_FOLDERS.map(Path::new).contains(&path);
        let mut found = (PathBuf::from("/"), None);
        let mut names = path.iter().peekable();
        while let Some(name) = names.next() {
            let lookup = &mut Lookup::new(Actor::default(), Follow::Yes);
            let next = found.0.join(name);
            found = match self.follow(mounts, &is_pseudo, &Directory::root(), &next, lookup)? {
                Walked::Pseudo(plain, _) => (plain, None),
                Walked::Entry(entry) => {
                    let kind = if names.peek().is_some() { directory() } else { kind.clone() };
                    let add = || Some(self.add_durable_entry(entry.directory?, entry.name(), kind));
                    let inode = entry.node.or_else(add);
                    (entry.path, inode)
                }
            };
        }
        Ok(found)
    }

    fn add_durable_entry(
        &mut self,
        to: InodeId,
        name: &std::ffi::OsStr,
        kind: InodeKind,
    ) -> InodeId {
        // A loss of power must not bring back an earlier file of that name.
        self.commit_all(self[to].superblock);
        let inode = self.add_for(to, kind, 0o755);
        self[inode].times = self[to].times;
        self.set_entry(to, name, Some(inode));
        inode
    }
}
