//! The events of watches, compared with the changes of each revision.
//!
//! First each watch is judged by itself: revisions ascend and come whole, no event comes twice, none was
//! filtered out or lies before the start, and no event follows that a progress notification excludes. That
//! says from which revision up to which a watch was told everything, so that afterwards the replay can ask,
//! revision by revision, whether it was told exactly what happened. A watch that gets no more events got no
//! wrong ones: a history cannot say whether some were still to come.

use std::ops::Deref;

use quorate_history::{
    Data, KeyValue, OperationId, Watch, WatchEvent, WatchEventKind, WatchFilter, WatchResponse,
};

use crate::etcd::model::calls::Span;
use crate::etcd::model::store::{Mismatch, Store};
use crate::etcd::report::findings::{Difference, Finding, WatchFault};

/// A watch with its events.
#[derive(Debug)]
pub(crate) struct WatchEvents<'a> {
    /// The operation among those of the plan.
    pub(crate) item: usize,
    request: &'a Watch,
    span: Span,
    /// It was told everything from the first of these revisions up to, with it, the second.
    covers: (u64, u64),
    /// By revision.
    events: Vec<(u64, &'a WatchEvent)>,
}

/// All that one watch tells about the store, besides the events.
#[derive(Debug, Default)]
pub(crate) struct WatchObservations {
    /// Revisions that there were, and when.
    pub(crate) revisions: Vec<(u64, u64)>,
    /// The compacted revision, and when the watch was told.
    pub(crate) compacted: Option<(u64, u64)>,
}

/// How far a watch is while its responses are read. `E` is how its events are held.
#[derive(Debug)]
pub(crate) struct WatchProgress<E> {
    /// Everything before it was told; `None` as long as it is not known where the watch began.
    pub(crate) next: Option<u64>,
    pub(crate) first: Option<u64>,
    /// The last revision that it was told of, be it by an event or by a progress notification.
    reached: u64,
    is_begun: bool,
    /// The highest revision that a response told of.
    newest: u64,
    /// The last response was a part of a larger one.
    is_open: bool,
    /// By revision.
    pub(crate) events: Vec<(u64, E)>,
    pub(crate) received: WatchObservations,
}

impl<'a> WatchEvents<'a> {
    /// Reads what a watch was told, with the times.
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

    /// The same of a watch that was read before, as far as it matters to the revisions after one.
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

    /// All puts that it was told of.
    pub(crate) fn puts(&self) -> impl Iterator<Item = (u64, &'a KeyValue)> {
        let puts = self.events.iter().filter(|(_, event)| event.kind == WatchEventKind::Put);
        puts.map(|(revision, event)| (*revision, &event.kv))
    }

    /// All values that it was told of.
    pub(crate) fn values(&self) -> impl Iterator<Item = &'a Data> {
        let events = self.events.iter().map(|(_, event)| *event);
        let kvs = events.flat_map(|event| [Some(&event.kv), event.prev_kv.iter().flatten().next()]);
        kvs.flatten().filter_map(|kv| kv.value.as_ref())
    }

    /// Compares what it was told of the last revision that was made. `may_be_compacted`: the store may have
    /// given up the revision before it by then, and with it the previous values.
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

/// Whether a watch filters puts out, or deletes.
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

    /// The first and the last revision of which it was told everything; the parts of a response that was
    /// never completed do not prove that any event is missing.
    pub(crate) fn covers(&self) -> (u64, u64) {
        let next = self.next.unwrap_or(1);
        (self.first.unwrap_or(next), next - 1)
    }

    /// Whether nothing of it is left that matters.
    pub(crate) fn is_empty(&self) -> bool {
        self.events.is_empty() && self.received.revisions.is_empty()
    }

    /// Forgets what it was told of revisions up to one.
    pub(crate) fn forget(&mut self, until: u64) {
        // A revision that it was not told in full may go on.
        let received = until.min(self.covers().1);
        self.events.drain(..self.events.partition_point(|(revision, _)| *revision <= received));
        let received = &mut self.received.revisions;
        received.drain(..received.partition_point(|(revision, _)| *revision <= until));
    }

    /// Takes a response, whose events are held as `hold` does it.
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
            // Later responses at the same revision say less.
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
            // Before 3.5.22 and 3.6.2 etcd also says so to watches that begin later.
            self.reached = through;
            self.next = self.next.max(Some(through + 1));
            self.first = self.first.or(self.next);
            return Ok(());
        }
        if response.events.is_empty() {
            // That the watch exists: from here on it is told everything.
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
