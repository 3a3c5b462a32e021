//! Resolves the paths that calls name, and keeps the working directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use syscalls::Sysno;

use super::pseudo_files;
use super::target::{PseudoLookup, Target};
use crate::kernel::fs::{Directory, EXECUTE, Ending, Follow, HostPath, Lookup, Walked};
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::call::Call;

/// A file, as the calls name it whose names end in `at`.
#[derive(Clone, Copy, Debug)]
pub(super) struct At {
    pub(super) directory: Fd,
    /// Without a path the descriptor's own file is meant.
    pub(super) path: Option<Ptr<Text>>,
    pub(super) flags: AtFlags,
}

impl At {
    pub(super) fn new(directory: Fd, path: Ptr<Text>, flags: AtFlags) -> At {
        At { directory, path: Some(path), flags }
    }

    pub(super) fn cwd(path: Ptr<Text>) -> At {
        At::new(Fd::CWD, path, AtFlags::empty())
    }

    pub(super) fn file(fd: Fd) -> At {
        At { directory: fd, path: None, flags: AtFlags::AT_EMPTY_PATH }
    }

    pub(super) fn with(self, flags: AtFlags) -> At {
        At { flags: self.flags | flags, ..self }
    }

    /// Fails if there are other flags than these and the two that most calls take.
    pub(super) fn allowing(self, others: i32) -> Answer<At> {
        let usual = AtFlags::AT_SYMLINK_NOFOLLOW | AtFlags::AT_EMPTY_PATH;
        require(self.flags.difference(usual).bits() & !others == 0, Errno::EINVAL).map(|()| self)
    }

    pub(super) fn follow(self) -> Follow {
        if self.flags.contains(AtFlags::AT_SYMLINK_NOFOLLOW) { Follow::No } else { Follow::Yes }
    }

    pub(super) fn text(self, call: &Call<'_>) -> Result<Vec<u8>, Errno> {
        let may_be_empty = self.flags.contains(AtFlags::AT_EMPTY_PATH);
        let path = self.path.filter(|path| path.address != 0 || !may_be_empty);
        path.map_or(Ok(Vec::new()), |path| call.load_text(path))
    }
}

pub(super) fn resolve(call: &mut Call<'_>, at: At) -> Answer<Target> {
    resolve_with(call, at, Lookup::new(call.actor(), at.follow()))
}

/// For the calls that create or remove the last name of the path.
pub(super) fn resolve_name(call: &mut Call<'_>, at: At) -> Answer<Target> {
    resolve_with(call, at, Lookup::new(call.actor(), Follow::Never))
}

/// Like [`resolve`], for the calls that take no descriptor of `O_PATH` without a path.
pub(super) fn resolve_usable(call: &mut Call<'_>, at: At) -> Answer<Target> {
    let is_place = call.file_or_place(at.directory).is_ok() && call.file(at.directory).is_err();
    require(at.path.is_some() || !is_place, Errno::EBADF)?;
    resolve(call, at)
}

pub(super) fn resolve_with(call: &mut Call<'_>, at: At, lookup: Lookup) -> Answer<Target> {
    let text = at.text(call)?;
    if !text.is_empty() {
        return resolve_from(call, at.directory, Path::new(OsStr::from_bytes(&text)), lookup);
    }
    require(at.flags.contains(AtFlags::AT_EMPTY_PATH), Errno::ENOENT)?;
    match (at.directory, at.path) {
        (Fd::CWD, Some(_)) => Ok(Target::of_working_directory(call, call.process)),
        (fd, _) => Target::of_descriptor(call, call.process, fd),
    }
}

pub(super) fn resolve_path(
    call: &mut Call<'_>,
    directory: Fd,
    path: &Path,
    follow: Follow,
) -> Answer<Target> {
    resolve_from(call, directory, path, Lookup::new(call.actor(), follow))
}

