//! Opening files.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use syscalls::Sysno;

use super::copy_up::{HOST_DEPENDENT_FLAGS, copy_up};
use super::paths::{At, resolve_with, same_path_on_host};
use super::target::Target;
use super::{files, named_pipes, names, scripts, terminals};
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{
    Contents, Device, Ending, Entry, Follow, InodeId, InodeKind, Lookup, LowerFile, READ, Readers,
    WRITE,
};
use crate::kernel::ids::FileId;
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
    let answer = open_path(call, directory, path, flags, mode);
    let may_be_of_sdk = flags.intersects(WRITES) && call.mounts().container.is_some();
    match answer {
        Err(NoResult::Failed(errno @ (Errno::EACCES | Errno::ENOENT | Errno::EROFS)))
            if may_be_of_sdk =>
        {
            let path = call.load_text(path)?;
            let path = Path::new(OsStr::from_bytes(&path));
            require(call.kernel.assertion_files.contains(path), errno)?;
            open_for_assertions(call, path, flags)
        }
        answer => answer,
    }
}

/// An SDK that cannot create its file stays silent, so it gets one without a name.
fn open_for_assertions(call: &mut Call<'_>, path: &Path, flags: OFlag) -> Answer {
    let actor = call.actor();
    let now = call.file_time();
    let inode = call.tree().add_in_memory(&actor, now);
    let file = call.kernel.open_inode(call.node, inode, flags);
    let job = call.caller().job;
    call.kernel.tee_assertions(file, path, job);
    call.add_descriptor(file, flags)
}

fn open_path(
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
        Target::Host(real) => return open_real_file(call, &real, flags),
        Target::Open(file) => return reopen(call, file, flags),
        Target::Entry(entry) => entry,
    };
    require(!(creates && entry.ending == Ending::NameAndSlash), Errno::EISDIR)?;
    let fd = open_entry(call, &entry, at, flags, mode)?;
    if let Some(file) = call.kernel.descriptors.get(call.process, fd as u32) {
        if let Some(open) = call.storage().0.opened(file) {
            open.mount = entry.mount;
        }
        let job = call.caller().job;
        call.kernel.tee_assertions(file, &entry.path, job);
        call.kernel.note_opened(call.node, entry.path);
    }
    Ok(fd)
}

/// Opens a file without an inode through `/proc/PID/fd`. A pipe gets a new end with flags of its own.
fn reopen(call: &mut Call<'_>, file: FileId, flags: OFlag) -> Answer {
    require(!flags.contains(OFlag::O_DIRECTORY), Errno::ENOTDIR)?;
    let access = flags & OFlag::O_ACCMODE;
    if matches!(call.kernel.descriptors[file].kind, FileKind::Socket)
        && !flags.contains(OFlag::O_PATH)
        && let Some(end) =
            call.kernel.with_network(|net, world| net.reopen_pipe(world, file, access))
    {
        call.kernel.open_socket(end);
        return call.add_descriptor(end, flags);
    }
    call.kernel.descriptors.retain(file);
    call.add_descriptor(file, flags & OFlag::O_CLOEXEC)
}

fn open_entry(call: &mut Call<'_>, entry: &Entry, given: At, flags: OFlag, mode: u32) -> Answer {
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
        _ => return open_existing(call, entry, given, flags),
    };
    open_inode(call, inode, flags)
}

