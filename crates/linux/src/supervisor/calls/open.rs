//! Opening files.

use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use rustix::fs::FileType;
use syscalls::Sysno;

use super::paths::{At, host_argument, resolve_with};
use super::target::{Target, refuse_change};
use super::{files, named_pipes, names, scripts};
use crate::kernel::clocks::ClockKind;
use crate::kernel::fs::{
    Contents, Ending, Entry, Follow, HostPath, InodeId, InodeKind, Lookup, READ, WRITE,
};
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::call::Call;

/// The bit that `O_TMPFILE` has beside `O_DIRECTORY`.
const TMPFILE_BIT: OFlag = OFlag::O_TMPFILE.difference(OFlag::O_DIRECTORY);
const WRITES: OFlag = OFlag::O_ACCMODE.union(OFlag::O_TRUNC);
/// With `O_PATH` all other flags are ignored.
const FLAGS_OF_PLACE: OFlag =
    OFlag::O_PATH.union(OFlag::O_DIRECTORY).union(OFlag::O_NOFOLLOW).union(OFlag::O_CLOEXEC);

pub(super) fn open(
    call: &mut Call<'_>,
    directory: Fd,
    path: Ptr<Text>,
    flags: OFlag,
    mode: u32,
) -> Answer {
    if let Some(number) = call.progress().reserved {
        return named_pipes::wait_for_partner(call, number, flags);
    }
    let flags = if flags.contains(OFlag::O_PATH) { flags & FLAGS_OF_PLACE } else { flags };
    let (creates, is_unnamed) = (flags.contains(OFlag::O_CREAT), flags.contains(TMPFILE_BIT));
    require(!(creates && flags.contains(OFlag::O_DIRECTORY)), Errno::EINVAL)?;
    let is_whole = flags.contains(OFlag::O_TMPFILE) && flags.intersects(OFlag::O_ACCMODE);
    require(!is_unnamed || is_whole, Errno::EINVAL)?;
    let follow = match creates {
        true if flags.intersects(OFlag::O_EXCL | OFlag::O_NOFOLLOW) => Follow::Never,
        true => Follow::ToCreate,
        false if flags.contains(OFlag::O_NOFOLLOW) => Follow::No,
        false => Follow::Yes,
    };
    let at = At::new(directory, path, AtFlags::empty());
    call.require_free_descriptors(1)?;
    let entry = match resolve_with(call, at, Lookup::new(call.actor(), follow))? {
        // Callers go on with a file that has a name.
        Target::Host(_) if is_unnamed => return fail(Errno::EOPNOTSUPP),
        Target::Host(host) => return open_on_host(call, &host, at, flags),
        Target::Open(file) => {
            require(!flags.contains(OFlag::O_DIRECTORY), Errno::ENOTDIR)?;
            call.kernel.descriptors.retain(file);
            return call.add_descriptor(file, flags & OFlag::O_CLOEXEC);
        }
        Target::Entry(entry) => entry,
    };
    require(!(creates && entry.ending == Ending::NameAndSlash), Errno::EISDIR)?;
    let fd = open_entry(call, &entry, flags, mode)?;
    if let Some(file) = call.kernel.descriptors.get(call.process, fd as u32) {
        let job = call.caller().job;
        call.kernel.tee_assertions(file, &entry.path, job);
    }
    Ok(fd)
}

fn open_entry(call: &mut Call<'_>, entry: &Entry, flags: OFlag, mode: u32) -> Answer {
    let empty = || InodeKind::File(Contents::default());
    if let Some(inode) = entry.node.filter(|_| call.kernel.assertion_files.contains(&entry.path)) {
        // An SDK that cannot open the file stays silent, and another user may have created it.
        call.tree()[inode].permissions |= 0o666;
    }
    let inode = match entry.node {
        Some(_) if flags.contains(TMPFILE_BIT) => {
            let permissions = mode & 0o7777 & !call.caller().umask;
            let ((storage, world), is_linkable) = (call.storage(), !flags.contains(OFlag::O_EXCL));
            storage.create_unnamed(world, entry, empty(), permissions, is_linkable)?
        }
        None if flags.contains(OFlag::O_CREAT) => names::create(call, entry, empty(), mode)?,
        _ => return open_existing(call, entry, flags),
    };
    open_inode(call, inode, flags)
}

