//! Watching clients, which receive all changes in order after a short delay.

use quorate_history::{
    ClientId, Data, EtcdOp, Event, EventKind, OperationId, Revision, Step, Time, Watch, WatchEvent,
    WatchResponse,
};

use super::random::Random;

pub(super) struct Watcher {
    client: ClientId,
    id: OperationId,
    request: Watch,
    /// The events that the watch has not received yet.
    pending: Vec<WatchEvent>,
    /// The revision of a progress notification that is still to be sent.
    through: Option<u64>,
    pub(super) is_due: bool,
}

impl Watcher {
    /// The watch of this number. Every other one watches part of the keys, and asks for their
    /// previous values.
    pub(super) fn new(number: u64, client: ClientId, id: OperationId, keys: &[Data]) -> Self {
        let is_partial = number % 2 == 1;
        let from = if is_partial { number as usize / 2 % keys.len() } else { 0 };
        let range_end = Some(Data::short(&[0]));
        let key = keys[from].clone();
        let request = Watch { key, range_end, prev_kv: is_partial, ..Watch::default() };
        Self { client, id, request, pending: Vec::new(), through: None, is_due: false }
    }

    pub(super) fn open(&self) -> Event {
        self.event(0, Step::Invoke(EtcdOp::Watch(self.request.clone()).into()))
    }

    fn event(&self, now: u64, step: Step) -> Event {
        let kind = EventKind::Operation { client: self.client, id: self.id, step };
        Event { time: Time(now), kind }
    }

    /// Queues the changes in the watched range. Returns whether any event is pending.
    pub(super) fn note(&mut self, changes: &[WatchEvent]) -> bool {
        let own = changes.iter().filter(|event| event.kv.key >= self.request.key);
        self.pending.extend(own.cloned().map(|mut event| {
            event.prev_kv = event.prev_kv.filter(|_| self.request.prev_kv);
            event
        }));
        !self.pending.is_empty()
    }

    /// The next response of the watch: the events that are due, or now and then its progress.
    pub(super) fn notify(&mut self, now: u64, random: &mut Random) -> (Event, bool) {
        let mut response = WatchResponse::default();
        if let Some(through) = self.through.take() {
            (response.revision, response.progress) = (Some(Revision(through)), true);
            return (self.event(now, Step::Watch(response)), !self.pending.is_empty());
        }
        response.events = std::mem::take(&mut self.pending);
        response.revision = response.events.last().and_then(|event| event.kv.modified);
        if random.percent(10) {
            self.through = response.revision.map(|revision| revision.0);
        }
        (self.event(now, Step::Watch(response)), self.through.is_some())
    }
}
