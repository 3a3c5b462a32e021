//! Advisory locks on files and on ranges of them.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::kernel::ids::{FileId, ProcessId};

/// By the number of the inode and [`Lock::is_flock`]. The holders are in the order of their coming,
/// in which Linux reports them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Locks(BTreeMap<(u64, bool), Vec<Holder>>);

#[derive(Clone, Debug)]
struct Holder {
    owner: LockOwner,
    /// The start and the kind of each range, by its end. Ranges of one kind never touch.
    ranges: BTreeMap<u64, (u64, LockKind)>,
}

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

impl Holder {
    /// The ranges that overlap this one, or touch it.
    fn near(&self, range: &Range<u64>) -> impl Iterator<Item = (Range<u64>, LockKind)> {
        let later =
            self.ranges.range(range.start..).map(|(end, (start, kind))| (*start..*end, *kind));
        later.take_while(|(held, _)| held.start <= range.end)
    }

    fn set(&mut self, range: Range<u64>, kind: LockKind) {
        let mut merged = range.clone();
        for (held, held_kind) in Vec::from_iter(self.near(&range)) {
            self.ranges.remove(&held.end);
            if held_kind == kind {
                merged = merged.start.min(held.start)..merged.end.max(held.end);
                continue;
            }
            let rests = [held.start..range.start, range.end..held.end];
            let rests = rests.into_iter().filter(|rest| !rest.is_empty());
            self.ranges.extend(rests.map(|rest| (rest.end, (rest.start, held_kind))));
        }
        if kind != LockKind::Unlock {
            self.ranges.insert(merged.end, (merged.start, kind));
        }
    }
}

impl Locks {
    /// A lock that is in the way of a request.
    pub(crate) fn conflict(&self, request: &Lock) -> Option<Lock> {
        let is_in_the_way = |(held, kind): &(Range<u64>, LockKind)| {
            held.start < request.range.end
                && request.range.start < held.end
                && request.kind != LockKind::Unlock
                && [*kind, request.kind].contains(&LockKind::Exclusive)
        };
        let holders = self.0.get(&(request.inode, request.is_flock))?;
        holders.iter().filter(|holder| holder.owner != request.owner).find_map(|holder| {
            let (range, kind) = holder.near(&request.range).find(is_in_the_way)?;
            Some(Lock { owner: holder.owner, range, kind, ..*request })
        })
    }

    /// Carries out a request that has no conflict.
    pub(crate) fn set(&mut self, Lock { inode, is_flock, owner, range, kind }: Lock) {
        let holders = self.0.entry((inode, is_flock)).or_default();
        let position =
            holders.iter().position(|holder| holder.owner == owner).unwrap_or_else(|| {
                holders.push(Holder { owner, ranges: BTreeMap::new() });
                holders.len() - 1
            });
        holders[position].set(range, kind);
        holders.retain(|holder| !holder.ranges.is_empty());
        if holders.is_empty() {
            self.0.remove(&(inode, is_flock));
        }
    }

    /// Returns whether the owner has had a lock of this family.
    pub(crate) fn release_family(&mut self, inode: u64, is_flock: bool, owner: LockOwner) -> bool {
        let mut holders = self.0.get(&(inode, is_flock)).into_iter().flatten();
        let has_lock = holders.any(|holder| holder.owner == owner);
        if has_lock {
            self.set(Lock { inode, is_flock, owner, range: 0..u64::MAX, kind: LockKind::Unlock });
        }
        has_lock
    }

    /// Returns whether the owner has had a lock.
    pub(in crate::kernel) fn release(&mut self, inode: u64, owner: LockOwner) -> bool {
        self.release_family(inode, false, owner) | self.release_family(inode, true, owner)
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
        let in_the_way = |range| Some(locks.conflict(&lock(2, range, LockKind::Shared))?.range);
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
