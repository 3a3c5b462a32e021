//! Resolves the paths that calls name, and keeps the working directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use syscalls::Sysno;

use super::hook_library;
use super::pseudo_files;
use super::target::{PseudoLookup, Target};
use crate::kernel::fs::{
    Directory, EXECUTE, Ending, Follow, HostPath, InodeId, Lookup, LowerFile, Walked,
};
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::call::Call;

/// Pseudo files hide these of the host, but not of an image.
const FILES_OF_IMAGE: [&str; 5] =
    ["/etc/group", "/etc/localtime", "/etc/nsswitch.conf", "/etc/passwd", "/etc/timezone"];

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

pub(super) fn resolve_from(
    call: &mut Call<'_>,
    directory: Fd,
    path: &Path,
    lookup: Lookup,
) -> Answer<Target> {
    let start = start_of(call, directory, path)?;
    walk(call, &start, path, lookup)
}

fn start_of(call: &mut Call<'_>, directory: Fd, path: &Path) -> Answer<Directory> {
    match directory {
        _ if path.is_absolute() => Ok(Directory::root()),
        Fd::CWD => Ok(call.caller().directory.clone()),
        fd => Target::of_descriptor(call, call.process, fd)?.into_directory(call),
    }
}

fn walk(call: &mut Call<'_>, start: &Directory, path: &Path, mut lookup: Lookup) -> Answer<Target> {
    let tree = &mut call.kernel.storage[call.node.index()].tree;
    let has_image = call.kernel.mounts[call.node].image.is_some();
    let is_of_image = |path: &Path| has_image && FILES_OF_IMAGE.map(Path::new).contains(&path);
    let config = &call.kernel.world.config;
    let tracee = &call.tracees[call.thread].tracee;
    let is_pseudo = |path: &Path| {
        pseudo_files::hides_host(path) && !is_of_image(path)
            || hook_library::hides_host(config, call.node, tracee, path)
    };
    let (plain, ending) =
        match tree.follow(&call.kernel.mounts[call.node], &is_pseudo, start, path, &mut lookup)? {
            Walked::Entry(entry) => {
                if let Some(paths) = &mut call.kernel.world.observations.paths {
                    paths.insert(entry.path.clone());
                }
                if let Some(activity) = &mut call.kernel.activity {
                    activity.looked_up = Some((entry.path.clone(), entry.node));
                }
                return Ok(Target::Entry(entry));
            }
            Walked::Pseudo(plain, ending) => (plain, ending),
        };
    match pseudo_files::find(call, &plain, lookup.follow.is_followed(ending))?
        .ok_or(Errno::ENOENT)?
    {
        PseudoLookup::Ends(target) => {
            if lookup.follow.needs_directory(ending) {
                target.clone().into_directory(call)?;
            }
            Ok(target)
        }
        PseudoLookup::Continues(directory, rest) => {
            lookup.count_link()?;
            let rest = match ending {
                Ending::Name => rest,
                Ending::NameAndSlash => rest.join(""),
                Ending::Dot | Ending::TwoDots => rest.join("."),
            };
            walk(call, &directory, &rest, lookup)
        }
    }
}

/// The path by which a program has found `lower`, spelled for the host. `None` if it leads
/// elsewhere there, since the machine has other links or names on the way.
pub(super) fn same_path_on_host(
    call: &mut Call<'_>,
    directory: Fd,
    path: &Path,
    lower: &LowerFile,
) -> Option<HostPath> {
    let start = start_of(call, directory, path).ok()?;
    let mounts = &call.kernel.mounts[call.node];
    let tree = &call.kernel.storage[call.node.index()].tree;
    let in_linux = match start.inode().and_then(|inode| tree[inode].lower.as_ref()) {
        Some(working) if directory == Fd::CWD => Some(working.real.join(path)),
        _ => path.is_absolute().then(|| path.to_owned()),
    };
    let shown = tree.path_of_directory(mounts, &start).join(path);
    let host = mounts.host_path(shown, in_linux.as_deref());
    let is_same = host.path == lower.real
        || mounts
            .host
            .attributes(&host.path, true)
            .is_ok_and(|it| it.is_of_same_file(&lower.attributes));
    // There `self` would be the supervisor.
    let is_of_process = host.shown.starts_with("/proc") || host.shown.starts_with("/dev/fd");
    (is_same && !is_of_process).then_some(host)
}

/// The address of a path by which Linux finds a file of the host.
pub(super) fn host_argument(call: &Call<'_>, host: &HostPath, given: At) -> Answer {
    match given.path.filter(|_| host.is_as_given) {
        Some(path) => Ok(path.address),
        None => call.write_scratch_path(&host.path),
    }
}

pub(super) fn getcwd(call: &mut Call<'_>, to: Ptr<u8>, len: usize) -> Answer {
    let directory = &call.kernel.processes[call.process].directory;
    let tree = &call.kernel.storage[call.node.index()].tree;
    directory.inode().and_then(|inode| tree.path_of(inode)).ok_or(Errno::ENOENT)?;
    let path = tree.path_of_directory(&call.kernel.mounts[call.node], directory);
    let text = [path.as_os_str().as_bytes(), &[0]].concat();
    require(text.len() <= nix::libc::PATH_MAX as usize, Errno::ENAMETOOLONG)?;
    require(text.len() <= len, Errno::ERANGE)?;
    call.store_all(to, &text)
}

pub(super) fn chdir(call: &mut Call<'_>, at: At) -> Answer {
    let directory = resolve(call, at)?.into_directory(call)?;
    let inode = directory.inode().ok_or(Errno::ENOENT)?;
    call.actor().check(&call.tree()[inode], EXECUTE)?;
    enter_in_linux(call, inode)?;
    call.kernel.set_directory(call.process, directory);
    Ok(0)
}

/// Linux has to follow where it can, unless it never gets a program's own path, as with an image.
pub(super) fn enter_in_linux(call: &mut Call<'_>, directory: InodeId) -> Answer {
    match call.tree()[directory].lower.clone().filter(|_| call.mounts().image.is_none()) {
        Some(lower) => call.execute(Sysno::chdir, &[call.write_scratch_path(&lower.real)?]),
        None => Ok(0),
    }
}
