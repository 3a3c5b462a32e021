//! The two ends of the channel to the member: [`MemberHandle`] sends, and [`Inbox`] receives.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use quorate_member::calls::Cleanup;
use quorate_member::{
    Config, Error, Input, Member, RenewalResponse, Request, Response, StreamRequest,
};
use quorate_mvcc::{HistoryPart, HistoryReader, Scan, ScanPart, StreamId};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::timeout;

use super::accounts::CallAccount;
use super::batcher::{self, DeliverySender, QueuedRequest, RequestBatch, ScanSender};
use super::watch_pacer::ConnectionId;
use super::watch_queue::{self, QueuedResponse};
use crate::member_status::MemberStatus;

/// How many messages of peers and completions of the disk may wait. When the queue is full, their
/// senders wait.
const EVENT_QUEUE_CAPACITY: usize = 1_024;
/// How many events are handled in a row while requests wait. A write in a cluster of three causes
/// slightly fewer, so that load from clients does not hold up replication.
const MAX_CONSECUTIVE_EVENTS: u32 = 8;
/// A client waits this much longer than the member's request timeout. By then a member that runs at
/// all has reported the timeout itself.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);

/// Work that is done with the member, between two of its steps.
pub(crate) struct Visit(Box<dyn FnOnce(&mut Member) + Send>);

impl Visit {
    pub(crate) fn pay(self, member: &mut Member) {
        self.0(member);
    }
}

impl fmt::Debug for Visit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Visit")
    }
}

/// The result of one step of a scan.
#[derive(Debug)]
pub(crate) struct ScanProgress {
    pub(crate) scan: Box<Scan>,
    pub(crate) parts: Vec<ScanPart>,
    /// Whether the scan waits for the repair of a record.
    pub(crate) is_blocked: bool,
}

/// Why a client gets no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The member refused the request.
    Member(Error),
    /// More requests arrive than the member's thread can handle.
    Overloaded,
    /// The process is stopping.
    Stopped,
}

/// An event that the member's thread handles before further requests.
#[derive(Debug)]
pub(crate) enum DriverEvent {
    /// An input for the member.
    Input(Input),
    /// A client opens a stream of watches.
    Opened(StreamId, WatchSender, DeliverySender),
    /// A client opens a stream of renewals.
    RenewalsOpened(StreamId, RenewalSender),
    /// A call looks at the member, or begins a backup.
    Visit(Visit),
    /// An operator wants the store's unused space freed.
    CleanUp(Cleanup, oneshot::Sender<()>),
    /// A list reads more of its keys. It holds one of the few places that lists have in the queue.
    ContinueScan(Box<Scan>, OwnedSemaphorePermit, oneshot::Sender<Result<ScanProgress, Error>>),
    /// A backup reads more of its changes.
    ReadHistory(
        HistoryReader,
        oneshot::Sender<(HistoryReader, Result<Option<HistoryPart>, Error>)>,
    ),
}

/// The member's end of a watch stream.
#[derive(Debug)]
pub(crate) struct WatchSender {
    pub(crate) queue: watch_queue::Sender,
    pub(crate) connection: ConnectionId,
}

/// The member's end of a stream of renewals. The limit of unanswered renewals bounds its queue.
pub(crate) type RenewalSender = mpsc::UnboundedSender<Result<RenewalResponse, Error>>;

/// Sends messages to the member, for the tasks of one thread.
#[derive(Clone, Debug)]
pub(crate) struct MemberHandle {
    /// To the batcher of this thread.
    requests: mpsc::UnboundedSender<QueuedRequest>,
    /// From the member to the batcher.
    reply_to: DeliverySender,
    /// From the batcher to the member.
    batches: mpsc::UnboundedSender<RequestBatch>,
    /// The number of this thread's requests whose answers are awaited.
    open: Arc<AtomicUsize>,
    queue: Arc<QueueDepth>,
    events: mpsc::Sender<DriverEvent>,
    /// The number of streams that were opened so far.
    streams: Arc<AtomicU64>,
    /// How long an answer may take.
    response_timeout: Duration,
}

/// Counts the requests of all threads that have not reached the member yet.
#[derive(Debug)]
struct QueueDepth {
    waiting: AtomicUsize,
    capacity: usize,
}

/// The member's end of the channel.
#[derive(Debug)]
pub(crate) struct Inbox {
    batches: mpsc::UnboundedReceiver<RequestBatch>,
    queue: Arc<QueueDepth>,
    events: mpsc::Receiver<DriverEvent>,
    /// The number of events since requests were last handled.
    consecutive_events: u32,
}

/// A message that arrives at the member.
#[derive(Debug)]
pub(crate) enum InboxMessage {
    Event(DriverEvent),
    Requests(RequestBatch),
}

/// The member has ended, and receives nothing more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemberStopped;

