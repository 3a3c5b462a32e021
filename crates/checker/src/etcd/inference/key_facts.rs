//! Facts about one key that follow from single answers: when it was certainly written, deleted, or
//! left alone, and how often it must have been written in between.

use crate::etcd::model::store::Version;

/// Facts about a key. Revisions stand for the state after them.
#[derive(Debug, Default)]
pub(crate) struct KeyFacts {
    /// The revisions that certainly did not write the key.
    pub(crate) untouched: Intervals,
    /// The revisions that certainly did not delete the key.
    pub(crate) intact: Intervals,
    /// The operations of unknown outcome that may put the key, in order of invocation.
    pub(crate) putters: Vec<usize>,
    /// The operations of unknown outcome that may put or delete the key, in order of invocation.
    pub(crate) writers: Vec<usize>,
    /// Whether an operation of unknown outcome may delete the key.
    pub(crate) may_be_deleted: bool,
    /// The revisions at which an answer shows the key in full, each with the header revision of
    /// that answer.
    pub(crate) pinned: Vec<(u64, u64)>,
    /// The revisions that certainly put the key.
    pub(crate) written: Vec<u64>,
    /// The revisions that certainly deleted the key.
    pub(crate) deleted: Vec<u64>,
    /// The revisions of acknowledged operations whose answers leave open whether they changed the
    /// key.
    pub(crate) maybe_changed: Vec<u64>,
    /// The revisions at which the key certainly did not exist.
    pub(crate) absent: Vec<u64>,
    pub(crate) seen: Vec<ObservedVersion>,
    /// The key's version in the initial snapshot.
    first: ObservedVersion,
    /// The version that `see` recorded last.
    last: ObservedVersion,
}

/// A version of a key that an answer shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObservedVersion {
    pub(crate) create: u64,
    pub(crate) modified: u64,
    pub(crate) version: u64,
}

/// A change that operations of unknown outcome must have made strictly between two revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequiredChange {
    pub(crate) after: u64,
    pub(crate) before: u64,
    pub(crate) times: u64,
    /// True for a delete, false for a put.
    pub(crate) deletes: bool,
}

impl KeyFacts {
    /// Reserves capacity for the answers of `operations` operations.
    pub(crate) fn reserve(&mut self, operations: usize) {
        self.untouched.0.reserve(operations);
        self.intact.0.reserve(operations);
        self.pinned.reserve(operations);
        self.written.reserve(operations);
        self.absent.reserve(operations);
        self.seen.reserve(operations);
    }

    /// Records the key's state in the initial snapshot, at revision `first`.
    pub(crate) fn begin(&mut self, first: u64, version: Option<Version<'_>>) {
        self.pinned.push((first, 0));
        let Some(Version { create, modified, version, .. }) = version else {
            return self.absent.push(first);
        };
        self.written.extend([create, modified]);
        self.first = ObservedVersion { create, modified, version };
    }

    /// Records that `revision` certainly put the key.
    pub(crate) fn write(&mut self, revision: u64) {
        if self.written.last() != Some(&revision) {
            self.written.push(revision);
        }
    }

    /// Records an observed version, whose number is 0 if the answer lacks it. Most observations
    /// repeat the last one.
    pub(crate) fn see(&mut self, seen: ObservedVersion) {
        if self.last == seen {
            return;
        }
        if self.last.create != seen.create {
            self.written.push(seen.create);
        }
        if seen.version > 0 {
            self.seen.push(seen);
        }
        self.last = seen;
    }

    /// Records that an answer with the header `revision` shows the key in full at revision `state`.
    pub(crate) fn pin(&mut self, state: u64, revision: u64) {
        if self.pinned.last() != Some(&(state, revision)) {
            self.pinned.push((state, revision));
        }
    }

    /// Sorts all lists for look-ups, once all answers were read.
    pub(crate) fn sort(&mut self) {
        let all = [&mut self.written, &mut self.deleted, &mut self.maybe_changed, &mut self.absent];
        for revisions in all {
            revisions.sort_unstable();
            revisions.dedup();
        }
        self.seen.sort_unstable();
        self.seen.dedup();
        self.pinned.sort_unstable();
        self.pinned.dedup();
        self.untouched.sort();
        self.intact.sort();
    }

