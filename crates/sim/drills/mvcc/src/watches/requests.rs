//! The requests of clients, each with the response that it has to get at once.

use bytes::Bytes;
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{CancelReason, Revision, StreamId, WatchId, WatchNews, WatchRequest, Watches};

use super::WatchDrill;
use super::clients::{
    AMPLE_CREDIT, Watcher, WatcherId, empty_response_bytes, smallest_event_bytes,
};
use crate::harness::{Workload, show_options, show_range};

impl WatchDrill {
    pub(super) fn create(&mut self, drill: &mut Drill) -> Checked {
        let stream = drill.pick(&self.connections);
        if !self.streams.contains_key(&stream) && drill.one_in(3) {
            drill.note(|| format!("{stream:?} gets ample credit"));
            self.grant(stream, drill.magnitude(AMPLE_CREDIT..=u64::MAX));
            self.stream(stream).is_fast = true;
        }
        self.stream(stream);
        let request = self.draw_request(drill);
        let keys = || show_range((&request.key, &request.range_end));
        drill.note(|| format!("{stream:?} watches {}{}", keys(), show_options(&request)));
        let refusal = if drill.one_in(16) {
            self.watches.refuse(stream, CancelReason::NotPermitted);
            Some(CancelReason::NotPermitted)
        } else {
            self.watches.create(stream, request.clone(), &self.harness.store);
            self.refusal(stream, &request)
        };
        match refusal {
            Some(reason) => self.expect((stream, WatchId::ALL), WatchNews::Canceled(reason))?,
            None => self.expect_creation(stream, request)?,
        }
        self.receive(drill)?;
        let known = self.watchers.iter().map(|(id, watcher)| (id.0, id.1, &watcher.request));
        same("list-of-watches", Vec::from_iter(self.watches.requests()), known.collect())
    }

    /// Only an index of many ranges needs each kind of rebalancing. Their watches get no events.
    pub(super) fn audit_many_ranges(&self, drill: &mut Drill) {
        const WATCHES: u64 = 64;
        let mut watches = Watches::new(self.options, &self.harness.store);
        for _ in 0..WATCHES {
            let request = WatchRequest { id: None, start: None, ..self.draw_request(drill) };
            watches.create(StreamId(0), request, &self.harness.store);
            watches.audit();
        }
        for _ in 0..WATCHES {
            let watch = WatchId(drill.below(WATCHES) as i64);
            watches.cancel(StreamId(0), watch, CancelReason::Asked);
            watches.audit();
        }
    }

    fn draw_request(&self, drill: &mut Drill) -> WatchRequest {
        let first = drill.below(self.harness.workload.keys);
        let range_end = match drill.below(8) {
            0 => Bytes::new(),
            1..3 => Bytes::from_static(b"\0"),
            _ => Workload::nth_key((first + drill.within(0..=16)).saturating_sub(1)),
        };
        let head = self.head().0 as u64;
        let oldest = self.harness.model.state.compacted.0.max(0) as u64;
        let start = match drill.below(10) {
            0 => Some(drill.around(oldest + 1) as i64 - 1),
            1..3 => Some(drill.within(head..=head + 4) as i64),
            3 => drill.any(self.watchers.values()).map(|other| other.position.0),
            4..8 => Some(drill.within(oldest..=head) as i64),
            8 if drill.one_in(3) => Some(drill.magnitude(0..=i64::MAX as u64) as i64),
            _ => None,
        };
        WatchRequest {
            id: drill.one_in(4).then(|| WatchId(drill.pick(&[i64::MIN, 0, 1, 2, 3, 5, i64::MAX]))),
            key: if drill.one_in(8) { Bytes::new() } else { Workload::nth_key(first) },
            range_end,
            start: start.map(Revision),
            prev_kv: drill.one_in(2),
            progress: drill.one_in(2),
            fragment: drill.one_in(2),
            no_put: drill.one_in(8),
            no_delete: drill.one_in(8),
        }
    }

    fn refusal(&self, stream: StreamId, request: &WatchRequest) -> Option<CancelReason> {
        if request.start.is_some_and(|start| start < Revision(0)) {
            Some(CancelReason::BeforeAll)
        } else if request.range_end.len() > 1 && request.range_end <= request.key {
            Some(CancelReason::EmptyRange)
        } else {
            let is_taken = request.id.is_some_and(|id| self.watchers.contains_key(&(stream, id)));
            is_taken.then_some(CancelReason::DuplicateId)
        }
    }

