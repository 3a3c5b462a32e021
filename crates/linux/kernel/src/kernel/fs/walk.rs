//! Follows a path through a machine's directories, as `path_resolution(7)` says.
//!
//! The root is the host's or an image's, below the [layer](super::layer). The machine's own folders,
//! the mounts and the pseudo files lie on top of it, each at a fixed path.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::inode::{InodeId, InodeKind};
use super::mounts::{MountId, Mounts};
use super::paths::{Directory, Ending, Entry, Lookup, Walked};
use super::permissions::EXECUTE;
use super::tree::Tree;

/// Where a walk stands.
#[derive(Debug, Default)]
struct Position {
    /// As programs see it, without links and dots.
    path: PathBuf,
    /// `None` among the pseudo files, and at a name that does not exist.
    inode: Option<InodeId>,
    /// The directory that has the last name, if that can be changed.
    directory: Option<InodeId>,
    mount: Option<MountId>,
}

struct Walk<'a> {
    tree: &'a mut Tree,
    mounts: &'a Mounts,
    is_pseudo: &'a dyn Fn(&Path) -> bool,
    lookup: &'a mut Lookup,
    at: Position,
}

impl Tree {
    /// `is_pseudo` knows the paths at which the pseudo files begin.
    pub(crate) fn follow(
        &mut self,
        mounts: &Mounts,
        is_pseudo: &dyn Fn(&Path) -> bool,
        start: &Directory,
        given: &Path,
        lookup: &mut Lookup,
    ) -> Result<Walked, Errno> {
        let path = self.path_of_directory(mounts, start);
        let mut walk = Walk { tree: self, mounts, is_pseudo, lookup, at: Position::default() };
        match *start {
            Directory::Inode(inode, mount) if !walk.tree[inode].is_pseudo => {
                walk.at = Position { path, inode: Some(inode), directory: None, mount };
                walk.follow(given.as_os_str().as_bytes())
            }
            _ => walk.follow(path.join(given).as_os_str().as_bytes()),
        }
    }

    pub(crate) fn path_of_directory(&self, mounts: &Mounts, directory: &Directory) -> PathBuf {
        match directory {
            Directory::Path(path) => path.clone(),
            Directory::Inode(inode, mount) => self.shown_path_of(mounts, *inode, *mount),
        }
    }

    /// The path at which programs see an inode through a mount, or have seen it last.
    pub(crate) fn shown_path_of(
        &self,
        mounts: &Mounts,
        inode: InodeId,
        mount: Option<MountId>,
    ) -> PathBuf {
        if let Some(path) = self.mount_point(mount).and_then(|it| self.path_through(it, inode)) {
            return path;
        }
        match self.path_of(inode) {
            Some(path) => mounts.shown_through(mount, path),
            None => self[inode].last_path.clone(),
        }
    }
}