    /// The certain writes after `after`, up to and including `until`.
    fn writes_between(&self, after: u64, until: u64) -> &[u64] {
        let up_to = |revision: u64| self.written.partition_point(|&other| other <= revision);
        &self.written[up_to(after)..up_to(until.max(after))]
    }

    /// Whether every effect of acknowledged operations on the key is known, after `after` and up to
    /// `until`.
    fn is_fully_known(&self, after: u64, until: u64) -> bool {
        let next = self.maybe_changed.partition_point(|&revision| revision <= after);
        self.maybe_changed.get(next).is_none_or(|&revision| revision > until)
    }

    /// Compares the observed version numbers with the certain writes. If those writes account for
    /// the whole increase, no other revision wrote the key in between. Otherwise operations of
    /// unknown outcome made the remaining writes.
    pub(crate) fn count_versions(&mut self) -> Vec<RequiredChange> {
        let mut needs = Vec::new();
        let mut untouched = Vec::new();
        let mut last = self.first;
        for &seen in &self.seen {
            if seen.create != last.create {
                last = ObservedVersion { modified: seen.create, version: 1, ..seen };
            }
            let between = self.writes_between(last.modified, seen.modified);
            let grown = seen.version.saturating_sub(last.version);
            let certain = between.len() as u64;
            if grown == certain {
                let mut after = last.modified;
                for &write in between {
                    untouched.push((after, write - 1));
                    after = write;
                }
            } else if grown > certain {
                let before = seen.modified;
                let after = self.untouched.last_end_before(last.modified + 1).max(last.modified);
                needs.push(RequiredChange {
                    after,
                    before,
                    times: grown - certain,
                    deletes: false,
                });
            }
            last = seen;
        }
        for (after, until) in untouched {
            self.untouched.add(after, until);
        }
        self.untouched.sort();
        needs
    }

    /// The deletes that an observed absence requires, and the puts that an acknowledged delete
    /// requires.
    pub(crate) fn missing_changes(&self) -> Vec<RequiredChange> {
        let mut needs: Vec<RequiredChange> = Vec::new();
        let last_up_to = |revisions: &[u64], revision: u64| {
            let after = revisions.partition_point(|&other| other <= revision);
            after.checked_sub(1).map_or(0, |last| revisions[last])
        };
        for &absent in &self.absent {
            let written = last_up_to(&self.written, absent);
            let is_known = needs.last().is_some_and(|need| need.before > written);
            if written > last_up_to(&self.deleted, absent) && !is_known {
                let before = absent + 1;
                let after = self.intact.last_end_before(before).max(written);
                needs.push(RequiredChange { after, before, times: 1, deletes: true });
            }
        }
        for &deleted in &self.deleted {
            let was_gone = last_up_to(&self.absent, deleted - 1);
            let was_gone = was_gone.max(last_up_to(&self.deleted, deleted - 1));
            if last_up_to(&self.written, deleted - 1) <= was_gone {
                let after = was_gone.max(1);
                needs.push(RequiredChange { after, before: deleted, times: 1, deletes: false });
            }
        }
        needs
    }

    /// The last revision before `revision` that certainly put the key; 0 for none.
    pub(crate) fn last_write_before(&self, revision: u64) -> u64 {
        let before = self.written.partition_point(|&write| write < revision);
        before.checked_sub(1).map_or(0, |last| self.written[last])
    }