fn open_existing(call: &mut Call<'_>, entry: &Entry, given: At, flags: OFlag) -> Answer {
    let id = entry.inode()?;
    let tree = &*call.tree();
    let inode = &tree[id];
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
    if flags.intersects(WRITES) && inode.format() == libc::S_IFREG {
        tree.check_writable(entry)?;
    }
    let reads = if flags & OFlag::O_ACCMODE == OFlag::O_WRONLY { 0 } else { READ };
    entry.actor.check(inode, reads | if flags.intersects(WRITES) { WRITE } else { 0 })?;
    if flags.contains(OFlag::O_NOATIME) && inode.rights_of_host == 0 {
        entry.actor.check_owner(inode)?;
    }
    match &inode.kind {
        InodeKind::Device(Device::Terminal) => return terminals::open_controlling(call, id, flags),
        InodeKind::Device(Device::Multiplexer) => return terminals::open_master(call, id, flags),
        &InodeKind::Device(Device::Slave(terminal)) => {
            return terminals::open_slave(call, terminal, id, flags);
        }
        &InodeKind::Pipe(pipe) => return named_pipes::open(call, id, pipe, flags),
        InodeKind::HostFile(lower) if inode.format() != libc::S_IFREG => {
            let what = format!("the host's device or pipe {}", lower.real.display());
            return unsupported(what, Errno::EPERM);
        }
        _ => {}
    }
    let (format, len, may_run) = (inode.format(), inode.len(), inode.permissions & 0o111 != 0);
    let is_busy = flags.intersects(WRITES) && may_run && call.kernel.is_running(call.node, id);
    require(!is_busy, Errno::ETXTBSY)?;
    match call.tree()[id].host_file() {
        Some(_) if flags.contains(OFlag::O_TRUNC) => copy_up(call, id, 0)?,
        Some(_) if flags.intersects(WRITES) => copy_up(call, id, len)?,
        Some(lower)
            if call.tree()[id].readers != Readers::Simulated
                && !(call.hides_host() && flags.intersects(HOST_DEPENDENT_FLAGS))
                && call.kernel.mounts[call.node].claim(&lower.real, id) =>
        {
            return open_on_host(call, entry, &lower, given, flags);
        }
        Some(lower) => call.mounts().host.open(&lower.real)?,
        None => {}
    }
    match format {
        libc::S_IFSOCK => return fail(Errno::ENXIO),
        libc::S_IFREG if flags.contains(OFlag::O_TRUNC) && len > 0 => {
            files::set_len(call, id, 0)?;
        }
        libc::S_IFREG if flags.contains(OFlag::O_TRUNC) => {
            let now = call.file_time();
            call.storage().0.truncate_empty_file(id, now);
        }
        _ => {}
    }
    open_inode(call, id, flags)
}

fn open_inode(call: &mut Call<'_>, inode: InodeId, flags: OFlag) -> Answer {
    let file = call.kernel.open_inode(call.node, inode, flags);
    call.add_descriptor(file, flags)
}

/// Lets Linux open a regular file of the host for reading.
fn open_on_host(
    call: &mut Call<'_>,
    entry: &Entry,
    lower: &LowerFile,
    given: At,
    flags: OFlag,
) -> Answer {
    call.mounts().host.open(&lower.real)?;
    scripts::check_shell_script(call, &lower.real, given)?;
    call.kernel.mounts[call.node].note_opened(&lower.real, &entry.path);
    call.kernel.mounts[call.node].note_mount(entry.inode()?, entry.mount);
    call.tree()[entry.inode()?].readers = Readers::InLinux;
    // A call that passes takes effect later than one that is executed, and no call passes in an
    // archive. The threads of a test race closely enough to notice that.
    let may_pass = call.mounts().view.caller.is_none() && call.mounts().container.is_none();
    if may_pass && !flags.contains(OFlag::O_CREAT) {
        let text = given.text(call)?;
        let host =
            same_path_on_host(call, given.directory, OsStr::from_bytes(&text).as_ref(), lower);
        if host.is_some_and(|host| host.is_as_given) {
            return Err(NoResult::Passed);
        }
    }
    open_in_linux(call, &lower.real, flags)
}

fn open_real_file(call: &mut Call<'_>, real: &Path, flags: OFlag) -> Answer {
    require(!flags.contains(OFlag::O_CREAT | OFlag::O_EXCL), Errno::EEXIST)?;
    // A thread names another one in this way.
    let is_name_of_thread = real.starts_with("/proc") && real.ends_with("comm");
    require(!flags.intersects(WRITES) || is_name_of_thread, Errno::EACCES)?;
    open_in_linux(call, real, flags)
}

fn open_in_linux(call: &mut Call<'_>, real: &Path, flags: OFlag) -> Answer {
    let flags = flags.difference(OFlag::O_CREAT).bits() as u64;
    call.execute(Sysno::open, &[call.write_scratch_path(real)?, flags])
}

pub(super) fn memfd_create(call: &mut Call<'_>, flags: u32) -> Answer {
    let actor = call.actor();
    let now = call.file_time();
    let inode = call.tree().add_in_memory(&actor, now);
    let on_exec = if flags & libc::MFD_CLOEXEC != 0 { OFlag::O_CLOEXEC } else { OFlag::empty() };
    open_inode(call, inode, OFlag::O_RDWR | on_exec)
}
