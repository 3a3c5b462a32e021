//! Advisory locks on files and on ranges of them.

use std::ops::Range;

use nix::errno::Errno;
use nix::libc;

use crate::kernel::Kernel;
use crate::kernel::descriptors::{FileId, FileKind};
use crate::kernel::process::ProcessId;
use crate::kernel::scheduler::{OnSignal, WaitKey};
use crate::kernel::syscall_result::{Answer, Call, fail};

#[derive(Clone, Debug)]
pub(in crate::kernel) struct Lock {
    inode: u64,
    /// Locks of `flock` and of `fcntl` do not see each other.
    is_flock: bool,
    owner: LockOwner,
    range: Range<u64>,
    /// `F_RDLCK`, `F_WRLCK`, or in a request `F_UNLCK`.
    kind: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::kernel) enum LockOwner {
    Process(ProcessId),
    File(FileId),
}

impl Lock {
    fn overlaps(&self, other: &Lock) -> bool {
        (self.inode, self.is_flock) == (other.inode, other.is_flock)
            && self.range.start < other.range.end
            && other.range.start < self.range.end
    }

    fn conflicts_with(&self, other: &Lock) -> bool {
        let kinds = [self.kind, other.kind];
        self.overlaps(other)
            && self.owner != other.owner
            && kinds.contains(&libc::F_WRLCK)
            && !kinds.contains(&libc::F_UNLCK)
    }
}

impl Kernel {
    /// A file of the host is shared with other runs, so a lock on it is granted and means nothing.
    pub(in crate::kernel) fn flock(
        &mut self,
        call: Call,
        descriptor: u64,
        operation: i32,
    ) -> Answer {
        let Ok(file) = self.file(call, descriptor) else {
            return self.answer_for_host(call, descriptor, Ok(0));
        };
        let kind = match operation & !libc::LOCK_NB {
            libc::LOCK_SH => libc::F_RDLCK,
            libc::LOCK_EX => libc::F_WRLCK,
            libc::LOCK_UN => libc::F_UNLCK,
            _ => return fail(Errno::EINVAL),
        };
        let inode = self.open_inode(file, Errno::EINVAL)?.inode.borrow().number;
        let lock =
            Lock { inode, is_flock: true, owner: LockOwner::File(file), range: 0..u64::MAX, kind };
        self.set_lock(call, lock, operation & libc::LOCK_NB == 0)
    }

    pub(in crate::kernel) fn lock_range(
        &mut self,
        call: Call,
        descriptor: u64,
        command: i32,
        address: u64,
    ) -> Answer {
        let Ok(file) = self.file(call, descriptor) else {
            return self.answer_for_host(call, descriptor, Ok(0));
        };
        let [kind_and_base, start, len] = call.memory.read_words(address)?;
        let open = self.open_inode(file, Errno::EINVAL)?;
        let start = start.wrapping_add(match i32::from((kind_and_base >> 16) as u16) {
            libc::SEEK_CUR => open.offset,
            libc::SEEK_END => open.inode.borrow().len(),
            _ => 0,
        });
        let range = match len as i64 {
            0 => start..u64::MAX,
            ..0 => start.wrapping_add(len)..start,
            _ => start..start.saturating_add(len),
        };
        let owner = if command >= libc::F_OFD_GETLK {
            LockOwner::File(file)
        } else {
            LockOwner::Process(call.process)
        };
        let inode = open.inode.borrow().number;
        let lock =
            Lock { inode, is_flock: false, owner, range, kind: (kind_and_base as u16).into() };
        if !matches!(command, libc::F_GETLK | libc::F_OFD_GETLK) {
            return self.set_lock(
                call,
                lock,
                matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW),
            );
        }
        match self.machine(call.node).locks.iter().find(|held| held.conflicts_with(&lock)) {
            None => call.memory.write(address, &(libc::F_UNLCK as u16).to_le_bytes())?,
            Some(Lock { owner, range, kind, .. }) => {
                let holder =
                    if let LockOwner::Process(process) = owner { process.0 } else { u32::MAX };
                let len = if range.end == u64::MAX { 0 } else { range.end - range.start };
                call.memory
                    .write_words(address, [*kind as u64, range.start, len, holder.into()])?;
            }
        }
        Ok(0)
    }

    fn set_lock(&mut self, call: Call, lock: Lock, may_wait: bool) -> Answer {
        let locks = &mut self.machine(call.node).locks;
        if locks.iter().any(|held| held.conflicts_with(&lock)) {
            return match may_wait {
                true => self.block(call, &[WaitKey::Locks(call.node)], OnSignal::Restart),
                false => fail(Errno::EAGAIN),
            };
        }
        let replaced: Vec<Lock> =
            locks.extract_if(.., |held| held.owner == lock.owner && held.overlaps(&lock)).collect();
        for held in replaced {
            let rests = [held.range.start..lock.range.start, lock.range.end..held.range.end];
            locks.extend(
                rests
                    .into_iter()
                    .filter(|rest| !rest.is_empty())
                    .map(|range| Lock { range, ..held.clone() }),
            );
        }
        locks.extend((lock.kind != libc::F_UNLCK).then_some(lock));
        self.wake_all(WaitKey::Locks(call.node));
        Ok(0)
    }

    /// Releases the locks that an owner holds on the inode of a file.
    pub(in crate::kernel) fn release_locks(&mut self, file: FileId, owner: LockOwner) {
        let (node, FileKind::Inode(open)) = (self.files[file].node, &self.files[file].kind) else {
            return;
        };
        let inode = open.inode.borrow().number;
        self.machine(node).locks.retain(|held| (held.inode, held.owner) != (inode, owner));
        self.wake_all(WaitKey::Locks(node));
    }
}
