//! What the clients know of their streams and watches, and how they judge each response.

use std::sync::Arc;

use quorate_drill_kit::verdict::{at_most, require, require_of, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    CancelReason, ChangeEvent, EventKind, KeyValue, Revision, StreamId, WatchId, WatchNews,
    WatchRequest, WatchResponse,
};
use quorate_mvcc_reference::contains;

use super::WatchDrill;
use crate::harness::Workload;

/// More than any drill uses up.
pub(super) const AMPLE_CREDIT: u64 = 1 << 40;

pub(super) type WatcherId = (StreamId, WatchId);

#[derive(Default)]
pub(super) struct Stream {
    pub(super) credit: i64,
    /// Whether it has got out of debt since the last round of progress notifications.
    pub(super) was_refilled: bool,
    /// Whether it has had ample credit from the start, so that none of its watchers ever waits.
    pub(super) is_fast: bool,
    pub(super) awaits_progress: bool,
    /// The store has chosen no id from this one on.
    pub(super) next_id: i64,
}

#[derive(Debug, Default)]
pub(super) struct Watcher {
    pub(super) request: WatchRequest,
    /// The client has all events below this revision.
    pub(super) position: Revision,
    /// Whether it has received events since the last round of progress notifications.
    pub(super) has_heard: bool,
    /// The turns that others have had since its own last one.
    pub(super) passed_over: usize,
}

impl Watcher {
    pub(super) fn watches(&self, key: &[u8]) -> bool {
        contains((&self.request.key, &self.request.range_end), key)
    }

    /// The events that the client lacks, below a revision.
    pub(super) fn lacks<'a>(
        &self,
        history: &'a [ChangeEvent],
        end: Revision,
    ) -> impl Iterator<Item = &'a ChangeEvent> {
        between(history, self.position, end).iter().filter(|event| {
            let is_put = event.kind == EventKind::Put;
            let is_filtered = if is_put { self.request.no_put } else { self.request.no_delete };
            !is_filtered && self.watches(&event.kv.key)
        })
    }
}

/// The events from one revision to just before another.
pub(super) fn between(history: &[ChangeEvent], first: Revision, end: Revision) -> &[ChangeEvent] {
    let rest = &history[history.partition_point(|event| event.kv.mod_revision < first)..];
    &rest[..rest.partition_point(|event| event.kv.mod_revision < end)]
}

pub(super) fn smallest_event_bytes() -> usize {
    let kv = KeyValue { key: Workload::nth_key(0), ..KeyValue::default() };
    ChangeEvent { kind: EventKind::Put, kv, prev_kv: None }.size()
}

pub(super) fn empty_response_bytes() -> usize {
    WatchResponse { watch: WatchId::ALL, revision: Revision(0), news: WatchNews::Progress }.size()
}

/// The credit bounds a stream's memory, so a response has to count for about what it holds.
fn check_size(response: &WatchResponse) -> Checked {
    const MAX_OVERHEAD_BYTES: usize = 512;
    let WatchNews::Events { events, .. } = &response.news else { return Ok(()) };
    let kvs = events.iter().flat_map(|event| event.prev_kv.iter().chain([&event.kv]));
    let bytes: usize = kvs.map(|kv| kv.key.len() + kv.value.len()).sum();
    at_most("response-counts-fully", bytes + events.len(), response.size())?;
    at_most("size-of-response", response.size(), 2 * (bytes + events.len() * MAX_OVERHEAD_BYTES))
}

impl WatchDrill {
    /// Takes the next response, and charges it to its stream.
    pub(super) fn poll(&mut self) -> Result<Option<(WatcherId, WatchNews)>, Breach> {
        let Some((stream, response)) = self.watches.poll() else { return Ok(None) };
        require_of(self.streams.contains_key(&stream), "response-after-close", &stream)?;
        same("revision-of-header", response.revision, self.head())?;
        check_size(&response)?;
        self.stream(stream).credit -= response.size() as i64;
        Ok(Some(((stream, response.watch), response.news)))
    }

    pub(super) fn stream(&mut self, id: StreamId) -> &mut Stream {
        self.streams.entry(id).or_default()
    }

    /// Judges all responses, and the state that they leave. Returns the events of all watchers.
    pub(super) fn receive(&mut self, drill: &mut Drill) -> Result<Vec<Arc<ChangeEvent>>, Breach> {
        let mut delivered = Vec::new();
        let compacted = self.harness.model.state.compacted;
        while let Some((id, news)) = self.poll()? {
            let is_compacted = self.watchers.get(&id).map(|watcher| watcher.position < compacted);
            match news {
                WatchNews::Events { events, is_fragment } if is_compacted == Some(false) => {
                    delivered.extend(self.receive_events(id, events, is_fragment)?);
                }
                WatchNews::Canceled(CancelReason::Compacted(at))
                    if at == compacted && is_compacted == Some(true) =>
                {
                    drill.mark("watches-drill:compacted");
                    self.watchers.remove(&id);
                }
                WatchNews::Progress if id.1 == WatchId::ALL => {
                    self.update_positions()?;
                    require(self.is_progress_due(id.0), "early-progress", || {
                        format!("{:?} has not asked for its progress, or is not synced", id.0)
                    })?;
                    self.stream(id.0).awaits_progress = false;
                }
                _ => require(false, "unexpected", || {
                    format!("{id:?} gets a response without a cause\n{news:?}")
                })?,
            }
        }
        self.update_positions()?;
        let due = self.streams.keys().find(|stream| self.is_progress_due(**stream));
        require(due.is_none(), "late-progress", || format!("{due:?} is not told its progress"))?;
        if !self.watches.is_behind() {
            self.check_rest()?;
        }
        Ok(delivered)
    }

