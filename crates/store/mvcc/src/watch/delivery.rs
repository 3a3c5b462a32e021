//! Turns changes into events, and delivers these to the watchers.
//!
//! Builds each event once for all its watchers. A watcher receives all events of a revision or
//! none, and a stream without credit receives none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_vfs::Disk;

use super::messages::{ChangeEvent, EventKind, WatchNews};
use super::watcher_index::WatcherIndex;
use super::{Watcher, WatcherId, WatcherState, Watches};
use crate::response::KeyValue;
use crate::revision::Revision;
use crate::revision_log::Record;
use crate::revision_log::damage::Damage;
use crate::store::Store;

/// Events to deliver, in the order of the changes.
#[derive(Clone, Debug, Default)]
pub(super) struct EventBatch {
    pub(super) events: Vec<(WatcherId, Arc<ChangeEvent>)>,
    /// The size of the events in memory, in bytes: with previous values, and each event once.
    pub(super) bytes: u64,
    /// The watchers that a damaged record blocks, each with the record's revision.
    pub(super) stopped: BTreeMap<WatcherId, Revision>,
    /// The damage that keeps events from being built.
    pub(super) damage: Vec<Damage>,
    /// The first revision with a previous value that was not ready.
    not_ready: Option<Revision>,
    /// How many previous values of later revisions were read ahead.
    read_ahead: usize,
}

/// A turn reads so many previous values of later revisions ahead.
const MAX_READ_AHEAD: usize = 64;

impl EventBatch {
    pub(super) fn len(&self) -> usize {
        self.events.len()
    }

    /// Whether any watcher wants a change.
    pub(super) fn is_wanted(
        &self,
        record: &Record,
        index: &WatcherIndex,
        watchers: &BTreeMap<WatcherId, Watcher>,
    ) -> bool {
        let mut is_wanted = false;
        index.visit(&record.kv.key, &mut |id| {
            is_wanted |= !self.stopped.contains_key(&id) && watchers[&id].wants(record);
        });
        is_wanted
    }

    /// Adds the events of a change, one for each watcher that wants it.
    pub(super) fn add(
        &mut self,
        record: &Record,
        index: &WatcherIndex,
        watchers: &BTreeMap<WatcherId, Watcher>,
        store: &Store,
        disk: &dyn Disk,
    ) {
        self.read_ahead(record, index, watchers, store, disk);
        let (mut plain, mut with_previous) = (None, None);
        index.visit(&record.kv.key, &mut |id| {
            let watcher = &watchers[&id];
            if !watcher.wants(record) || self.stopped.contains_key(&id) {
                return;
            }
            let event = if watcher.request.prev_kv {
                with_previous.get_or_insert_with(|| {
                    let previous = store.keyspace().previous(record, disk);
                    previous.map(|previous| Arc::new(event(record, previous)))
                })
            } else {
                plain.get_or_insert_with(|| Ok(Arc::new(event(record, None))))
            };
            match event {
                Ok(event) => self.events.push((id, Arc::clone(event))),
                Err(damage) => {
                    if damage.is_not_ready() {
                        self.not_ready.get_or_insert(record.revision.main);
                    }
                    if self.damage.last() != Some(damage) {
                        self.damage.push(damage.clone());
                    }
                    self.stopped.insert(id, record.revision.main);
                }
            }
        });
        let built = [plain, with_previous].into_iter().flatten().flatten();
        self.bytes += built.map(|event| event.size() as u64).sum::<u64>();
    }

    /// Once a previous value was not ready, tries those that stopped watchers will need next. A
    /// watcher gets a revision as a whole, and would otherwise need an attempt for each of its keys.
    fn read_ahead(
        &mut self,
        record: &Record,
        index: &WatcherIndex,
        watchers: &BTreeMap<WatcherId, Watcher>,
        store: &Store,
        disk: &dyn Disk,
    ) {
        let Some(first) = self.not_ready else { return };
        let mut is_needed = false;
        index.visit(&record.kv.key, &mut |id| {
            let watcher = &watchers[&id];
            is_needed |=
                self.stopped.contains_key(&id) && watcher.request.prev_kv && watcher.wants(record);
        });
        let is_later = record.revision.main > first;
        if is_needed && (!is_later || self.read_ahead < MAX_READ_AHEAD) {
            self.read_ahead += usize::from(is_later);
            // So the turn ends about where its repetition will, which then needs all these reads.
            self.bytes += store.keyspace().previous_bytes(record);
            let _ = store.keyspace().previous(record, disk);
        }
    }

    /// Blocks all watchers of a key from a revision on.
    pub(super) fn stop_watchers_of(
        &mut self,
        key: &[u8],
        revision: Revision,
        index: &WatcherIndex,
    ) {
        index.visit(key, &mut |id| {
            self.stopped.entry(id).or_insert(revision);
        });
    }

    /// Keeps only the events of these watchers.
    pub(super) fn keep_for(&mut self, watchers: &BTreeSet<WatcherId>) {
        self.events.retain(|(id, _)| watchers.contains(id));
        self.stopped.retain(|id, _| watchers.contains(id));
    }

    /// Drops all events from a revision on.
    pub(super) fn cut(&mut self, revision: Revision) {
        self.events.retain(|(_, event)| event.kv.mod_revision < revision);
        self.stopped.retain(|_, stopped| *stopped < revision);
    }

