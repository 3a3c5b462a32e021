//! The reference model as a bare store sees it: without a log, and with watches.

use bytes::Bytes;
use quorate_member::{Request, ResponseBody};
use quorate_mvcc::{CancelReason, Error, Event, EventKind, LeaseId, Revision, WatchRequest};

use crate::etcd_model::validation::validate;
use crate::etcd_model::{self, contains};

pub(super) struct Model(etcd_model::Model);

/// A watch, and the first revision whose events it was not sent yet.
pub(super) struct Watching {
    request: WatchRequest,
    next: i64,
}

impl Model {
    pub(super) fn new() -> Model {
        Model(etcd_model::Model::new())
    }

    /// Applies a request, which has to have the outcome that the store gave it.
    #[track_caller]
    pub(super) fn expect<T: Clone>(
        &mut self,
        request: Request,
        answer: &Result<T, Error>,
        body: impl Fn(T) -> ResponseBody,
    ) {
        let expected = validate(&request).and_then(|()| self.0.apply(None, &request));
        assert_eq!(answer.clone().map(body).map_err(Into::into), expected, "{request:#?}");
    }

    pub(super) fn revision(&self) -> i64 {
        self.0.state(self.0.last_index()).revision.0
    }

    pub(super) fn compacted(&self) -> i64 {
        self.0.state(self.0.last_index()).compacted.0
    }

    pub(super) fn leases(&self) -> Vec<LeaseId> {
        self.0.leases(self.0.last_index()).map(|(id, _)| id).collect()
    }

    pub(super) fn attached(&self, id: LeaseId) -> Vec<Bytes> {
        self.0.attached(id, self.0.last_index()).map(|kv| kv.key.clone()).collect()
    }

    /// Begins a watch, or says why there is none.
    pub(super) fn watch(&self, request: WatchRequest) -> Result<Watching, CancelReason> {
        if request.start.is_some_and(|start| start.0 < 0) {
            return Err(CancelReason::BeforeAll);
        }
        let end = &request.range_end;
        if !end.is_empty() && *end != b"\0"[..] && *end <= first(&request) {
            return Err(CancelReason::EmptyRange);
        }
        let next = request.start.map_or(self.revision() + 1, |start| start.0.max(1));
        if next <= self.revision() && next < self.compacted() {
            return Err(CancelReason::Compacted(Revision(self.compacted())));
        }
        Ok(Watching { request, next })
    }

    /// The events that a watch has to be sent now.
    pub(super) fn events(&self, watching: &mut Watching) -> Vec<Event> {
        let request = &watching.request;
        let is_wanted = |event: &&Event| {
            let is_filtered =
                if event.kind == EventKind::Put { request.no_put } else { request.no_delete };
            !is_filtered && contains((&first(request), &request.range_end), &event.kv.key)
        };
        let new = self.0.events.iter().filter(|event| event.kv.mod_revision.0 >= watching.next);
        let mut events = Vec::from_iter(new.filter(is_wanted).cloned());
        for event in &mut events {
            // The state before the compaction is lost.
            event
                .prev_kv
                .take_if(|_| !request.prev_kv || event.kv.mod_revision.0 <= self.compacted());
        }
        watching.next = watching.next.max(self.revision() + 1);
        events
    }
}

/// For a watch, an empty key is the first that there is.
fn first(request: &WatchRequest) -> Bytes {
    if request.key.is_empty() { Bytes::from_static(b"\0") } else { request.key.clone() }
}
