//! The calls that read, write and resize files.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use quorate_vfs::SECTOR_BYTES;
use syscalls::Sysno;

use super::copy_up::{copy_up, take_over_to_hide_host};
use super::paths::{At, resolve};
use super::pseudo_files;
use super::syncs::{self, usable};
use super::target::Target;
use crate::fault_points::{OperationKind, OperationResult};
use crate::kernel::fs::{
    Allocation, Device, FileSync, InodeId, InodeKind, OpenInode, SyncKind, WRITE,
};
use crate::kernel::ids::FileId;
use crate::kernel::limits;
use crate::supervisor::answer::{Answer, NoResult, done, fail, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// A large transfer passes through the supervisor's memory in parts of this size.
const PART_BYTES: usize = 4 << 20;
/// File systems differ in their largest offset. That of ext4 is 16 TiB, or 4 with small blocks.
const MAX_PORTABLE_OFFSET: i64 = 1 << 40;

/// `otherwise` is the error for a file of another kind.
pub(super) fn opened<'a>(
    call: &'a mut Call<'_>,
    id: FileId,
    otherwise: Errno,
) -> Result<&'a mut OpenInode, Errno> {
    call.storage().0.opened(id).ok_or(otherwise)
}

/// Checks that a transfer ends at a valid offset, and that one with `O_DIRECT` has whole sectors.
fn check_transfer(
    call: &mut Call<'_>,
    inode: InodeId,
    flags: OFlag,
    at: u64,
    buffers: &Buffers,
) -> Answer<()> {
    let is_direct = flags.contains(OFlag::O_DIRECT) && call.tree()[inode].is_on_disk;
    let is_aligned = at.is_multiple_of(SECTOR_BYTES) && buffers.is_aligned(SECTOR_BYTES);
    let fits = at.saturating_add(buffers.len() as u64) <= i64::MAX as u64;
    require(fits && (!is_direct || is_aligned || buffers.len() == 0), Errno::EINVAL)
}

/// Fails if the caller may not give a file this length.
fn require_within_limit(call: &mut Call<'_>, len: u64) -> Answer<()> {
    if len > call.limit(limits::FSIZE) {
        call.raise(libc::SIGXFSZ);
        return fail(Errno::EFBIG);
    }
    Ok(())
}

/// Repeats `part`, which gets the count so far, until it moves less than it could. An error after
/// the first part only ends the transfer.
fn in_parts(len: usize, mut part: impl FnMut(usize) -> Answer) -> Answer {
    let mut moved = 0;
    loop {
        let count = match part(moved) {
            Err(NoResult::Failed(_)) if moved > 0 => 0,
            count => count? as usize,
        };
        moved += count;
        if count < PART_BYTES || moved == len {
            return Ok(moved as u64);
        }
    }
}

pub(super) fn read(call: &mut Call<'_>, id: FileId, offset: Option<u64>, into: &Buffers) -> Answer {
    let &mut OpenInode { inode, offset: position, .. } = opened(call, id, Errno::EINVAL)?;
    let (at, mut flags) = (offset.unwrap_or(position), call.kernel.descriptors[id].flags);
    let is_regular = call.tree()[inode].format() == libc::S_IFREG;
    if is_regular && at == 0 && call.tree()[inode].is_pseudo {
        pseudo_files::refresh(call, inode)?;
    }
    if !is_regular || at >= call.tree()[inode].len() {
        flags.remove(OFlag::O_DIRECT);
    }
    check_transfer(call, inode, flags, at, into)?;
    let (storage, world) = call.storage();
    if is_regular {
        storage.announce_read(world, inode, at, into.len())?;
    }
    let count = in_parts(into.len(), |moved| {
        let len = PART_BYTES.min(into.len() - moved);
        into.write_mapped(moved, &storage.read(world, id, Some(at + moved as u64), len)?)
    })?;
    if offset.is_none() && is_regular {
        opened(call, id, Errno::EINVAL)?.offset = at + count;
    }
    Ok(count)
}

pub(super) fn write(
    call: &mut Call<'_>,
    id: FileId,
    offset: Option<u64>,
    from: &Buffers,
) -> Answer {
    write_as(call, id, call.kernel.descriptors[id].flags, offset, from)
}

