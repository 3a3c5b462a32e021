//! Watches: each client receives every event that it requested, in order, exactly once.
//!
//! Owns the watchers, their positions, and each stream's flow-control credit. Reads the store and
//! never changes it; knows no time and no network.
//!
//! **The store is a log of changes, so a watcher is a position in it.** *Synced* watchers, as etcd
//! calls them, are at its end and receive each transaction's events from memory. A watcher that is
//! behind shares a *cohort* with all others at its position. Cohorts take turns at reading a
//! bounded part of the log. A cohort absorbs those that it passes, and at the end of the log its
//! watchers become synced. A client that does not read runs out of credit, and its watchers *wait*
//! at their positions. So a slow client costs a position for each watch, not a queue of events, and
//! delays no other client. Watchers also wait while the credit is reserved for another one
//! (`flow_control`).
//!
//! Without a queue there is also no seam between old and new events, where etcd lost some.
//!
//! ```text
//!   created ──▶ synced ◀────────── the end of the log ─────────┐
//!      │           │ the store was replaced                    │
//!      └──────▶ behind, in a cohort ── reads on, in turns ─────┘
//!                  ▲   │ no credit left (also when synced)
//!                  │   ▼
//!              waiting for credit
//! ```
//!
//! An event is built once for all its watchers. The events of one revision are sent together, also
//! where a turn ends: positions lie between revisions, and a watcher keeps the events of a large one
//! until it has all (`large_revisions`). A damaged record blocks the watchers of its
//! key until it is repaired, and no others.

mod catching_up;
mod delivery;
mod flow_control;
mod incremental_delete_events;
mod large_revisions;
mod messages;
mod watcher_index;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use self::catching_up::{CohortId, Cohorts};
use self::flow_control::{Credit, Rank};
use self::incremental_delete_events::LongWriteEvents;
pub use self::messages::{
    CancelReason, ChangeEvent, EventKind, StreamId, WatchId, WatchNews, WatchRequest, WatchResponse,
};
use self::watcher_index::{WatchedKeys, WatcherIndex};
use crate::revision::{ChangeRevision, Revision};
use crate::store::Store;

/// The limits for serving watchers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WatchOptions {
    /// The maximum bytes that one turn reads from the log, or gathers as events. A turn may exceed
    /// it by as much again, to reach the end of a revision.
    pub read_bytes: u64,
    /// A turn ends before the next revision once it has gathered this many events: they are in
    /// memory until they are delivered.
    pub gathered_events: usize,
    /// The size above which a response is split into fragments, if the watch allows that, in bytes.
    pub response_bytes: usize,
    /// How many waiting watchers of a stream resume at once. The first may use up all new credit.
    pub let_in_at_once: usize,
}

impl Default for WatchOptions {
    fn default() -> WatchOptions {
        WatchOptions {
            read_bytes: 256 << 10,
            gathered_events: 10_000,
            response_bytes: 3 << 19,
            let_in_at_once: 64,
        }
    }
}

/// A watch among those of all streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WatcherId {
    stream: StreamId,
    watch: WatchId,
}

