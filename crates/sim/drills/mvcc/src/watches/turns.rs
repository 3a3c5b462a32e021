//! The turns in which watchers catch up: each is short, a crowd shares them, and nobody starves.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_drill_kit::verdict::{at_most, breach, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{RECORD_WORK, Revision, StreamId, WatchOptions, WatchRequest, Watches};

use super::WatchDrill;
use super::clients::{AMPLE_CREDIT, WatcherId};
use crate::harness::{SLACK, StoreHarness, plain_put};

/// No record is smaller.
const MIN_RECORD_BYTES: u64 = 32;

impl WatchDrill {
    pub(super) fn catch_up_fully(&mut self, drill: &mut Drill) -> Checked {
        // At worst each watcher reads each change by itself, and again after each other watcher
        // has had the credit.
        let max_turns = (self.watchers.len() + 2).pow(2) * (self.harness.model.events.len() + 2);
        for _ in 0..max_turns {
            self.turn(drill)?;
            if !self.watches.is_behind() {
                return Ok(());
            }
        }
        Err(breach("endless", format!("the watches are not at rest after {max_turns} turns")))
    }

    pub(super) fn turn(&mut self, drill: &mut Drill) -> Checked {
        let before = self.positions();
        let is_gathering = |(id, _): &&(WatcherId, _)| self.watches.passed_changes(id.0, id.1) > 0;
        let begun = Vec::from_iter(before.iter().filter(is_gathering).map(|(_, at)| *at));
        let reads_previous = self.behind().any(|(_, watcher)| watcher.request.prev_kv);
        let StoreHarness { store, disk, model, options, .. } = &self.harness;
        let work_before = store.work_done();
        let damage = self.watches.catch_up(store, disk);
        if self.rot.is_none() && !reads_previous {
            // A turn may read part of a batch on the way to its position, and ends with a revision.
            let bytes = self.options.read_bytes
                + u64::from(options.flush_bytes) / 2
                + 3 * model.largest_bytes;
            let allowed =
                if before.is_empty() { 0 } else { bytes + bytes * RECORD_WORK / MIN_RECORD_BYTES };
            at_most("work-of-turn", store.work_done() - work_before, allowed)?;
        }
        self.note_damage(drill, &damage)?;
        let mut events = self.receive(drill)?;
        // Only the last revision of a turn may exceed the limits, and one that earlier turns have
        // gathered. Watchers share their events.
        let last = events.iter().map(|event| event.kv.mod_revision).max();
        events.retain(|it| Some(it.kv.mod_revision) < last && !begun.contains(&it.kv.mod_revision));
        at_most("events-of-turn", events.len(), self.options.gathered_events)?;
        let built =
            BTreeMap::from_iter(events.iter().map(|it| (Arc::as_ptr(it), it.size() as u64)));
        at_most("bytes-of-turn", built.values().sum(), self.options.read_bytes)?;
        self.check_fairness(drill, &before)
    }

    /// The watchers that are behind.
    fn positions(&self) -> Vec<(WatcherId, Revision)> {
        self.behind().map(|(id, watcher)| (*id, watcher.position)).collect()
    }

    fn has_moved(&self, (id, from): &(WatcherId, Revision)) -> bool {
        self.watchers.get(id).is_none_or(|watcher| watcher.position > *from)
    }

    /// A fair order serves each other watcher only a few times before one that waits.
    fn patience(&self) -> usize {
        SLACK as usize * self.max_watchers.max(self.watchers.len())
    }

    fn check_fairness(&mut self, drill: &mut Drill, before: &[(WatcherId, Revision)]) -> Checked {
        let moved = Vec::from_iter(before.iter().filter(|it| self.has_moved(it)));
        if moved.windows(2).any(|pair| pair[0].1 != pair[1].1) {
            drill.mark("watches-drill:cohorts-merged");
        }
        // A turn that moves nobody has looked for its position, and may have been anybody's.
        let is_known = self.rot.is_none() && !moved.is_empty();
        let patience = self.patience();
        for (id, from) in before.iter().filter(|(id, _)| self.streams[&id.0].is_fast) {
            let Some(watcher) = self.watchers.get_mut(id) else { continue };
            let waits = is_known && watcher.position == *from;
            watcher.passed_over = if waits { watcher.passed_over + 1 } else { 0 };
            require(watcher.passed_over <= patience, "unfair-turns", || {
                format!("{id:?} waits while others have more than {patience} turns")
            })?;
        }
        Ok(())
    }

    /// Each watcher that no damage blocks advances, although a new event competes for each bit of
    /// credit.
    pub(super) fn serve_under_load(&mut self, drill: &mut Drill, stream: StreamId) -> Checked {
        let put = plain_put(self.harness.workload.key(drill), 0);
        drill.note(|| format!("{stream:?} reads one response at a time, and each time: {put}"));
        let mut waiting = self.positions();
        for _ in 0..self.patience() {
            let debt = self.stream(stream).credit.min(0).unsigned_abs();
            self.grant(stream, debt + 1);
            self.harness.apply_quietly(&put)?;
            self.follow(drill, &[])?;
            // The store finds the key of a damaged record only in the files that it has written.
            if self.rot.is_some() {
                self.harness.flush();
            }
            self.catch_up_fully(drill)?;
            waiting.retain(|it| it.0.0 == stream && !self.has_moved(it));
            waiting.retain(|(id, _)| !self.is_blocked(&self.watchers[id]));
            if waiting.is_empty() {
                return Ok(());
            }
            drill.mark("watches-drill:credit-reserved");
        }
        Err(breach("starves", format!("under steady load, {:?} never gets credit", waiting[0].0)))
    }

    /// A crowd that resumes at one revision reads the log once, and not again without credit.
    pub(super) fn check_crowd(&self, drill: &mut Drill) -> Checked {
        const CROWD: u64 = 24;
        drill.note(|| format!("{CROWD} new watchers replay the history"));
        let StoreHarness { store, disk, model, .. } = &self.harness;
        let options = WatchOptions { read_bytes: 1 << 40, ..WatchOptions::default() };
        let mut watches = Watches::new(options, store);
        let start = Some(model.oldest());
        let request = WatchRequest { range_end: "\0".into(), start, ..WatchRequest::default() };
        (0..CROWD).for_each(|id| watches.create(StreamId(id), request.clone(), store));
        let pass = model.logged_bytes + model.events.len() as u64 * RECORD_WORK;
        for (credit, allowed) in [(0, SLACK * pass), (0, 0), (AMPLE_CREDIT, SLACK * pass)] {
            let before = store.work_done();
            (0..CROWD).for_each(|id| watches.add_credit(StreamId(id), credit));
            (0..2 * CROWD).for_each(|_| drop(watches.catch_up(store, disk)));
            at_most("work-for-crowd", store.work_done() - before, allowed)?;
        }
        at_most("crowd-left-behind", watches.behind_count(), 0)
    }
}
