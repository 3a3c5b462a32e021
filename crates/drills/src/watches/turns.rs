//! Judges the turns in which watchers catch up: their length, their order, and who shares one.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_drill::Checked;
use quorate_mvcc::{Event, RECORD_WORK, Revision};

use super::WatchDrill;
use super::clients::{WatcherId, between};
use crate::store_harness::frame_bytes;
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// The position of a watcher that was behind, before and after a turn.
#[derive(Debug)]
struct Move {
    id: WatcherId,
    from: Revision,
    to: Revision,
}

impl WatchDrill {
    pub(super) fn catch_up_fully(&mut self, drill: &mut Drill) -> Checked {
        // At worst each watcher reads each revision by itself, and again after each other watcher
        // has had the credit.
        let max_turns = (self.watchers.len() + 2).pow(2) * (self.head().0 as usize + 2);
        for _ in 0..max_turns {
            self.turn(drill)?;
            if !self.watches.is_behind() {
                return Ok(());
            }
        }
        require(false, "endless", || format!("the watches are not at rest after {max_turns} turns"))
    }

    pub(super) fn turn(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "a turn".to_owned());
        let before = Vec::from_iter(self.behind().map(|(id, watcher)| (*id, watcher.position)));
        let reads_previous = self.behind().any(|(_, watcher)| watcher.request.prev_kv);
        let work_before = self.harness.store.work_done();
        let damage = self.watches.catch_up(&self.harness.store, &self.harness.disk);
        let work = self.harness.store.work_done() - work_before;
        self.note_damage(drill, &damage)?;
        let delivered = self.receive(drill)?;
        require(work == 0 || !before.is_empty(), "reads-for-nobody", || {
            format!("a turn takes {work} units of work, and no watcher is behind")
        })?;
        if self.rot.is_some() {
            return Ok(());
        }
        if !reads_previous {
            self.check_work(work)?;
        }
        let moves = Vec::from_iter(before.into_iter().filter_map(|(id, from)| {
            Some(Move { id, from, to: self.watchers.get(&id)?.position })
        }));
        let moved = moves.iter().filter(|it| it.from < it.to);
        let (Some(first), Some(end)) =
            (moved.clone().map(|it| it.from).min(), moved.map(|it| it.to).max())
        else {
            // A cohort has looked for its position in the log, and nobody can tell which one.
            self.watchers.values_mut().for_each(|watcher| watcher.turns_to_wait = None);
            return Ok(());
        };
        self.check_length(&moves, first, end, &delivered, work)?;
        self.check_sharing(drill, &moves, first, end)?;
        self.check_order(&moves)
    }

    /// The limit also holds for the records that a turn reads on the way to its position. It can
    /// end among those at a mark, of which a flush has several.
    fn check_work(&self, work: u64) -> Checked {
        let limit = self.options.read_bytes + u64::from(self.harness.options.flush_bytes) / 8;
        let history = &self.harness.model.events;
        let smallest = history.iter().map(frame_bytes).min().unwrap_or(1);
        let revisions = history.chunk_by(|one, next| one.kv.mod_revision == next.kv.mod_revision);
        let cost = |events: &[Event]| events.iter().map(|it| RECORD_WORK + frame_bytes(it)).sum();
        let largest: u64 = revisions.map(cost).max().unwrap_or(0);
        // It may overshoot the limit and then the mark by a revision, and looks at the next one.
        let allowed = limit + limit / smallest * RECORD_WORK + 3 * largest;
        require(work <= allowed, "work-of-turn", || {
            format!("a turn takes {work} units of work, and its limits allow {allowed}")
        })
    }

    /// A turn ends with the first revision that reaches one of its limits. The limit on bytes is
    /// only a maximum, so a quarter of it is enough.
    fn check_length(
        &self,
        moves: &[Move],
        first: Revision,
        end: Revision,
        delivered: &[Arc<Event>],
        work: u64,
    ) -> Checked {
        let history = &self.harness.model.events;
        let reaches_limit = |end: Revision, read_bytes: u64, max_bytes: u64| {
            let events = delivered.iter().filter(|event| event.kv.mod_revision < end);
            let built = BTreeMap::from_iter(events.clone().map(|it| (Arc::as_ptr(it), it.size())));
            read_bytes.max(built.values().sum::<usize>() as u64) >= max_bytes
                || events.count() >= self.options.gathered_events
        };
        let last = Revision(end.0 - 1);
        let read_bytes = between(history, first, last).iter().map(frame_bytes).sum();
        require(!reaches_limit(last, read_bytes, self.options.read_bytes), "long-turn", || {
            format!("a turn from revision {first} reaches its limit before {last}, and goes on")
        })?;
        // Events for a slow client may have been gathered and dropped.
        let is_all_seen = moves.iter().all(|it| self.streams[&it.id.0].is_fast);
        // The turn may also have read records before its position, which only the meter shows.
        let records = between(history, first, end).len() as u64;
        let metered = work.saturating_sub(records * RECORD_WORK);
        let is_full = || reaches_limit(end, metered, self.options.read_bytes / 4);
        require(!is_all_seen || end > self.head() || is_full(), "short-turn", || {
            format!("a turn from revision {first} ends before {end}, far below its limits")
        })
    }

    /// A turn takes along the watchers that it passes, so that the log is read once for all.
    fn check_sharing(
        &mut self,
        drill: &mut Drill,
        moves: &[Move],
        first: Revision,
        end: Revision,
    ) -> Checked {
        let meets_others = moves.iter().any(|it| it.from == end);
        for Move { id, from, to } in moves.iter().filter(|it| self.streams[&it.id.0].is_fast) {
            let watcher = self.watchers.get_mut(id).expect("it has a position");
            let is_left = (first..end).contains(from) && *to < end;
            require(!is_left || watcher.may_stay_apart, "passed-by", || {
                format!("a turn reads from revision {first} to {end}, and leaves {id:?} at {to}")
            })?;
            if from < to {
                watcher.may_stay_apart = meets_others;
            }
            if first < *from && from < to {
                drill.mark("watches-drill:cohorts-merged");
            }
        }
        Ok(())
    }

    /// Before a watcher's turn, each other one that is behind has at most one.
    fn check_order(&mut self, moves: &[Move]) -> Checked {
        for Move { id, from, to } in moves.iter().filter(|it| self.streams[&it.id.0].is_fast) {
            let turns = &mut self.watchers.get_mut(id).expect("it has a position").turns_to_wait;
            require(from < to || *turns != Some(0), "unfair-turns", || {
                format!("{id:?} stays at revision {from}, while others have several turns")
            })?;
            *turns = (from == to).then(|| turns.unwrap_or(moves.len()) - 1);
        }
        Ok(())
    }
}
