//! Checks the events of watches.
//!
//! Each watch is first checked alone: revisions ascend and are not split, no event is duplicated,
//! filtered out or before the start, and none contradicts a progress notification. That gives the
//! range of revisions that the watch covers. The replay then compares the events of each covered
//! revision with its changes. A watch that falls silent is not wrong: a history cannot show whether
//! more events were to come.

use std::ops::Deref;

use quorate_history::{
    Data, KeyValue, OperationId, Watch, WatchEvent, WatchEventKind, WatchFilter, WatchResponse,
};

use crate::etcd::model::ranked_requests::Span;
use crate::etcd::model::store::{Mismatch, Store};
use crate::etcd::report::findings::{Difference, Finding, WatchFault};

/// A watch with its events.
#[derive(Debug)]
pub(crate) struct WatchEvents<'a> {
    /// The watch's index in `IndexedHistory::items`.
    pub(crate) item: usize,
    request: &'a Watch,
    span: Span,
    /// The inclusive range of revisions for which the watch must have received every event.
    covers: (u64, u64),
    /// Sorted by revision.
    events: Vec<(u64, &'a WatchEvent)>,
}

/// The facts about the store in a watch's responses, besides the events.
#[derive(Debug, Default)]
pub(crate) struct WatchObservations {
    /// Revisions, each with the time by which it existed.
    pub(crate) revisions: Vec<(u64, u64)>,
    /// The compact revision that canceled the watch, and the time of that response.
    pub(crate) compacted: Option<(u64, u64)>,
}

/// The state of a watch while its responses are read. `E` is a pointer to an event.
#[derive(Debug)]
pub(crate) struct WatchProgress<E> {
    /// The watch has received all events before this revision; `None` while its start is unknown.
    pub(crate) next: Option<u64>,
    pub(crate) first: Option<u64>,
    /// The revision of the last event or progress notification.
    reached: u64,
    is_begun: bool,
    /// The highest revision in any response.
    newest: u64,
    /// The last response was a fragment.
    is_open: bool,
    /// Sorted by revision.
    pub(crate) events: Vec<(u64, E)>,
    pub(crate) received: WatchObservations,
}

impl<'a> WatchEvents<'a> {
    /// Reads a watch's responses, each with its time.
    pub(crate) fn read(
        id: OperationId,
        item: usize,
        request: &'a Watch,
        span: Span,
        responses: &[(u64, &'a WatchResponse)],
    ) -> Result<(Self, WatchObservations), Box<Finding<'a>>> {
        let mut progress = WatchProgress::of(request);
        for (time, response) in responses {
            let read = progress.read(request, response, *time, |event| event);
            read.map_err(|fault| Finding::Watch { id, watch: request, fault })?;
        }
        let covers = progress.covers();
        let mut events = progress.events;
        events.truncate(events.partition_point(|(revision, _)| *revision <= covers.1));
        Ok((Self { item, request, span, covers, events }, progress.received))
    }

    /// The events after `revision` of a watch whose responses were already read.
    pub(crate) fn after<E: Deref<Target = WatchEvent>>(
        revision: u64,
        item: usize,
        request: &'a Watch,
        span: Span,
        progress: &'a WatchProgress<E>,
    ) -> Self {
        let covers = progress.covers();
        let events = &progress.events;
        let position = |revision: u64| events.partition_point(|(at, _)| *at <= revision);
        let from = position(revision);
        let events = events[from..position(covers.1).max(from)].iter();
        let events = events.map(|(revision, event)| (*revision, &**event)).collect();
        Self { item, request, span, covers, events }
    }

    /// The put events, each with its revision.
    pub(crate) fn puts(&self) -> impl Iterator<Item = (u64, &'a KeyValue)> {
        let puts = self.events.iter().filter(|(_, event)| event.kind == WatchEventKind::Put);
        puts.map(|(revision, event)| (*revision, &event.kv))
    }

    /// All values in the events, previous ones included.
    pub(crate) fn values(&self) -> impl Iterator<Item = &'a Data> {
        let events = self.events.iter().map(|(_, event)| *event);
        let kvs = events.flat_map(|event| [Some(&event.kv), event.prev_kv.iter().flatten().next()]);
        kvs.flatten().filter_map(|kv| kv.value.as_ref())
    }

