//! The inodes and directories of a machine, or of all containers.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::ops::{Index, IndexMut};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use super::contents::Contents;
use super::inode::{Device, Inode, InodeId, InodeKind, MEMFD_PATH, SuperblockId, Times};
use super::inotify::Inotify;
use super::journal::Journal;
use super::mounts::MountPoint;
use super::permissions::Actor;
use super::superblock::{Lower, Medium, Superblock};
use crate::kernel::config::Config;
use crate::kernel::credentials::Credentials;
use crate::kernel::ids::IdMap;
use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

/// The ids and numbers of the layer's inodes lie above these, and above the host's own numbers. So
/// no other inode's number depends on how many files were looked up.
const FIRST_IMPORTED: u64 = 1 << 48;
const FIRST_CREATED_IN_LAYER: u64 = 1 << 49;
const ABOVE_DATA_DIRECTORY: &str = "/quorate";
/// Every distribution has these links into a temporary folder.
const LINKS: [(&str, &str); 2] = [("/var/run", "/run"), ("/var/lock", "/run/lock")];

#[derive(Clone, Debug)]
pub(crate) struct Tree {
    inodes: IdMap<InodeId, Inode>,
    pub(super) superblocks: Vec<Superblock>,
    pub(super) mount_points: Vec<MountPoint>,
    pub(crate) inotify: Inotify,
    /// See [`Config::has_host_on_disk`].
    pub(super) has_host_on_disk: bool,
    imported_count: u64,
    last_id: u64,
    last_number: u64,
    /// The inodes to which perhaps nothing refers.
    maybe_unused: Vec<InodeId>,
}

impl Tree {
    pub(super) fn new(config: &Config) -> Tree {
        let superblock = |medium| Superblock::new(config, medium, Lower::Host);
        let mut tree = Tree {
            inodes: IdMap::default(),
            superblocks: [Medium::Memory, Medium::Disk].map(superblock).into(),
            mount_points: Vec::new(),
            inotify: Inotify::default(),
            has_host_on_disk: config.has_host_on_disk,
            imported_count: 0,
            last_id: 0,
            last_number: 0,
            maybe_unused: Vec::new(),
        };
        let root = tree.add_own_folders(SuperblockId::MEMORY);
        tree[SuperblockId::DATA].root = Some(root);
        let owner = Credentials::of(config.user);
        let data = tree.make_directories(root, Path::new(DATA_DIRECTORY));
        let data = &mut tree[data];
        data.superblock = SuperblockId::DATA;
        data.is_on_disk = true;
        data.permissions = 0o700;
        data.user = owner.user.real;
        data.group = owner.group.real;
        tree
    }

    /// A copy with only these inodes, among which are the directories above each.
    pub(super) fn part(&self, ids: &BTreeSet<InodeId>) -> Tree {
        let mut inodes = IdMap::default();
        for id in ids {
            let mut inode = self[*id].clone();
            if let InodeKind::Directory(entries) = &mut inode.kind {
                entries.retain(|_, entry| ids.contains(entry));
            }
            inodes.insert(*id, inode);
        }
        let mut superblocks = self.superblocks.clone();
        for superblock in &mut superblocks {
            superblock.imported.retain(|_, id| ids.contains(id));
            superblock.hard_links.retain(|_, id| ids.contains(id));
        }
        Tree {
            inodes,
            superblocks,
            mount_points: Vec::new(),
            inotify: Inotify::default(),
            maybe_unused: Vec::new(),
            ..*self
        }
    }

    /// A disk's files lie below these inodes.
    pub(super) fn roots_of(&self, disk: SuperblockId) -> impl Iterator<Item = InodeId> + use<> {
        let own = self[disk].root;
        let of_host = self.imported(disk, Path::new("/")).filter(|root| Some(*root) != own);
        own.into_iter().chain(of_host)
    }

