//! Routes the responses of one stream to its watches, and tracks where each watch resumes. In the
//! history a watch is one operation from its creation to its end, and a resumed watch is another.

use std::collections::VecDeque;
use std::sync::Arc;

use prost::Message as _;
use quorate_history::{
    ClientId, EtcdOp, EtcdResponse, EtcdResult, Revision, Step, Watch, WatchFilter, WatchResponse,
};
use quorate_proto::etcdserverpb::watch_request::RequestUnion;
use quorate_proto::etcdserverpb::{self as pb, WatchCancelRequest, WatchProgressRequest};

use crate::error_classification::{Failure, FailureKind};
use crate::event_log::Invocation;
use crate::protobuf_conversion;
use crate::shared_state::Client;

/// The id in the answer to a progress request, which is for all watches of the stream.
const ALL_WATCHES: i64 = -1;

/// Watches, and the stream that carries them while there is one.
pub(super) struct WatchStream {
    client: Arc<Client>,
    watches: Vec<Subscription>,
    /// Client ids of the history that are free for new watches.
    idle_clients: Vec<ClientId>,
    is_open: bool,
    /// Encoded requests that are still to be sent.
    requests: Vec<Vec<u8>>,
    /// The first revision that a watch has missed because of a compaction.
    first_missed: Option<Revision>,
    /// The watches whose creation is not confirmed. A member confirms them in their order.
    unconfirmed: VecDeque<ClientId>,
    progress_requests: u64,
    progress_answers: u64,
}

struct Subscription {
    client: ClientId,
    /// Its `start` is the first revision that the watch has not received.
    watch: Watch,
    invocation: Option<Invocation>,
    /// The watch id, and the member's revision when it created the watch.
    created: Option<(i64, Option<Revision>)>,
    /// How many progress requests the stream had carried before this watch.
    earlier_progress_requests: u64,
}

