//! Tracks watches for the streaming check.
//!
//! A watch may receive a revision at once or much later. The replay compares the events of
//! revisions that are not settled yet. For settled revisions this module retains the changes that
//! each watch has not received, and compares them with its events when those arrive.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use quorate_history::{
    ClientId, Data, EtcdOp, Op, OperationId, Watch, WatchEvent, WatchEventKind, WatchResponse,
};

use super::watch_event_checks::{WatchProgress, is_filtered};
use crate::etcd::model::key_range::in_range;
use crate::etcd::model::store::Change;
use crate::etcd::report::findings::WatchFault;
use crate::window_buffer::MaybeOwned;

/// Limits the changes that are kept for watches that begin in the past or lag.
const MAX_RETAINED_CHANGES: usize = 1 << 16;

/// The most recent changes of settled revisions, in order.
#[derive(Debug)]
struct Changes {
    all: VecDeque<Rc<Change>>,
    /// `all` has every change after this revision.
    after: u64,
}

impl Changes {
    /// An empty list that begins after `revision`.
    const fn after(revision: u64) -> Self {
        Self { all: VecDeque::new(), after: revision }
    }

    fn push(&mut self, change: &Rc<Change>) {
        if self.all.len() == MAX_RETAINED_CHANGES
            && let Some(oldest) = self.all.pop_front()
        {
            self.after = oldest.revision;
        }
        self.all.push_back(change.clone());
    }

    /// Forgets the changes after a revision.
    fn roll_back(&mut self, revision: u64) {
        while self.all.back().is_some_and(|change| change.revision > revision) {
            self.all.pop_back();
        }
        self.after = self.after.min(revision);
    }

    /// The changes up to a revision.
    fn until(&self, revision: u64) -> impl Iterator<Item = &Change> {
        self.all.iter().map(|change| &**change).take_while(move |it| it.revision <= revision)
    }
}

#[derive(Debug)]
pub(crate) struct TrackedWatch<'h> {
    pub(crate) id: OperationId,
    client: ClientId,
    pub(crate) invoked: u64,
    op: MaybeOwned<'h, Op>,
    pub(crate) progress: WatchProgress<Rc<WatchEvent>>,
    /// The settled changes that the watch has not received yet.
    due: Changes,
    /// The events up to this revision are verified.
    checked: u64,
    is_closed: bool,
    /// The watch received a wrong response, so its further responses are ignored.
    pub(crate) is_excused: bool,
}

/// Why the tracker cannot use a watch response.
#[derive(Debug)]
pub(crate) enum ResponseError<'w> {
    /// The watch contradicts itself.
    Wrong(OperationId, &'w Watch, WatchFault),
    /// The response reports a compaction, which only a check of the whole history can judge.
    Compacted,
}

/// All watches of a history.
#[derive(Debug, Default)]
pub(crate) struct WatchTracker<'h> {
    pub(crate) watches: Vec<TrackedWatch<'h>>,
    /// `None` before the first watch.
    changes: Option<Changes>,
    /// The events of all watches, by revision. Most watches get the same events, and share them.
    events: BTreeMap<u64, Vec<Rc<WatchEvent>>>,
}

impl<'h> WatchTracker<'h> {
    /// Whether there ever was a watch.
    pub(crate) const fn is_any(&self) -> bool {
        self.changes.is_some()
    }

    /// Starts to track a watch. The revisions up to `settled` are settled.
    pub(crate) fn open(
        &mut self,
        id: OperationId,
        client: ClientId,
        invoked: u64,
        op: MaybeOwned<'h, Op>,
        settled: u64,
    ) {
        let changes = self.changes.get_or_insert(Changes::after(settled));
        let mut watch = TrackedWatch {
            id,
            client,
            invoked,
            progress: WatchProgress::of(watch_request(&op)),
            op,
            due: Changes::after(changes.after),
            checked: 0,
            is_closed: false,
            is_excused: false,
        };
        changes.all.iter().for_each(|change| watch.expect_event(change));
        self.watches.push(watch);
    }

    pub(crate) fn close(&mut self, client: ClientId) -> bool {
        let open = self.open_at(client);
        if let Some(at) = open {
            self.watches[at].is_closed = true;
        }
        open.is_some()
    }

    fn open_at(&self, client: ClientId) -> Option<usize> {
        self.watches.iter().position(|watch| watch.client == client && !watch.is_closed)
    }