    /// Compares the events of `revision`, the store's latest, with its changes. If
    /// `may_be_compacted`, the previous values may be missing.
    pub(crate) fn compare(
        &self,
        revision: u64,
        store: &Store<'_, 'a>,
        keys: &[&'a Data],
        may_be_compacted: bool,
    ) -> Result<(), Mismatch<'a>> {
        if revision < self.covers.0 || revision > self.covers.1 {
            return Ok(());
        }
        let received = &self.events[self.events.partition_point(|(at, _)| *at < revision)..];
        let received =
            received.iter().take_while(|(at, _)| *at == revision).map(|(_, event)| *event);
        for event in received.clone() {
            let Ok(rank) = keys.binary_search(&&event.kv.key) else {
                let difference = Difference::Surplus { key: &event.kv.key };
                return Err(Mismatch::of_call(difference));
            };
            self.compare_event(revision, event, rank as u32, store, may_be_compacted)?;
        }
        for rank in store.written(revision).filter(|rank| self.span.ranks().contains(rank)) {
            let key = keys[rank as usize];
            let is_put = store.at(rank, revision).is_some();
            let is_received = received.clone().any(|event| event.kv.key == *key);
            if !is_received && !is_filtered(self.request, is_put) {
                let difference = Difference::MissingEvent { key, written: revision };
                return Err(Mismatch::of_key(rank, difference));
            }
        }
        Ok(())
    }

    fn compare_event(
        &self,
        revision: u64,
        event: &'a WatchEvent,
        rank: u32,
        store: &Store<'_, 'a>,
        may_be_compacted: bool,
    ) -> Result<(), Mismatch<'a>> {
        let key = &event.kv.key;
        let now = store.at(rank, revision);
        let is_written = store.written(revision).any(|written| written == rank);
        let kind = if now.is_some() { WatchEventKind::Put } else { WatchEventKind::Delete };
        if !is_written || !self.span.ranks().contains(&rank) || kind != event.kind {
            return Err(Mismatch::of_key(rank, Difference::SpuriousEvent { key }));
        }
        if let Some(now) = now {
            store.compare_kv(&event.kv, rank, now, false)?;
        }
        let is_update = event.only_says_key_existed();
        let before = store.at(rank, revision - 1).filter(|_| self.request.prev_kv || is_update);
        match (&event.prev_kv, before) {
            (None, _) | (Some(None), None) => Ok(()),
            (Some(Some(kv)), Some(before)) => store.compare_kv(kv, rank, before, false),
            (Some(Some(_)), None) if is_update => {
                Err(Mismatch::of_key(rank, Difference::CreationNotFlagged { key }))
            }
            (Some(Some(_)), None) => Err(Mismatch::of_key(rank, Difference::Surplus { key })),
            (Some(None), Some(_)) if may_be_compacted => Ok(()),
            (Some(None), Some(before)) => {
                let written = before.modified;
                Err(Mismatch::of_key(rank, Difference::Missing { key, written }))
            }
        }
    }
}

/// Whether the watch filters out puts (`is_put`) or deletes.
pub(crate) fn is_filtered(request: &Watch, is_put: bool) -> bool {
    request.filters.contains(if is_put { &WatchFilter::NoPut } else { &WatchFilter::NoDelete })
}

impl<E: Deref<Target = WatchEvent>> WatchProgress<E> {
    pub(crate) fn of(request: &Watch) -> Self {
        let start = request.start.map(|start| start.0).filter(|start| *start != 0);
        Self {
            next: start,
            first: start,
            reached: 0,
            is_begun: false,
            newest: 0,
            is_open: false,
            events: Vec::new(),
            received: WatchObservations::default(),
        }
    }

    /// The first and the last revision for which the watch must have received every event. The
    /// fragments of an unfinished response do not prove that an event is missing.
    pub(crate) fn covers(&self) -> (u64, u64) {
        let next = self.next.unwrap_or(1);
        (self.first.unwrap_or(next), next - 1)
    }