    /// The intervals in which no answer would have shown a put: from the key's last observation or
    /// put until its deletion or `max_revision`.
    pub(crate) fn unobserved(&self, max_revision: u64) -> Vec<(u64, u64)> {
        let mut ends: Vec<(u64, bool)> = self.deleted.iter().map(|&end| (end, true)).collect();
        ends.extend(self.absent.iter().map(|&end| (end + 1, false)));
        ends.push((max_revision + 1, true));
        ends.sort_unstable();
        let (mut spans, mut begin) = (Vec::new(), 0);
        for (end, is_exact) in ends {
            let written = self.writes_between(begin, end.saturating_sub(1).max(begin));
            if let (Some(&first), Some(&last)) = (written.first(), written.last()) {
                let seen = self.seen.partition_point(|seen| seen.modified < end);
                let seen = seen.checked_sub(1).map_or(0, |last| self.seen[last].modified);
                let after = self.untouched.last_end_before(end).max(first).max(seen);
                // The key was deleted after its last certain write.
                let before = if is_exact { end } else { last };
                if after + 1 < before {
                    spans.push((after, before));
                }
            }
            begin = end;
        }
        spans
    }

    /// Whether a key that was created at `create`, and has `version` at `revision`, cannot reach
    /// its next observed version. All certain writes count, and each gap may add one more.
    pub(crate) fn cannot_grow(
        &self,
        revision: u64,
        create: u64,
        version: u64,
        gaps_until: impl Fn(u64) -> u64,
    ) -> bool {
        let order = |seen: &ObservedVersion| (seen.create, seen.modified) < (create, revision);
        let next = self.seen.partition_point(order);
        self.seen.get(next).filter(|seen| seen.create == create).is_some_and(|seen| {
            let certain = self.writes_between(revision, seen.modified).len() as u64;
            let min = version + certain;
            let max = min + gaps_until(seen.modified);
            let is_fully_known = self.is_fully_known(revision, seen.modified);
            min > seen.version || (max < seen.version && is_fully_known)
        })
    }

    /// The next revision at which the key is certainly absent, unless a known operation deletes or
    /// puts it until then.
    pub(crate) fn deletion_deadline(&self, revision: u64) -> Option<u64> {
        let next = self.absent.partition_point(|&absent| absent < revision);
        let gone = *self.absent.get(next)?;
        let until = self.deleted.partition_point(|&deleted| deleted <= revision);
        let is_deleted = self.deleted.get(until).is_some_and(|&deleted| deleted <= gone);
        let is_unknown = !is_deleted && self.is_fully_known(revision, gone);
        (is_unknown && self.writes_between(revision, gone).is_empty()).then_some(gone)
    }

    /// The latest revision before `revision` at which an answer shows the key in full, among the
    /// answers with a header revision below `verified`. If these answers fit, any other choice of
    /// earlier writers has to lead to the same state.
    pub(crate) fn pinned_before(&self, revision: u64, verified: u64) -> u64 {
        let before = self.pinned.partition_point(|pin| pin.0 < revision);
        let certain = self.pinned[..before].iter().rev().find(|pin| pin.1 < verified);
        certain.map_or(0, |pin| pin.0)
    }
}

/// Intervals of revisions, with an exclusive start and an inclusive end.
#[derive(Clone, Debug, Default)]
pub(crate) struct Intervals(Vec<(u64, u64)>);

impl Intervals {
    pub(crate) fn add(&mut self, after: u64, until: u64) {
        match self.0.last_mut() {
            _ if after >= until => {}
            Some((last, end)) if *last == after => *end = until.max(*end),
            _ => self.0.push((after, until)),
        }
    }

    /// Sorts the intervals for look-ups, and raises each end to the maximum of the ends so far.
    pub(crate) fn sort(&mut self) {
        self.0.sort_unstable();
        self.0.dedup();
        let mut furthest = 0;
        for (_, until) in &mut self.0 {
            furthest = furthest.max(*until);
            *until = furthest;
        }
    }

    pub(crate) fn contains(&self, revision: u64) -> bool {
        self.last_end_before(revision) >= revision
    }

    /// The highest end among the intervals that begin before `revision`; 0 for none.
    pub(crate) fn last_end_before(&self, revision: u64) -> u64 {
        let before = self.0.partition_point(|interval| interval.0 < revision);
        before.checked_sub(1).map_or(0, |last| self.0[last].1)
    }
}
