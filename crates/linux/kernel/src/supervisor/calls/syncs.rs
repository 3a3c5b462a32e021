//! The calls that make files durable, and the advice that does not.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use quorate_world::Nanos;

use super::copy_up::take_over_on_disk;
use crate::kernel::call_progress::SyncStage;
use crate::kernel::clocks::Deadline;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{FileSync, InodeId, Shortage, SyncKind, SyncScope, WHOLE_FILE};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, done, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// A simulated file that is open for more than its path, and its inode.
pub(super) fn usable(call: &mut Call<'_>, fd: Fd) -> Answer<(FileId, Option<InodeId>)> {
    let file = call.file(fd)?;
    require(!call.kernel.descriptors[file].flags.contains(OFlag::O_PATH), Errno::EBADF)?;
    Ok((file, call.storage().0.inode_of(file)))
}

/// Ends the run if the machine's files cannot hold what was put into them.
pub(super) fn check_shortage(call: &mut Call<'_>) -> Answer<()> {
    let (action, remedy) = match call.storage().0.take_shortage() {
        None => return Ok(()),
        Some(Shortage::Disk) => (
            "has stored more in a mapped file than its disk can hold",
            "raise `nodes.disk_size`, which applies to groups too",
        ),
        Some(Shortage::Memory) => (
            "writes more than fits into memory, where simulated files are kept",
            "give quorate more memory, or lower `nodes.disk_size`, which applies to groups too",
        ),
    };
    Err(NoResult::Refused { action: action.to_owned(), remedy })
}

pub(super) fn fsync(call: &mut Call<'_>, fd: Fd, kind: SyncKind) -> Answer {
    if is_under_way(call) {
        return resume(call);
    }
    take_over_on_disk(call, fd);
    if call.file(fd).is_err() {
        return call.answer_for_host(fd, Ok(0));
    }
    let (file, inode) = usable(call, fd)?;
    let inode = inode.filter(|inode| is_stored(call, *inode)).ok_or(Errno::EINVAL)?;
    begin(call, vec![FileSync { inode, file, bytes: WHOLE_FILE, kind }])
}

fn is_stored(call: &mut Call<'_>, inode: InodeId) -> bool {
    matches!(call.tree()[inode].format(), libc::S_IFREG | libc::S_IFDIR)
}

/// It cannot report an error.
pub(super) fn sync(call: &mut Call<'_>) -> Answer {
    let scope = SyncScope::Disks(call.kernel.storage[call.node.index()].tree.disks_of(call.node));
    match if is_under_way(call) { resume(call) } else { advance(call, None, scope) } {
        Err(NoResult::Failed(_)) => Ok(0),
        answer => answer,
    }
}

pub(super) fn syncfs(call: &mut Call<'_>, fd: Fd) -> Answer {
    if is_under_way(call) {
        return resume(call);
    }
    take_over_on_disk(call, fd);
    if call.file(fd).is_err() {
        return call.answer_for_host(fd, Ok(0));
    }
    match usable(call, fd)?.1 {
        Some(inode) if call.tree()[inode].is_on_disk => {
            let disk = call.tree()[inode].superblock;
            advance(call, None, SyncScope::Disks([disk].into()))
        }
        _ => Ok(0),
    }
}

pub(super) fn begin(call: &mut Call<'_>, mut files: Vec<FileSync>) -> Answer {
    files.iter().for_each(|file| call.storage().0.check_stores(file.inode));
    check_shortage(call)?;
    files.retain(|file| call.tree()[file.inode].is_on_disk);
    if files.is_empty() { Ok(0) } else { advance(call, None, SyncScope::Files(files)) }
}

pub(super) fn is_under_way(call: &mut Call<'_>) -> bool {
    call.progress().sync.is_some()
}

pub(super) fn resume(call: &mut Call<'_>) -> Answer {
    let is_due = call.is_timed_out();
    match call.progress().sync.take_if(|_| is_due) {
        Some((stage, scope)) => advance(call, Some(stage), scope),
        None => block([], OnSignal::Ignore),
    }
}

