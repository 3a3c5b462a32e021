//! The calls that lock files.

use std::ops::Range;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;

use super::copy_up::take_over;
use crate::kernel::descriptors::OpenFile;
use crate::kernel::fs::{Lock, LockKind, LockOwner};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// Linux follows a chain of waiting processes this far.
const MAX_DEADLOCK_STEPS: usize = 10;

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
    let kind = match operation & !libc::LOCK_NB {
        libc::LOCK_SH => LockKind::Shared,
        libc::LOCK_EX => LockKind::Exclusive,
        libc::LOCK_UN => LockKind::Unlock,
        _ => return fail(Errno::EINVAL),
    };
    take_over(call, fd);
    let Ok(file) = call.file(fd) else { return call.answer_for_host(fd, Ok(0)) };
    let open = &call.kernel.descriptors[file];
    require(kind == LockKind::Unlock || open.is_readable() || open.is_writable(), Errno::EBADF)?;
    let Some(inode) = call.storage().0.inode_of(file) else { return Ok(0) };
    let (inode, owner) = (call.tree()[inode].number, LockOwner::File(file));
    // A conversion gives the old lock up first, so two readers can both ask for more.
    if call.storage().0.locks.release_family(inode, true, owner) {
        call.kernel.scheduler.wake_all(WaitKey::Locks(call.kernel.host_of(call.node)));
    }
    let lock = Lock { inode, is_flock: true, owner, range: 0..u64::MAX, kind };
    set(call, lock, operation & libc::LOCK_NB == 0)
}

pub(super) fn lock_range(call: &mut Call<'_>, fd: Fd, command: i32, at: Ptr<RangeLock>) -> Answer {
    take_over(call, fd);
    let file =
        call.file(fd).map(Some).or_else(|_| call.answer_for_host(fd, Ok(0)).map(|_| None))?;
    let request = call.load(at)?;
    let is_question = matches!(command, libc::F_GETLK | libc::F_OFD_GETLK);
    let is_of_file = command >= libc::F_OFD_GETLK;
    let kind = match request.kind.into() {
        libc::F_RDLCK => Ok(LockKind::Shared),
        libc::F_WRLCK => Ok(LockKind::Exclusive),
        libc::F_UNLCK if !is_question => Ok(LockKind::Unlock),
        _ if is_question => return fail(Errno::EINVAL),
        _ => Err(Errno::EINVAL),
    };
    let open = file.and_then(|file| call.storage().0.opened(file).map(|it| (it.inode, it.offset)));
    let (offset, len) = open.map_or((0, 0), |(inode, offset)| (offset, call.tree()[inode].len()));
    let (range, kind) = (request.range(offset, len)?, kind?);
    let description = file.map(|file| &call.kernel.descriptors[file]);
    let is_allowed = match kind {
        LockKind::Shared => description.is_none_or(OpenFile::is_readable),
        LockKind::Exclusive => description.is_some_and(OpenFile::is_writable),
        LockKind::Unlock => true,
    };
    require(is_question || is_allowed, Errno::EBADF)?;
    require(!is_of_file || request.holder == 0, Errno::EINVAL)?;
    let lock = file.zip(open).map(|(file, (inode, _))| {
        let owner =
            if is_of_file { LockOwner::File(file) } else { LockOwner::Process(call.process) };
        Lock { inode: call.tree()[inode].number, is_flock: false, owner, range, kind }
    });
    if !is_question {
        let may_wait = matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW);
        let Some(lock) = lock else { return Ok(0) };
        set(call, lock.clone(), may_wait)?;
        // Nothing would release a process's lock whose descriptor was closed during the wait.
        if !is_of_file && call.kernel.descriptors.get(call.process, fd.0) != file {
            set(call, Lock { kind: LockKind::Unlock, ..lock }, false)?;
            return fail(Errno::EBADF);
        }
        return Ok(0);
    }
    let conflict = lock.and_then(|lock| call.storage().0.locks.conflict(&lock));
    let free = RangeLock { kind: libc::F_UNLCK as i16, ..request };
    call.store(at, conflict.as_ref().map_or(free, |lock| describe(call, lock)))
}

impl RangeLock {
    /// A range that reaches the greatest offset has no end.
    fn range(&self, offset: u64, file_len: u64) -> Result<Range<u64>, Errno> {
        let base = match self.base.into() {
            libc::SEEK_SET => 0,
            libc::SEEK_CUR => offset as i64,
            libc::SEEK_END => file_len as i64,
            _ => return Err(Errno::EINVAL),
        };
        let start = base.checked_add(self.start as i64).ok_or(Errno::EOVERFLOW)?;
        let (first, last) = match self.len {
            _ if start < 0 => return Err(Errno::EINVAL),
            0 => (start, i64::MAX),
            ..0 => (start + self.len, start - 1),
            1.. => (start, start.checked_add(self.len - 1).ok_or(Errno::EOVERFLOW)?),
        };
        let first = u64::try_from(first).map_err(|_| Errno::EINVAL)?;
        Ok(first..if last == i64::MAX { u64::MAX } else { last as u64 + 1 })
    }
}

fn describe(call: &Call<'_>, Lock { owner, range, kind, .. }: &Lock) -> RangeLock {
    RangeLock {
        kind: if *kind == LockKind::Shared { libc::F_RDLCK } else { libc::F_WRLCK } as i16,
        start: range.start,
        len: if range.end == u64::MAX { 0 } else { (range.end - range.start) as i64 },
        holder: if let LockOwner::Process(process) = owner {
            call.pid_of(process.0)
        } else {
            u32::MAX
        },
        ..RangeLock::default()
    }
}

fn set(call: &mut Call<'_>, lock: Lock, may_wait: bool) -> Answer {
    let (key, locks) =
        (WaitKey::Locks(call.kernel.host_of(call.node)), &mut call.storage().0.locks);
    if locks.conflict(&lock).is_some() {
        call.progress().lock = Some(lock.clone());
        require(may_wait, Errno::EAGAIN)?;
        require(!would_deadlock(call, &lock), Errno::EDEADLK)?;
        return block([key], OnSignal::Restart);
    }
    locks.set(lock);
    call.kernel.scheduler.wake_all(key);
    Ok(0)
}

/// Whether the holder of a lock waits for the process that asks for it, also through others. Locks
/// of open files have no such check.
fn would_deadlock(call: &mut Call<'_>, request: &Lock) -> bool {
    let (kernel, mut wanted) = (&mut *call.kernel, request.clone());
    for _ in 0..MAX_DEADLOCK_STEPS {
        let holder = kernel.storage[call.node.index()].locks.conflict(&wanted).map(|it| it.owner);
        let Some(owner @ LockOwner::Process(process)) = holder else { return false };
        if owner == request.owner {
            return true;
        }
        let mut threads = kernel.processes[process].threads.iter();
        let awaited = threads.find_map(|thread| {
            kernel.scheduler.call(*thread)?.lock.clone().filter(|lock| lock.owner == owner)
        });
        let Some(next) = awaited else { return false };
        wanted = next;
    }
    false
}
