//! Batches the requests from one client thread to the member's thread, and the responses back.
//!
//! Waking a sleeping thread costs more than handling a request. So the requests that tasks make
//! while their thread is busy form one batch, and so do their responses: each side wakes once per
//! batch.
//!
//! Between batches, the batcher wakes watch streams as its [`WatchPacer`] allows.

use std::task::Waker;

use quorate_member::{Error, Request, Response};
use quorate_mvcc::Scan;
use tokio::sync::{mpsc, oneshot};

use super::watch_pacer::{ConnectionId, Turns};

const MOST_TOGETHER: usize = 64;

/// A client's request that the member has not handled yet.
#[derive(Debug)]
pub(crate) struct QueuedRequest {
    /// The client's auth token.
    pub(crate) credential: Option<String>,
    pub(crate) request: Request,
    pub(crate) answer: oneshot::Sender<Result<Response, Error>>,
    pub(crate) taker: ScanTaker,
}

/// Hands the scan of a large read to a caller that can stream it. The response then has only a
/// header.
pub(crate) type ScanTaker = Option<oneshot::Sender<Box<Scan>>>;

/// Requests of one thread.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) requests: Vec<QueuedRequest>,
    /// The channel for their responses.
    pub(crate) back: Back,
}

/// The channel from the member to the batcher of one thread.
pub(crate) type Back = mpsc::UnboundedSender<Vec<Delivery>>;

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
    member: mpsc::UnboundedSender<Batch>,
) -> (mpsc::UnboundedSender<QueuedRequest>, Back) {
    let (ask, asked) = mpsc::unbounded_channel();
    let (back, answered) = mpsc::unbounded_channel();
    tokio::spawn(carry(asked, member, back.clone(), answered));
    (ask, back)
}

async fn carry(
    mut asked: mpsc::UnboundedReceiver<QueuedRequest>,
    member: mpsc::UnboundedSender<Batch>,
    back: Back,
    mut answered: mpsc::UnboundedReceiver<Vec<Delivery>>,
) {
    let (mut requests, mut turns) = (Vec::new(), Turns::default());
    loop {
        turns.wake_next();
        tokio::select! {
            biased;
            Some(deliveries) = answered.recv() => {
                for delivery in deliveries {
                    match delivery {
                        // The client may be gone.
                        Delivery::Answer(client, answer) => drop(client.send(answer)),
                        Delivery::Watch(connection, stream) => turns.add(connection, stream),
                    }
                }
            }
            count = asked.recv_many(&mut requests, MOST_TOGETHER) => {
                if count == 0 {
                    return;
                }
                let requests = std::mem::replace(&mut requests, Vec::with_capacity(count));
                // If the member has ended, the clients learn it when their requests are dropped.
                let _ = member.send(Batch { requests, back: back.clone() });
            }
            () = turns.next_is_due() => {}
        }
    }
}

/// Collects the member's deliveries for each client thread, until the driver sends them.
#[derive(Debug, Default)]
pub(crate) struct Outbox(Vec<(Back, Vec<Delivery>)>);

/// Identifies a client thread in an [`Outbox`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place(usize);

impl Outbox {
    /// The index of the thread that receives from this channel. Registers the thread if it is new.
    pub(crate) fn place_of(&mut self, back: &Back) -> Place {
        let known = self.0.iter().position(|(known, _)| known.same_channel(back));
        Place(known.unwrap_or_else(|| {
            self.0.push((back.clone(), Vec::new()));
            self.0.len() - 1
        }))
    }

    pub(crate) fn add(&mut self, place: Place, delivery: Delivery) {
        self.0[place.0].1.push(delivery);
    }

    /// Sends each thread its deliveries as one message.
    pub(crate) fn send(&mut self) {
        for (back, deliveries) in self.0.iter_mut().filter(|(_, deliveries)| !deliveries.is_empty())
        {
            // The thread may have ended.
            let _ = back.send(std::mem::take(deliveries));
        }
    }
}