/// Creates the channel to a member, for the tasks of the current runtime. It holds up to
/// `Config::max_waiting_requests` requests, in addition to those that wait inside the member.
pub(crate) fn open(config: &Config) -> (MemberHandle, Inbox) {
    let (batches, queued) = mpsc::unbounded_channel();
    let (events, event_receiver) = mpsc::channel(EVENT_QUEUE_CAPACITY);
    let capacity = config.max_waiting_requests;
    let queue = Arc::new(QueueDepth { waiting: AtomicUsize::default(), capacity });
    let response_timeout = Duration::from_nanos(config.request_timeout_ns) + TIMEOUT_MARGIN;
    let (requests, reply_to) = batcher::start(batches.clone());
    let inbox = Inbox {
        batches: queued,
        queue: queue.clone(),
        events: event_receiver,
        consecutive_events: 0,
    };
    let (open, streams) = Default::default();
    (
        MemberHandle {
            requests,
            reply_to,
            batches,
            open,
            queue,
            events,
            streams,
            response_timeout,
        },
        inbox,
    )
}

impl Inbox {
    /// The next message; `None` once all senders are gone. Events come first, since the answers to
    /// waiting clients depend on them, but only a limited number in a row, so that clients get
    /// their turn. Dropping the future loses no message.
    pub(crate) async fn next(&mut self) -> Option<InboxMessage> {
        if let Some(arrival) = self.try_next() {
            return Some(arrival);
        }
        tokio::select! {
            biased;
            Some(event) = self.events.recv() => Some(self.take_event(event)),
            Some(batch) = self.batches.recv() => Some(self.take_requests(batch)),
            else => None,
        }
    }

    /// The next message, if one is there.
    pub(crate) fn try_next(&mut self) -> Option<InboxMessage> {
        self.try_event()
            .or_else(|| self.batches.try_recv().ok().map(|batch| self.take_requests(batch)))
    }

    /// The next event, unless `MAX_CONSECUTIVE_EVENTS` is reached or none is queued.
    pub(crate) fn try_event(&mut self) -> Option<InboxMessage> {
        if self.consecutive_events < MAX_CONSECUTIVE_EVENTS
            && let Ok(event) = self.events.try_recv()
        {
            return Some(self.take_event(event));
        }
        self.consecutive_events = 0;
        None
    }

    fn take_event(&mut self, event: DriverEvent) -> InboxMessage {
        self.consecutive_events += 1;
        InboxMessage::Event(event)
    }

    fn take_requests(&mut self, batch: RequestBatch) -> InboxMessage {
        self.consecutive_events = 0;
        self.queue.waiting.fetch_sub(batch.requests.len(), Ordering::Relaxed);
        InboxMessage::Requests(batch)
    }
}

impl MemberHandle {
    /// A clone for the tasks of the current runtime, with a batcher of its own.
    pub(crate) fn for_this_thread(&self) -> MemberHandle {
        let (requests, reply_to) = batcher::start(self.batches.clone());
        MemberHandle { requests, reply_to, open: Arc::default(), ..self.clone() }
    }

    /// Sends a request to the member.
    pub(crate) fn send(
        &self,
        credential: Option<String>,
        request: Request,
    ) -> Result<PendingResponse, Refusal> {
        self.send_with(credential, request, None, None)
    }

    pub(crate) fn send_with(
        &self,
        credential: Option<String>,
        request: Request,
        scan_sender: ScanSender,
        call: Option<CallAccount>,
    ) -> Result<PendingResponse, Refusal> {
        let (answer, answered) = oneshot::channel();
        if self.events.is_closed() {
            return Err(Refusal::Stopped);
        }
        if self.queue.waiting.fetch_add(1, Ordering::Relaxed) >= self.queue.capacity {
            self.queue.waiting.fetch_sub(1, Ordering::Relaxed);
            return Err(Refusal::Overloaded);
        }
        // The time for a hash grows with the store, so only the client's deadline limits it.
        let response_timeout = (!matches!(request, Request::Hash | Request::HashKv(_)))
            .then_some(self.response_timeout);
        let request = QueuedRequest { credential, request, answer, scan_sender, call };
        // If the member or the batcher has ended, the request is dropped, and its client gets
        // `Stopped`.
        if self.open.fetch_add(1, Ordering::Relaxed) == 0 {
            // An idle thread is unlikely to have more requests to batch, so this one bypasses the
            // batcher.
            let _ = self
                .batches
                .send(RequestBatch { requests: vec![request], reply_to: self.reply_to.clone() });
        } else {
            let _ = self.requests.send(request);
        }
        Ok(PendingResponse { answered, response_timeout, open: self.open.clone() })
    }

    /// Sends an input to the member. Waits while the queue is full.
    pub(crate) async fn notify(&self, input: Input) -> Result<(), MemberStopped> {
        self.send_event(DriverEvent::Input(input)).await
    }