fn resolve_from(call: &mut Call<'_>, directory: Fd, path: &Path, lookup: Lookup) -> Answer<Target> {
    let (start, is_known_to_linux) = match directory {
        _ if path.is_absolute() => (Directory::Host(PathBuf::new()), true),
        Fd::CWD => (call.caller().directory.clone(), call.caller().directory.inode().is_none()),
        fd => (Target::of_descriptor(call, call.process, fd)?.into_directory(call)?, false),
    };
    walk(call, start, is_known_to_linux, path, lookup)
}

fn walk(
    call: &mut Call<'_>,
    start: Directory,
    is_known_to_linux: bool,
    path: &Path,
    mut lookup: Lookup,
) -> Answer<Target> {
    let tree = &call.kernel.storage[call.node.index()].tree;
    let (inode, start) = match start {
        Directory::Inode(inode) if tree[inode].is_pseudo => (None, tree.last_path_of(inode)),
        Directory::Inode(inode) => (Some(inode), PathBuf::new()),
        Directory::Host(start) => (None, start),
    };
    let given = start.join(path);
    let (plain, ending, changed) =
        match tree.follow(&call.kernel.mounts, inode, &given, &mut lookup)? {
            Walked::Entry(entry) => return Ok(Target::Entry(entry)),
            Walked::Outside { plain, ending, changed } => (plain, ending, changed),
        };
    match (pseudo_files::find(call, &plain, lookup.follow.is_followed(ending))?, changed) {
        (Some(PseudoLookup::Ends(target)), _) => {
            if lookup.follow.needs_directory(ending) {
                target.clone().into_directory(call)?;
            }
            Ok(target)
        }
        (Some(PseudoLookup::Continues(directory, rest)), _) => {
            lookup.count_link()?;
            let rest = rest.join(match ending {
                Ending::Name => return walk(call, directory, false, &rest, lookup),
                Ending::NameAndSlash => "",
                Ending::Dot | Ending::TwoDots => ".",
            });
            walk(call, directory, false, &rest, lookup)
        }
        (None, Some(changed)) => Ok(Target::on_host(call, changed)),
        (None, None) => {
            let mounts = &call.kernel.mounts;
            let in_linux = is_known_to_linux.then(|| mounts.real(&start).join(path));
            Ok(Target::Host(mounts.host_path(given, in_linux.as_deref())))
        }
    }
}

/// The address of a path by which Linux finds a file of the host.
pub(super) fn host_argument(call: &Call<'_>, host: &HostPath, given: At) -> Answer {
    match given.path.filter(|_| host.is_as_given) {
        Some(path) => Ok(path.address),
        None => call.write_scratch_path(&host.path),
    }
}

pub(super) fn getcwd(call: &mut Call<'_>, to: Ptr<u8>, len: usize) -> Answer {
    let path = match call.caller().directory.clone() {
        Directory::Host(path) => path,
        Directory::Inode(inode) => call.tree().path_of(inode).ok_or(Errno::ENOENT)?,
    };
    let text = [path.as_os_str().as_bytes(), &[0]].concat();
    require(text.len() <= nix::libc::PATH_MAX as usize, Errno::ENAMETOOLONG)?;
    require(text.len() <= len, Errno::ERANGE)?;
    call.store_all(to, &text)
}

pub(super) fn chdir(call: &mut Call<'_>, at: At) -> Answer {
    let directory = match resolve(call, at)? {
        Target::Host(host) => {
            call.execute(Sysno::chdir, &[host_argument(call, &host, at)?])?;
            Directory::Host(call.kernel.mounts.canonical(&host)?)
        }
        Target::Entry(entry) if call.tree()[entry.inode()?].is_directory() => {
            entry.actor.check(&call.tree()[entry.inode()?], EXECUTE)?;
            Directory::Inode(entry.inode()?)
        }
        _ => return fail(Errno::ENOTDIR),
    };
    call.kernel.set_directory(call.process, directory);
    Ok(0)
}