#[derive(Clone, Debug)]
struct Watcher {
    keys: WatchedKeys,
    request: WatchRequest,
    /// The watcher needs no events below this revision.
    from: Revision,
    /// The last change of a large revision that it has gathered.
    gathered_through: Option<ChangeRevision>,
    state: WatcherState,
    rank: Rank,
    /// Whether the watcher has received no events since the last round of progress notifications.
    is_quiet: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WatcherState {
    /// The watcher is at the end of the log, or starts at a future revision.
    Synced,
    /// The watcher catches up with this cohort.
    Behind(CohortId),
    /// The watcher waits for credit.
    Waiting,
}

/// A client's connection.
#[derive(Clone, Debug, Default)]
struct Stream {
    credit: Credit,
    /// How many of its watchers are not synced.
    behind: usize,
    /// The highest start revision of the stream's watches.
    latest_start: Revision,
    next_id: WatchId,
}

/// All watches of one member. They are read from the store as a log of changes.
#[derive(Clone, Debug)]
pub struct Watches {
    options: WatchOptions,
    watchers: BTreeMap<WatcherId, Watcher>,
    streams: BTreeMap<StreamId, Stream>,
    /// The store's current revision, up to which synced watchers have received all events.
    head: Revision,
    synced: WatcherIndex,
    /// The events of a long write that is in progress.
    parts: Option<LongWriteEvents>,
    cohorts: Cohorts,
    /// The events of the watchers that are within a large revision.
    gathered: BTreeMap<WatcherId, Vec<Arc<ChangeEvent>>>,
    /// The store's last compaction when those were gathered.
    compacted: Revision,
    /// Streams that have both credit and waiting watchers.
    with_credit: BTreeSet<StreamId>,
    /// Streams that asked for their progress and were not answered yet.
    progress_requests: BTreeSet<StreamId>,
    responses: VecDeque<(StreamId, WatchResponse)>,
}

impl Watches {
    /// Creates an empty set of watches for a store.
    #[must_use]
    pub fn new(options: WatchOptions, store: &Store) -> Watches {
        Watches {
            options,
            watchers: BTreeMap::new(),
            streams: BTreeMap::new(),
            head: store.revision(),
            synced: WatcherIndex::default(),
            parts: None,
            cohorts: Cohorts::default(),
            gathered: BTreeMap::new(),
            compacted: store.compact_revision(),
            with_credit: BTreeSet::new(),
            progress_requests: BTreeSet::new(),
            responses: VecDeque::new(),
        }
    }

    /// The next response to send. Small responses (a watch was created or canceled, progress) are
    /// sent whether there is credit or not; the driver bounds them by bounding the requests.
    pub fn poll(&mut self) -> Option<(StreamId, WatchResponse)> {
        if self.responses.is_empty() && !self.progress_requests.is_empty() {
            self.answer_progress_requests();
        }
        self.responses.pop_front()
    }

    /// How many streams are open.
    #[must_use]
    pub fn stream_count(&self) -> usize {
        self.streams.len()
    }

    /// How many watches are behind the store: they catch up, or wait until their clients read.
    #[must_use]
    pub fn behind_count(&self) -> usize {
        self.streams.values().map(|stream| stream.behind).sum()
    }

    /// How many watches there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.watchers.len()
    }

