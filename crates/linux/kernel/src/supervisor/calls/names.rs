//! The calls that create, rename and remove directory entries.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use nix::libc;

use super::paths::{At, resolve, resolve_name, resolve_path};
use super::target::Target;
use crate::kernel::fs::{Contents, Entry, Follow, InodeId, InodeKind, Replacement};
use crate::supervisor::answer::{Answer, done, fail, require, unsupported};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// The simulated entry, which must not exist yet.
fn new_entry(target: Target) -> Answer<Entry> {
    match target {
        Target::Entry(entry) if entry.node.is_none() => Ok(entry),
        _ => fail(Errno::EEXIST),
    }
}

/// The simulated entry whose name is to go.
fn old_entry(target: Target) -> Answer<Entry> {
    match target {
        Target::Entry(entry) => Ok(entry),
        _ => fail(Errno::EPERM),
    }
}

/// A directory can go only if it is empty on the host too.
fn look_into(call: &mut Call<'_>, entry: &Entry) -> Result<(), Errno> {
    let tree = &mut call.kernel.storage[call.node.index()].tree;
    entry
        .node
        .map_or(Ok(()), |inode| tree.import_first_entry(&call.kernel.mounts[call.node], inode))
}

pub(super) fn create(
    call: &mut Call<'_>,
    entry: &Entry,
    kind: InodeKind,
    mode: u32,
) -> Result<InodeId, Errno> {
    let is_link = matches!(kind, InodeKind::Link(_));
    let permissions = mode & 0o7777 & !if is_link { 0 } else { call.caller().umask };
    let (storage, world) = call.storage();
    storage.create(world, entry, kind, permissions)
}

pub(super) fn mkdir(call: &mut Call<'_>, at: At, mode: u32) -> Answer {
    let entry = new_entry(resolve_name(call, at)?)?;
    done(create(call, &entry, InodeKind::Directory([].into()), mode & 0o1777))
}

pub(super) fn mknod(call: &mut Call<'_>, at: At, mode: u32) -> Answer {
    let kind = match mode & libc::S_IFMT {
        0 | libc::S_IFREG => Some(InodeKind::File(Contents::default())),
        libc::S_IFIFO => Some(InodeKind::Pipe(call.kernel.world.new_id())),
        libc::S_IFSOCK => Some(InodeKind::Socket),
        libc::S_IFCHR | libc::S_IFBLK => None,
        libc::S_IFDIR => return fail(Errno::EPERM),
        _ => return fail(Errno::EINVAL),
    };
    let entry = new_entry(resolve_name(call, at)?)?;
    match kind {
        Some(kind) => done(create(call, &entry, kind, mode)),
        None if entry.actor.is_root() => unsupported("mknod of a device", Errno::EPERM),
        None => fail(Errno::EPERM),
    }
}

pub(super) fn symlink(call: &mut Call<'_>, target: Ptr<Text>, at: At) -> Answer {
    let target = OsString::from_vec(call.load_text(target)?);
    require(!target.is_empty(), Errno::ENOENT)?;
    let entry = new_entry(resolve_name(call, at)?)?;
    done(create(call, &entry, InodeKind::Link(target.into()), 0o777))
}

/// Makes the name of a Unix socket, and returns its absolute path.
pub(super) fn create_socket(call: &mut Call<'_>, path: &Path) -> Answer<PathBuf> {
    let target = resolve_path(call, Fd::CWD, path, Follow::Never)?;
    require(!matches!(&target, Target::Entry(entry) if entry.node.is_some()), Errno::EADDRINUSE)?;
    let entry = new_entry(target)?;
    create(call, &entry, InodeKind::Socket, 0o777)?;
    Ok(entry.path)
}

pub(super) fn link(call: &mut Call<'_>, old: At, new: At, flags: AtFlags) -> Answer {
    let known = AtFlags::AT_SYMLINK_FOLLOW | AtFlags::AT_EMPTY_PATH;
    require(known.contains(flags), Errno::EINVAL)?;
    let follows = flags.contains(AtFlags::AT_SYMLINK_FOLLOW);
    let old = old.with(if follows { flags } else { flags | AtFlags::AT_SYMLINK_NOFOLLOW });
    let old = match resolve(call, old)? {
        Target::Entry(old) => Some((old.inode()?, old)),
        _ => None,
    };
    let new = new_entry(resolve_name(call, new)?)?;
    call.tree().check_writable(&new)?;
    let (storage, world) = call.storage();
    let (inode, _) = old.filter(|(_, old)| old.is_in_mount_of(&new, world)).ok_or(Errno::EXDEV)?;
    done(storage.link(world, inode, &new))
}

pub(super) fn unlink(call: &mut Call<'_>, at: At, flags: i32) -> Answer {
    require(flags & !libc::AT_REMOVEDIR == 0, Errno::EINVAL)?;
    let entry = old_entry(resolve_name(call, at)?)?;
    look_into(call, &entry)?;
    let (storage, world) = call.storage();
    done(storage.unlink(world, &entry, flags != 0))
}

pub(super) fn rename(call: &mut Call<'_>, old: At, new: At, flags: u32) -> Answer {
    let replacement = match flags {
        0 => Replacement::Replace,
        libc::RENAME_NOREPLACE => Replacement::Refuse,
        libc::RENAME_EXCHANGE => Replacement::Exchange,
        _ => return fail(Errno::EINVAL),
    };
    let old = old_entry(resolve_name(call, old)?)?;
    let Target::Entry(new) = resolve_name(call, new)? else { return fail(Errno::EXDEV) };
    look_into(call, &new)?;
    let (storage, world) = call.storage();
    done(storage.rename(world, &old, &new, replacement))
}

pub(super) fn readlink(call: &mut Call<'_>, at: At, to: Ptr<u8>, len: i32) -> Answer {
    require(len > 0, Errno::EINVAL)?;
    // An empty path means a descriptor of the link itself.
    let not_a_link = if at.text(call)?.is_empty() { Errno::ENOENT } else { Errno::EINVAL };
    let target =
        match resolve(call, at.with(AtFlags::AT_EMPTY_PATH | AtFlags::AT_SYMLINK_NOFOLLOW))? {
            Target::Host(_) if not_a_link == Errno::ENOENT => return fail(not_a_link),
            Target::Host(real) => call.mounts().shown(&call.mounts().host.read_link(&real)?),
            Target::Entry(entry) => match &call.tree()[entry.inode()?].kind {
                InodeKind::Link(target) => target.clone(),
                _ => return fail(not_a_link),
            },
            Target::Open(_) => return fail(not_a_link),
        };
    Buffers::one(call, to, len as usize).write(0, target.as_os_str().as_bytes())
}