    /// The events of each watcher. The watcher with the oldest event comes first.
    fn by_watcher(&mut self) -> Vec<(WatcherId, Vec<Arc<ChangeEvent>>)> {
        let stopped = &self.stopped;
        if !stopped.is_empty() {
            self.events.retain(|(id, event)| {
                stopped.get(id).is_none_or(|stopped| event.kv.mod_revision < *stopped)
            });
        }
        self.events.sort_by_key(|(id, _)| *id);
        let mut by_watcher: Vec<(WatcherId, Vec<Arc<ChangeEvent>>)> = Vec::new();
        for (id, event) in self.events.drain(..) {
            match by_watcher.last_mut() {
                Some((last, events)) if *last == id => events.push(event),
                _ => by_watcher.push((id, vec![event])),
            }
        }
        by_watcher.sort_by_key(|(_, events)| events[0].kv.mod_revision);
        by_watcher
    }
}

impl Watcher {
    fn wants(&self, record: &Record) -> bool {
        let is_filtered =
            if record.is_tombstone { self.request.no_delete } else { self.request.no_put };
        let is_new = Some(record.revision) > self.gathered_through;
        record.revision.main >= self.from && is_new && !is_filtered
    }
}

fn event(record: &Record, prev_kv: Option<KeyValue>) -> ChangeEvent {
    if record.is_tombstone {
        let (key, mod_revision) = (record.kv.key.clone(), record.revision.main);
        let kv = KeyValue { key, mod_revision, ..KeyValue::default() };
        return ChangeEvent { kind: EventKind::Delete, kv, prev_kv };
    }
    ChangeEvent { kind: EventKind::Put, kv: record.kv.clone(), prev_kv }
}

impl Watches {
    /// Sends the events of the store's newest transaction to the synced watchers. Call it after
    /// each transaction, each part of a long write, and each replacement of the store. Returns the
    /// damage that prevents events.
    pub fn follow(&mut self, store: &Store, disk: &dyn Disk) -> Vec<Damage> {
        if store.is_in_long_write() || store.last_long_write() == Some(self.head.next()) {
            return self.follow_part(store, disk);
        }
        self.parts = None;
        let (last, current) = (self.head, store.revision());
        assert!(last <= current, "the store's revision never goes back");
        if last == current {
            return Vec::new();
        }
        self.head = current;
        if self.synced.len() == 0 {
            return Vec::new();
        }
        let mut index = std::mem::take(&mut self.synced);
        let mut batch = EventBatch::default();
        let mut newest = store.keyspace().log().newest(current).peekable();
        if last.next() < current || newest.peek().is_none() {
            // The store was replaced: the changes in between have to be read.
            for id in index.ids() {
                let from = self.watchers[&id].from.max(last.next());
                self.attach(id, from, store.compact_revision());
            }
            return Vec::new();
        }
        for record in newest {
            batch.add(record, &index, &self.watchers, store, disk);
        }
        let damage = std::mem::take(&mut batch.damage);
        self.deliver(batch, &mut index);
        self.synced = index;
        damage
    }

    /// Delivers the gathered events. Watchers without credit, and those that damage blocks, leave
    /// `index`.
    pub(super) fn deliver(&mut self, mut batch: EventBatch, index: &mut WatcherIndex) {
        for (id, events) in batch.by_watcher() {
            let first = events[0].kv.mod_revision;
            if !self.streams[&id.stream].credit.admits(self.watchers[&id].rank, &events) {
                index.remove(&self.watchers[&id].keys, id);
                self.set_state(id, WatcherState::Waiting, first);
                self.wait_for_credit(id);
                batch.stopped.remove(&id);
                continue;
            }
            self.send(id, events);
        }
        let mut blocked = BTreeMap::<Revision, Vec<WatcherId>>::new();
        for (id, revision) in batch.stopped {
            index.remove(&self.watchers[&id].keys, id);
            blocked.entry(revision).or_default().push(id);
        }
        for (revision, watchers) in blocked {
            self.block(revision, &watchers);
        }
    }

    /// Sends events to one watcher, in fragments if they are large and the watch allows that.
    fn send(&mut self, id: WatcherId, events: Vec<Arc<ChangeEvent>>) {
        let rank = self.credit_mut(id.stream).next_rank();
        let watcher = self.watchers.get_mut(&id).expect("a watcher with events exists");
        (watcher.rank, watcher.is_quiet) = (rank, false);
        let limit = if watcher.request.fragment { self.options.response_bytes } else { usize::MAX };
        let (mut part, mut bytes) = (Vec::new(), 0_usize);
        if limit == usize::MAX {
            part = events;
        } else {
            for event in events {
                let size = event.size();
                if !part.is_empty() && bytes.saturating_add(size) > limit {
                    let events = std::mem::take(&mut part);
                    self.respond(
                        id.stream,
                        id.watch,
                        WatchNews::Events { events, is_fragment: true },
                    );
                    bytes = 0;
                }
                bytes += size;
                part.push(event);
            }
        }
        self.respond(id.stream, id.watch, WatchNews::Events { events: part, is_fragment: false });
        self.release_credit(id);
    }
}