    /// Whether there are no watches.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.watchers.is_empty()
    }

    /// The first revision that a watch has not passed yet; `None` if there is no such watch.
    #[must_use]
    pub fn position(&self, stream: StreamId, watch: WatchId) -> Option<Revision> {
        let watcher = self.watchers.get(&WatcherId { stream, watch })?;
        Some(match watcher.state {
            WatcherState::Synced => watcher.from.max(self.head.next()),
            WatcherState::Behind(cohort) => watcher.from.max(self.cohorts.position(cohort)),
            WatcherState::Waiting => watcher.from,
        })
    }

    /// Checks what no response shows: that lookups stay fast, and that ended watches and closed
    /// streams take no memory. Call it once all responses were polled.
    ///
    /// # Panics
    /// If that is not so.
    #[doc(hidden)]
    pub fn audit(&self) {
        self.synced.audit();
        self.cohorts.audit();
        for id in self.gathered.keys() {
            let is_behind = matches!(self.watchers[id].state, WatcherState::Behind(_));
            assert!(is_behind, "only a watcher that catches up keeps events");
        }
        for stream in self.with_credit.union(&self.progress_requests) {
            assert!(self.streams.contains_key(stream), "a listed stream is open");
        }
    }

    /// Creates a watch, and queues its confirmation or refusal.
    ///
    /// # Panics
    /// If [`follow`](Self::follow) was not called since the store changed.
    pub fn create(&mut self, stream: StreamId, request: WatchRequest, store: &Store) {
        assert_eq!(self.head, store.revision(), "watches follow each change of the store");
        let of_stream = self.streams.entry(stream).or_default();
        if request.start.is_some_and(|start| start.0 < 0) {
            return self.refuse(stream, CancelReason::BeforeAll);
        }
        let Some(keys) = WatchedKeys::new(&request.key, &request.range_end) else {
            return self.refuse(stream, CancelReason::EmptyRange);
        };
        let is_taken = |watch| self.watchers.contains_key(&WatcherId { stream, watch });
        let watch = match request.id {
            Some(id) if is_taken(id) => return self.refuse(stream, CancelReason::DuplicateId),
            Some(id) => id,
            None => {
                while is_taken(of_stream.next_id) {
                    of_stream.next_id.0 += 1;
                }
                // Ids are never reused: responses in flight may still name the old watch.
                let id = of_stream.next_id;
                of_stream.next_id.0 += 1;
                id
            }
        };
        of_stream.latest_start = of_stream.latest_start.max(request.start.unwrap_or_default());
        let rank = of_stream.credit.next_rank();
        let from = request.start.map_or(self.head.next(), |start| start.max(Revision::INITIAL));
        let id = WatcherId { stream, watch };
        // `attach` sets the real state.
        let state = WatcherState::Synced;
        self.watchers.insert(
            id,
            Watcher { keys, request, from, gathered_through: None, state, rank, is_quiet: true },
        );
        self.respond(stream, watch, WatchNews::Created);
        self.attach(id, from, store.compact_revision());
    }

    /// Ends a watch, and sends its client the reason. If there is no such watch (any more), nothing
    /// is sent, as in etcd.
    pub fn cancel(&mut self, stream: StreamId, watch: WatchId, reason: CancelReason) {
        let id = WatcherId { stream, watch };
        if self.watchers.contains_key(&id) {
            self.detach(id);
            self.end(id, reason);
        }
    }

    /// All watches, with their requests.
    pub fn requests(&self) -> impl Iterator<Item = (StreamId, WatchId, &WatchRequest)> {
        self.watchers.iter().map(|(id, watcher)| (id.stream, id.watch, &watcher.request))
    }

    /// Ends all watches of a stream, and sends nothing more to it.
    pub fn close(&mut self, stream: StreamId) {
        let [first, last] = [i64::MIN, i64::MAX].map(|id| WatcherId { stream, watch: WatchId(id) });
        let ids: Vec<_> = self.watchers.range(first..=last).map(|(id, _)| *id).collect();
        for id in ids {
            self.detach(id);
            self.watchers.remove(&id);
            self.gathered.remove(&id);
        }
        self.streams.remove(&stream);
        self.with_credit.remove(&stream);
        self.progress_requests.remove(&stream);
        self.responses.retain(|(to, _)| *to != stream);
    }

    /// Requests a progress notification for a stream. It names no watch, and is sent once all
    /// watches of the stream were sent everything up to the store's current revision, and none
    /// begins later.
    pub fn request_progress(&mut self, stream: StreamId) {
        self.progress_requests.insert(stream);
    }

    /// Sends progress notifications to the watches that asked for them and were sent nothing since
    /// the last call. To be called every few minutes. A stream whose client has stopped reading gets
    /// none, but one whose other watches take all credit at once does.
    pub fn notify_progress(&mut self) {
        let mut due = Vec::new();
        for (id, watcher) in &mut self.watchers {
            let is_quiet = std::mem::replace(&mut watcher.is_quiet, true);
            let has_begun = watcher.request.start.is_none_or(|start| start <= self.head);
            let is_due = watcher.request.progress && is_quiet && has_begun;
            let credit = &self.streams[&id.stream].credit;
            let is_read = credit.is_left() || credit.was_refilled;
            if is_due && watcher.state == WatcherState::Synced && is_read {
                due.push(*id);
            }
        }
        self.streams.values_mut().for_each(|stream| stream.credit.was_refilled = false);
        for WatcherId { stream, watch } in due {
            self.respond(stream, watch, WatchNews::Progress);
        }
    }

    fn answer_progress_requests(&mut self) {
        let (streams, head) = (&self.streams, self.head);
        let is_synced = |stream: &StreamId| {
            let of_stream = streams.get(stream);
            of_stream.is_none_or(|stream| stream.behind == 0 && stream.latest_start <= head)
        };
        let ready: Vec<_> =
            self.progress_requests.iter().filter(|id| is_synced(id)).copied().collect();
        for stream in ready {
            self.progress_requests.remove(&stream);
            // An unknown stream gets no answer.
            if self.streams.contains_key(&stream) {
                self.respond(stream, WatchId::ALL, WatchNews::Progress);
            }
        }
    }

    /// Adds a detached watcher to the synced ones or to a cohort. Cancels it if `from` is
    /// compacted.
    fn attach(&mut self, id: WatcherId, from: Revision, compacted: Revision) {
        let keys = &self.watchers[&id].keys;
        if from > self.head {
            self.synced.insert(keys, id);
            self.set_state(id, WatcherState::Synced, from);
        } else if from < compacted {
            self.end(id, CancelReason::Compacted(compacted));
        } else {
            let cohort = self.cohorts.join(from, keys, id);
            self.set_state(id, WatcherState::Behind(cohort), from);
        }
    }

    /// Updates a watcher's state and position, and its stream's count of watchers that are behind.
    fn set_state(&mut self, id: WatcherId, state: WatcherState, from: Revision) {
        let watcher = self.watchers.get_mut(&id).expect("the watcher exists");
        let was_synced = watcher.state == WatcherState::Synced;
        (watcher.state, watcher.from) = (state, watcher.from.max(from));
        let stream = self.streams.get_mut(&id.stream).expect("a watcher has a stream");
        stream.behind += usize::from(was_synced);
        stream.behind -= usize::from(state == WatcherState::Synced);
        if state == WatcherState::Synced {
            self.release_credit(id);
        }
    }

    /// Removes a watcher from the synced ones, from its cohort, or from the waiting queue.
    fn detach(&mut self, id: WatcherId) {
        if let Some(parts) = &mut self.parts {
            parts.watchers.remove(&id);
        }
        let Watcher { keys, state, rank, .. } = &self.watchers[&id];
        match state {
            WatcherState::Synced => self.synced.remove(keys, id),
            WatcherState::Behind(cohort) => self.cohorts.leave(*cohort, keys, id),
            WatcherState::Waiting => {
                let stream = self.streams.get_mut(&id.stream).expect("a watcher has a stream");
                stream.credit.stop_waiting(*rank, id.watch);
            }
        }
    }

    /// Removes a detached watcher, and sends its client the reason.
    fn end(&mut self, id: WatcherId, reason: CancelReason) {
        let watcher = self.watchers.remove(&id).expect("the watcher exists");
        self.gathered.remove(&id);
        let WatcherId { stream, watch } = id;
        let of_stream = self.streams.get_mut(&stream).expect("a watcher has a stream");
        of_stream.behind -= usize::from(watcher.state != WatcherState::Synced);
        if watcher.request.start == Some(of_stream.latest_start) {
            let ids = WatcherId { stream, watch: WatchId(i64::MIN) }..;
            let left = self.watchers.range(ids).take_while(|(id, _)| id.stream == stream);
            let starts = left.filter_map(|(_, watcher)| watcher.request.start);
            of_stream.latest_start = starts.max().unwrap_or_default();
        }
        self.release_credit(id);
        self.respond(stream, watch, WatchNews::Canceled(reason));
    }

    /// Sends the reason why a watch was not created.
    pub fn refuse(&mut self, stream: StreamId, reason: CancelReason) {
        self.streams.entry(stream).or_default();
        self.respond(stream, WatchId::ALL, WatchNews::Canceled(reason));
    }

    fn respond(&mut self, stream: StreamId, watch: WatchId, news: WatchNews) {
        let response = WatchResponse { watch, revision: self.head, news };
        self.credit_mut(stream).take(&response);
        self.responses.push_back((stream, response));
    }
}