    fn receive_events(
        &mut self,
        id: WatcherId,
        first: Vec<Arc<ChangeEvent>>,
        is_fragment: bool,
    ) -> Result<Vec<Arc<ChangeEvent>>, Breach> {
        let credit = self.stream(id.0).credit + (empty_response_bytes() + size(&first)) as i64;
        require(credit > 0, "no-credit", || {
            format!("{id:?} gets events for a credit of {credit}")
        })?;
        let events = self.join_fragments(id, first, is_fragment)?;
        let end = events.last().expect("no fragment is empty").kv.mod_revision.next();
        let watcher = &self.watchers[&id];
        let expected = Vec::from_iter(watcher.lacks(&self.harness.model.events, end));
        let compacted = self.harness.model.state.compacted;
        same("number-of-events", events.len(), expected.len())?;
        at_most("revision-of-event", end, self.head().next())?;
        for (sent, known) in events.iter().zip(expected) {
            let has_previous = watcher.request.prev_kv && known.kv.mod_revision > compacted;
            same("event", (sent.kind, &sent.kv), (known.kind, &known.kv))?;
            same(
                "previous-value",
                sent.prev_kv.as_ref(),
                known.prev_kv.as_ref().filter(|_| has_previous),
            )?;
        }
        let watcher = self.watchers.get_mut(&id).expect("it has got events");
        watcher.position = end;
        watcher.has_heard = true;
        Ok(events)
    }

    /// Fragments follow each other at once, and only if the client allows them.
    fn join_fragments(
        &mut self,
        id: WatcherId,
        mut part: Vec<Arc<ChangeEvent>>,
        mut continues: bool,
    ) -> Result<Vec<Arc<ChangeEvent>>, Breach> {
        let may_split = self.watchers[&id].request.fragment;
        let limit = if may_split { self.options.response_bytes } else { usize::MAX };
        let mut all = Vec::new();
        loop {
            let bytes = size(&part);
            require(part.len() == 1 || (1..=limit).contains(&bytes), "size-of-fragment", || {
                format!("{id:?} gets {} events of {bytes} bytes in one response", part.len())
            })?;
            all.append(&mut part);
            if !continues {
                return Ok(all);
            }
            if let Some((to, WatchNews::Events { events, is_fragment })) = self.poll()?
                && to == id
            {
                part = events;
                continues = is_fragment;
            }
            require(may_split && !part.is_empty(), "split", || {
                format!("{id:?} gets a fragment that it has not allowed, or not its rest")
            })?;
        }
    }

    /// Accepts the positions that the store claims, as far as they skip no event.
    fn update_positions(&mut self) -> Checked {
        let end = self.head().next();
        for (id, watcher) in &mut self.watchers {
            let claimed = self.watches.position(id.0, id.1).unwrap_or_default();
            let is_right = claimed == watcher.position
                || ((watcher.position..=end).contains(&claimed)
                    && watcher.lacks(&self.harness.model.events, claimed).next().is_none());
            require(is_right, "position", || {
                format!("{id:?} moves from revision {} to {claimed}", watcher.position)
            })?;
            watcher.position = claimed;
        }
        let watches = &self.watches;
        let counts = [watches.stream_count(), watches.len(), watches.behind_count()];
        let expected = [self.streams.len(), self.watchers.len(), self.behind().count()];
        let is_right = counts == expected && watches.is_empty() == self.watchers.is_empty();
        require(is_right, "counts", || {
            format!("streams, watches and those behind count as {counts:?}, and are {expected:?}")
        })
    }

    pub(super) fn is_current(&self, watcher: &Watcher) -> bool {
        watcher.position > self.head() && watcher.request.start <= Some(self.head())
    }

    fn is_progress_due(&self, stream: StreamId) -> bool {
        self.streams[&stream].awaits_progress
            && self.watchers.iter().all(|(id, watcher)| id.0 != stream || self.is_current(watcher))
    }

    /// When the store has nothing to do, each watcher that is behind waits for credit or a repair.
    fn check_rest(&self) -> Checked {
        for (id, watcher) in self.behind() {
            let waits = self.streams[&id.0].credit <= 0;
            require(waits || self.is_blocked(watcher), "stuck", || {
                format!("{id:?} has credit, and nothing brings it on from {}", watcher.position)
            })?;
        }
        Ok(())
    }
}

fn size(events: &[Arc<ChangeEvent>]) -> usize {
    events.iter().map(|event| event.size()).sum()
}