    /// Whether no event or revision is left to check.
    pub(crate) fn is_empty(&self) -> bool {
        self.events.is_empty() && self.received.revisions.is_empty()
    }

    /// Drops the events and revisions up to `until`.
    pub(crate) fn forget(&mut self, until: u64) {
        // A partly received revision may continue in the next fragment.
        let received = until.min(self.covers().1);
        self.events.drain(..self.events.partition_point(|(revision, _)| *revision <= received));
        let received = &mut self.received.revisions;
        received.drain(..received.partition_point(|(revision, _)| *revision <= until));
    }

    /// Reads one response. `hold` converts each event for storage.
    pub(crate) fn read<'r>(
        &mut self,
        request: &Watch,
        response: &'r WatchResponse,
        time: u64,
        hold: impl FnMut(&'r WatchEvent) -> E,
    ) -> Result<(), WatchFault> {
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        let header = response.revision.map(|revision| revision.0);
        let newest = response.events.iter().filter_map(|event| event.kv.modified).max();
        if let Some(revision) = header.max(newest.map(|newest| newest.0)) {
            // Later responses at the same revision give weaker bounds.
            if revision > self.newest {
                self.newest = revision;
                self.received.revisions.push((revision, time));
            }
        }
        if let Some(oldest) = response.compact_revision.filter(|oldest| oldest.0 != 0) {
            if self.next.is_some_and(|next| next >= oldest.0) {
                return Err(WatchFault::SpuriousCancel { oldest });
            }
            self.received.compacted = Some((oldest.0, time));
            return Ok(());
        }
        if response.progress {
            let Some(through) = header else { return Ok(()) };
            if through < self.reached {
                return Err(WatchFault::ProgressWentBack { through, reached: self.reached });
            }
            // A client that resumes from here would get events that it has not asked for.
            if let Some(start) = request.start.filter(|start| through + 1 < start.0) {
                return Err(WatchFault::ProgressBeforeStart { through, start });
            }
            self.reached = through;
            self.next = self.next.max(Some(through + 1));
            self.first = self.first.or(self.next);
            return Ok(());
        }
        if response.events.is_empty() {
            // The response to the creation: the watch receives every later revision.
            if is_first && self.next.is_none() {
                self.next = header.map(|revision| revision + 1);
                self.first = self.next;
            }
            return Ok(());
        }
        self.read_events(request, response, hold)
    }

    fn read_events<'r>(
        &mut self,
        request: &Watch,
        response: &'r WatchResponse,
        mut hold: impl FnMut(&'r WatchEvent) -> E,
    ) -> Result<(), WatchFault> {
        let header = response.revision.map(|revision| revision.0);
        let last = self.events.last().map(|(revision, _)| *revision);
        let mut newest = last.filter(|_| self.is_open);
        for event in &response.events {
            let key = &event.kv.key;
            let Some(revision) = event.kv.modified.map(|revision| revision.0) else { continue };
            if let Some(next) = self.next.filter(|next| revision < *next) {
                return Err(WatchFault::StaleEvent { key: key.clone(), revision, next });
            }
            if newest.is_some_and(|newest| revision < newest) {
                return Err(WatchFault::OutOfOrder { revision });
            }
            if header.is_some_and(|header| revision > header) {
                return Err(WatchFault::AheadOfTheStore { revision });
            }
            if is_filtered(request, event.kind == WatchEventKind::Put) {
                return Err(WatchFault::FilteredOut { key: key.clone(), revision });
            }
            newest = Some(revision);
            let same = self.events.iter().rev().take_while(|(at, _)| *at == revision);
            if same.into_iter().any(|(_, other)| other.kv.key == *key) {
                return Err(WatchFault::DuplicateEvent { key: key.clone(), revision });
            }
            self.events.push((revision, hold(event)));
        }
        self.reached = self.reached.max(newest.unwrap_or(0));
        self.is_open = response.fragment;
        if let Some(newest) = newest.filter(|_| !response.fragment) {
            self.first = self.first.or(self.events.first().map(|(revision, _)| *revision));
            self.next = Some(newest + 1);
        }
        Ok(())
    }
}
