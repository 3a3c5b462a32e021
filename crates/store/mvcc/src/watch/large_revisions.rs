//! Gathers a revision that is too large for one turn, such as a delete of a million keys.
//!
//! Each watcher keeps its own events and knows how far they go. So it can change its cohort, or wait
//! for a read, and still gets each event once.

use std::sync::Arc;

use super::catching_up::CohortId;
use super::delivery::EventBatch;
use super::messages::{ChangeEvent, StreamId, WatchId};
use super::watcher_index::WatcherIndex;
use super::{WatcherId, WatcherState, Watches};
use crate::revision::{ChangeRevision, Revision};

impl Watches {
    /// How many changes of its next revision a watch has passed.
    #[doc(hidden)]
    #[must_use]
    pub fn passed_changes(&self, stream: StreamId, watch: WatchId) -> u32 {
        let watcher = self.watchers.get(&WatcherId { stream, watch });
        watcher.and_then(|watcher| watcher.gathered_through).map_or(0, |last| last.sub + 1)
    }

    /// Takes the events of a turn that has ended within its first revision, after the change `last`.
    /// Those of watchers that the turn has stopped are dropped, and gathered again.
    pub(super) fn keep_part(
        &mut self,
        last: ChangeRevision,
        batch: &mut EventBatch,
        index: &WatcherIndex,
    ) {
        for id in index.ids().into_iter().filter(|id| !batch.stopped.contains_key(id)) {
            let watcher = self.watchers.get_mut(&id).expect("a cohort's watcher exists");
            watcher.gathered_through = watcher.gathered_through.max(Some(last));
            self.gathered.entry(id).or_default();
        }
        for (id, event) in std::mem::take(&mut batch.events) {
            if !batch.stopped.contains_key(&id) {
                self.gathered.entry(id).or_default().push(event);
            }
        }
    }

    /// Drops what was gathered of a revision whose previous values a compaction has taken since. Its
    /// events would otherwise have them only in part.
    pub(super) fn restart_compacted(&mut self, compacted: Revision) {
        if std::mem::replace(&mut self.compacted, compacted) == compacted {
            return;
        }
        self.gathered.retain(|id, _| {
            let watcher = self.watchers.get_mut(id).expect("a watcher with events exists");
            watcher.gathered_through.take_if(|last| last.main <= compacted).is_none()
        });
        self.cohorts.drop_bookmarks_through(compacted);
    }

    /// Puts the kept events of a cohort's watchers before those of a turn that has got to `next`, if
    /// that completes their revision.
    pub(super) fn add_kept_parts(
        &mut self,
        cohort: CohortId,
        next: Revision,
        batch: &mut EventBatch,
    ) {
        let mut events: Vec<(WatcherId, Arc<ChangeEvent>)> = Vec::new();
        self.gathered.retain(|id, gathered| {
            let watcher = self.watchers.get_mut(id).expect("a watcher with events exists");
            let end = batch.stopped.get(id).map_or(next, |stopped| next.min(*stopped));
            let is_complete = watcher.state == WatcherState::Behind(cohort)
                && watcher.gathered_through.take_if(|last| last.main < end).is_some();
            if is_complete {
                events.extend(gathered.drain(..).map(|event| (*id, event)));
            }
            !is_complete
        });
        batch.events.splice(..0, events);
    }
}
