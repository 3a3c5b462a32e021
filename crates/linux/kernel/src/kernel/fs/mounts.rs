//! Translates between the paths that programs see and those of the host.
//!
//! Linux's own mounts would need a namespace, which many machines forbid.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::ops::{Index, IndexMut};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use nix::libc::S_IWUSR;
use quorate_image::Image;
use quorate_world::NodeId;
use rustix::fs::Access;

use super::inode::{InodeId, SuperblockId};
use crate::container::VolumeSource;
use crate::host_files::{HostFiles, HostView, Mount};
use crate::kernel::config::Config;
use crate::kernel::credentials::{Credentials, NOBODY, ROOT};
use crate::temporary_disk::USERS_TEMPORARY_FOLDERS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MountId {
    /// A folder of the host that [`HostView`] shows at another path.
    Host(usize),
    /// A [`MountPoint`].
    Volume(usize),
}

/// Where a container has a file system, or a part of one.
#[derive(Clone, Debug)]
pub(crate) struct MountPoint {
    /// `None` once its container was replaced. It stays, since a [`MountId`] is a position.
    pub(super) node: Option<NodeId>,
    /// It has no links and dots.
    pub(crate) target: PathBuf,
    pub(crate) root: InodeId,
    pub(crate) is_read_only: bool,
}

/// Each container has mounts of its own. All other machines have theirs in common.
#[derive(Clone, Debug)]
pub(crate) struct MountTables {
    common: Mounts,
    containers: BTreeMap<NodeId, Mounts>,
}

#[derive(Clone, Debug)]
pub(crate) struct HostPath {
    /// An absolute path by which the supervisor finds the file.
    pub(crate) path: PathBuf,
    /// The absolute path at which the program sees it.
    pub(crate) shown: PathBuf,
    /// Whether Linux would find it by the program's own arguments.
    pub(crate) is_as_given: bool,
    /// The same without an archive. What a program learns of its own path has to depend on this.
    pub(crate) is_original_as_given: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Mounts {
    pub(crate) view: HostView,
    pub(crate) host: HostFiles,
    /// The user who runs quorate, and the one who runs the commands.
    real_user: u32,
    simulated_user: u32,
    /// The path by which programs last opened each file of a mount, by its original path.
    opened: BTreeMap<PathBuf, PathBuf>,
    pub(crate) container: Option<NodeId>,
    pub(crate) image: Option<Arc<Image>>,
    /// What a container binds of the host, for a debugger.
    binds: Vec<Mount>,
    /// The cache of images, which changes from run to run, and so looks empty in a bound folder.
    pub(super) cache: Option<PathBuf>,
    /// The file system at `/`.
    pub(crate) layer: SuperblockId,
    /// The one with the files of `view`. Without an image it is the same.
    pub(super) host_layer: SuperblockId,
    /// The root above the folders that hide those of the host.
    pub(super) own_root: InodeId,
    /// In a container: the inode for which Linux's descriptors of a real path stand.
    pub(crate) inodes_in_linux: BTreeMap<OsString, InodeId>,
    /// In a container: the mount through which Linux has last opened or executed an inode.
    pub(crate) last_mounts: BTreeMap<InodeId, Option<MountId>>,
    /// Whether the container ends with a main process. Otherwise it runs between its commands too.
    pub(crate) has_main_process: bool,
    /// Why the container cannot start.
    pub(crate) failure: Option<String>,
}

impl HostPath {
    /// For a file that the program's own arguments do not name.
    pub(crate) fn indirect(path: PathBuf, shown: PathBuf) -> HostPath {
        HostPath { path, shown, is_as_given: false, is_original_as_given: false }
    }
}

impl MountId {
    pub(super) fn volume(self) -> Option<usize> {
        if let MountId::Volume(index) = self { Some(index) } else { None }
    }
}

impl MountTables {
    pub(in crate::kernel) fn new(config: &Config) -> MountTables {
        MountTables { common: Mounts::new(config), containers: BTreeMap::new() }
    }

    pub(super) fn insert(&mut self, container: NodeId, mounts: Mounts) {
        self.containers.insert(container, mounts);
    }
}

impl Index<NodeId> for MountTables {
    type Output = Mounts;