    pub(super) async fn send_event(&self, event: DriverEvent) -> Result<(), MemberStopped> {
        self.events.send(event).await.map_err(|_| MemberStopped)
    }

    pub(super) fn next_stream(&self) -> StreamId {
        StreamId(self.streams.fetch_add(1, Ordering::Relaxed))
    }

    pub(super) fn response_timeout(&self) -> Duration {
        self.response_timeout
    }

    /// The member's current state.
    pub(crate) async fn status(&self) -> Result<MemberStatus, MemberStopped> {
        self.visit(|member| MemberStatus::of(member)).await
    }

    /// Runs `visit` on the member's thread.
    pub(crate) async fn visit<T: Send + 'static>(
        &self,
        visit: impl FnOnce(&mut Member) -> T + Send + 'static,
    ) -> Result<T, MemberStopped> {
        let (answer, answered) = oneshot::channel();
        // The caller may be gone.
        let visit = Visit(Box::new(move |member| drop(answer.send(visit(member)))));
        self.send_event(DriverEvent::Visit(visit)).await?;
        answered.await.map_err(|_| MemberStopped)
    }

    /// Frees space of the store at the disk's speed, and waits until that is done.
    pub(crate) async fn clean_up(&self, cleanup: Cleanup) -> Result<(), Refusal> {
        let (answer, answered) = oneshot::channel();
        self.events
            .send(DriverEvent::CleanUp(cleanup, answer))
            .await
            .map_err(|_| Refusal::Stopped)?;
        answered.await.map_err(|_| Refusal::Stopped)
    }

    /// Takes the next step of a scan.
    pub(crate) async fn continue_scan(
        &self,
        scan: Box<Scan>,
        place: OwnedSemaphorePermit,
    ) -> Result<ScanProgress, Refusal> {
        let (answer, answered) = oneshot::channel();
        let event = DriverEvent::ContinueScan(scan, place, answer);
        self.events.send(event).await.map_err(|_| Refusal::Stopped)?;
        answered.await.map_err(|_| Refusal::Stopped)?.map_err(Refusal::Member)
    }

    /// Reads the next changes for a backup.
    pub(crate) async fn read_history(
        &self,
        history: HistoryReader,
    ) -> Result<(HistoryReader, Option<HistoryPart>), Refusal> {
        let (answer, answered) = oneshot::channel();
        let event = DriverEvent::ReadHistory(history, answer);
        self.events.send(event).await.map_err(|_| Refusal::Stopped)?;
        let (history, part) = answered.await.map_err(|_| Refusal::Stopped)?;
        Ok((history, part.map_err(Refusal::Member)?))
    }

    /// Opens a stream of watches for this call, or for the server itself.
    pub(crate) async fn open_stream(
        &self,
        call: Option<&CallAccount>,
    ) -> Result<WatchStream, MemberStopped> {
        let id = self.next_stream();
        let connection = call.map(CallAccount::connection).unwrap_or_default();
        let (queue, responses) = watch_queue::open(call);
        let opened =
            DriverEvent::Opened(id, WatchSender { queue, connection }, self.reply_to.clone());
        self.events.send(opened).await.map_err(|_| MemberStopped)?;
        Ok(WatchStream { id, responses, member: self.clone() })
    }
}

/// Receives the response to a request. If this is dropped, the member skips a request that it has
/// not begun.
#[derive(Debug)]
pub(crate) struct PendingResponse {
    answered: oneshot::Receiver<Result<Response, Error>>,
    response_timeout: Option<Duration>,
    open: Arc<AtomicUsize>,
}

impl Drop for PendingResponse {
    fn drop(&mut self) {
        self.open.fetch_sub(1, Ordering::Relaxed);
    }
}

impl PendingResponse {
    /// Waits for the response. It has a timeout of its own, in case the member's thread is too slow
    /// to report one.
    pub(crate) async fn answer(mut self) -> Result<Response, Refusal> {
        let answered = match self.response_timeout {
            Some(response_timeout) => timeout(response_timeout, &mut self.answered).await,
            None => Ok((&mut self.answered).await),
        };
        match answered {
            Ok(Ok(result)) => result.map_err(Refusal::Member),
            Ok(Err(_)) => Err(Refusal::Stopped),
            Err(_) => Err(Refusal::Member(Error::TimedOut)),
        }
    }
}

/// A client's stream of watches. Dropping it closes the stream at the member.
#[derive(Debug)]
pub(crate) struct WatchStream {
    id: StreamId,
    responses: watch_queue::Receiver,
    member: MemberHandle,
}

impl WatchStream {
    pub(crate) fn send(
        &self,
        request: StreamRequest,
    ) -> impl Future<Output = Result<(), MemberStopped>> + Send + use<> {
        let (member, stream) = (self.member.clone(), self.id);
        async move { member.notify(Input::Watch { stream, request }).await }
    }