/// Writes as if the file were open with these flags.
pub(super) fn write_as(
    call: &mut Call<'_>,
    id: FileId,
    flags: OFlag,
    offset: Option<u64>,
    from: &Buffers,
) -> Answer {
    if syncs::is_under_way(call) {
        return syncs::resume(call).map(|_| call.progress().moved);
    }
    let &mut OpenInode { inode, offset: position, .. } = opened(call, id, Errno::EINVAL)?;
    require(!matches!(call.tree()[inode].kind, InodeKind::Device(Device::Full)), Errno::ENOSPC)?;
    if call.tree()[inode].format() != libc::S_IFREG || from.len() == 0 {
        return Ok(from.len() as u64);
    }
    let is_appending = flags.contains(OFlag::O_APPEND);
    let at = if is_appending { call.tree()[inode].len() } else { offset.unwrap_or(position) };
    check_transfer(call, inode, flags, at, from)?;
    require_within_limit(call, at + 1)?;
    let len = (call.limit(limits::FSIZE) - at).min(from.len() as u64) as usize;
    let (storage, world) = call.storage();
    storage.announce(world, OperationKind::Write, inode, at..at + len as u64)?;
    let allowed = world.file_operations.cut().map_or(len, |cut| (cut - at) as usize);
    let written = in_parts(allowed, |moved| {
        let bytes = from.read_mapped(moved, PART_BYTES.min(allowed - moved))?;
        let (storage, world) = call.storage();
        let count = storage.write(world, inode, at + moved as u64, &bytes)?;
        syncs::check_shortage(call).map(|()| count)
    })?;
    let result =
        if written < len as u64 { OperationResult::Short(written) } else { OperationResult::Done };
    call.kernel.world.file_operations.end(result);
    if let Some(tee) = &mut call.kernel.descriptors[id].tee {
        let output = tee.output_of(call.process, call.thread);
        super::printing::print(&mut call.kernel.world, output, &from.read(0, written as usize)?)?;
    }
    let bytes = at..at + written;
    if offset.is_none() {
        opened(call, id, Errno::EINVAL)?.offset = bytes.end;
    }
    if flags.contains(OFlag::O_DIRECT) {
        call.storage().0.write_and_wait(inode, &bytes);
    }
    if flags.contains(OFlag::O_DSYNC) {
        let kind = if flags.contains(OFlag::O_SYNC) { SyncKind::Full } else { SyncKind::Data };
        call.progress().moved = written;
        syncs::begin(call, vec![FileSync { inode, file: id, bytes, kind }])?;
    }
    Ok(written)
}

pub(super) fn seek(call: &mut Call<'_>, fd: Fd, offset: i64, from: i32) -> Answer {
    if offset > MAX_PORTABLE_OFFSET {
        take_over_to_hide_host(call, fd);
    }
    match usable(call, fd) {
        Err(NoResult::Passed) if matches!(from, libc::SEEK_DATA | libc::SEEK_HOLE) => {
            seek_without_holes(call, fd, offset as u64, from)
        }
        file => Ok(call.storage().0.seek(file?.0, offset, from)?),
    }
}

/// Where a file of the host has holes depends on its file system, and an archive keeps none. `grep`
/// and `cp` ask for them, which is too common to take the file over.
fn seek_without_holes(call: &mut Call<'_>, fd: Fd, offset: u64, from: i32) -> Answer {
    call.pass_if_host_is_visible()?;
    let len = call.host_link(fd).metadata().map_err(|_| Errno::EBADF)?.len();
    require(offset < len, Errno::ENXIO)?;
    let position = if from == libc::SEEK_DATA { offset } else { len };
    call.execute(Sysno::lseek, &[fd.into(), position, libc::SEEK_SET as u64])
}

pub(super) fn set_len(call: &mut Call<'_>, inode: InodeId, len: u64) -> Answer {
    if call.tree()[inode].format() == libc::S_IFREG && len > call.tree()[inode].len() {
        require_within_limit(call, len)?;
    }
    let (storage, world) = call.storage();
    done(storage.set_len(world, inode, len))
}

pub(super) fn truncate(call: &mut Call<'_>, at: At, len: u64) -> Answer {
    require(len as i64 >= 0, Errno::EINVAL)?;
    match resolve(call, at)? {
        Target::Host(_) => fail(Errno::EACCES),
        Target::Entry(entry) => {
            let inode = &call.tree()[entry.inode()?];
            require(!inode.is_directory(), Errno::EISDIR)?;
            require(inode.format() == libc::S_IFREG, Errno::EINVAL)?;
            entry.actor.check(inode, WRITE)?;
            call.tree().check_writable(&entry)?;
            copy_up(call, entry.inode()?, len)?;
            set_len(call, entry.inode()?, len)
        }
        Target::Open(_) => fail(Errno::EINVAL),
    }
}

pub(super) fn ftruncate(call: &mut Call<'_>, fd: Fd, len: u64) -> Answer {
    require(len as i64 >= 0, Errno::EINVAL)?;
    let (file, inode) = usable(call, fd)?;
    require(call.kernel.descriptors[file].is_writable(), Errno::EINVAL)?;
    set_len(call, inode.ok_or(Errno::EINVAL)?, len)
}

pub(super) fn fallocate(call: &mut Call<'_>, fd: Fd, mode: i32, offset: i64, len: i64) -> Answer {
    take_over_to_hide_host(call, fd);
    let (file, inode) = usable(call, fd)?;
    require(offset >= 0 && len > 0, Errno::EINVAL)?;
    let extends = mode & libc::FALLOC_FL_KEEP_SIZE == 0;
    let (reserves, zeroes) = match mode & !libc::FALLOC_FL_KEEP_SIZE {
        0 => (true, false),
        libc::FALLOC_FL_ZERO_RANGE => (true, true),
        libc::FALLOC_FL_PUNCH_HOLE if !extends => (false, true),
        _ => return fail(Errno::EOPNOTSUPP),
    };
    require(call.kernel.descriptors[file].is_writable(), Errno::EBADF)?;
    require(!syncs::is_pipe(call, file), Errno::ESPIPE)?;
    let inode =
        inode.filter(|it| call.tree()[*it].format() == libc::S_IFREG).ok_or(Errno::ENODEV)?;
    let bytes = offset as u64..offset as u64 + len as u64;
    if extends && bytes.end > call.tree()[inode].len() {
        require_within_limit(call, bytes.end)?;
    }
    let (storage, world) = call.storage();
    done(storage.allocate(world, inode, bytes, Allocation { reserves, zeroes, extends }))
}
