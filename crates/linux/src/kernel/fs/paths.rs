//! Follows a path through a machine's simulated directories, as `path_resolution(7)` says.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;

use super::inode::{InodeId, InodeKind};
use super::mounts::Mounts;
use super::permissions::{Actor, EXECUTE};
use super::tree::Tree;
use crate::host_files::MAX_LINKS;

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
    /// A working directory of this kind is the same for Linux.
    Host(PathBuf),
    Inode(InodeId),
}

/// How a path is followed.
#[derive(Clone, Debug)]
pub(crate) struct Lookup {
    pub(crate) actor: Actor,
    pub(crate) follow: Follow,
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
    pub(crate) ending: Ending,
    /// Who has looked it up.
    pub(crate) actor: Actor,
}

/// Where a path ends.
#[derive(Debug)]
pub(crate) enum Walked {
    Entry(Entry),
    /// Outside of the simulated directories.
    Outside {
        /// The path without dots.
        plain: PathBuf,
        ending: Ending,
        /// A path by which the host finds the file, unless it is the given one.
        changed: Option<PathBuf>,
    },
}

impl Directory {
    pub(crate) fn inode(&self) -> Option<InodeId> {
        if let Directory::Inode(inode) = self { Some(*inode) } else { None }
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
        Lookup { actor, follow, links_left: MAX_LINKS }
    }

    pub(crate) fn count_link(&mut self) -> Result<(), Errno> {
        self.links_left = self.links_left.checked_sub(1).ok_or(Errno::ELOOP)?;
        Ok(())
    }
}

impl Entry {
    pub(crate) fn fixed(path: PathBuf, node: Option<InodeId>, actor: Actor) -> Entry {
        Entry { path, directory: None, node, ending: Ending::Name, actor }
    }

    pub(crate) fn inode(&self) -> Result<InodeId, Errno> {
        self.check_name()?;
        self.node.ok_or(Errno::ENOENT)
    }

    pub(super) fn check_name(&self) -> Result<(), Errno> {
        (self.name().len() <= MAX_NAME_BYTES).then_some(()).ok_or(Errno::ENAMETOOLONG)
    }

    pub(super) fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }
}

/// The first name of a path, and all after it.
fn split_name(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let text = &text[text.iter().position(|byte| *byte != b'/')?..];
    Some(text.split_at(text.iter().position(|byte| *byte == b'/').unwrap_or(text.len())))
}

fn joined(path: &Path, rest: &[u8]) -> PathBuf {
    OsStr::from_bytes(&[path.as_os_str().as_bytes(), rest].concat()).into()
}

impl Tree {
    /// Follows a path from a simulated directory, or else from the root. Linux follows the host's
    /// links, so they are taken for directories here.
    pub(crate) fn follow(
        &self,
        mounts: &Mounts,
        start: Option<InodeId>,
        given: &Path,
        lookup: &mut Lookup,
    ) -> Result<Walked, Errno> {
        let is_simulated = |path: &Path| Tree::covers(path) && !mounts.shows_host_at(path);
        // The walk stands at `path`, which is the inode `at` unless it is the host's.
        let mut at = start.filter(|_| given.is_relative());
        let mut path = at.map_or_else(|| "/".into(), |start| self.last_path_of(start));
        let (mut directory, mut ending) = (None, Ending::Dot);
        // From a link or two dots on, the host would take another way.
        let (mut has_turned, mut changed) = (at.is_some(), None);
        let mut text = given.as_os_str().as_bytes();
        while let Some((name, rest)) = split_name(text) {
            let (from, is_last) = (at, split_name(rest).is_none());
            if let Some(from) = from {
                self[from].entries().ok_or(Errno::ENOTDIR)?;
                lookup.actor.check(&self[from], EXECUTE)?;
            }
            (text, directory) = (rest, None);
            match (name, from) {
                (b".", _) => ending = Ending::Dot,
                (b"..", Some(from)) => {
                    let parent = self.parent(from).ok_or(Errno::ENOENT)?;
                    if self[from].is_removed() {
                        path = self.last_path_of(parent);
                    } else {
                        path.pop();
                    }
                    at = is_simulated(&path).then_some(parent);
                    (ending, has_turned) = (Ending::TwoDots, true);
                }
                (b"..", None) => {
                    path.pop();
                    at = is_simulated(&path).then(|| self.get(&path)).flatten();
                    ending = Ending::TwoDots;
                }
                (name, _) => {
                    let name = OsStr::from_bytes(name);
                    path.push(name);
                    ending = if rest.is_empty() { Ending::Name } else { Ending::NameAndSlash };
                    (at, directory) = (None, from);
                    if is_simulated(&path) {
                        at = from.map_or_else(|| self.get(&path), |from| self.entry(from, name));
                        if at.is_none() {
                            let actor = lookup.actor.clone();
                            let entry = Entry { path, directory, node: None, ending, actor };
                            return match is_last {
                                true => Ok(Walked::Entry(entry)),
                                false => entry.check_name().and(Err(Errno::ENOENT)),
                            };
                        }
                    }
                }
            }
            match at.map(|at| &self[at].kind) {
                Some(InodeKind::Link(target)) if !is_last || lookup.follow.is_followed(ending) => {
                    return self.follow_link(mounts, from, joined(target, rest), lookup);
                }
                None if from.is_some() && has_turned => changed = Some(joined(&path, rest)),
                _ => {}
            }
        }
        match at {
            None => Ok(Walked::Outside { plain: path, ending, changed }),
            Some(at) if lookup.follow.needs_directory(ending) && !self[at].is_directory() => {
                Err(Errno::ENOTDIR)
            }
            node => {
                let actor = lookup.actor.clone();
                Ok(Walked::Entry(Entry { path, directory, node, ending, actor }))
            }
        }
    }

    fn follow_link(
        &self,
        mounts: &Mounts,
        directory: Option<InodeId>,
        target: PathBuf,
        lookup: &mut Lookup,
    ) -> Result<Walked, Errno> {
        lookup.count_link()?;
        let mut walked = self.follow(mounts, directory, &target, lookup)?;
        if let Walked::Outside { changed, .. } = &mut walked {
            changed.get_or_insert(target);
        }
        Ok(walked)
    }
}