    /// Makes the folders that hide those of the host, and returns the root above them.
    pub(super) fn add_own_folders(&mut self, superblock: SuperblockId) -> InodeId {
        let root = self.add_root(InodeKind::Directory(BTreeMap::new()), 0o755, superblock);
        self.make_directories(root, Path::new(DATA_DIRECTORY));
        self.empty_temporary_folders(root);
        for (path, target) in LINKS.map(|(path, target)| (Path::new(path), target)) {
            let directory = self.make_directories(root, path.parent().expect("it is not the root"));
            let link = self.add_for(directory, InodeKind::Link(target.into()), 0o777);
            self.set_entry(directory, path.file_name().unwrap_or_default(), Some(link));
        }
        root
    }

    /// Makes an empty file that all may write. Its inode stays even if a program removes it.
    pub(in crate::kernel) fn add_own_file(&mut self, path: &Path) -> InodeId {
        let root = self[SuperblockId::DATA].root.expect("a tree begins with it");
        let directory = self.make_directories(root, path.parent().expect("it is not the root"));
        let file = self.add_for(directory, InodeKind::File(Contents::default()), 0o666);
        self.set_entry(directory, path.file_name().unwrap_or_default(), Some(file));
        self.hold(file);
        file
    }

    fn make_directories(&mut self, root: InodeId, path: &Path) -> InodeId {
        path.iter().skip(1).fold(root, |directory, name| {
            self.entry(directory, name).unwrap_or_else(|| {
                let new = self.add_for(directory, InodeKind::Directory(BTreeMap::new()), 0o1777);
                self.set_entry(directory, name, Some(new));
                new
            })
        })
    }

    pub(super) fn empty_temporary_folders(&mut self, root: InodeId) {
        for folder in TEMPORARY_FOLDERS {
            let folder = self.make_directories(root, Path::new(folder));
            self.empty(folder);
        }
        LINKS.iter().for_each(|(_, target)| _ = self.make_directories(root, Path::new(target)));
    }

    pub(super) fn empty(&mut self, directory: InodeId) {
        if let InodeKind::Directory(entries) = &mut self[directory].kind {
            for (name, entry) in std::mem::take(entries) {
                self.drop_link(directory, &name, entry);
            }
        }
    }

    /// Adds an inode, which lasts until the next [`Tree::free_unused`] unless it is used.
    fn add(&mut self, kind: InodeKind, permissions: u32, superblock: SuperblockId) -> InodeId {
        self.last_number += 1;
        let is_on_disk = self[superblock].medium == Medium::Disk;
        let inode = Inode::new(self.last_number, kind, permissions, is_on_disk);
        self.insert(Inode { superblock, ..inode })
    }

    pub(super) fn add_root(&mut self, kind: InodeKind, mode: u32, of: SuperblockId) -> InodeId {
        let root = self.add(kind, mode, of);
        self[root].is_root = true;
        self[root].layer_device = of.is_of_container().then(|| of.device());
        self.hold(root);
        root
    }

    pub(crate) fn superblock_of(&self, inode: InodeId) -> &Superblock {
        &self[self[inode].superblock]
    }

    /// The journal of an inode's file system.
    pub(super) fn journal(&mut self, inode: InodeId) -> &mut Journal {
        let superblock = self[inode].superblock;
        &mut self[superblock].journal
    }

    /// Like [`Tree::add`], on the file system of a directory.
    pub(super) fn add_for(
        &mut self,
        directory: InodeId,
        kind: InodeKind,
        permissions: u32,
    ) -> InodeId {
        let id = self.add(kind, permissions, self[directory].superblock);
        if let Some(device) = self[directory].layer_device {
            self[id].layer_device = Some(device);
            self[id].number += FIRST_CREATED_IN_LAYER;
        }
        id
    }

    pub(super) fn add_imported(&mut self, original: &Path, inode: Inode) -> InodeId {
        let id = InodeId(FIRST_IMPORTED + self.imported_count);
        self.imported_count += 1;
        self[inode.superblock].imported.insert(original.into(), id);
        self.inodes.insert(id, Inode { number: id.0, holds: 1, ..inode });
        id
    }

    /// The inode of a file of the host, if it has got one.
    pub(crate) fn imported(&self, to: SuperblockId, original: &Path) -> Option<InodeId> {
        self[to].imported.get(original.as_os_str()).copied()
    }

