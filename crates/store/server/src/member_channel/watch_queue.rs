//! The queue of responses from the member's thread to the task of one watch stream.
//!
//! New events are merged into the last queued response if it belongs to the same watch. So a stream
//! that is woken late sends one message for all of them, and one that keeps up is not delayed.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use quorate_member::budgets::Holding;
use quorate_member::{Error, StreamResponse};
use quorate_mvcc::WatchNews;

use super::accounts::{CallAccount, Charge};
use crate::mutex::lock;

/// Responses are merged up to this size, far below that of a fragment and any client's limit.
const MAX_MERGED_BYTES: u64 = 32 << 10;
/// A queue is charged in whole units of this size, so that most events take no shared lock.
const CHARGE_UNIT_BYTES: u64 = 8 << 10;

/// A response, or the error that ends the stream.
#[derive(Debug)]
pub(crate) struct QueuedResponse {
    pub(crate) result: Result<StreamResponse, Error>,
    /// The flow-control credit that the member has charged; for merged responses, the sum.
    pub(crate) credit: u64,
}

#[derive(Debug, Default)]
struct WatchQueue {
    /// The stream's credit bounds this queue.
    responses: VecDeque<QueuedResponse>,
    /// The stream's task, if it is parked and no wake-up is scheduled.
    waiting: Option<Waker>,
    /// Whether either end is gone.
    is_closed: bool,
    /// The credit of all responses.
    bytes: u64,
    charge: Option<Charge>,
}

/// The member's end. Dropping it ends the stream after its last response.
#[derive(Debug)]
pub(crate) struct Sender(Arc<Mutex<WatchQueue>>);

/// The stream's end.
#[derive(Debug)]
pub(crate) struct Receiver(Arc<Mutex<WatchQueue>>);

/// Opens a queue whose responses count as unread answers of this call.
pub(crate) fn open(call: Option<&CallAccount>) -> (Sender, Receiver) {
    let charge = call.map(|call| call.charge(Holding::Unread, 0));
    let queue = Arc::new(Mutex::new(WatchQueue { charge, ..WatchQueue::default() }));
    (Sender(Arc::clone(&queue)), Receiver(queue))
}

impl WatchQueue {
    fn set_bytes(&mut self, bytes: u64) {
        self.bytes = bytes;
        if let Some(charge) = &mut self.charge {
            charge.resize(bytes - bytes % CHARGE_UNIT_BYTES);
        }
    }
}

impl Sender {
    /// Queues a response. The caller has to wake the returned task eventually.
    #[must_use]
    pub(crate) fn send(&self, result: Result<StreamResponse, Error>) -> Option<Waker> {
        let credit = result.as_ref().map_or(0, |response| response.response.size() as u64);
        let mut queued = QueuedResponse { result, credit };
        let mut queue = lock(&self.0);
        if queue.is_closed {
            return None;
        }
        let bytes = queue.bytes + credit;
        queue.set_bytes(bytes);
        if !queue.responses.back_mut().is_some_and(|last| last.merge(&mut queued)) {
            queue.responses.push_back(queued);
        }
        queue.waiting.take()
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        let mut queue = lock(&self.0);
        queue.is_closed = true;
        if let Some(task) = queue.waiting.take() {
            task.wake();
        }
    }
}

impl Receiver {
    /// Whether the queue holds enough to be charged for it.
    pub(crate) fn is_large(&self) -> bool {
        lock(&self.0).bytes >= CHARGE_UNIT_BYTES
    }

