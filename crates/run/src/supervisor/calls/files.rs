//! The calls that write, resize and sync files.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use quorate_engine::Nanos;

use super::paths::{At, resolve};
use super::target::{Target, refuse_change};
use crate::kernel::call_progress::SyncStage;
use crate::kernel::clocks::Deadline;
use crate::kernel::fs::{InodeId, OpenInode, WRITE};
use crate::kernel::ids::FileId;
use crate::machine_settings::Moment;
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, done, fail, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// A file takes memory up to the last byte that was written.
const MAX_WRITTEN_BYTES: u64 = 2 << 30;

/// `otherwise` is the error for a file of another kind.
pub(super) fn opened<'a>(
    call: &'a mut Call<'_>,
    id: FileId,
    otherwise: Errno,
) -> Result<&'a mut OpenInode, Errno> {
    call.storage().0.opened(id).ok_or(otherwise)
}

pub(super) fn write(
    call: &mut Call<'_>,
    id: FileId,
    offset: Option<u64>,
    from: &Buffers,
) -> Answer {
    let (flags, len) = (call.kernel.descriptors[id].flags, from.len() as u64);
    let &mut OpenInode { inode, offset: position, .. } = opened(call, id, Errno::EINVAL)?;
    if call.tree()[inode].format() != libc::S_IFREG || len == 0 {
        return Ok(len);
    }
    if !call.is_retry {
        let is_appending = flags.contains(OFlag::O_APPEND);
        let at = if is_appending { call.tree()[inode].len() } else { offset.unwrap_or(position) };
        if at.saturating_add(len) > MAX_WRITTEN_BYTES {
            return Err(NoResult::Refused {
                action:
                    "writes more than 2 GiB into a file, and simulated files are kept in memory"
                        .to_owned(),
                remedy: "tell it to use smaller files",
            });
        }
        let (storage, world) = call.storage();
        let written = storage.write(world, inode, at, &from.read_all()?)?;
        if offset.is_none() {
            opened(call, id, Errno::EINVAL)?.offset = at + written;
        }
        if written < len {
            return Ok(written);
        }
    }
    if flags.contains(OFlag::O_DSYNC) {
        sync(call, inode)?;
    }
    Ok(len)
}

pub(super) fn seek(call: &mut Call<'_>, fd: Fd, offset: i64, from: i32) -> Answer {
    let file = call.file(fd)?;
    Ok(call.storage().0.seek(file, offset, from)?)
}

pub(super) fn set_len(call: &mut Call<'_>, inode: InodeId, len: u64) -> Answer {
    let (storage, world) = call.storage();
    done(storage.set_len(world, inode, len))
}

pub(super) fn truncate(call: &mut Call<'_>, at: At, len: u64) -> Answer {
    match resolve(call, at)? {
        Target::Host(host) => refuse_change(&host, "truncates"),
        Target::Entry(entry) => {
            let inode = &call.tree()[entry.inode()?];
            require(!inode.is_directory(), Errno::EISDIR)?;
            require(inode.format() == libc::S_IFREG, Errno::EINVAL)?;
            entry.actor.check(inode, WRITE)?;
            set_len(call, entry.inode()?, len)
        }
        Target::Open(_) => fail(Errno::EINVAL),
    }
}

fn writable_inode(call: &mut Call<'_>, fd: Fd) -> Answer<InodeId> {
    let file = call.file(fd)?;
    require(call.kernel.descriptors[file].is_writable(), Errno::EINVAL)?;
    Ok(opened(call, file, Errno::EINVAL)?.inode)
}

pub(super) fn ftruncate(call: &mut Call<'_>, fd: Fd, len: u64) -> Answer {
    let inode = writable_inode(call, fd)?;
    set_len(call, inode, len)
}

pub(super) fn fallocate(call: &mut Call<'_>, fd: Fd, mode: i32, offset: u64, len: u64) -> Answer {
    let (inode, end) = (writable_inode(call, fd)?, offset.saturating_add(len));
    require(len > 0 && end as i64 > 0, Errno::EINVAL)?;
    match mode {
        0 if end > call.tree()[inode].len() => set_len(call, inode, end),
        0 | libc::FALLOC_FL_KEEP_SIZE => Ok(0),
        _ => fail(Errno::EOPNOTSUPP),
    }
}

pub(super) fn fsync(call: &mut Call<'_>, fd: Fd) -> Answer {
    let Ok(file) = call.file(fd) else { return call.answer_for_host(fd, Ok(0)) };
    let inode = opened(call, file, Errno::EINVAL)?.inode;
    sync(call, inode)
}

/// Takes a sync to its next stage.
pub(super) fn sync(call: &mut Call<'_>, inode: InodeId) -> Answer {
    if !call.tree()[inode].is_on_disk {
        return Ok(0);
    }
    let (node, stage) = (call.node, call.progress().sync);
    if stage.is_some() && !call.is_timed_out() {
        return block([], OnSignal::Ignore);
    }
    let (storage, world) = call.storage();
    let (next, takes) = match stage {
        None => {
            // The faults that wait for this moment come before any effect.
            world.reach(node, Moment::Sync);
            match storage.disk.next_sync_is_early() {
                true => (SyncStage::Early, Nanos::ZERO),
                false => (SyncStage::Late, storage.disk.sync_time(world)),
            }
        }
        Some(SyncStage::Early) => {
            let has_failed = !storage.make_durable(world, inode);
            (SyncStage::Over { has_failed }, storage.disk.sync_time(world))
        }
        Some(SyncStage::Late) => {
            let has_failed = !storage.make_durable(world, inode);
            return done(storage.end_sync(world, inode, has_failed));
        }
        Some(SyncStage::Over { has_failed }) => {
            return done(storage.end_sync(world, inode, has_failed));
        }
    };
    let (deadline, progress) = (Deadline::World(world.now + takes), call.progress());
    (progress.sync, progress.deadline) = (Some(next), Some(deadline));
    block([], OnSignal::Ignore)
}

pub(super) fn sync_all(call: &mut Call<'_>) -> Answer {
    let (storage, world) = call.storage();
    require(!storage.disk.next_sync_fails(world), Errno::EIO)?;
    storage.write_back();
    Ok(0)
}
