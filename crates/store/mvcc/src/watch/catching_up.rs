//! Watchers that are behind: those at the same position read the log together.
//!
//! Cohorts take turns. Each turn reads a bounded part of the log, so that a watcher which replays
//! the whole history does not delay one that lacks a few changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_vfs::Disk;

use super::delivery::EventBatch;
use super::watcher_index::{WatchedKeys, WatcherIndex};
use super::{CancelReason, WatcherId, WatcherState, Watches};
use crate::revision::{ChangeRevision, Revision};
use crate::revision_log::damage::{Damage, DamagedPart};
use crate::revision_log::{Record, WalkPosition};
use crate::store::Store;

/// So many cohorts take turns at gathering large revisions. Each holds a copy of the events, so a
/// further one keeps its turn until it is done, or has to wait for the disk.
const MAX_GATHERING_COHORTS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CohortId(u64);

/// Watchers at one position of the log.
#[derive(Clone, Debug)]
struct Cohort {
    /// The revision that comes next.
    position: Revision,
    /// Where its last turn has ended, if that was within a revision.
    bookmark: Option<Bookmark>,
    index: WatcherIndex,
}

/// The last change that a turn has read, and the place after it.
type Bookmark = (ChangeRevision, WalkPosition);

impl Cohort {
    /// Whether it has passed a part of its next revision, which a newcomer would miss.
    fn is_gathering(&self) -> bool {
        self.bookmark.is_some_and(|(last, _)| last.main >= self.position)
    }
}

/// All cohorts.
#[derive(Clone, Debug, Default)]
pub(super) struct Cohorts {
    by_id: BTreeMap<CohortId, Cohort>,
    /// The cohort that watchers join, for each position.
    by_position: BTreeMap<Revision, CohortId>,
    /// The order of turns. Some of these cohorts may be gone.
    turns: VecDeque<CohortId>,
    /// Cohorts whose next record is damaged.
    blocked: BTreeSet<CohortId>,
    last_id: u64,
}

impl Cohorts {
    /// Adds a watcher to the cohort at its position.
    pub(super) fn join(
        &mut self,
        position: Revision,
        keys: &WatchedKeys,
        id: WatcherId,
    ) -> CohortId {
        let cohort = self.by_position.get(&position).copied();
        let cohort = cohort.unwrap_or_else(|| self.begin(position));
        self.by_id.get_mut(&cohort).expect("the cohort exists").index.insert(keys, id);
        cohort
    }

    pub(super) fn leave(&mut self, cohort: CohortId, keys: &WatchedKeys, id: WatcherId) {
        let index = &mut self.by_id.get_mut(&cohort).expect("it is there").index;
        index.remove(keys, id);
        if index.len() == 0 {
            self.take(cohort);
        }
    }

    pub(super) fn position(&self, cohort: CohortId) -> Revision {
        self.by_id[&cohort].position
    }

    /// Panics if something is left of a cohort that has no watchers.
    pub(super) fn audit(&self) {
        for cohort in self.by_id.values() {
            assert_ne!(cohort.index.len(), 0, "a cohort has a watcher");
            cohort.index.audit();
        }
        for id in self.blocked.iter().chain(self.by_position.values()) {
            assert!(self.by_id.contains_key(id), "a listed cohort exists");
        }
    }

    fn begin(&mut self, position: Revision) -> CohortId {
        self.last_id += 1;
        let id = CohortId(self.last_id);
        self.add(id, Cohort { position, bookmark: None, index: WatcherIndex::default() });
        id
    }

    /// Adds a cohort to the queue.
    fn add(&mut self, id: CohortId, cohort: Cohort) {
        let gathering = || self.by_id.values().filter(|other| other.is_gathering()).count();
        match cohort.is_gathering() {
            true if gathering() >= MAX_GATHERING_COHORTS => self.turns.push_front(id),
            true => self.turns.push_back(id),
            false => {
                self.by_position.entry(cohort.position).or_insert(id);
                self.turns.push_back(id);
            }
        }
        self.by_id.insert(id, cohort);
    }