    /// The next response; `None` once the member's end is gone.
    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<QueuedResponse>> {
        let mut queue = lock(&self.0);
        let queued = queue.responses.pop_front();
        let bytes = queue.bytes - queued.as_ref().map_or(0, |queued| queued.credit);
        queue.set_bytes(bytes);
        if queued.is_none() && !queue.is_closed {
            queue.waiting = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(queued)
    }
}

impl Drop for Receiver {
    /// The member may send much more before it learns that the stream has ended.
    fn drop(&mut self) {
        *lock(&self.0) = WatchQueue { is_closed: true, ..WatchQueue::default() };
    }
}

impl QueuedResponse {
    /// Moves the events of `next` into this response, if both belong to one watch and neither is a
    /// fragment.
    fn merge(&mut self, next: &mut QueuedResponse) -> bool {
        let (Ok(own), Ok(later)) = (&mut self.result, &mut next.result) else { return false };
        let (
            WatchNews::Events { events, is_fragment: false },
            WatchNews::Events { events: more, is_fragment: false },
        ) = (&mut own.response.news, &mut later.response.news)
        else {
            return false;
        };
        if own.response.watch != later.response.watch
            || self.credit + next.credit > MAX_MERGED_BYTES
        {
            return false;
        }
        events.append(more);
        (own.term, own.response.revision) = (later.term, later.response.revision);
        self.credit += next.credit;
        true
    }
}

#[cfg(test)]
mod tests {
    use quorate_mvcc::{ChangeEvent, EventKind, KeyValue, Revision, WatchId, WatchResponse};
    use quorate_raft::{NodeId, Term};

    use super::*;

    fn response(watch: i64, revision: i64, news: WatchNews) -> StreamResponse {
        let response = WatchResponse { watch: WatchId(watch), revision: Revision(revision), news };
        StreamResponse { member: NodeId(1), term: Term(1), response }
    }

    fn change(watch: i64, revision: i64, bytes: usize, is_fragment: bool) -> StreamResponse {
        let value = vec![0; bytes].into();
        let kv = KeyValue { mod_revision: Revision(revision), value, ..KeyValue::default() };
        let events = vec![Arc::new(ChangeEvent { kind: EventKind::Put, kv, prev_kv: None })];
        response(watch, revision, WatchNews::Events { events, is_fragment })
    }

    /// Sends these responses. Returns the revisions in the header and in the events of each one
    /// that arrives.
    fn received(sent: Vec<StreamResponse>) -> Vec<(i64, Vec<i64>)> {
        let (sender, mut receiver) = open(None);
        let mut credit: u64 = sent.iter().map(|response| response.response.size() as u64).sum();
        assert!(
            sent.into_iter().all(|response| sender.send(Ok(response)).is_none()),
            "nobody waits"
        );
        drop(sender);
        let mut all = Vec::new();
        let context = &mut Context::from_waker(Waker::noop());
        while let Poll::Ready(Some(queued)) = receiver.poll_next(context) {
            credit -= queued.credit;
            let WatchResponse { revision, news, .. } = queued.result.expect("it is one").response;
            let events = match news {
                WatchNews::Events { events, .. } => events,
                _ => Vec::new(),
            };
            all.push((revision.0, events.iter().map(|event| event.kv.mod_revision.0).collect()));
        }
        assert_eq!(credit, 0, "the stream can return all its credit");
        all
    }

    #[test]
    fn waiting_changes_of_one_watch_leave_together_under_the_newest_header() {
        let sent = [(1, 2), (1, 3), (2, 3), (1, 4)];
        let sent = sent.map(|(watch, revision)| change(watch, revision, 9, false));
        assert_eq!(received(sent.into()), [(3, vec![2, 3]), (3, vec![3]), (4, vec![4])]);
    }

    #[test]
    fn progress_fragments_and_large_responses_stay_as_they_are() {
        let large = MAX_MERGED_BYTES as usize / 2;
        let sent = vec![
            change(1, 2, 9, false),
            response(1, 3, WatchNews::Progress),
            change(1, 4, 9, false),
            change(1, 5, 9, true),
            change(1, 5, large, false),
            change(1, 6, large, false),
        ];
        assert_eq!(received(sent).len(), 6);
    }

    #[test]
    fn a_queue_keeps_nothing_for_a_stream_that_has_ended() {
        let (sender, receiver) = open(None);
        assert!(sender.send(Ok(change(1, 2, 9, false))).is_none());
        drop(receiver);
        assert!(sender.send(Ok(change(1, 3, 9, false))).is_none());
        assert!(lock(&sender.0).responses.is_empty());
    }

    #[test]
    fn a_waiting_stream_is_handed_out_to_be_woken_once() {
        let (sender, mut receiver) = open(None);
        assert!(receiver.poll_next(&mut Context::from_waker(Waker::noop())).is_pending());
        assert!(sender.send(Ok(change(1, 2, 9, false))).is_some());
        assert!(sender.send(Ok(change(1, 3, 9, false))).is_none());
    }
}
