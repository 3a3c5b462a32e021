//! Batches the requests from one client thread to the member's thread, and the responses back.
//!
//! Waking a sleeping thread costs more than handling a request. So the requests that tasks make
//! while their thread is busy form one batch, and so do their responses: each side wakes once per
//! batch.
//!
//! Between batches, the batcher wakes watch streams as its [`WatchPacer`] allows.

use std::pin::pin;
use std::task::Waker;
use std::time::Duration;

use quorate_member::{Error, Request, Response};
use quorate_mvcc::Scan;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use super::accounts::CallAccount;
use super::watch_pacer::{ConnectionId, WatchPacer};

const MAX_BATCH_REQUESTS: usize = 64;
/// A thread that answers requests keeps a timer at most this far ahead. Tokio wakes its own thread,
/// with two system calls, for each timer that is earlier than all others, and the timeouts of a
/// request would be that every time.
const NEAREST_TIMER: Duration = Duration::from_millis(500);

/// A client's request that the member has not handled yet.
#[derive(Debug)]
pub(crate) struct QueuedRequest {
    /// The client's auth token.
    pub(crate) credential: Option<String>,
    pub(crate) request: Request,
    pub(crate) answer: oneshot::Sender<Result<Response, Error>>,
    pub(crate) scan_sender: ScanSender,
    /// Pays for the answer, if that may be large.
    pub(crate) call: Option<CallAccount>,
}

/// Hands the scan of a large read to a caller that can stream it. The response then has only a
/// header.
pub(crate) type ScanSender = Option<oneshot::Sender<Box<Scan>>>;

/// Requests of one thread.
#[derive(Debug)]
pub(crate) struct RequestBatch {
    pub(crate) requests: Vec<QueuedRequest>,
    /// The channel for their responses.
    pub(crate) reply_to: DeliverySender,
}

/// The channel from the member to the batcher of one thread.
pub(crate) type DeliverySender = mpsc::UnboundedSender<Vec<Delivery>>;

/// A message from the member for one task.
#[derive(Debug)]
pub(crate) enum Delivery {
    /// The answer to a request.
    Answer(oneshot::Sender<Result<Response, Error>>, Result<Response, Error>),
    /// A watch stream on this connection has responses in its queue.
    Watch(ConnectionId, Waker),
}

/// Starts a batcher on the current runtime, and returns its senders for requests and for
/// deliveries. The batcher ends when all senders of requests are dropped.
pub(crate) fn start(
    member: mpsc::UnboundedSender<RequestBatch>,
) -> (mpsc::UnboundedSender<QueuedRequest>, DeliverySender) {
    let (submit, queued) = mpsc::unbounded_channel();
    let (reply_to, answered) = mpsc::unbounded_channel();
    tokio::spawn(run(queued, member, reply_to.clone(), answered));
    (submit, reply_to)
}

async fn run(
    mut queued: mpsc::UnboundedReceiver<QueuedRequest>,
    member: mpsc::UnboundedSender<RequestBatch>,
    reply_to: DeliverySender,
    mut answered: mpsc::UnboundedReceiver<Vec<Delivery>>,
) {
    let (mut requests, mut pacer) = (Vec::new(), WatchPacer::default());
    let mut nearest_timer = pin!(sleep(Duration::ZERO));
    loop {
        pacer.wake_next();
        tokio::select! {
            biased;
            Some(deliveries) = answered.recv() => {
                if nearest_timer.is_elapsed() {
                    nearest_timer.as_mut().reset(Instant::now() + NEAREST_TIMER);
                }
                for delivery in deliveries {
                    match delivery {
                        // The client may be gone.
                        Delivery::Answer(client, answer) => drop(client.send(answer)),
                        Delivery::Watch(connection, stream) => pacer.add(connection, stream),
                    }
                }
            }
            count = queued.recv_many(&mut requests, MAX_BATCH_REQUESTS) => {
                if count == 0 {
                    return;
                }
                let requests = std::mem::replace(&mut requests, Vec::with_capacity(count));
                // If the member has ended, the clients learn it when their requests are dropped.
                let _ = member.send(RequestBatch { requests, reply_to: reply_to.clone() });
            }
            () = pacer.next_is_due() => {}
            () = &mut nearest_timer, if !nearest_timer.is_elapsed() => {}
        }
    }
}

/// Collects the member's deliveries for each client thread, until the driver sends them.
#[derive(Debug, Default)]
pub(crate) struct Outbox(Vec<(DeliverySender, Vec<Delivery>)>);

/// Identifies a client thread in an [`Outbox`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ThreadIndex(usize);

impl Outbox {
    /// The index of the thread that receives from this channel. Registers the thread if it is new.
    pub(crate) fn index_of(&mut self, reply_to: &DeliverySender) -> ThreadIndex {
        let known = self.0.iter().position(|(known, _)| known.same_channel(reply_to));
        ThreadIndex(known.unwrap_or_else(|| {
            self.0.push((reply_to.clone(), Vec::new()));
            self.0.len() - 1
        }))
    }

    pub(crate) fn add(&mut self, thread: ThreadIndex, delivery: Delivery) {
        self.0[thread.0].1.push(delivery);
    }

    /// Sends each thread its deliveries as one message.
    pub(crate) fn send(&mut self) {
        for (reply_to, deliveries) in
            self.0.iter_mut().filter(|(_, deliveries)| !deliveries.is_empty())
        {
            // The thread may have ended.
            let _ = reply_to.send(std::mem::take(deliveries));
        }
    }
}