    fn take(&mut self, id: CohortId) -> Option<Cohort> {
        let cohort = self.by_id.remove(&id)?;
        if self.by_position.get(&cohort.position) == Some(&id) {
            self.by_position.remove(&cohort.position);
        }
        self.blocked.remove(&id);
        Some(cohort)
    }

    fn next_turn(&mut self) -> Option<(CohortId, Cohort)> {
        while let Some(id) = self.turns.pop_front() {
            if !self.blocked.contains(&id)
                && let Some(cohort) = self.take(id)
            {
                return Some((id, cohort));
            }
        }
        None
    }

    fn unblock(&mut self, is_due: impl Fn(CohortId, Revision) -> bool) {
        self.blocked.retain(|id| {
            let is_due = is_due(*id, self.by_id[id].position);
            self.turns.extend(is_due.then_some(*id));
            !is_due
        });
    }

    /// Adds a cohort that waits for a repair. No watcher joins it: that one might keep its
    /// stream's credit reserved until the repair.
    fn block(&mut self, cohort: Cohort) -> CohortId {
        self.last_id += 1;
        let id = CohortId(self.last_id);
        self.by_id.insert(id, cohort);
        self.blocked.insert(id);
        id
    }

    pub(super) fn drop_bookmarks_through(&mut self, revision: Revision) {
        let concerned = self.by_id.values_mut().filter(|cohort| cohort.position <= revision);
        concerned.for_each(|cohort| cohort.bookmark = None);
    }

    fn blocked_watchers(&self, is_meant: impl Fn(CohortId, Revision) -> bool) -> Vec<WatcherId> {
        let meant = self.blocked.iter().filter(|id| is_meant(**id, self.position(**id)));
        meant.flat_map(|id| self.by_id[id].index.ids()).collect()
    }

    /// Lets the cohorts that were blocked at `position` since the id `known` repeat only one turn.
    fn set_bookmarks(&mut self, known: CohortId, position: Revision, bookmark: Option<Bookmark>) {
        let newer = self.by_id.range_mut(CohortId(known.0 + 1)..).map(|(_, cohort)| cohort);
        newer.filter(|it| it.position == position).for_each(|it| it.bookmark = bookmark);
    }
}

/// What a turn has read or gathered.
#[derive(Clone, Copy, Default)]
struct Load {
    bytes: u64,
    events: usize,
}

/// The position at which a cohort's turn ended.
struct TurnEnd {
    next: Revision,
    bookmark: Option<Bookmark>,
    /// The next record is damaged, and its key is unknown.
    is_blocked: bool,
}

impl TurnEnd {
    fn before(next: Revision) -> TurnEnd {
        TurnEnd { next, bookmark: None, is_blocked: false }
    }
}