/// Takes a sync to its next stage.
fn advance(call: &mut Call<'_>, stage: Option<SyncStage>, scope: SyncScope) -> Answer {
    let (storage, world) = call.storage();
    let (next, takes) = match stage {
        None | Some(SyncStage::Held) => {
            if let Err(held) = storage.announce_sync(world, &scope) {
                let now = Deadline::World(world.now);
                call.progress().sync = Some((SyncStage::Held, scope));
                call.progress().deadline = Some(now);
                return Err(held.into());
            }
            // The faults that wait for this moment come before any effect.
            storage.reach_sync(world, &scope);
            match storage.disk().next_sync_is_early() {
                true => (SyncStage::Early, Nanos::ZERO),
                false => (SyncStage::Late, storage.disk().sync_time(world)),
            }
        }
        Some(SyncStage::Early) => {
            let has_failed = !storage.make_durable(world, &scope);
            (SyncStage::Over { has_failed }, storage.disk().sync_time(world))
        }
        Some(SyncStage::Late) => {
            let has_failed = !storage.make_durable(world, &scope);
            return advance(call, Some(SyncStage::Over { has_failed }), scope);
        }
        Some(SyncStage::Over { has_failed }) => {
            let result = storage.end_sync(world, &scope, has_failed);
            return check_shortage(call).and(done(result));
        }
    };
    let (deadline, progress) = (Deadline::World(world.now + takes), call.progress());
    (progress.sync, progress.deadline) = (Some((next, scope)), Some(deadline));
    block([], OnSignal::Ignore)
}

/// It neither commits metadata nor flushes the device's cache, and so makes nothing durable.
pub(super) fn sync_file_range(
    call: &mut Call<'_>,
    fd: Fd,
    offset: i64,
    len: i64,
    flags: u32,
) -> Answer {
    let (_, inode) = usable(call, fd)?;
    let known = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    require(flags & !known == 0 && offset >= 0 && len >= 0, Errno::EINVAL)?;
    let end = offset.checked_add(len).ok_or(Errno::EINVAL)?;
    let inode = inode.filter(|inode| is_stored(call, *inode)).ok_or(Errno::ESPIPE)?;
    let bytes = offset as u64..if len == 0 { WHOLE_FILE.end } else { end as u64 };
    let (storage, _) = call.storage();
    if flags & libc::SYNC_FILE_RANGE_WAIT_BEFORE != 0 {
        storage.wait_for_write_back(inode, &bytes);
    }
    if flags & libc::SYNC_FILE_RANGE_WRITE != 0 {
        storage.start_write_back(inode, &bytes);
    }
    if flags & libc::SYNC_FILE_RANGE_WAIT_AFTER != 0 {
        storage.wait_for_write_back(inode, &bytes);
    }
    Ok(0)
}

pub(super) fn is_pipe(call: &Call<'_>, file: FileId) -> bool {
    match call.kernel.descriptors[file].kind {
        FileKind::Socket => call.kernel.network()[file].protocol.is_pipe(),
        FileKind::Output(_) => true,
        _ => false,
    }
}

pub(super) fn fadvise(call: &mut Call<'_>, fd: Fd, len: i64, advice: i32) -> Answer {
    if call.file(fd).is_err() {
        return call.answer_for_host(fd, Ok(0));
    }
    let (file, _) = usable(call, fd)?;
    require(!is_pipe(call, file), Errno::ESPIPE)?;
    let is_known = (libc::POSIX_FADV_NORMAL..=libc::POSIX_FADV_NOREUSE).contains(&advice);
    require(len >= 0 && is_known, Errno::EINVAL).map(|()| 0)
}

pub(super) fn readahead(call: &mut Call<'_>, fd: Fd) -> Answer {
    if call.file(fd).is_err() {
        return call.answer_for_host(fd, Ok(0));
    }
    let (file, inode) = usable(call, fd)?;
    require(call.kernel.descriptors[file].is_readable(), Errno::EBADF)?;
    let is_regular = inode.is_some_and(|inode| call.tree()[inode].format() == libc::S_IFREG);
    require(is_regular, Errno::EINVAL).map(|()| 0)
}
