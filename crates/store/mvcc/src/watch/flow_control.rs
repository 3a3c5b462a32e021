//! Flow control: the credit of a stream, and the order in which its watchers get scarce credit.
//!
//! A stream without credit causes no work, and no waiting watcher starves. A resumed watcher may
//! need several turns or reads to reach its next event, and others could use up the credit each time.
//! So the credit is reserved for the watcher that has had no events for longest. Until it gets them,
//! the others receive events only if that leaves some credit.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::messages::{ChangeEvent, StreamId, WatchId, WatchResponse};
use super::{WatcherId, Watches};
use crate::revision::Revision;

/// A watcher's position in its stream's queue. The least recently served one has the lowest rank.
pub(super) type Rank = u64;

/// A stream's credit, and the watchers that wait for it.
#[derive(Clone, Debug, Default)]
pub(super) struct Credit {
    /// Events are sent while this is positive, so that one response may overdraw it.
    bytes: i64,
    waiting: BTreeSet<(Rank, WatchId)>,
    /// The watcher for which the credit is reserved. It is waiting or catching up.
    reserved: Option<(Rank, WatchId)>,
    last_rank: Rank,
    /// Whether the client has brought it above zero since the last round of progress notifications.
    pub(super) was_refilled: bool,
}

impl Credit {
    pub(super) fn is_left(&self) -> bool {
        self.bytes > 0
    }

    pub(super) fn take(&mut self, response: &WatchResponse) {
        self.bytes -= i64::try_from(response.size()).expect("a response's size fits into an i64");
    }

    /// A rank at the end of the queue.
    pub(super) fn next_rank(&mut self) -> Rank {
        self.last_rank += 1;
        self.last_rank
    }

    /// Whether a watcher may be sent these events now. One of a lower rank than the reservation
    /// goes first: it may have passed that on to wait for a repair.
    pub(super) fn admits(&self, rank: Rank, events: &[Arc<ChangeEvent>]) -> bool {
        if self.reserved.is_none_or(|(reserved, _)| rank <= reserved) {
            return self.is_left();
        }
        // At worst each event becomes a fragment of its own.
        let size = events.iter().map(|event| WatchResponse::EMPTY_SIZE + event.size()).sum();
        usize::try_from(self.bytes).is_ok_and(|bytes| bytes > size)
    }

    pub(super) fn stop_waiting(&mut self, rank: Rank, watch: WatchId) {
        self.waiting.remove(&(rank, watch));
    }

    fn can_resume(&self) -> bool {
        self.is_left() && !self.waiting.is_empty()
    }
}

impl Watches {
    /// Adds flow-control credit to a stream, which begins with none. Each response uses up its
    /// [size](WatchResponse::size), and the driver returns that credit once it has freed the
    /// response.
    pub fn add_credit(&mut self, stream: StreamId, bytes: u64) {
        let credit = &mut self.streams.entry(stream).or_default().credit;
        credit.bytes = credit.bytes.saturating_add(i64::try_from(bytes).unwrap_or(i64::MAX));
        credit.was_refilled |= credit.is_left();
        if credit.can_resume() {
            self.with_credit.insert(stream);
        }
    }

    /// Lets a watcher wait for credit. It takes over the reservation if it has gone without events
    /// for longer than the watcher that has it.
    pub(super) fn wait_for_credit(&mut self, id: WatcherId) {
        let rank = self.watchers[&id].rank;
        let credit = self.credit_mut(id.stream);
        credit.waiting.insert((rank, id.watch));
        if credit.reserved.is_none_or(|(reserved, _)| rank < reserved) {
            self.reserve_credit(id.stream, Some((rank, id.watch)));
        }
    }

    /// Resumes watchers of streams that have credit again, each from its position.
    pub(super) fn resume_waiting(&mut self, compacted: Revision) {
        for stream in std::mem::take(&mut self.with_credit) {
            for _ in 0..self.options.let_in_at_once {
                let credit = self.credit_mut(stream);
                if !credit.can_resume() {
                    break;
                }
                let (_, watch) = credit.waiting.pop_first().expect("a watcher waits");
                let id = WatcherId { stream, watch };
                self.attach(id, self.watchers[&id].from, compacted);
            }
            if self.credit_mut(stream).can_resume() {
                self.with_credit.insert(stream);
            }
        }
    }

    /// Passes a watcher's reservation, if it has one, to the next waiting watcher.
    pub(super) fn release_credit(&mut self, id: WatcherId) {
        let credit = self.credit_mut(id.stream);
        if credit.reserved.is_some_and(|(_, reserved)| reserved == id.watch) {
            let next = credit.waiting.first().copied();
            self.reserve_credit(id.stream, next);
        }
    }

    /// Sets the reservation. The watcher resumes at once if credit is left, since the client may
    /// never add more.
    fn reserve_credit(&mut self, stream: StreamId, watcher: Option<(Rank, WatchId)>) {
        let credit = self.credit_mut(stream);
        credit.reserved = watcher;
        if credit.can_resume() {
            self.with_credit.insert(stream);
        }
    }

    pub(super) fn credit_mut(&mut self, stream: StreamId) -> &mut Credit {
        &mut self.streams.get_mut(&stream).expect("the stream is known").credit
    }
}
