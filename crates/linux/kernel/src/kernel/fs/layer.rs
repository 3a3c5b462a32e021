//! The writable layer above the files of the host, or of an image.
//!
//! A file of the host gets an inode when a path first leads to it. From then on its names and
//! attributes are the machine's own, and change as those of any other inode. Its bytes stay on the
//! host until a program is about to change them, and are then copied up.
//!
//! No file is imported twice. That does the work of overlayfs' whiteouts: a name that was removed
//! stays away. A directory finds its lower entries wherever it moves, and a new one has none.
//!
//! In a sweep the host's files count as synced at the start, and a rename or a link between two of
//! the host's devices fails with `EXDEV`.
//!
//! # Limits
//!
//! All files of a sweep share one journal, so it misses a loss that needs two disks to commit at
//! different times. A rename between two bind mounts of one device succeeds, though Linux refuses
//! it.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::hash::{Hash as _, Hasher as _};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use quorate_image::{EntryKind, Image};
use quorate_world::DigestHasher;
use rustix::fs::FileType;

use super::Storage;
use super::contents::Contents;
use super::digests::Digests;
use super::extended_attributes::CAPABILITY;
use super::inode::{Inode, InodeId, InodeKind, LowerFile, Readers, SuperblockId, Times, Timestamp};
use super::mounts::Mounts;
use super::permissions::{EXECUTE, READ, WRITE};
use super::stored::Stored;
use super::superblock::{Lower, Medium};
use super::tree::Tree;
use crate::PAGE_BYTES;
use crate::host_files::{Attributes, Use};
use crate::kernel::clocks::SECOND;
use crate::kernel::credentials::ORDINARY;

/// The time of a test's directories, and of bound ones: the year 2000, since a ZIP file takes no date before 1980.
const DIRECTORY_SECONDS: i64 = 946_684_800;
/// A copy of this size fits into the memory that quorate keeps free.
const MAX_UNCHECKED_PAGES: u64 = 1 << 13;
const COPIED_PART_BYTES: usize = 64 << 10;

/// `ENFILE` stands for quorate's own lack of descriptors. No simulated machine has that error.
pub(super) fn errno_of(error: io::Error) -> Errno {
    match error.raw_os_error().map_or(Errno::EIO, Errno::from_raw) {
        Errno::EMFILE => Errno::ENFILE,
        errno => errno,
    }
}

impl Tree {
    /// The entry of a directory, in the layer or below it.
    pub(super) fn merged_entry(
        &mut self,
        mounts: &Mounts,
        directory: InodeId,
        name: &OsStr,
    ) -> Result<Option<InodeId>, Errno> {
        let upper = self.entry(directory, name);
        let (None, Some(lower)) = (upper, &self[directory].lower) else { return Ok(upper) };
        let superblock = self[directory].superblock;
        let original = lower.original.join(name);
        if self.imported(superblock, &original).is_some() || self[directory].is_removed() {
            return Ok(None);
        }
        // A command that is tested for what it writes may itself create a folder such as `out`.
        if mounts.has_host_on_disk() && !mounts.is_listed(&original) {
            return Ok(None);
        }
        match self.import(mounts, superblock, original, Some(directory)) {
            Err(Errno::ENOENT | Errno::ENAMETOOLONG) => Ok(None),
            imported => imported.map(Some),
        }
    }

    /// The inode of `/`.
    pub(super) fn import_root(&mut self, mounts: &Mounts) -> Result<InodeId, Errno> {
        let known = self.imported(mounts.layer, Path::new("/"));
        known.map_or_else(|| self.import(mounts, mounts.layer, "/".into(), None), Ok)
    }

    /// The inode for which Linux's descriptors of a real path stand on a machine.
    pub(crate) fn inode_in_linux(&self, mounts: &Mounts, real: &Path) -> Option<InodeId> {
        match mounts.container {
            Some(_) => mounts.inodes_in_linux.get(real.as_os_str()).copied(),
            None => self.imported(mounts.layer, mounts.host.original(real)),
        }
    }

