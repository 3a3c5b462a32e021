//! One budget for the memory of all answers that clients have not read yet.
//!
//! A request reserves the expected size of its answer before the member sees it, and waits while
//! that does not fit. So a write is refused before it has any effect, and applying never waits for
//! a client. An answer that is larger than the whole budget goes ahead once half of that is free.
//!
//! Waiting alone would let a client that reads nothing stop all others. So a client has to read at
//! a pace that is in proportion to what it holds. When memory is short, those that have fallen
//! behind are evicted, the largest first. Small answers for a client that holds little never wait.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::api::error::Error;

/// How often a driver [notes](AnswerBudget::note_sent) what its clients have read.
pub const CHECK_INTERVAL_NS: u64 = 100_000_000;
/// A client keeps up if it would read all that it holds within this time.
const READING_TIME_NS: u64 = 30_000_000_000;
/// A client is behind once it has lost this much time against that pace.
const MAX_LAG_NS: u64 = 1_000_000_000;
/// The same while clients hold twice the budget. Watches can add about a gigabyte in a second.
const URGENT_LAG_NS: u64 = 300_000_000;
/// What each client may hold even if the budget is used up. Its socket buffers as much.
const ALLOWANCE_BYTES: u64 = 256 << 10;
/// An answer counts as expected up to twice its reservation, and this part of the allowance more.
const SLACK_DIVISOR: u64 = 16;

/// What a client holds memory for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holding {
    /// An answer for which the client waits.
    Reserved,
    /// An answer that waits for the client.
    Unread,
    /// A piece of such an answer that is ready for the socket.
    Encoded,
}

/// The memory that each client `C` holds.
#[derive(Debug)]
pub struct AnswerBudget<C> {
    max_bytes: u64,
    allowance_bytes: u64,
    held_bytes: u64,
    /// Only those that hold something.
    holders: BTreeMap<C, Holder>,
}

#[derive(Debug, Default)]
struct Holder {
    reserved: u64,
    /// Encoded or not.
    unread: u64,
    encoded: u64,
    /// The most that it has added at once.
    largest: u64,
    lag_ns: u64,
}

impl<C: Copy + Ord> AnswerBudget<C> {
    /// A budget of which nobody holds anything.
    #[must_use]
    pub fn new(max_bytes: u64) -> AnswerBudget<C> {
        AnswerBudget::with_allowance(max_bytes, ALLOWANCE_BYTES)
    }

    /// The same, with another amount that each client may hold even if the budget is used up.
    #[must_use]
    pub fn with_allowance(max_bytes: u64, allowance_bytes: u64) -> AnswerBudget<C> {
        AnswerBudget { max_bytes, allowance_bytes, held_bytes: 0, holders: BTreeMap::new() }
    }

    /// Whether a request with an answer of this size may begin. One that `is_next` has no other
    /// waiting before it.
    #[must_use]
    pub fn admits(&self, client: C, bytes: u64, is_next: bool) -> bool {
        let fits =
            self.held_bytes + bytes <= self.max_bytes || self.held_bytes <= self.max_bytes / 2;
        is_next && fits || self.held_by(client) + bytes <= self.allowance_bytes
    }

    /// Whether to keep an answer that has been built, once its reservation is removed. Writes that
    /// were applied after its estimate may have made it far larger.
    #[must_use]
    pub fn keeps(&self, client: C, reserved: u64, bytes: u64) -> bool {
        bytes <= 2 * reserved + self.allowance_bytes / SLACK_DIVISOR
            || self.admits(client, bytes, true)
    }

    /// Whether to encode further events for a client. Its watches share them until then, and would
    /// each have a copy.
    #[must_use]
    pub fn may_encode(&self, client: C) -> bool {
        self.held_bytes <= self.max_bytes
            || self.holders.get(&client).is_none_or(|holder| holder.encoded < self.allowance_bytes)
    }

    /// The order in which waiting requests go: first those of the clients that hold least, and of
    /// these the smallest.
    #[must_use]
    pub fn rank(&self, client: C, bytes: u64) -> impl Ord + use<C> {
        (self.held_by(client), bytes)
    }

    /// All that the clients hold.
    #[must_use]
    pub fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    /// All that a client holds.
    #[must_use]
    pub fn held_by(&self, client: C) -> u64 {
        self.holders.get(&client).map_or(0, |holder| holder.reserved + holder.unread)
    }

    /// Notes that one of a client's holdings has changed its size.
    ///
    /// # Panics
    /// If the client holds less than `before`.
    pub fn resize(&mut self, client: C, holding: Holding, before: u64, after: u64) {
        let holder = self.holders.entry(client).or_default();
        let resize = |bytes: &mut u64| {
            *bytes =
                bytes.checked_sub(before).expect("a client returns only what it holds") + after;
        };
        resize(&mut self.held_bytes);
        resize(if holding == Holding::Reserved {
            &mut holder.reserved
        } else {
            &mut holder.unread
        });
        if holding == Holding::Encoded {
            resize(&mut holder.encoded);
        }
        holder.largest = holder.largest.max(after);
        if holder.unread == 0 {
            holder.lag_ns = 0;
            if holder.reserved == 0 {
                self.holders.remove(&client);
            }
        }
    }

    /// The clients that have something to read.
    pub fn readers(&self) -> impl Iterator<Item = C> {
        self.holders.iter().filter(|(_, holder)| holder.unread > 0).map(|(client, _)| *client)
    }

    /// Notes what a client has taken within one [interval](CHECK_INTERVAL_NS). The driver leaves
    /// out the intervals in which it was itself too busy to send.
    pub fn note_sent(&mut self, client: C, bytes: u64) {
        if let Some(holder) = self.holders.get_mut(&client).filter(|holder| holder.unread > 0) {
            let gained_ns = READING_TIME_NS.saturating_mul(bytes) / holder.unread;
            let lag_ns = (holder.lag_ns + CHECK_INTERVAL_NS).saturating_sub(gained_ns);
            holder.lag_ns = lag_ns.min(MAX_LAG_NS);
        }
    }

    /// The clients whose answers the driver has to drop. `is_awaited` says that a request waits.
    #[must_use]
    pub fn evictions(&self, is_awaited: bool) -> Vec<C> {
        // One answer may exceed the budget. But watches fill it without ever waiting.
        let largest = self.holders.values().map(|holder| holder.largest).max().unwrap_or(0);
        let usual_bytes = self.held_bytes.saturating_sub(largest);
        if !is_awaited && usual_bytes <= self.max_bytes {
            return Vec::new();
        }
        let max_lag_ns = if usual_bytes / 2 > self.max_bytes { URGENT_LAG_NS } else { MAX_LAG_NS };
        let behind = self.holders.iter().filter(|(_, holder)| holder.lag_ns >= max_lag_ns);
        let mut behind = Vec::from_iter(behind.map(|(client, holder)| (holder.unread, *client)));
        behind.sort_by_key(|(unread, _)| Reverse(*unread));
        let mut left: u64 = behind.iter().map(|(unread, _)| unread).sum();
        let mut evicted = Vec::new();
        for (unread, client) in behind {
            // So little keeps no request waiting.
            if left <= self.max_bytes / 4 {
                break;
            }
            left -= unread;
            evicted.push(client);
        }
        evicted
    }
}

/// What a client gets in place of an answer that is not [kept](AnswerBudget::keeps).
#[must_use]
pub fn dropped_answer(is_write: bool) -> Error {
    if is_write { Error::AnswerTooLarge { took_effect: true } } else { Error::TooManyRequests }
}