    fn index(&self, node: NodeId) -> &Mounts {
        self.containers.get(&node).unwrap_or(&self.common)
    }
}

impl IndexMut<NodeId> for MountTables {
    fn index_mut(&mut self, node: NodeId) -> &mut Mounts {
        self.containers.get_mut(&node).unwrap_or(&mut self.common)
    }
}

impl Mounts {
    pub(crate) fn new(config: &Config) -> Mounts {
        let any_image = config.machines.iter().find_map(|machine| machine.image.as_ref());
        let layer = if config.has_host_on_disk { SuperblockId::DATA } else { SuperblockId::MEMORY };
        Mounts {
            view: config.view.clone(),
            host: config.host.clone(),
            real_user: config.host.user(),
            simulated_user: Credentials::of(config.user).user.real,
            opened: BTreeMap::new(),
            container: None,
            image: None,
            cache: any_image.and_then(|image| image.folder.ancestors().nth(2)).map(Path::to_owned),
            binds: Vec::new(),
            layer,
            host_layer: layer,
            own_root: InodeId::ROOT,
            inodes_in_linux: BTreeMap::new(),
            last_mounts: BTreeMap::new(),
            has_main_process: false,
            failure: None,
        }
    }

    /// The caller has yet to give it its file systems.
    pub(super) fn of_container(config: &Config, node: NodeId) -> Mounts {
        let image = config.machines[node.index()].image.clone();
        let mut mounts = Mounts { container: Some(node), image, ..Mounts::new(config) };
        for volume in config.machines[node.index()].container.iter().flat_map(|it| &it.volumes) {
            if let VolumeSource::Bind { path } = &volume.source {
                mounts.binds.push(Mount { shown: volume.target.clone(), real: path.clone() });
            }
        }
        if mounts.image.is_some() {
            let shown = config.view.quorate.clone();
            let quorate = Mount { real: mounts.original(&shown), shown };
            mounts.view.mounts = Vec::from_iter(mounts.covers(&quorate.shown).then_some(quorate));
            mounts.view.project = None;
        }
        mounts
    }

    /// The real path of a program or a library, for a debugger.
    pub(crate) fn real_of_loaded(&self, shown: &Path) -> PathBuf {
        let mut opened = self.inodes_in_linux.keys().map(PathBuf::from);
        let bound = || {
            let bind =
                shown.ancestors().find_map(|at| self.binds.iter().find(|it| it.shown == at))?;
            let within = shown.strip_prefix(&bind.shown).ok()?;
            Some(self.host.locate(bind.real.iter().chain(within).collect()))
        };
        let known = opened.find(|real| self.shown(real) == shown).or_else(bound);
        known.unwrap_or_else(|| match &self.image {
            Some(image) if !self.covers(shown) => {
                image.resolve(shown).map(|path| image.real(&path)).unwrap_or_default()
            }
            _ => self.real(shown),
        })
    }

    /// Whether Linux may open a real path for this inode. A container can have several inodes of one
    /// real file, and only the path tells for which of them a descriptor stands.
    pub(crate) fn claim(&mut self, real: &Path, inode: InodeId) -> bool {
        self.container.is_none()
            || *self.inodes_in_linux.entry(real.into()).or_insert(inode) == inode
    }

    pub(crate) fn note_mount(&mut self, inode: InodeId, mount: Option<MountId>) {
        self.last_mounts.extend(self.container.map(|_| (inode, mount)));
    }

    /// Whether a path lies in a mount.
    fn covers(&self, shown: &Path) -> bool {
        self.view.mounts.iter().any(|mount| shown.starts_with(&mount.shown))
    }

    /// The mount that begins at a path without links and dots.
    pub(super) fn mount_at(&self, shown: &Path) -> Option<(MountId, &Mount)> {
        let mut mounts = (0..).map(MountId::Host).zip(&self.view.mounts);
        mounts.find(|(_, mount)| mount.shown.as_os_str() == shown.as_os_str())
    }

    /// The mount through which programs are shown a file that Linux has opened for them.
    pub(crate) fn mount_of(&self, inode: InodeId, original: &Path) -> Option<MountId> {
        if let Some(mount) = self.last_mounts.get(&inode) {
            return *mount;
        }
        self.shown(original).ancestors().find_map(|path| self.mount_at(path)).map(|(id, _)| id)
    }

    /// The path at which a mount shows a file, if that lies within it.
    pub(super) fn shown_through(&self, mount: Option<MountId>, path: PathBuf) -> PathBuf {
        let Some(MountId::Host(index)) = mount else { return path };
        // A descriptor may come from a container with other mounts.
        let Some(mount) = self.view.mounts.get(index) else { return path };
        match path.strip_prefix(&mount.real) {
            Ok(rest) => mount.shown.iter().chain(rest).collect(),
            Err(_) => path,
        }
    }

    /// Whether listings show a file of the host. A stored run has the names as text.
    pub(crate) fn is_listed(&self, original: &Path) -> bool {
        self.view.unlisted.iter().all(|it| it.to_string_lossy() != original.to_string_lossy())
    }

    pub(crate) fn has_host_on_disk(&self) -> bool {
        self.layer == SuperblockId::DATA
    }

