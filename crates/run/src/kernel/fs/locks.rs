//! Advisory locks on files and on ranges of them.

use std::ops::Range;

use crate::kernel::ids::{FileId, ProcessId};

#[derive(Clone, Debug, Default)]
pub(crate) struct Locks(Vec<Lock>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    /// The number of the inode.
    pub(crate) inode: u64,
    /// Locks of `flock` and of `fcntl` do not see each other.
    pub(crate) is_flock: bool,
    pub(crate) owner: LockOwner,
    pub(crate) range: Range<u64>,
    pub(crate) kind: LockKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LockKind {
    Shared,
    Exclusive,
    /// Only a request has this kind.
    Unlock,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LockOwner {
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
            && kinds.contains(&LockKind::Exclusive)
            && !kinds.contains(&LockKind::Unlock)
    }
}

impl Locks {
    /// A lock that is in the way of a request.
    pub(crate) fn conflict(&self, request: &Lock) -> Option<&Lock> {
        self.0.iter().find(|held| held.conflicts_with(request))
    }

    /// Carries out a request that has no conflict.
    pub(crate) fn set(&mut self, lock: Lock) {
        let is_replaced = |held: &mut Lock| held.owner == lock.owner && held.overlaps(&lock);
        for held in Vec::from_iter(self.0.extract_if(.., is_replaced)) {
            let rests = [held.range.start..lock.range.start, lock.range.end..held.range.end];
            let rests = rests.into_iter().filter(|rest| !rest.is_empty());
            self.0.extend(rests.map(|range| Lock { range, ..held.clone() }));
        }
        self.0.extend((lock.kind != LockKind::Unlock).then_some(lock));
    }

    pub(in crate::kernel) fn release(&mut self, inode: u64, owner: LockOwner) {
        self.0.retain(|held| (held.inode, held.owner) != (inode, owner));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(process: u32, range: Range<u64>, kind: LockKind) -> Lock {
        Lock {
            inode: 2,
            is_flock: false,
            owner: LockOwner::Process(ProcessId(process)),
            range,
            kind,
        }
    }

    #[test]
    fn unlocking_the_middle_of_a_range_leaves_both_ends() {
        let mut locks = Locks::default();
        locks.set(lock(1, 0..30, LockKind::Exclusive));
        locks.set(lock(1, 10..20, LockKind::Unlock));
        let in_the_way =
            |range| Some(locks.conflict(&lock(2, range, LockKind::Shared))?.range.clone());
        assert_eq!([9..10, 10..20, 15..25].map(in_the_way), [Some(0..10), None, Some(20..30)]);
    }

    #[test]
    fn shared_locks_exclude_only_exclusive_ones_of_their_own_family() {
        let mut locks = Locks::default();
        locks.set(lock(1, 0..10, LockKind::Shared));
        let exclusive = lock(2, 0..10, LockKind::Exclusive);
        assert!(locks.conflict(&lock(2, 0..10, LockKind::Shared)).is_none());
        assert!(locks.conflict(&exclusive).is_some());
        assert!(locks.conflict(&Lock { is_flock: true, ..exclusive }).is_none());
    }
}