    /// Records a response to the client's watch.
    pub(crate) fn receive(
        &mut self,
        client: ClientId,
        response: &WatchResponse,
        time: u64,
    ) -> Result<(), ResponseError<'_>> {
        let at = self.open_at(client).expect("a watch response has an invocation");
        let events = &mut self.events;
        let share = |event: &WatchEvent| {
            let revision = event.kv.modified.map_or(0, |revision| revision.0);
            let known = events.entry(revision).or_default();
            if let Some(known) = known.iter().find(|known| ***known == *event) {
                return known.clone();
            }
            let event = Rc::new(event.clone());
            known.push(event.clone());
            event
        };
        let TrackedWatch { id, op, progress, is_excused, .. } = &mut self.watches[at];
        if response.compact_revision.is_some_and(|revision| revision.0 != 0) {
            return Err(ResponseError::Compacted);
        }
        if !*is_excused && let Err(fault) = progress.read(watch_request(op), response, time, share)
        {
            *is_excused = true;
            return Err(ResponseError::Wrong(*id, watch_request(op), fault));
        }
        Ok(())
    }

    /// Compares the events of a client's watch with the settled changes. `None` if those are no
    /// longer retained.
    pub(crate) fn has_right_events(&mut self, client: ClientId, settled: u64) -> Option<bool> {
        let at = self.open_at(client).filter(|at| !self.watches[*at].is_excused);
        at.map_or(Some(true), |at| self.watches[at].has_right_events(settled))
    }

    pub(crate) fn is_watch(&self, id: OperationId) -> bool {
        self.watches.iter().any(|watch| watch.id == id)
    }

    /// Ignores further responses of the watch `id`. Returns whether such a watch exists.
    pub(crate) fn stop_judging(&mut self, id: OperationId) -> bool {
        let watch = self.watches.iter_mut().find(|watch| watch.id == id);
        watch.map(|watch| watch.is_excused = true).is_some()
    }

    /// Settles the revisions up to `until`, and queues their changes for the watches that have not
    /// received them. No revision before `oldest` is ever checked again.
    pub(crate) fn settle(&mut self, until: u64, oldest: u64, changes: Vec<Change>) {
        let changes: Vec<Rc<Change>> = changes.into_iter().map(Rc::new).collect();
        for watch in &mut self.watches {
            let (_, received) = watch.progress.covers();
            watch.checked = watch.checked.max(received.min(until));
            for change in changes.iter().filter(|change| change.revision > received) {
                watch.expect_event(change);
            }
            watch.progress.forget(oldest);
        }
        if let Some(known) = &mut self.changes {
            changes.iter().for_each(|change| known.push(change));
        }
        self.events = self.events.split_off(&(oldest + 1));
        self.watches.retain(|watch| !watch.is_closed || !watch.progress.is_empty());
    }

    /// Reopens the revisions after `revision`.
    pub(crate) fn roll_back(&mut self, revision: u64) {
        if let Some(changes) = &mut self.changes {
            changes.roll_back(revision);
        }
        for watch in &mut self.watches {
            watch.due.roll_back(revision);
            watch.checked = watch.checked.min(revision);
        }
    }
}

impl TrackedWatch<'_> {
    pub(crate) fn watch_request(&self) -> (&EtcdOp, &Watch) {
        match &*self.op {
            Op::Etcd(op @ EtcdOp::Watch(watch)) => (op, watch),
            _ => unreachable!("only watches are tracked"),
        }
    }

    /// Expects the event of a change, if the watch asked for it.
    fn expect_event(&mut self, change: &Rc<Change>) {
        let request = watch_request(&self.op);
        if !self.is_closed
            && holds(request, &change.key)
            && !is_filtered(request, change.now.is_some())
        {
            self.due.push(change);
        }
    }

    /// Compares the watch's events with the settled changes. `None` if those are no longer
    /// retained.
    fn has_right_events(&mut self, settled: u64) -> Option<bool> {
        let (first, last) = self.progress.covers();
        let (from, to) = (first.max(self.checked + 1), last.min(settled));
        if from > to {
            return Some(true);
        }
        if from <= self.due.after {
            return None;
        }
        let events = &self.progress.events;
        let position = |revision: u64| events.partition_point(|(at, _)| *at <= revision);
        let received = &events[position(from - 1)..position(to)];
        let due = self.due.until(to).filter(|change| change.revision >= from);
        let mut count = 0;
        for change in due {
            count += 1;
            let at = received.partition_point(|(at, _)| *at < change.revision);
            let mut received = received[at..].iter().take_while(|(at, _)| *at == change.revision);
            let event = received.find(|(_, event)| event.kv.key == change.key);
            if !event
                .is_some_and(|(_, event)| is_right(event, change, watch_request(&self.op).prev_kv))
            {
                return Some(false);
            }
        }
        if count != received.len() {
            return Some(false);
        }
        self.checked = to;
        while self.due.all.front().is_some_and(|change| change.revision <= to) {
            self.due.all.pop_front();
        }
        Some(true)
    }
}

fn is_right(event: &WatchEvent, change: &Change, asks_prev_kv: bool) -> bool {
    let is_now = match (&change.now, event.kind) {
        (Some(now), WatchEventKind::Put) => now.is_shown_by(&event.kv),
        (None, WatchEventKind::Delete) => true,
        _ => false,
    };
    let before = change.before.as_ref().filter(|_| asks_prev_kv || event.only_says_key_existed());
    is_now
        && match (&event.prev_kv, before) {
            (None, _) | (Some(None), None) => true,
            (Some(Some(kv)), Some(before)) => before.is_shown_by(kv),
            _ => false,
        }
}

fn watch_request<'w>(op: &'w MaybeOwned<'_, Op>) -> &'w Watch {
    match &**op {
        Op::Etcd(EtcdOp::Watch(watch)) => watch,
        _ => unreachable!("only watches are tracked"),
    }
}

/// Whether a key is in the watched range.
pub(crate) fn holds(request: &Watch, key: &Data) -> bool {
    in_range(&request.key, request.range_end.as_ref(), key)
}