    /// The inode of the file that the host has at this path, wherever the machine has moved it.
    pub(super) fn import_path(&mut self, mounts: &Mounts, path: &Path) -> Result<InodeId, Errno> {
        if let Some(inode) = self.imported(mounts.host_layer, path) {
            return Ok(inode);
        }
        let parent = path.parent().map(|parent| self.import_path(mounts, parent)).transpose()?;
        self.import(mounts, mounts.host_layer, path.to_owned(), parent)
    }

    pub(super) fn import(
        &mut self,
        mounts: &Mounts,
        superblock: SuperblockId,
        original: PathBuf,
        directory: Option<InodeId>,
    ) -> Result<InodeId, Errno> {
        if directory.is_some_and(|directory| !self[directory].is_directory()) {
            return Err(Errno::ENOTDIR);
        }
        let mut inode = match &self[superblock].lower {
            Lower::Host => inode_of_host(mounts, &original).map_err(errno_of)?,
            Lower::Bound => {
                let number = self.bound_number(directory.zip(original.file_name()));
                bound_inode(mounts, &original, number).map_err(errno_of)?
            }
            Lower::Image(image) => inode_of_image(image, &original).ok_or(Errno::ENOENT)?,
        };
        let identity = match &self[superblock].lower {
            // Its own number says nothing of its other names.
            Lower::Bound => inode
                .host_file()
                .filter(|it| it.attributes.links > 1)
                .and_then(|it| Some(mounts.host.attributes(&it.real, false).ok()?.identity())),
            _ => inode.host_file().map(|it| it.attributes.identity()),
        };
        inode.superblock = superblock;
        inode.is_root = directory.is_none();
        inode.is_on_disk = self[superblock].medium == Medium::Disk;
        inode.layer_device.get_or_insert(superblock.device());
        // What Linux reads, no fault can strike.
        if inode.is_on_disk && matches!(self[superblock].lower, Lower::Image(_)) {
            inode.readers = Readers::Simulated;
        }
        let id = self.add_imported_name(&original, inode, identity);
        if let Some((directory, name)) = directory.zip(original.file_name()) {
            self.set_entry(directory, name, Some(id));
        }
        Ok(id)
    }

    /// Like [`Tree::add_imported`], but the hard links of a file get one inode.
    fn add_imported_name(
        &mut self,
        original: &Path,
        mut inode: Inode,
        identity: Option<(u64, u64)>,
    ) -> InodeId {
        let linked = inode.host_file().filter(|it| it.attributes.links > 1);
        let Some((lower, identity)) = linked.zip(identity) else {
            return self.add_imported(original, inode);
        };
        inode.unseen_names = lower.attributes.links - 1;
        // Linux has to execute a program by the name that was asked for, since many act by that.
        if inode.permissions & 0o111 != 0 {
            return self.add_imported(original, inode);
        }
        let superblock = inode.superblock;
        if let Some(&id) = self[superblock].hard_links.get(&identity) {
            self[id].unseen_names = self[id].unseen_names.saturating_sub(1);
            self[superblock].imported.insert(original.into(), id);
            return id;
        }
        let id = self.add_imported(original, inode);
        self[superblock].hard_links.insert(identity, id);
        id
    }

    /// The entries that a directory has on the host, and that have no inodes yet.
    pub(crate) fn lower_entries(
        &self,
        mounts: &Mounts,
        directory: InodeId,
    ) -> io::Result<Vec<(OsString, Attributes)>> {
        let Some(lower) = &self[directory].lower else { return Ok(Vec::new()) };
        let superblock = self[directory].superblock;
        let is_shown = |name: &OsString| {
            let original = lower.original.join(name);
            self.entry(directory, name).is_none()
                && self.imported(superblock, &original).is_none()
                && self.is_listed(mounts, superblock, &original)
        };
        if let Lower::Image(image) = &self[superblock].lower {
            let children = image.children(&lower.original).into_iter();
            let entries = children.map(|(name, it)| (name.to_owned(), Attributes::in_image(it)));
            return Ok(entries.filter(|(name, _)| is_shown(name)).collect());
        } else if mounts.cache.as_ref() == Some(&lower.real)
            || mounts.hides_entries_of(&lower.original)
        {
            return Ok(Vec::new());
        }
        mounts.host.note(&lower.real, Use::Listed);
        let describe = |name: OsString| {
            let mut attributes = mounts.host.attributes(&lower.real.join(&name), false).ok()?;
            if let Lower::Bound = self[superblock].lower {
                attributes.inode = self.bound_number(Some((directory, &name)));
            }
            Some((name, attributes))
        };
        let names = lower.real.read_dir()?.flatten().map(|entry| entry.file_name());
        Ok(names.filter(is_shown).filter_map(describe).collect())
    }