    /// As in etcd, a watch without an id gets the next free number of its stream.
    fn expect_creation(&mut self, stream: StreamId, request: WatchRequest) -> Checked {
        let watch = request.id.unwrap_or_else(|| {
            let mut ids = (self.stream(stream).next_id..).map(WatchId);
            let free = ids.find(|id| !self.watchers.contains_key(&(stream, *id)));
            let free = free.expect("few ids are taken");
            self.stream(stream).next_id = free.0 + 1;
            free
        });
        self.expect((stream, watch), WatchNews::Created)?;
        let position = request.start.unwrap_or(self.head().next()).max(Revision::INITIAL);
        let watcher = Watcher { request, position, ..Watcher::default() };
        self.watchers.insert((stream, watch), watcher);
        Ok(())
    }

    pub(super) fn cancel(&mut self, drill: &mut Drill) -> Checked {
        let unknown = (drill.pick(&self.connections), WatchId(-2));
        let id = drill.any(self.watchers.keys().copied().chain([unknown])).unwrap_or(unknown);
        drill.note(|| format!("{id:?} is canceled"));
        self.watches.cancel(id.0, id.1, CancelReason::Asked);
        if id != unknown {
            self.expect(id, WatchNews::Canceled(CancelReason::Asked))?;
            self.watchers.remove(&id);
        }
        self.receive(drill).map(drop)
    }

    /// Closes a stream while the store has responses and work for it.
    pub(super) fn close(&mut self, drill: &mut Drill) -> Checked {
        let unused = StreamId(self.connections.last().expect("there is a connection").0 + 1);
        let stream = drill.pick(&self.connections);
        self.connections.retain(|other| *other != stream);
        self.connections.push(unused);
        self.grant(stream, AMPLE_CREDIT);
        drill.note(|| format!("{stream:?} closes before it has read its responses"));
        self.watches.refuse(stream, CancelReason::NoToken);
        self.watches.request_progress(stream);
        self.watches.close(stream);
        self.streams.remove(&stream);
        self.watchers.retain(|id, _| id.0 != stream);
        self.watches.audit();
        self.receive(drill).map(drop)
    }

    /// Pays a stream's debt, and adds nothing, a byte, or enough for a few events.
    pub(super) fn add_credit(&mut self, drill: &mut Drill) -> Checked {
        let stream = drill.pick(&self.connections);
        let debt = self.stream(stream).credit.min(0).unsigned_abs();
        let response = (empty_response_bytes() + smallest_event_bytes()) as u64;
        let spare = drill.pick(&[0, 0, 1, 1, 2, 5, 20, 200]) * response + drill.within(0..=1);
        drill.note(|| format!("{stream:?} gets {} bytes of credit", debt + spare));
        self.grant(stream, debt + spare);
        self.receive(drill).map(drop)
    }

    pub(super) fn grant(&mut self, stream: StreamId, bytes: u64) {
        let known = self.stream(stream);
        known.credit += bytes.min(AMPLE_CREDIT) as i64;
        known.was_refilled |= known.credit > 0;
        self.watches.add_credit(stream, bytes);
    }

    pub(super) fn request_progress(&mut self, drill: &mut Drill) -> Checked {
        let stream = drill.pick(&self.connections);
        drill.note(|| format!("{stream:?} asks for its progress"));
        self.streams.entry(stream).and_modify(|known| known.awaits_progress = true);
        self.watches.request_progress(stream);
        self.receive(drill).map(drop)
    }

    pub(super) fn notify_progress(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "progress notifications are due".to_owned());
        self.watches.notify_progress();
        let due = self.watchers.iter().filter(|(id, watcher)| {
            let is_quiet = watcher.request.progress && !watcher.has_heard;
            let stream = &self.streams[&id.0];
            is_quiet && self.is_current(watcher) && (stream.credit > 0 || stream.was_refilled)
        });
        let due = Vec::from_iter(due.map(|(id, _)| (*id, WatchNews::Progress)));
        let mut told = Vec::new();
        while let Some(response) = self.poll()? {
            told.push(response);
        }
        told.sort_by_key(|(id, _)| *id);
        same("progress-notifications", told, due)?;
        self.watchers.values_mut().for_each(|watcher| watcher.has_heard = false);
        self.streams.values_mut().for_each(|stream| stream.was_refilled = false);
        self.receive(drill).map(drop)
    }

    fn expect(&mut self, id: WatcherId, news: WatchNews) -> Checked {
        same("response", self.poll()?, Some((id, news)))
    }
}