    /// Like [`Tree::add`], for an inode that is shown at a path although no directory holds it.
    pub(crate) fn add_pseudo(&mut self, kind: InodeKind, path: PathBuf) -> InodeId {
        let permissions = match kind {
            InodeKind::Device(_) => 0o666,
            InodeKind::Link(_) => 0o777,
            InodeKind::Directory(_) => 0o555,
            _ => 0o444,
        };
        let inode = Inode::new(Tree::pseudo_number(&path), kind, permissions, false);
        self.insert(Inode { is_pseudo: true, last_path: path, ..inode })
    }

    /// Like [`Tree::add`], for the file of `memfd_create`.
    pub(crate) fn add_in_memory(&mut self, owner: &Actor, now: u64) -> InodeId {
        let id = self.add(InodeKind::File(Contents::default()), 0o777, SuperblockId::MEMORY);
        let inode = &mut self[id];
        (inode.user, inode.group, inode.times) = (owner.user, owner.group, Times::all(now.into()));
        inode.last_path = MEMFD_PATH.into();
        id
    }

    pub(in crate::kernel) fn add_null_device(&mut self) -> InodeId {
        self.add_pseudo(InodeKind::Device(Device::Null), "/dev/null".into())
    }

    /// A pseudo file has the same number at each lookup: the FNV hash of its path, above those of
    /// all other inodes.
    pub(crate) fn pseudo_number(path: &Path) -> u64 {
        let mix = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
        (path.as_os_str().as_bytes().iter().fold(0x811c_9dc5, mix) | 1 << 31).into()
    }

    fn insert(&mut self, inode: Inode) -> InodeId {
        self.last_id += 1;
        let id = InodeId(self.last_id);
        self.inodes.insert(id, inode);
        self.maybe_unused.push(id);
        id
    }

    pub(super) fn all_contents(&mut self) -> impl Iterator<Item = &mut Contents> {
        self.inodes.values_mut().filter_map(|inode| match &mut inode.kind {
            InodeKind::File(contents) => Some(contents),
            _ => None,
        })
    }

    pub(super) fn inodes(&self) -> &BTreeMap<InodeId, Inode> {
        &self.inodes
    }

    /// A process begins to use an inode, which has to stay even without a name.
    pub(in crate::kernel) fn begin_use(&mut self, id: InodeId) {
        self[id].uses += 1;
        self.hold(id);
    }

    pub(in crate::kernel) fn end_use(&mut self, id: InodeId) {
        self[id].uses -= 1;
        self.report_if_gone(id);
        self.release(id);
    }

    pub(super) fn hold(&mut self, id: InodeId) {
        self[id].holds += 1;
    }

    pub(super) fn release(&mut self, id: InodeId) {
        self[id].holds -= 1;
        self.maybe_unused.push(id);
    }

    fn add_link(&mut self, directory: InodeId, name: &OsStr, id: InodeId) {
        self[id].names.insert((directory, name.to_owned()));
        self[directory].subdirectories += u32::from(self[id].is_directory());
    }

    fn drop_link(&mut self, directory: InodeId, name: &OsStr, id: InodeId) {
        self[id].names.remove(&(directory, name.to_owned()));
        self[id].last_directory = Some(directory);
        self[directory].subdirectories -= u32::from(self[id].is_directory());
        self.maybe_unused.push(id);
    }

    /// Frees the inodes to which nothing refers. Ids that the caller keeps may be invalid then.
    pub(crate) fn free_unused(&mut self) {
        while let Some(id) = self.maybe_unused.pop() {
            if self.inodes.get(&id).is_some_and(|inode| inode.names.is_empty() && inode.holds == 0)
            {
                self.empty(id);
                self.inodes.remove(&id);
            }
        }
    }

    pub(super) fn entry(&self, directory: InodeId, name: &OsStr) -> Option<InodeId> {
        self[directory].entries()?.get(name).copied()
    }

    pub(super) fn set_entry(&mut self, directory: InodeId, name: &OsStr, inode: Option<InodeId>) {
        let old = match (&mut self[directory].kind, inode) {
            (InodeKind::Directory(entries), Some(inode)) => entries.insert(name.to_owned(), inode),
            (InodeKind::Directory(entries), None) => entries.remove(name),
            _ => unreachable!("names lie in directories"),
        };
        old.into_iter().for_each(|old| self.drop_link(directory, name, old));
        inode.into_iter().for_each(|inode| self.add_link(directory, name, inode));
    }