impl Walk<'_> {
    fn follow(mut self, mut text: &[u8]) -> Result<Walked, Errno> {
        if text.starts_with(b"/") {
            self.go_to(Path::new("/"))?;
        }
        let mut ending = Ending::Dot;
        while let Some((name, rest)) = split_name(text) {
            let from = self.at.inode;
            let is_last = split_name(rest).is_none();
            if let Some(from) = from {
                self.tree[from].entries().ok_or(Errno::ENOTDIR)?;
                self.lookup.actor.check(&self.tree[from], EXECUTE)?;
            }
            ending = self.step(name, rest)?;
            text = rest;
            match self.at.inode.map(|inode| &self.tree[inode]) {
                Some(inode) if !is_last || self.lookup.follow.is_followed(ending) => {
                    let InodeKind::Link(target) = &inode.kind else { continue };
                    let target = [target.as_os_str().as_bytes(), rest].concat();
                    self.lookup.count_link()?;
                    self.lookup.is_named_by_host |= inode.lower.is_some();
                    self.at.path.pop();
                    self.at.inode = from;
                    return self.follow(&target);
                }
                None if !is_last && self.at.directory.is_some() && !self.is_above_mount() => {
                    return self.into_entry(ending).check_name().and(Err(Errno::ENOENT));
                }
                _ => {}
            }
        }
        let needs_directory = self.lookup.follow.needs_directory(ending);
        match self.at.inode {
            None if self.at.directory.is_none() => Ok(Walked::Pseudo(self.at.path, ending)),
            Some(at) if needs_directory && !self.tree[at].is_directory() => Err(Errno::ENOTDIR),
            _ => Ok(Walked::Entry(self.into_entry(ending))),
        }
    }

    fn into_entry(self, ending: Ending) -> Entry {
        let Position { path, inode, directory, mount } = self.at;
        Entry {
            path,
            directory,
            node: inode,
            mount,
            ending,
            write_error: None,
            actor: self.lookup.actor.clone(),
        }
    }

    /// The host need not have the directories on the way to a mount. An archive often has not.
    fn is_above_mount(&self) -> bool {
        let mounts = self.mounts.view.mounts.iter().map(|mount| mount.shown.as_path());
        let own = Tree::own_folders().filter(|_| self.mounts.image.is_none());
        mounts.chain(own).any(|mount| mount.starts_with(&self.at.path))
            || self
                .mounts
                .container
                .is_some_and(|it| self.tree.holds_mount_point(it, &self.at.path))
    }

    fn is_own_folder(&self, path: &Path) -> bool {
        Tree::is_own_folder(path) && !self.mounts.shares_temporary_folder(path)
    }

    /// Whether the walk is in neither an image nor a volume.
    fn is_on_host(&self) -> bool {
        self.mounts.image.is_none() && self.at.mount.and_then(MountId::volume).is_none()
    }

    fn step(&mut self, name: &[u8], rest: &[u8]) -> Result<Ending, Errno> {
        let ending = match name {
            b"." => Ending::Dot,
            b".." => self.go_up().map(|()| Ending::TwoDots)?,
            name => {
                self.enter(OsStr::from_bytes(name), rest)?;
                return Ok(if rest.is_empty() { Ending::Name } else { Ending::NameAndSlash });
            }
        };
        self.at.directory = None;
        Ok(ending)
    }

    /// Goes to an absolute path without links and dots, whatever the permissions.
    fn go_to(&mut self, path: &Path) -> Result<(), Errno> {
        let root = self.tree.import_root(self.mounts)?;
        self.at = Position { path: "/".into(), inode: Some(root), directory: None, mount: None };
        path.iter().skip(1).try_for_each(|name| self.enter(name, b""))
    }

    fn enter(&mut self, name: &OsStr, rest: &[u8]) -> Result<(), Errno> {
        let from = self.at.inode.take();
        let is_in_temporary_folder = self.is_on_host()
            && Tree::is_temporary_folder(&self.at.path)
            && self.is_own_folder(&self.at.path);
        self.at.path.push(name);
        self.at.directory = None;
        let volume = self.mounts.container.and_then(|it| self.tree.mounted_at(it, &self.at.path));
        if let Some((id, root)) = volume {
            self.note_visit(root);
            self.at.inode = Some(root);
            self.at.mount = Some(id);
        } else if let Some((id, mount)) = self.mounts.mount_at(&self.at.path) {
            self.at.inode = Some(self.tree.import_path(self.mounts, &mount.real)?);
            self.at.mount = Some(id);
        } else if self.is_on_host() && self.is_own_folder(&self.at.path) {
            self.at.inode = self.tree.get(self.mounts.own_root, &self.at.path);
            self.at.mount = None;
        } else if let Some(from) = from.filter(|_| !(self.is_pseudo)(&self.at.path)) {
            self.at.inode = self.tree.merged_entry(self.mounts, from, name)?;
            self.at.directory = Some(from);
            if let Some(root) = self.at.inode.filter(|inode| self.tree[*inode].is_root) {
                self.note_visit(root);
            }
            if self.at.inode.is_none() && is_in_temporary_folder && self.shows_host_entry(rest) {
                self.enter_host_entry(name);
            }
        }
        Ok(())
    }

    fn note_visit(&mut self, inode: InodeId) {
        let entered = self.tree[inode].superblock;
        self.tree[entered].visitors.extend(self.mounts.container);
    }

    /// Whether the host's temporary folder may supply a name that the machine's lacks. Most of
    /// what lies there is left over from other programs, and would make runs differ.
    fn shows_host_entry(&self, rest: &[u8]) -> bool {
        let path = &self.at.path;
        self.lookup.is_named_by_host
            || self.tree.imported(self.mounts.host_layer, path).is_some()
            || self.mounts.view.host_entries.contains(path)
            || split_name(rest).is_some_and(|(name, _)| !matches!(name, b"." | b".."))
                && self.mounts.caller_has_temporary_file(path, rest)
    }

    fn enter_host_entry(&mut self, name: &OsStr) {
        let Some(folder) = self.at.path.parent() else { return };
        let Ok(folder) = self.tree.import_path(self.mounts, folder) else { return };
        if let Ok(Some(inode)) = self.tree.merged_entry(self.mounts, folder, name) {
            self.at.inode = Some(inode);
            self.at.directory = Some(folder);
        }
    }

    fn go_up(&mut self) -> Result<(), Errno> {
        let Some(above) = self.at.path.parent().map(Path::to_owned) else { return Ok(()) };
        // A link of the host may climb higher than the mounts above the project reach.
        if let Some((_, mount)) = self.mounts.mount_at(&self.at.path)
            && self.lookup.is_named_by_host
            && self.is_own_folder(&above)
        {
            return self.go_to(mount.real.parent().unwrap_or(&mount.real));
        }
        let is_fixed = |path| self.is_own_folder(path) || self.mounts.mount_at(path).is_some();
        let volume = self.tree.mount_point(self.at.mount);
        let is_top = self.is_own_folder(&self.at.path)
            || volume.is_some_and(|it| Some(it.root) == self.at.inode);
        let Some(from) = self.at.inode.filter(|_| !is_top && !is_fixed(&above)) else {
            return self.go_to(&above);
        };
        let parent = self.tree.parent(from).ok_or(Errno::ENOENT)?;
        self.at.path = self.tree.shown_path_of(self.mounts, parent, self.at.mount);
        self.at.inode = Some(parent);
        Ok(())
    }
}

/// The first name of a path, and all after it.
fn split_name(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let text = &text[text.iter().position(|byte| *byte != b'/')?..];
    Some(text.split_at(text.iter().position(|byte| *byte == b'/').unwrap_or(text.len())))
}
