//! Holds the messages that have arrived only in part, within one budget for all connections.
//!
//! The libraries that decode messages get only whole ones, since they would reserve a message's
//! declared size at its first bytes. A message that arrives in one piece never comes here.
//!
//! The unread bytes of an upload that waited would pile up in h2, so the core's [`UploadPool`] drops
//! stalled ones instead. The requests that wait in a stream are there too, since
//! [`read_ahead`](super::read_ahead) takes them out of h2.
//!
//! The budget is 256 MiB by default, for gRPC, HTTP and WebSockets together. The pool of small
//! uploads has an eighth of it, and so has that of waiting requests, which is room for two million
//! renewals. A displaced client gets `ResourceExhausted` or HTTP 429, and keeps its connection.
//!
//! # Limits
//! Some memory is outside the budget: the headers of a request on each connection, about
//! 48 KiB of requests of each stream, and the window of a paused stream. An HTTP/2 connection
//! also keeps the memory of its largest burst of small messages until it closes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use quorate_member::budgets::{UploadKind, UploadPool};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use crate::mutex::lock;

/// How many streams may leave their requests in h2, where flow control pauses their clients. A full
/// window takes about 4 MiB there with renewals, and 64 MiB if each frame has one byte.
pub(super) const MAX_PAUSED_STREAMS: u32 = 4;

#[derive(Debug)]
pub(super) struct UploadBudget {
    small: Mutex<UploadPool>,
    large: Mutex<UploadPool>,
    backlogs: Mutex<UploadPool>,
    paused_streams: Arc<Semaphore>,
}

/// The part of one message that has arrived so far.
#[derive(Debug)]
pub(super) struct Upload {
    budget: Arc<UploadBudget>,
    /// `None` between messages.
    handle: Option<Handle>,
}

/// Finds the bytes of an upload: the length selects the pool, and the number is their key there.
#[derive(Clone, Copy, Debug)]
struct Handle {
    length: usize,
    number: u64,
}

/// The chunks of a stream that its service has not read yet.
#[derive(Debug)]
pub(super) struct Backlog {
    budget: Arc<UploadBudget>,
    /// Their keys in the pool, the oldest first.
    numbers: VecDeque<u64>,
}

/// The upload was dropped to make room for others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Displaced;

impl From<Displaced> for Status {
    fn from(Displaced: Displaced) -> Status {
        Status::resource_exhausted(
            "etcdserver: the request arrived too slowly while others needed its memory; send it \
             again",
        )
    }
}

impl UploadBudget {
    pub(super) fn new(bytes: usize, max_message_bytes: usize) -> Arc<UploadBudget> {
        let pool =
            |kind: UploadKind| Mutex::new(UploadPool::new(kind.share(bytes, max_message_bytes)));
        Arc::new(UploadBudget {
            small: pool(UploadKind::Small),
            large: pool(UploadKind::Large),
            backlogs: pool(UploadKind::Backlog),
            paused_streams: Arc::new(Semaphore::new(MAX_PAUSED_STREAMS as usize)),
        })
    }

    pub(super) fn begin(self: &Arc<Self>) -> Upload {
        Upload { budget: Arc::clone(self), handle: None }
    }

    pub(super) fn backlog(self: &Arc<Self>) -> Backlog {
        Backlog { budget: Arc::clone(self), numbers: VecDeque::new() }
    }

    /// Allows a stream to leave its requests in h2, unless too many do so.
    pub(super) fn try_pause(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.paused_streams).try_acquire_owned().ok()
    }

    fn pool(&self, kind: UploadKind) -> MutexGuard<'_, UploadPool> {
        lock(match kind {
            UploadKind::Small => &self.small,
            UploadKind::Large => &self.large,
            UploadKind::Backlog => &self.backlogs,
        })
    }
}

impl Upload {
    /// How many bytes of the message have arrived.
    pub(super) fn len(&self) -> usize {
        self.handle.map_or(0, |handle| handle.length)
    }