    /// The paths at which a machine has files of its own in the place of the host's.
    pub(super) fn own_folders<'a>() -> impl Iterator<Item = &'a Path> {
        let links = LINKS.map(|(link, _)| link);
        [ABOVE_DATA_DIRECTORY].into_iter().chain(TEMPORARY_FOLDERS).chain(links).map(Path::new)
    }

    /// Each name of each path comes here, and bytes are quicker to compare than paths.
    pub(super) fn is_own_folder(path: &Path) -> bool {
        Tree::own_folders().any(|folder| folder.as_os_str() == path.as_os_str())
    }

    pub(super) fn is_temporary_folder(path: &Path) -> bool {
        TEMPORARY_FOLDERS.iter().any(|folder| path.as_os_str() == *folder)
    }

    /// The inode at an absolute path without links and dots, which begins at `root`.
    pub(crate) fn get(&self, root: InodeId, path: &Path) -> Option<InodeId> {
        path.iter().skip(1).try_fold(root, |directory, name| self.entry(directory, name))
    }

    /// All inodes from `root` down, each directory before its entries.
    pub(crate) fn walk(&self, root: InodeId) -> Vec<(PathBuf, InodeId)> {
        let (mut all, mut next) = (vec![(PathBuf::from("/"), root)], 0);
        while let Some((path, inode)) = all.get(next).cloned() {
            let entries = self[inode].entries().into_iter().flatten();
            all.extend(entries.map(|(name, entry)| (path.join(name), *entry)));
            next += 1;
        }
        all
    }

    /// `None` if the inode, or a directory above it, was removed.
    pub(crate) fn path_of(&self, inode: InodeId) -> Option<PathBuf> {
        if self[inode].is_pseudo {
            return Some(self[inode].last_path.clone());
        }
        self.path_below(Path::new("/"), inode, |at| self[at].is_root)
    }

    /// The path of an inode, if the first one above it for which `is_top` holds is at `top`.
    pub(super) fn path_below(
        &self,
        top: &Path,
        inode: InodeId,
        is_top: impl Fn(InodeId) -> bool,
    ) -> Option<PathBuf> {
        let mut names = Vec::new();
        let mut at = inode;
        while !is_top(at) {
            let (directory, name) = self[at].names.first()?;
            names.push(name.as_os_str());
            at = *directory;
        }
        Some([top.as_os_str()].into_iter().chain(names.into_iter().rev()).collect())
    }

    /// The path that an inode has, or has had last.
    pub(crate) fn last_path_of(&self, inode: InodeId) -> PathBuf {
        self.path_of(inode).unwrap_or_else(|| self[inode].last_path.clone())
    }

    /// What `..` means in a directory, also in a removed one.
    pub(crate) fn parent(&self, directory: InodeId) -> Option<InodeId> {
        let named = self[directory].names.first().map(|(parent, _)| *parent);
        named.or(self[directory].last_directory.filter(|last| self.inodes.contains_key(last)))
    }

    /// Whether a directory is `outer`, or lies below it.
    pub(super) fn is_within(&self, directory: InodeId, outer: InodeId) -> bool {
        let up = |at: &InodeId| self[*at].names.first().map(|(parent, _)| *parent);
        std::iter::successors(Some(directory), up).any(|at| at == outer)
    }

    #[cfg(test)]
    pub(super) fn inode_count(&self) -> usize {
        self.inodes.len()
    }
}

impl Index<InodeId> for Tree {
    type Output = Inode;

    fn index(&self, id: InodeId) -> &Inode {
        &self.inodes[id]
    }
}

impl IndexMut<InodeId> for Tree {
    fn index_mut(&mut self, id: InodeId) -> &mut Inode {
        &mut self.inodes[id]
    }
}

impl Index<SuperblockId> for Tree {
    type Output = Superblock;

    fn index(&self, id: SuperblockId) -> &Superblock {
        &self.superblocks[id.0]
    }
}

impl IndexMut<SuperblockId> for Tree {
    fn index_mut(&mut self, id: SuperblockId) -> &mut Superblock {
        &mut self.superblocks[id.0]
    }
}
