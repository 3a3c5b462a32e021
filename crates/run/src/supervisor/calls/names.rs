//! The calls that create, rename and remove directory entries.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use nix::libc;

use super::paths::{At, resolve, resolve_path};
use super::target::{Target, refuse_change};
use crate::kernel::fs::{Entry, Follow, InodeId, InodeKind, Replacement};
use crate::supervisor::answer::{Answer, done, fail, require};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// The simulated entry, which must not exist yet.
fn new_entry(target: Target) -> Answer<Entry> {
    match target {
        Target::Entry(entry) if entry.node.is_none() => Ok(entry),
        Target::Host(host) if host.path.symlink_metadata().is_err() => {
            require(host.path.parent().is_some_and(Path::is_dir), Errno::ENOENT)?;
            refuse_change(&host, "creates")
        }
        _ => fail(Errno::EEXIST),
    }
}

/// The simulated entry, which must exist.
fn existing_entry(call: &mut Call<'_>, at: At, verb: &str) -> Answer<Entry> {
    match resolve(call, at.unfollowed())? {
        Target::Entry(entry) => Ok(entry.inode().map(|_| entry)?),
        Target::Host(host) => {
            host.path.symlink_metadata()?;
            refuse_change(&host, verb)
        }
        Target::Open(_) => fail(Errno::EPERM),
    }
}

pub(super) fn create(
    call: &mut Call<'_>,
    entry: &Entry,
    kind: InodeKind,
    mode: u32,
) -> Result<InodeId, Errno> {
    let permissions = mode & 0o7777 & !call.caller().umask;
    let (storage, world) = call.storage();
    storage.create(world, entry, kind, permissions)
}

pub(super) fn mkdir(call: &mut Call<'_>, at: At, mode: u32) -> Answer {
    let entry = new_entry(resolve(call, at.unfollowed())?)?;
    done(create(call, &entry, InodeKind::Directory([].into()), mode))
}

pub(super) fn symlink(call: &mut Call<'_>, target: Ptr<Text>, at: At) -> Answer {
    let target = OsString::from_vec(call.load_text(target)?);
    let entry = new_entry(resolve(call, at.unfollowed())?)?;
    done(create(call, &entry, InodeKind::Link(target.into()), 0o777))
}

/// Makes the name of a Unix socket, and returns its absolute path.
pub(super) fn create_socket(call: &mut Call<'_>, path: &Path) -> Answer<PathBuf> {
    let target = resolve_path(call, Fd::CWD, path, Follow::No)?;
    require(!matches!(&target, Target::Entry(entry) if entry.node.is_some()), Errno::EADDRINUSE)?;
    let entry = new_entry(target)?;
    create(call, &entry, InodeKind::Socket, 0o777)?;
    Ok(entry.path)
}

pub(super) fn link(call: &mut Call<'_>, old: At, new: At, flags: AtFlags) -> Answer {
    let old = if flags.contains(AtFlags::AT_SYMLINK_FOLLOW) { old } else { old.unfollowed() };
    let Target::Entry(old) = resolve(call, old)? else { return fail(Errno::EXDEV) };
    let (inode, new) = (old.inode()?, new_entry(resolve(call, new.unfollowed())?)?);
    let (storage, world) = call.storage();
    done(storage.link(world, inode, &new))
}

pub(super) fn unlink(call: &mut Call<'_>, at: At, flags: i32) -> Answer {
    let entry = existing_entry(call, at, "removes")?;
    let (storage, world) = call.storage();
    done(storage.unlink(world, &entry, flags & libc::AT_REMOVEDIR != 0))
}

pub(super) fn rename(call: &mut Call<'_>, old: At, new: At, flags: u32) -> Answer {
    let replacement = match flags {
        0 => Replacement::Replace,
        libc::RENAME_NOREPLACE => Replacement::Refuse,
        libc::RENAME_EXCHANGE => Replacement::Exchange,
        _ => return fail(Errno::EINVAL),
    };
    let old = existing_entry(call, old, "renames")?;
    let Target::Entry(new) = resolve(call, new.unfollowed())? else { return fail(Errno::EXDEV) };
    let (storage, world) = call.storage();
    done(storage.rename(world, &old, &new, replacement))
}

pub(super) fn readlink(call: &mut Call<'_>, at: At, to: Ptr<u8>, len: usize) -> Answer {
    let target = match resolve(call, at)? {
        Target::Host(host) => call.kernel.mounts.shown(&host.path.read_link()?),
        Target::Entry(entry) => match &call.tree()[entry.inode()?].kind {
            InodeKind::Link(target) => target.clone(),
            _ => return fail(Errno::EINVAL),
        },
        Target::Open(_) => return fail(Errno::EINVAL),
    };
    Buffers::one(call, to, len).write(0, target.as_os_str().as_bytes())
}