impl WatchStream {
    pub(super) fn new(client: &Arc<Client>) -> Self {
        Self {
            client: Arc::clone(client),
            watches: Vec::new(),
            idle_clients: Vec::new(),
            is_open: false,
            requests: Vec::new(),
            first_missed: None,
            unconfirmed: VecDeque::new(),
            progress_requests: 0,
            progress_answers: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.watches.len()
    }

    /// Whether every watch that takes puts has received this revision.
    pub(super) fn has_reached(&self, revision: u64) -> bool {
        self.watches.iter().all(|Subscription { watch, .. }| {
            watch.start > Some(Revision(revision)) || watch.filters.contains(&WatchFilter::NoPut)
        })
    }

    /// The revision up to which every watch has received all of its events.
    pub(super) fn complete_through(&self) -> u64 {
        let next = self.watches.iter().filter_map(|it| it.watch.start).chain(self.first_missed);
        next.min().map_or(0, |next| next.0 - 1)
    }

    /// Creates all watches on a new stream.
    pub(super) fn open(&mut self) {
        (self.is_open, self.progress_requests, self.progress_answers) = (true, 0, 0);
        (0..self.len()).for_each(|index| self.create(index));
    }

    pub(super) fn take_requests(&mut self) -> impl Iterator<Item = Vec<u8>> {
        self.requests.drain(..)
    }

    pub(super) fn add(&mut self, watch: Watch) {
        let client = self.idle_clients.pop().unwrap_or_else(|| self.client.run.log.new_client());
        let (invocation, created, earlier_progress_requests) = (None, None, 0);
        self.watches.push(Subscription {
            client,
            watch,
            invocation,
            created,
            earlier_progress_requests,
        });
        if self.is_open {
            self.create(self.len() - 1);
        }
    }

    /// Ends a watch that was confirmed. Like etcd's client, it ignores the responses that are under
    /// way: etcd sends them without the watch's options.
    pub(super) fn cancel(&mut self, index: usize) {
        let Some((watch_id, _)) = self.watches[index].created else { return };
        self.send(RequestUnion::CancelRequest(WatchCancelRequest { watch_id }));
        self.complete(index, closed());
        self.idle_clients.push(self.watches.remove(index).client);
    }

    pub(super) fn request_progress(&mut self) {
        self.progress_requests += 1;
        self.send(RequestUnion::ProgressRequest(WatchProgressRequest {}));
    }

    /// Closes the stream, which completes its watches with `ok`.
    pub(super) fn close(&mut self) {
        self.end(&closed());
    }

    pub(super) fn break_off(&mut self, failure: &Failure) {
        let step = if failure.may_take_effect() { Step::Info } else { Step::Fail };
        self.end(&step(failure.message.clone().into()));
    }

    /// Lets the first watch of the next stream start at `start`, or at a later compaction.
    pub(super) fn rewind(&mut self, start: Revision) {
        self.watches[0].watch.start = Some(start);
    }

    /// Records a response for the watches that it is meant for.
    ///
    /// # Errors
    /// If the member refuses or cancels a watch for another reason than a compaction.
    pub(super) fn receive(&mut self, message: &pb::WatchResponse) -> Result<(), Failure> {
        let response = protobuf_conversion::watch_response(message);
        self.client.observed().note_events(&response);
        if response.progress && message.watch_id == ALL_WATCHES {
            self.receive_progress(&response);
            return Ok(());
        }
        let index = if message.created {
            let client = self.unconfirmed.pop_front();
            self.watches.iter().position(|it| Some(it.client) == client)
        } else {
            let has_id = |it: &Subscription| it.created.is_some_and(|it| it.0 == message.watch_id);
            self.watches.iter().position(has_id)
        };
        let Some(index) = index else { return Ok(()) };
        if message.canceled && response.compact_revision.is_none() {
            // The usual cause is an expired token.
            let message = format!("the member canceled a watch: {}", message.cancel_reason);
            return Err(Failure { kind: FailureKind::Denied, message });
        }
        if message.created {
            self.watches[index].created = Some((message.watch_id, response.revision));
        }
        let is_compacted = response.compact_revision.is_some();
        if is_compacted {
            self.first_missed = self.first_missed.or(self.watches[index].watch.start);
        }
        self.deliver(index, response);
        if is_compacted {
            self.complete(index, closed());
            self.create(index);
        }
        Ok(())
    }

    /// A progress response may arrive after the confirmation of a later watch that it does not
    /// cover. Members drop requests, so the n-th response answers the n-th request or a later one.
    fn receive_progress(&mut self, response: &WatchResponse) {
        self.progress_answers += 1;
        for index in 0..self.len() {
            let Subscription { created, earlier_progress_requests, .. } = self.watches[index];
            let Some((_, created_at)) = created else { continue };
            if earlier_progress_requests < self.progress_answers || created_at < response.revision {
                self.deliver(index, response.clone());
            }
        }
    }

    fn deliver(&mut self, index: usize, response: WatchResponse) {
        let Subscription { watch, invocation, .. } = &mut self.watches[index];
        let reached = match response.events.last() {
            Some(last) => last.kv.modified.filter(|_| !response.fragment),
            None => response.revision.filter(|_| response.progress || watch.start.is_none()),
        };
        let next = reached.map(|revision| Revision(revision.0 + 1));
        watch.start = watch.start.max(response.compact_revision.or(next));
        let invocation = invocation.expect("a watch that was created is open");
        self.client.run.log.step(invocation, Step::Watch(response));
    }

    fn create(&mut self, index: usize) {
        let subscription = &mut self.watches[index];
        let op = EtcdOp::Watch(subscription.watch.clone());
        subscription.invocation = Some(self.client.run.log.invoke(subscription.client, op));
        subscription.earlier_progress_requests = self.progress_requests;
        self.unconfirmed.push_back(subscription.client);
        self.send(RequestUnion::CreateRequest(protobuf_conversion::watch_request(
            &self.watches[index].watch,
        )));
    }

    fn send(&mut self, request: RequestUnion) {
        self.requests.push(pb::WatchRequest { request_union: Some(request) }.encode_to_vec());
    }

    fn complete(&mut self, index: usize, step: Step) {
        let subscription = &mut self.watches[index];
        subscription.created = None;
        if let Some(invocation) = subscription.invocation.take() {
            self.client.run.log.step(invocation, step);
        }
    }

    fn end(&mut self, step: &Step) {
        self.is_open = false;
        self.requests.clear();
        self.unconfirmed.clear();
        (0..self.len()).for_each(|index| self.complete(index, step.clone()));
    }
}

fn closed() -> Step {
    let response = EtcdResponse::Done {};
    Step::Ok(EtcdResult { revision: None, member: None, term: None, response }.into())
}
