//! Resolves the paths that calls name, and keeps the working directory.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use syscalls::Sysno;

use super::pseudo_files;
use super::target::Target;
use crate::kernel::fs::{Follow, HostPath, Walked};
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
    pub(super) fn new(directory: Fd, path: Option<Ptr<Text>>, flags: AtFlags) -> At {
        At { directory, path, flags }
    }

    pub(super) fn cwd(path: Ptr<Text>) -> At {
        At::new(Fd::CWD, Some(path), AtFlags::empty())
    }

    pub(super) fn file(fd: Fd) -> At {
        At::new(fd, None, AtFlags::AT_EMPTY_PATH)
    }

    pub(super) fn with(self, flags: AtFlags) -> At {
        At { flags: self.flags | flags, ..self }
    }

    /// The link itself, if the path ends at one.
    pub(super) fn unfollowed(self) -> At {
        self.with(AtFlags::AT_SYMLINK_NOFOLLOW)
    }

    pub(super) fn follow(self) -> Follow {
        if self.flags.contains(AtFlags::AT_SYMLINK_NOFOLLOW) { Follow::No } else { Follow::Yes }
    }

    pub(super) fn text(self, call: &Call<'_>) -> Result<Vec<u8>, Errno> {
        self.path.map_or(Ok(Vec::new()), |path| call.load_text(path))
    }
}

pub(super) fn resolve(call: &mut Call<'_>, at: At) -> Answer<Target> {
    let text = at.text(call)?;
    if !text.is_empty() {
        return resolve_path(call, at.directory, Path::new(OsStr::from_bytes(&text)), at.follow());
    }
    require(at.path.is_none() || at.flags.contains(AtFlags::AT_EMPTY_PATH), Errno::ENOENT)?;
    match at.directory {
        Fd::CWD => resolve_path(call, Fd::CWD, Path::new("."), Follow::Yes),
        fd => Target::of_descriptor(call, fd),
    }
}

pub(super) fn resolve_path(
    call: &mut Call<'_>,
    directory: Fd,
    path: &Path,
    follow: Follow,
) -> Answer<Target> {
    let (start, is_known_to_linux) = match directory {
        _ if path.is_absolute() => (PathBuf::new(), true),
        Fd::CWD => (call.caller().directory.clone(), call.caller().is_in_host_directory),
        fd => match Target::of_descriptor(call, fd)? {
            Target::Host(host) => (host.shown, false),
            Target::Entry(entry) if entry.path.is_absolute() => (entry.path, false),
            Target::Entry(entry) if call.tree()[entry.inode()?].is_directory() => {
                return fail(Errno::ENOENT);
            }
            _ => return fail(Errno::ENOTDIR),
        },
    };
    let (given, tree) = (start.join(path), &call.kernel.storage[call.node.index()].tree);
    let (plain, changed) = match tree.follow(&call.kernel.mounts, &given, follow)? {
        Walked::Entry(entry) => return Ok(Target::Entry(entry)),
        Walked::Outside { plain, changed } => (plain, changed),
    };
    Ok(match (pseudo_files::find(call, &plain, follow)?, changed) {
        (Some(target), _) => target,
        (None, Some(changed)) => Target::on_host(call, changed),
        (None, None) => {
            let mounts = &call.kernel.mounts;
            let in_linux = is_known_to_linux.then(|| mounts.real(&start).join(path));
            Target::Host(mounts.host_path(given, in_linux.as_deref()))
        }
    })
}

/// The address of a path by which Linux finds a file of the host.
pub(super) fn host_argument(call: &Call<'_>, host: &HostPath, given: At) -> Answer {
    match given.path.filter(|_| host.is_as_given) {
        Some(path) => Ok(path.address),
        None => call.write_scratch_path(&host.path),
    }
}

pub(super) fn getcwd(call: &mut Call<'_>, to: Ptr<u8>, len: usize) -> Answer {
    let text = [call.caller().directory.as_os_str().as_bytes(), &[0]].concat();
    require(text.len() <= len, Errno::ERANGE)?;
    call.store_all(to, &text)
}

pub(super) fn chdir(call: &mut Call<'_>, at: At) -> Answer {
    let (path, is_on_host) = match resolve(call, at)? {
        Target::Host(host) => {
            call.execute(Sysno::chdir, &[host_argument(call, &host, at)?])?;
            (call.kernel.mounts.canonical(&host)?, true)
        }
        Target::Entry(entry) if call.tree()[entry.inode()?].is_directory() => (entry.path, false),
        _ => return fail(Errno::ENOTDIR),
    };
    let process = call.caller();
    (process.directory, process.is_in_host_directory) = (path, is_on_host);
    Ok(0)
}