    /// Adds a piece that does not end the message.
    pub(super) fn push(&mut self, piece: &[u8]) -> Result<(), Displaced> {
        if piece.is_empty() {
            return Ok(());
        }
        let mut bytes = self.take()?;
        let length = bytes.len() + piece.len();
        if length > bytes.capacity() {
            // Doubling would leave up to half of the budget unused.
            bytes.reserve_exact(piece.len() + length / 4);
        }
        bytes.extend_from_slice(piece);
        let number = self.budget.pool(UploadKind::of_message(length)).insert(bytes);
        self.handle = Some(Handle { length, number });
        Ok(())
    }

    /// Returns all pieces with the last one. The next piece begins another message.
    pub(super) fn finish(&mut self, last: Bytes) -> Result<Bytes, Displaced> {
        if self.handle.is_none() {
            return Ok(last);
        }
        let mut bytes = self.take()?;
        bytes.reserve_exact(last.len());
        bytes.extend_from_slice(&last);
        Ok(bytes.into())
    }

    /// Takes the bytes out of their pool, so that no lock is held while they are copied.
    fn take(&mut self) -> Result<Vec<u8>, Displaced> {
        let Some(Handle { length, number }) = self.handle.take() else { return Ok(Vec::new()) };
        self.budget.pool(UploadKind::of_message(length)).remove(number).ok_or(Displaced)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        drop(self.take());
    }
}

impl Backlog {
    pub(super) fn is_empty(&self) -> bool {
        self.numbers.is_empty()
    }

    /// Fails if the oldest chunk has been dropped, since the others are useless without it.
    pub(super) fn push(&mut self, chunk: Vec<u8>) -> Result<(), Displaced> {
        let number = self.pool().insert(chunk);
        self.numbers.push_back(number);
        let is_whole = self.pool().contains(self.numbers[0]);
        is_whole.then_some(()).ok_or(Displaced)
    }

    pub(super) fn pop(&mut self) -> Result<Option<Vec<u8>>, Displaced> {
        let oldest = self.numbers.pop_front();
        oldest.map(|number| self.pool().remove(number).ok_or(Displaced)).transpose()
    }

    fn pool(&self) -> MutexGuard<'_, UploadPool> {
        self.budget.pool(UploadKind::Backlog)
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        for number in &self.numbers {
            self.pool().remove(*number);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LARGE: &[u8] = &[7; 128 << 10];

    fn begun(budget: &Arc<UploadBudget>, piece: &[u8]) -> Upload {
        let mut upload = budget.begin();
        upload.push(piece).expect("it is new");
        upload
    }

    #[test]
    fn stalled_uploads_displace_each_other_and_neither_a_small_nor_a_moving_one() {
        let budget = UploadBudget::new(10 * LARGE.len(), 0);
        let mut small = begun(&budget, b"sm");
        let mut moving = begun(&budget, LARGE);
        let mut stalled = Vec::new();
        for _ in 0..100 {
            stalled.push(begun(&budget, LARGE));
            moving.push(b".").expect("it keeps its place");
        }
        assert_eq!(small.finish("all".into()), Ok("small".into()));
        assert_eq!(moving.finish(Bytes::new()), Ok([LARGE, &[b'.'; 100]].concat().into()));
        let kept = Vec::from_iter(stalled.iter_mut().map(|it| it.finish(Bytes::new()).is_ok()));
        assert!(kept.is_sorted(), "the oldest go first");
        assert!((1..10).contains(&kept.iter().filter(|is_kept| **is_kept).count()));
    }

    #[test]
    fn an_upload_that_is_finished_or_given_up_frees_its_memory() {
        let budget = UploadBudget::new(0, LARGE.len());
        let mut first = begun(&budget, LARGE);
        for _ in 0..10 {
            drop(begun(&budget, LARGE));
            begun(&budget, LARGE).finish(Bytes::new()).expect("there is room");
        }
        assert_eq!(first.finish(Bytes::new()).as_deref(), Ok(LARGE));
    }
}