    /// Whether this is a temporary folder of the host that no folder of the machine hides. The user's
    /// files in it then outlast a loss of power, and move out of it as they do on the host.
    pub(crate) fn shares_temporary_folder(&self, path: &Path) -> bool {
        self.has_host_on_disk() && USERS_TEMPORARY_FOLDERS.iter().any(|it| path.as_os_str() == *it)
    }

    /// Other programs change a temporary folder all the time, and many tools list each folder above
    /// their own. So a listing lacks the host's entries, unless commands start in that very folder.
    pub(super) fn hides_entries_of(&self, original: &Path) -> bool {
        self.shares_temporary_folder(original) && self.mount_at(original).is_none()
    }

    /// Whether a test names a file that the host has below an entry of a temporary folder. Nobody
    /// guesses such a path, so a tool or a library lies there. `rest` begins with a slash.
    pub(super) fn caller_has_temporary_file(&self, entry: &Path, rest: &[u8]) -> bool {
        let mut path = entry.as_os_str().to_owned();
        path.push(OsStr::from_bytes(rest));
        self.view.caller.is_some()
            && USERS_TEMPORARY_FOLDERS.iter().any(|folder| entry.starts_with(folder))
            && self.host.locate(path.into()).symlink_metadata().is_ok()
    }

    /// Whether a file of the host lies in the project, or in a temporary folder that is shown.
    fn is_of_project(&self, original: &Path) -> bool {
        let project = self.view.project.iter().map(|project| &project.real);
        project.chain(&self.view.host_entries).any(|folder| original.starts_with(folder))
    }

    /// The files of the user who runs quorate belong to the simulated one. If that is root, those
    /// of the system do not, except in a test.
    pub(crate) fn shown_owner(&self, original: &Path, owner: u32) -> u32 {
        let is_own = owner == self.real_user
            && (owner != ROOT || self.view.caller.is_some() || self.is_of_project(original));
        match owner {
            _ if is_own => self.simulated_user,
            ROOT => ROOT,
            _ => NOBODY,
        }
    }

    /// Whether programs may change a file in spite of its mode, since the user who runs quorate may,
    /// as root or by a group. That holds in a test, and in the folder in which commands start.
    pub(super) fn is_writable_for_caller(&self, real: &Path, shown_owner: u32, mode: u32) -> bool {
        let holds_it = |folder: &Mount| self.host.original(real).starts_with(&folder.real);
        (shown_owner != self.simulated_user || mode & S_IWUSR == 0)
            && (self.view.caller.is_some() || self.view.mounts.first().is_some_and(holds_it))
            && self.host.access(real, Access::WRITE_OK).is_ok()
    }

    /// `in_linux` is the file that Linux would find by the program's own arguments.
    pub(crate) fn host_path(&self, shown: PathBuf, in_linux: Option<&Path>) -> HostPath {
        let original = self.original(&shown);
        let is_original_as_given = in_linux.is_some_and(|it| self.host.original(it) == original);
        let path = self.host.locate(original);
        HostPath { is_as_given: in_linux == Some(&path), is_original_as_given, path, shown }
    }

    /// The host's path for an absolute one of a program.
    pub(crate) fn real(&self, shown: &Path) -> PathBuf {
        self.host.locate(self.original(shown))
    }

    pub(crate) fn original(&self, shown: &Path) -> PathBuf {
        if !self.covers(shown) && !shown.components().any(|it| it == Component::ParentDir) {
            return shown.to_owned();
        }
        let mut plain = PathBuf::new();
        let mut real = PathBuf::new();
        for component in shown.components() {
            real.push(component);
            if component == Component::ParentDir {
                plain.pop();
                continue;
            }
            plain.push(component);
            if let Some(mount) = self.view.mounts.iter().find(|mount| mount.shown == plain) {
                real.clone_from(&mount.real);
            }
        }
        // Such an ending asks for a directory.
        if [&b"/"[..], b"/."].iter().any(|end| shown.as_os_str().as_bytes().ends_with(end)) {
            real.push(".");
        }
        real
    }

    /// What programs see in the place of a path that Linux reports.
    pub(crate) fn shown(&self, real: &Path) -> PathBuf {
        let real = self.host.original(real);
        let in_project = || {
            let project = self.view.project.as_ref()?;
            Some(project.shown.iter().chain(real.strip_prefix(&project.real).ok()?).collect())
        };
        self.opened.get(real).cloned().or_else(in_project).unwrap_or_else(|| real.to_owned())
    }

    /// Records the path by which a file is opened or executed, which `/proc` has to show for it.
    pub(crate) fn note_opened(&mut self, real: &Path, shown: &Path) {
        if self.container.is_some() || self.covers(shown) {
            self.opened.insert(self.host.original(real).to_owned(), shown.to_owned());
        }
    }
}