impl Watches {
    /// Whether [`catch_up`](Self::catch_up) has something to do now.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        !self.cohorts.turns.is_empty() || !self.with_credit.is_empty()
    }

    /// Lets the cohorts that damage has blocked try again: it may have been repaired.
    pub fn retry(&mut self) {
        self.cohorts.turns.extend(std::mem::take(&mut self.cohorts.blocked));
    }

    /// Like [`retry`](Self::retry), for the cohorts at one position.
    #[doc(hidden)]
    pub fn retry_at(&mut self, position: Revision) {
        self.cohorts.unblock(|_, at| at == position);
    }

    /// Calls `act`, and gives the cohorts that it blocks another turn, except at `position`.
    #[doc(hidden)]
    pub fn retrying_unless_at(
        &mut self,
        position: Option<Revision>,
        act: impl FnOnce(&mut Watches) -> Vec<Damage>,
    ) -> Vec<Damage> {
        let known = CohortId(self.cohorts.last_id);
        let damage = act(self);
        if damage.iter().any(Damage::is_not_ready) {
            self.cohorts.unblock(|id, at| id > known && Some(at) != position);
        }
        damage
    }

    /// Passes on the reservations of credit that the watchers hold which are blocked at this position.
    #[doc(hidden)]
    pub fn release_credit_at(&mut self, position: Revision) {
        let watchers = self.cohorts.blocked_watchers(|_, at| at == position);
        watchers.into_iter().for_each(|id| self.release_credit(id));
    }

    /// Whether a cohort is blocked at this position.
    #[doc(hidden)]
    #[must_use]
    pub fn is_blocked_at(&self, position: Revision) -> bool {
        self.cohorts.blocked.iter().any(|id| self.cohorts.position(*id) == position)
    }

    /// The first half of [`catch_up`](Self::catch_up). Returns the position of the cohort that has
    /// the next turn.
    #[doc(hidden)]
    pub fn prepare_turn(&mut self, store: &Store) -> Option<Revision> {
        assert_eq!(self.head, store.revision(), "watches follow each change of the store");
        self.resume_waiting(store.compact_revision());
        self.restart_compacted(store.compact_revision());
        let Cohorts { turns, blocked, by_id, .. } = &self.cohorts;
        let next = turns.iter().filter(|id| !blocked.contains(id)).find_map(|id| by_id.get(id));
        next.map(|cohort| cohort.position)
    }

    /// Gives the next cohort its turn. Returns the damage that keeps events from being built.
    ///
    /// # Panics
    /// If [`follow`](Self::follow) was not called since the store changed.
    pub fn catch_up(&mut self, store: &Store, disk: &dyn Disk) -> Vec<Damage> {
        self.prepare_turn(store);
        self.take_turn(store, disk)
    }

    /// The second half of [`catch_up`](Self::catch_up).
    #[doc(hidden)]
    pub fn take_turn(&mut self, store: &Store, disk: &dyn Disk) -> Vec<Damage> {
        let Some((id, mut cohort)) = self.cohorts.next_turn() else { return Vec::new() };
        if cohort.position < store.compact_revision() {
            for id in cohort.index.ids() {
                self.end(id, CancelReason::Compacted(store.compact_revision()));
            }
            return Vec::new();
        }
        let mut batch = EventBatch::default();
        let reached = self.read_turn(id, &mut cohort, &mut batch, store, disk);
        let damage = std::mem::take(&mut batch.damage);
        let (known, begin, bookmark) =
            (CohortId(self.cohorts.last_id), cohort.position, cohort.bookmark);
        cohort.position = reached.next;
        cohort.bookmark = reached.bookmark;
        match reached.bookmark {
            Some((last, _)) if cohort.is_gathering() => {
                self.keep_part(last, &mut batch, &cohort.index)
            }
            _ => self.add_kept_parts(id, reached.next, &mut batch),
        }
        self.deliver(batch, &mut cohort.index);
        self.place_after_turn(id, cohort, reached.is_blocked);
        self.cohorts.set_bookmarks(known, begin, bookmark);
        // A repair may take long. A read does not, and others would use up the credit during each.
        if !damage.iter().all(Damage::is_not_ready) {
            let watchers = self.cohorts.blocked_watchers(|id, _| id > known);
            watchers.into_iter().for_each(|id| self.release_credit(id));
        }
        damage
    }

    fn place_after_turn(&mut self, id: CohortId, cohort: Cohort, is_blocked: bool) {
        if cohort.index.len() == 0 {
            return;
        }
        if cohort.position > self.head {
            for id in cohort.index.ids() {
                self.synced.insert(&self.watchers[&id].keys, id);
                self.set_state(id, WatcherState::Synced, cohort.position);
            }
        } else if is_blocked {
            self.block(cohort.position, &cohort.index.ids());
        } else {
            self.cohorts.add(id, cohort);
        }
    }

    /// Reads the log from a cohort's position on, and gathers the events of its watchers.
    fn read_turn(
        &mut self,
        id: CohortId,
        cohort: &mut Cohort,
        batch: &mut EventBatch,
        store: &Store,
        disk: &dyn Disk,
    ) -> TurnEnd {
        let begin = cohort.position;
        let log = store.keyspace().log();
        let mut walk = match cohort.bookmark {
            Some((last, position)) => log.resume_walk(last, position),
            None => log.walk(begin),
        };
        let resumed_in = cohort.bookmark.map(|(last, _)| last.main);
        let (mut read, mut present) = (0, resumed_in);
        // What the turn had taken before the present revision, and the last record of that revision.
        let (mut before, mut bookmark) = (Load::default(), None);
        loop {
            let is_wanted = |record: &Record| {
                (begin..=self.head).contains(&record.revision.main)
                    && batch.is_wanted(record, &cohort.index, &self.watchers)
            };
            let record = match walk.next(disk, is_wanted) {
                Ok(Some(record)) if record.revision.main <= self.head => record,
                // Later records are parts of a long write that has not ended.
                Ok(_) => return TurnEnd::before(self.head.next()),
                Err(damage) => {
                    let DamagedPart::Record { change: Some(change), .. } = &damage.part else {
                        // The damaged record may belong to the last revision that was read.
                        let next = present.map_or(begin, |present: Revision| present.max(begin));
                        batch.cut(next);
                        batch.damage.push(damage);
                        return TurnEnd { is_blocked: true, ..TurnEnd::before(next) };
                    };
                    batch.stop_watchers_of(&change.key, change.revision, &cohort.index);
                    batch.damage.push(damage);
                    continue;
                }
            };
            let revision = record.revision.main;
            // A small record may come with a large previous value.
            let load = Load { bytes: read.max(batch.bytes), events: batch.len() };
            if present != Some(revision) {
                let is_over = resumed_in.is_some() || self.fills_turn(Load::default(), load);
                // The turn ends where the next one can continue.
                if is_over && (walk.mark(revision) || revision > begin) {
                    return TurnEnd::before(revision.max(begin));
                }
                let passed = walk.last_skipped().max(resumed_in.unwrap_or_default());
                self.absorb_cohorts(id, cohort, passed, revision);
                // Each walk may have to pass what lies between two marks, so that is never divided.
                let free = if revision < begin { log.mark_distance().into() } else { 0 };
                (present, before) = (Some(revision), Load { bytes: load.bytes + free, ..load });
            } else if bookmark.is_some() && self.fills_turn(before, load) {
                // This revision alone is too large, and begins the next turn if it has not this one.
                batch.cut(revision.max(begin.next()));
                let bookmark = bookmark.filter(|_| revision <= begin);
                return TurnEnd { bookmark, ..TurnEnd::before(revision.max(begin)) };
            }
            bookmark = Some((record.revision, walk.position()));
            read += u64::from(record.frame_len());
            if revision >= begin {
                batch.add(&record, &cohort.index, &self.watchers, store, disk);
            }
        }
    }

    fn fills_turn(&self, before: Load, after: Load) -> bool {
        after.bytes.saturating_sub(before.bytes) >= self.options.read_bytes
            || after.events - before.events >= self.options.gathered_events
    }

    /// Absorbs the cohorts at the positions that this one passes, up to `through`. Cohorts at or
    /// before a skipped record stay separate, because their watchers may need it.
    fn absorb_cohorts(
        &mut self,
        id: CohortId,
        cohort: &mut Cohort,
        last_skipped: Revision,
        through: Revision,
    ) {
        let from = cohort.position.max(last_skipped.next());
        if through < from {
            return;
        }
        while let Some((_, met)) = self.cohorts.by_position.range(from..=through).next() {
            let met = self.cohorts.take(*met).expect("an indexed cohort exists");
            for watcher in met.index.ids() {
                cohort.index.insert(&self.watchers[&watcher].keys, watcher);
                self.set_state(watcher, WatcherState::Behind(id), met.position);
            }
        }
    }

    /// Lets watchers wait for a record to be read or repaired, at its revision.
    pub(super) fn block(&mut self, position: Revision, watchers: &[WatcherId]) {
        let mut index = WatcherIndex::default();
        for id in watchers {
            index.insert(&self.watchers[id].keys, *id);
        }
        let cohort = self.cohorts.block(Cohort { position, bookmark: None, index });
        for id in watchers {
            self.set_state(*id, WatcherState::Behind(cohort), position);
        }
    }
}
