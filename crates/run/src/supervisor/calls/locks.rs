//! The calls that lock files. A file of the host is shared with other runs, so a lock on it is
//! granted and means nothing.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;

use super::files::opened;
use crate::kernel::fs::{Lock, LockKind, LockOwner, OpenInode};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// `flock`, the structure.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct RangeLock {
    kind: i16,
    base: i16,
    padding: u32,
    start: u64,
    len: i64,
    holder: u32,
    last_padding: u32,
}

pub(super) fn flock(call: &mut Call<'_>, fd: Fd, operation: i32) -> Answer {
    let Ok(file) = call.file(fd) else { return call.answer_for_host(fd, Ok(0)) };
    let kind = match operation & !libc::LOCK_NB {
        libc::LOCK_SH => LockKind::Shared,
        libc::LOCK_EX => LockKind::Exclusive,
        libc::LOCK_UN => LockKind::Unlock,
        _ => return fail(Errno::EINVAL),
    };
    let inode = opened(call, file, Errno::EINVAL)?.inode;
    let inode = call.tree()[inode].number;
    let lock =
        Lock { inode, is_flock: true, owner: LockOwner::File(file), range: 0..u64::MAX, kind };
    set(call, lock, operation & libc::LOCK_NB == 0)
}

pub(super) fn lock_range(call: &mut Call<'_>, fd: Fd, command: i32, at: Ptr<RangeLock>) -> Answer {
    let Ok(file) = call.file(fd) else { return call.answer_for_host(fd, Ok(0)) };
    let request = call.load(at)?;
    let &mut OpenInode { inode, offset, .. } = opened(call, file, Errno::EINVAL)?;
    let start = request.start.wrapping_add(match request.base.into() {
        libc::SEEK_CUR => offset,
        libc::SEEK_END => call.tree()[inode].len(),
        _ => 0,
    });
    let range = match request.len {
        0 => start..u64::MAX,
        ..0 => start.wrapping_add_signed(request.len)..start,
        1.. => start..start.saturating_add_signed(request.len),
    };
    let kind = match request.kind.into() {
        libc::F_RDLCK => LockKind::Shared,
        libc::F_WRLCK => LockKind::Exclusive,
        libc::F_UNLCK => LockKind::Unlock,
        _ => return fail(Errno::EINVAL),
    };
    let is_of_file = command >= libc::F_OFD_GETLK;
    let owner = if is_of_file { LockOwner::File(file) } else { LockOwner::Process(call.process) };
    let lock = Lock { inode: call.tree()[inode].number, is_flock: false, owner, range, kind };
    if !matches!(command, libc::F_GETLK | libc::F_OFD_GETLK) {
        return set(call, lock, matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW));
    }
    let free = RangeLock { kind: libc::F_UNLCK as i16, ..request };
    let answer = call.storage().0.locks.conflict(&lock).map_or(free, describe);
    call.store(at, answer)
}

fn describe(Lock { owner, range, kind, .. }: &Lock) -> RangeLock {
    RangeLock {
        kind: if *kind == LockKind::Shared { libc::F_RDLCK } else { libc::F_WRLCK } as i16,
        start: range.start,
        len: if range.end == u64::MAX { 0 } else { (range.end - range.start) as i64 },
        holder: if let LockOwner::Process(process) = owner { process.0 } else { u32::MAX },
        ..RangeLock::default()
    }
}

fn set(call: &mut Call<'_>, lock: Lock, may_wait: bool) -> Answer {
    let (key, locks) = (WaitKey::Locks(call.node), &mut call.storage().0.locks);
    if locks.conflict(&lock).is_some() {
        require(may_wait, Errno::EAGAIN)?;
        return block([key], OnSignal::Restart);
    }
    locks.set(lock);
    call.kernel.scheduler.wake_all(key);
    Ok(0)
}