fn open_existing(call: &mut Call<'_>, entry: &Entry, flags: OFlag) -> Answer {
    let id = entry.inode()?;
    let inode = &call.tree()[id];
    require(!flags.contains(OFlag::O_CREAT | OFlag::O_EXCL), Errno::EEXIST)?;
    match inode.format() {
        libc::S_IFDIR => require(!flags.intersects(WRITES | OFlag::O_CREAT), Errno::EISDIR)?,
        _ if flags.contains(OFlag::O_DIRECTORY) => return fail(Errno::ENOTDIR),
        _ => {}
    }
    if flags.contains(OFlag::O_PATH) {
        return open_inode(call, id, flags);
    }
    require(inode.format() != libc::S_IFLNK, Errno::ELOOP)?;
    let reads = if flags & OFlag::O_ACCMODE == OFlag::O_WRONLY { 0 } else { READ };
    entry.actor.check(inode, reads | if flags.intersects(WRITES) { WRITE } else { 0 })?;
    if flags.contains(OFlag::O_NOATIME) {
        entry.actor.check_owner(inode)?;
    }
    if let InodeKind::Pipe(pipe) = inode.kind {
        return named_pipes::open(call, id, pipe, flags);
    }
    let (format, len, may_run) = (inode.format(), inode.len(), inode.permissions & 0o111 != 0);
    let is_busy = flags.intersects(WRITES) && may_run && call.kernel.is_running(call.node, id);
    require(!is_busy, Errno::ETXTBSY)?;
    match format {
        libc::S_IFSOCK => return fail(Errno::ENXIO),
        libc::S_IFREG if flags.contains(OFlag::O_TRUNC) && len > 0 => {
            files::set_len(call, id, 0)?;
        }
        libc::S_IFREG if flags.contains(OFlag::O_TRUNC) => {
            let now = call.read_clock(ClockKind::RealTime);
            call.tree().note_write(id, now);
        }
        _ => {}
    }
    open_inode(call, id, flags)
}

fn open_inode(call: &mut Call<'_>, inode: InodeId, flags: OFlag) -> Answer {
    let file = call.kernel.open_inode(call.node, inode, flags);
    call.add_descriptor(file, flags)
}

fn open_on_host(call: &mut Call<'_>, host: &HostPath, given: At, flags: OFlag) -> Answer {
    let kind = call.kernel.mounts.host.attributes(&host.path, true).map(|it| it.kind());
    let is_in_a_folder = || host.path.parent().is_some_and(Path::is_dir);
    let creates = flags.contains(OFlag::O_CREAT);
    if matches!(kind, Ok(FileType::RegularFile)) && !flags.intersects(OFlag::O_ACCMODE) {
        if !flags.contains(OFlag::O_PATH) {
            call.kernel.mounts.host.open(&host.path)?;
        }
        scripts::check_shell_script(call, &host.path, given)?;
        call.kernel.mounts.note_opened(host);
    }
    match kind {
        Ok(_) if flags.contains(OFlag::O_CREAT | OFlag::O_EXCL) => fail(Errno::EEXIST),
        Ok(FileType::Directory) => {
            require(!flags.intersects(WRITES) && !creates, Errno::EISDIR)?;
            require(!(flags.contains(OFlag::O_NOFOLLOW) && host.path.is_symlink()), Errno::ELOOP)?;
            let kind = InodeKind::HostDirectory(host.shown.clone());
            let inode = call.tree().add_pseudo(kind, host.shown.components().collect());
            open_inode(call, inode, flags)
        }
        Ok(FileType::Fifo | FileType::CharacterDevice | FileType::BlockDevice) => {
            unsupported(format!("the host's device or pipe {}", host.path.display()))
        }
        // A thread names another one in this way.
        Ok(_)
            if flags.intersects(WRITES)
                && !(host.path.starts_with("/proc") && host.path.ends_with("comm")) =>
        {
            refuse_change(host, "writes to")
        }
        Err(_) if creates && is_in_a_folder() => refuse_change(host, "creates"),
        Err(error) => Err(error.into()),
        Ok(_) if host.is_as_given && !creates => Err(NoResult::Passed),
        Ok(_) => {
            let flags = flags.difference(OFlag::O_CREAT).bits() as u64;
            call.execute(Sysno::open, &[host_argument(call, host, given)?, flags])
        }
    }
}

pub(super) fn memfd_create(call: &mut Call<'_>, flags: u32) -> Answer {
    let (actor, now) = (call.actor(), call.read_clock(ClockKind::RealTime));
    let inode = call.tree().add_in_memory(&actor, now);
    let on_exec = if flags & libc::MFD_CLOEXEC != 0 { OFlag::O_CLOEXEC } else { OFlag::empty() };
    open_inode(call, inode, OFlag::O_RDWR | on_exec)
}
