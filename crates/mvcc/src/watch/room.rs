//! The room of a stream, and the order in which its watchers get it when there is too little for all.
//!
//! Guarantees that a stream without room causes no work, and that every watcher which waits is sent its
//! events in the end. A watcher that resumes may need several turns to reach its next event, and the others
//! could use up the room meanwhile, each time. So room is reserved for the watcher that has gone without events
//! for longest: until it has got them, the others are sent events only if room is left afterwards.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::types::{Event, StreamId, WatchId, WatchResponse};
use super::{WatcherId, Watches};
use crate::revision::Revision;

/// A watcher's place in the queue of its stream: lower for one that was last sent events longer ago.
pub(super) type Rank = u64;

/// How much a client can take, and who waits for it.
#[derive(Clone, Debug, Default)]
pub(super) struct Room {
    /// Events are sent while this is positive, so that one response may overdraw it.
    bytes: i64,
    waiting: BTreeSet<(Rank, WatchId)>,
    /// The watcher for which room is reserved. It waits, or it is on its way to its events.
    reserved: Option<(Rank, WatchId)>,
    last_rank: Rank,
}

impl Room {
    pub(super) fn is_left(&self) -> bool {
        self.bytes > 0
    }

    pub(super) fn take(&mut self, response: &WatchResponse) {
        self.bytes -= i64::try_from(response.size()).expect("a response is far smaller");
    }

    /// A rank behind all others.
    pub(super) fn next_rank(&mut self) -> Rank {
        self.last_rank += 1;
        self.last_rank
    }

    /// Whether a watcher may be sent these events now.
    pub(super) fn admits(&self, watch: WatchId, events: &[Arc<Event>]) -> bool {
        if self.reserved.is_none_or(|(_, reserved)| reserved == watch) {
            return self.is_left();
        }
        // At worst each event becomes a fragment of its own.
        let size = events.iter().map(|event| WatchResponse::EMPTY_SIZE + event.size()).sum();
        usize::try_from(self.bytes).is_ok_and(|bytes| bytes > size)
    }

    pub(super) fn stop_waiting(&mut self, rank: Rank, watch: WatchId) {
        self.waiting.remove(&(rank, watch));
    }

    fn lets_in(&self) -> bool {
        self.is_left() && !self.waiting.is_empty()
    }
}

impl Watches {
    /// Lets a stream take this many bytes more; it begins with none. Each response takes its
    /// [size](WatchResponse::size) of them, and the driver gives that back once the response is out
    /// of memory.
    pub fn make_room(&mut self, stream: StreamId, bytes: u64) {
        let room = &mut self.streams.entry(stream).or_default().room;
        room.bytes = room.bytes.saturating_add(i64::try_from(bytes).unwrap_or(i64::MAX));
        if room.lets_in() {
            self.with_room.insert(stream);
        }
    }

    /// Lets a watcher wait for room. It takes over the reservation if it has gone without events for longer
    /// than the watcher that has it.
    pub(super) fn wait_for_room(&mut self, id: WatcherId) {
        let rank = self.watchers[&id].rank;
        let room = self.room_mut(id.stream);
        room.waiting.insert((rank, id.watch));
        if room.reserved.is_none_or(|(reserved, _)| rank < reserved) {
            self.reserve_room(id.stream, Some((rank, id.watch)));
        }
    }

    /// Resumes watchers of streams that have room again, each from its position.
    pub(super) fn resume_waiting(&mut self, compacted: Revision) {
        for stream in std::mem::take(&mut self.with_room) {
            for _ in 0..self.options.let_in_at_once {
                let room = self.room_mut(stream);
                if !room.lets_in() {
                    break;
                }
                let (_, watch) = room.waiting.pop_first().expect("a watcher waits");
                let id = WatcherId { stream, watch };
                self.assign_place(id, self.watchers[&id].from, compacted);
            }
            if self.room_mut(stream).lets_in() {
                self.with_room.insert(stream);
            }
        }
    }

    /// A watcher needs no room now. If room was reserved for it, that passes to the next in the queue.
    pub(super) fn release_room(&mut self, id: WatcherId) {
        let room = self.room_mut(id.stream);
        if room.reserved.is_some_and(|(_, reserved)| reserved == id.watch) {
            let next = room.waiting.first().copied();
            self.reserve_room(id.stream, next);
        }
    }

    /// The watcher resumes at once if there is room, since the client may never make more.
    fn reserve_room(&mut self, stream: StreamId, watcher: Option<(Rank, WatchId)>) {
        let room = self.room_mut(stream);
        room.reserved = watcher;
        if room.lets_in() {
            self.with_room.insert(stream);
        }
    }

    pub(super) fn room_mut(&mut self, stream: StreamId) -> &mut Room {
        &mut self.streams.get_mut(&stream).expect("the stream is known").room
    }
}
