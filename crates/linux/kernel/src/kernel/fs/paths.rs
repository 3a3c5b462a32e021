//! What the lookup of a path begins with, and what it finds.

use std::ffi::OsStr;
use std::path::PathBuf;

use nix::errno::Errno;

use super::inode::InodeId;
use super::mounts::MountId;
use super::permissions::Actor;
use crate::host_files::MAX_LINKS;
use crate::kernel::world::World;
use crate::temporary_disk;

const MAX_NAME_BYTES: usize = 255;

/// Whether a link at the end of a path is followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Follow {
    Yes,
    /// Only if a slash comes after it.
    No,
    /// Only if no slash comes after it, since `open` creates no directory.
    ToCreate,
    /// The call is about the name itself, and judges a final slash by its own rules.
    Never,
}

/// A working directory, or another one in which a relative path begins.
#[derive(Clone, Debug)]
pub(crate) enum Directory {
    /// Whatever lies at this absolute path.
    Path(PathBuf),
    /// With the mount through which it was entered.
    Inode(InodeId, Option<MountId>),
}

/// How a path is followed.
#[derive(Clone, Debug)]
pub(crate) struct Lookup {
    pub(crate) actor: Actor,
    pub(crate) follow: Follow,
    /// Whether a link or a script of the host has the path. It may lead into the host's temporary
    /// folders then.
    pub(crate) is_named_by_host: bool,
    links_left: u32,
}

/// The last part of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    Name,
    NameAndSlash,
    Dot,
    TwoDots,
}

/// A simulated directory entry, existing or not.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) path: PathBuf,
    /// `None` if the name cannot be changed.
    pub(super) directory: Option<InodeId>,
    pub(crate) node: Option<InodeId>,
    pub(crate) mount: Option<MountId>,
    pub(crate) ending: Ending,
    /// The error of any attempt to change or to create this pseudo file.
    pub(crate) write_error: Option<Errno>,
    /// Who has looked it up.
    pub(crate) actor: Actor,
}

/// Where a path ends.
#[derive(Debug)]
pub(crate) enum Walked {
    Entry(Entry),
    /// Among the pseudo files, at this path without dots.
    Pseudo(PathBuf, Ending),
}

impl Directory {
    pub(crate) fn root() -> Directory {
        Directory::Path("/".into())
    }

    pub(crate) fn inode(&self) -> Option<InodeId> {
        if let Directory::Inode(inode, _) = self { Some(*inode) } else { None }
    }
}

impl Follow {
    pub(crate) fn is_followed(self, ending: Ending) -> bool {
        match ending {
            Ending::Name => matches!(self, Follow::Yes | Follow::ToCreate),
            Ending::NameAndSlash => matches!(self, Follow::Yes | Follow::No),
            Ending::Dot | Ending::TwoDots => true,
        }
    }

    /// Whether the path has to end at a directory.
    pub(crate) fn needs_directory(self, ending: Ending) -> bool {
        ending != Ending::Name && self.is_followed(ending)
    }
}

impl Lookup {
    pub(crate) fn new(actor: Actor, follow: Follow) -> Lookup {
        Lookup { actor, follow, is_named_by_host: false, links_left: MAX_LINKS }
    }

    pub(crate) fn count_link(&mut self) -> Result<(), Errno> {
        self.links_left = self.links_left.checked_sub(1).ok_or(Errno::ELOOP)?;
        Ok(())
    }
}

impl Entry {
    pub(crate) fn fixed(path: PathBuf, node: Option<InodeId>, actor: Actor) -> Entry {
        Entry {
            path,
            directory: None,
            node,
            mount: None,
            ending: Ending::Name,
            write_error: None,
            actor,
        }
    }

    pub(crate) fn inode(&self) -> Result<InodeId, Errno> {
        self.check_name()?;
        self.node.ok_or(Errno::ENOENT)
    }

    /// Names cannot move between two mounts of a container, even within one file system.
    pub(crate) fn is_in_mount_of(&self, other: &Entry, world: &World) -> bool {
        let project = world.config.view.project.as_ref();
        let project = project.filter(|_| world.config.conditions.has_temporary_disk);
        self.mount.and_then(MountId::volume) == other.mount.and_then(MountId::volume)
            && !project
                .is_some_and(|it| temporary_disk::parts([&self.path, &other.path], &it.shown))
    }

    pub(super) fn check_name(&self) -> Result<(), Errno> {
        (self.name().len() <= MAX_NAME_BYTES).then_some(()).ok_or(Errno::ENAMETOOLONG)
    }

    pub(super) fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }
}