    /// Whether the responses that wait are large.
    pub(crate) fn has_backlog(&self) -> bool {
        self.responses.is_large()
    }

    /// Polls for the next response, with the credit that it has used.
    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<QueuedResponse>> {
        self.responses.poll_next(context)
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        // A member that has ended needs no notice.
        tokio::spawn(self.send(StreamRequest::Close));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_member::Timer;
    use quorate_mvcc::RangeRequest;
    use quorate_raft::NodeId;

    /// A configuration that allows four waiting requests, with a timeout of 100 ms.
    fn config() -> Config {
        Config {
            max_waiting_requests: 4,
            request_timeout_ns: 100_000_000,
            ..Config::new(NodeId(1), 1, None, 0)
        }
    }

    async fn submit(handle: &MemberHandle) -> Result<Response, Refusal> {
        handle.send(None, Request::Range(RangeRequest::default()))?.answer().await
    }

    /// The requests that wait in the queue.
    async fn requests(inbox: &mut Inbox) -> Vec<QueuedRequest> {
        match inbox.next().await.expect("its senders are there") {
            InboxMessage::Requests(batch) => batch.requests,
            InboxMessage::Event(event) => panic!("nobody has sent {event:?}"),
        }
    }

    #[tokio::test]
    async fn a_request_to_a_full_queue_is_refused_at_once() {
        let (handle, mut inbox) = open(&config());
        let capacity = config().max_waiting_requests;
        let mut waiting = Vec::new();
        for _ in 0..capacity {
            let handle = handle.clone();
            waiting.push(tokio::spawn(async move { submit(&handle).await }));
        }
        while inbox.queue.waiting.load(Ordering::Relaxed) < capacity {
            tokio::task::yield_now().await;
        }
        assert_eq!(submit(&handle).await, Err(Refusal::Overloaded));
        let mut queued = requests(&mut inbox).await;
        assert_eq!(queued.len(), 1, "the first request travels alone");
        let first = queued.remove(0);
        first.answer.send(Err(Error::NoLeader)).expect("its client waits");
        drop(queued);
        drop(inbox);
        let mut refusals = Vec::new();
        for task in waiting {
            refusals.push(task.await.expect("it ends").expect_err("it is refused"));
        }
        assert_eq!(refusals.remove(0), Refusal::Member(Error::NoLeader));
        assert!(refusals.iter().all(|refusal| *refusal == Refusal::Stopped), "{refusals:?}");
        assert_eq!(submit(&handle).await, Err(Refusal::Stopped));
    }

    #[tokio::test]
    async fn requests_to_a_stalled_member_time_out() {
        let (handle, mut inbox) = open(&config());
        let begun = tokio::time::Instant::now();
        assert_eq!(submit(&handle).await, Err(Refusal::Member(Error::TimedOut)));
        assert!(begun.elapsed() >= Duration::from_millis(1_100), "{:?}", begun.elapsed());
        let queued = requests(&mut inbox).await;
        assert!(queued[0].answer.is_closed(), "it is not to be begun any more");
    }

    #[tokio::test]
    async fn a_hash_outlasts_the_timeout_of_other_requests() {
        let (handle, mut inbox) = open(&config());
        let hash = handle.send(None, Request::HashKv(None)).expect("there is space");
        let hash = tokio::spawn(hash.answer());
        tokio::time::sleep(handle.response_timeout + Duration::from_millis(100)).await;
        let queued = requests(&mut inbox).await.remove(0);
        queued.answer.send(Err(Error::Corrupt)).expect("its client waits");
        assert_eq!(hash.await.expect("it ends"), Err(Refusal::Member(Error::Corrupt)));
    }

    #[tokio::test]
    async fn a_flood_of_events_does_not_starve_clients() {
        let (handle, mut inbox) = open(&config());
        let asking = handle.clone();
        let client = tokio::spawn(async move { submit(&asking).await });
        while inbox.batches.is_empty() {
            tokio::task::yield_now().await;
        }
        let mut events = 0;
        let queued = loop {
            // The queue never runs out of events.
            handle.notify(Input::Timer(Timer::Upkeep)).await.expect("there is space");
            match inbox.next().await.expect("somebody is there") {
                InboxMessage::Event(_) => events += 1,
                InboxMessage::Requests(mut batch) => break batch.requests.remove(0),
            }
            assert!(events <= MAX_CONSECUTIVE_EVENTS, "a client waits");
        };
        assert_eq!(events, MAX_CONSECUTIVE_EVENTS, "events come first");
        queued.answer.send(Err(Error::NoLeader)).expect("its client waits");
        client.await.expect("it ends").expect_err("it is refused");
    }
}