    /// The number of a bound file follows from its directory's and its name, since the host's differs
    /// in each copy of a project. With 48 bits it stays below those of the files that a run creates.
    fn bound_number(&self, entry: Option<(InodeId, &OsStr)>) -> u64 {
        let mut hasher = DigestHasher::new();
        entry.map(|(directory, name)| (self[directory].shown_number(), name)).hash(&mut hasher);
        hasher.finish() >> 16
    }

    pub(crate) fn is_listed(&self, mounts: &Mounts, of: SuperblockId, original: &Path) -> bool {
        match self[of].lower {
            Lower::Host => mounts.is_listed(original),
            Lower::Bound => mounts.is_listed(original) && !describes_host(original),
            Lower::Image(_) => true,
        }
    }

    /// Makes sure that a directory has an entry of its own, unless it is empty below the layer too.
    pub(crate) fn import_first_entry(
        &mut self,
        mounts: &Mounts,
        directory: InodeId,
    ) -> Result<(), Errno> {
        if self[directory].entries().is_some_and(|entries| entries.is_empty()) {
            let entries = self.lower_entries(mounts, directory).map_err(errno_of)?;
            if let Some(first) = entries.into_iter().map(|(name, _)| name).min() {
                self.merged_entry(mounts, directory, &first)?;
            }
        }
        Ok(())
    }

    /// Whether the only name of an inode is the one that it has on the host.
    pub(crate) fn is_in_place(&self, id: InodeId) -> bool {
        let original = self[id].lower.as_ref().map(|lower| &lower.original);
        self[id].names.len() == 1 && self.path_of(id).is_some_and(|path| Some(&path) == original)
    }
}

fn inode_of_host(mounts: &Mounts, original: &Path) -> io::Result<Inode> {
    let real = mounts.host.locate(original.to_owned());
    // Some hosts keep a temporary folder elsewhere, behind a link.
    let attributes = mounts.host.attributes(&real, Tree::is_temporary_folder(original))?;
    let owner = mounts.shown_owner(original, attributes.owner);
    let may_write = mounts.is_writable_for_caller(&real, owner, attributes.mode);
    let lower = LowerFile { original: original.to_owned(), real, attributes };
    let mut inode = inode_of(lower, |real| Ok(mounts.shown(&mounts.host.read_link(real)?)))?;
    // A directory's real time changes with every file that the user puts there.
    if inode.is_directory() {
        inode.times = times_at([mounts.view.caller.as_ref().map_or(0, |_| DIRECTORY_SECONDS), 0]);
    }
    Ok(Inode {
        user: owner,
        group: owner,
        layer_device: Some(attributes.device),
        rights_of_host: READ | EXECUTE | if may_write { WRITE } else { 0 },
        ..inode
    })
}

/// A bound file belongs to the first ordinary user, as on most machines of developers. The
/// container's user may be meant to be the developer, so everybody has the owner's rights.
fn bound_inode(mounts: &Mounts, original: &Path, number: u64) -> io::Result<Inode> {
    if describes_host(original) {
        return Err(Errno::ENOENT.into());
    }
    let real = mounts.host.locate(original.to_owned());
    let mut attributes = mounts.host.attributes(&real, false)?;
    attributes.inode = number;
    let lower = LowerFile { original: original.to_owned(), real, attributes };
    let mut inode = inode_of(lower, |real| mounts.host.read_link(real))?;
    if inode.is_directory() {
        inode.times = times_at([DIRECTORY_SECONDS, 0]);
    }
    Ok(Inode { user: ORDINARY, group: ORDINARY, rights_of_host: attributes.mode >> 6 & 7, ..inode })
}

/// Such files differ from run to run. But a project may lie in a folder of `/dev/shm`.
fn describes_host(original: &Path) -> bool {
    ["/proc", "/sys", "/dev"].iter().any(|folder| original.starts_with(folder))
        && !original.parent().is_some_and(|folder| folder.starts_with("/dev/shm"))
}

fn inode_of_image(image: &Image, original: &Path) -> Option<Inode> {
    let entry = image.entries.get(original)?;
    let attributes = Attributes::in_image(entry);
    let lower = LowerFile { original: original.to_owned(), real: image.real(original), attributes };
    let inode = inode_of(lower, |_| match &entry.kind {
        EntryKind::Link(target) => Ok(target.clone()),
        _ => Err(Errno::EINVAL.into()),
    });
    let capabilities = entry.capabilities.iter().map(|it| (CAPABILITY.to_vec(), it[..].into()));
    let extended = capabilities.collect();
    Some(Inode { user: entry.user, group: entry.group, extended, ..inode.ok()? })
}

fn inode_of(
    lower: LowerFile,
    read_link: impl Fn(&Path) -> io::Result<PathBuf>,
) -> io::Result<Inode> {
    let attributes = lower.attributes;
    let lower = Arc::new(lower);
    let kind = match attributes.kind() {
        FileType::Directory => InodeKind::Directory([].into()),
        FileType::Symlink => InodeKind::Link(read_link(&lower.real)?),
        FileType::Socket => InodeKind::Socket,
        _ => InodeKind::HostFile(Arc::clone(&lower)),
    };
    Ok(Inode {
        times: times_at(attributes.modified),
        lower: Some(lower),
        ..Inode::new(0, kind, attributes.mode & 0o7777, false)
    })
}

pub(super) fn times_at([seconds, nanoseconds]: [i64; 2]) -> Times {
    Times::all(Timestamp::from(seconds) * Timestamp::from(SECOND) + Timestamp::from(nanoseconds))
}

impl Storage {
    /// Gives a regular file of the host contents of its own. Beyond `kept_bytes` they are a hole,
    /// which the caller is about to cut off.
    pub(crate) fn copy_up(
        &mut self,
        mounts: &Mounts,
        id: InodeId,
        kept_bytes: u64,
    ) -> Result<(), Errno> {
        let Some(lower) = self.tree[id].host_file() else { return Ok(()) };
        let Inode { superblock, is_on_disk, .. } = self.tree[id];
        // A loss of power may undo the cut.
        let kept_bytes = if is_on_disk { u64::MAX } else { kept_bytes }.min(lower.attributes.len);
        let blocks = kept_bytes.div_ceil(PAGE_BYTES);
        if !matches!(self.tree[superblock].lower, Lower::Image(_)) {
            // The user's file has its space already, so it takes none of what the disk has free.
            if blocks > MAX_UNCHECKED_PAGES && !self.usage.has_memory_for(blocks) {
                return Err(Errno::ENOSPC);
            }
            self.tree[superblock].total_blocks += blocks;
        } else if blocks > self.min_free_blocks(superblock) && blocks > self.free_blocks(superblock)
        {
            self.disks[self.node].was_full = true;
            return Err(Errno::ENOSPC);
        }
        let mut contents = read_contents(mounts, &lower.real, kept_bytes).map_err(errno_of)?;
        contents.set_len(lower.attributes.len);
        if is_on_disk {
            contents.stored = Stored::of(contents.cache.clone(), contents.len());
        }
        if mounts.has_host_on_disk() {
            let digest = Digests::default().of_bytes(&contents.cache, contents.len());
            contents.digest_on_host = Some(digest);
        }
        self.tree[id].kind = InodeKind::File(contents);
        if let Lower::Host = self.tree[superblock].lower {
            self.tree[id].rights_of_host &= !EXECUTE;
        }
        self.charge(id, blocks, blocks);
        Ok(())
    }
}

fn read_contents(mounts: &Mounts, real: &Path, len: u64) -> io::Result<Contents> {
    let mut contents = Contents::default();
    if len == 0 {
        return Ok(contents);
    }
    mounts.host.open(real)?;
    let mut file = File::open(real)?.take(len);
    let mut part = vec![0; COPIED_PART_BYTES];
    while let count @ 1.. = file.read(&mut part)? {
        contents.write(contents.len(), &part[..count]);
    }
    Ok(contents)
}
