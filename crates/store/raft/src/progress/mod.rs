//! A leader's replication state and flow control for one follower.

use std::collections::VecDeque;

use crate::newtypes::{LogIndex, NodeId};

/// How entries are sent to a follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ProgressState {
    /// The leader does not know where the logs agree: it sends one message, and waits until the
    /// follower answers it, or answers the next heartbeat.
    Probe {
        /// A message is in flight.
        waiting: bool,
    },
    /// The leader assumes that the logs agree up to `next - 1`: it sends one message after another
    /// without waiting.
    Replicate {
        /// The messages in flight.
        inflight: Inflight,
    },
    /// The follower needs entries that the leader's log no longer has: it gets a snapshot, and
    /// nothing else until that has arrived or failed.
    Snapshot {
        /// The snapshot's index.
        index: LogIndex,
    },
}

/// The messages with entries that are in flight to one follower.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Inflight {
    /// The last index of each, and its payload bytes; in order.
    messages: VecDeque<(LogIndex, u64)>,
    bytes: u64,
}

/// The flow-control limits for one follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Window {
    /// The maximum number of messages with entries.
    pub messages: usize,
    /// The maximum payload bytes, unless a single message has more.
    pub bytes: u64,
}

/// A follower as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The follower.
    pub id: NodeId,
    /// Highest index at which its durable log is known to equal the leader's. Never decreases
    /// within a term, and stays below `next`.
    pub matched: LogIndex,
    /// Index of the next entry to send.
    pub next: LogIndex,
    /// How to send.
    pub state: ProgressState,
    /// Highest confirmation round that it answered.
    pub confirmed_round: u64,
    /// The follower has answered since the leader last checked its quorum.
    pub active: bool,
    /// The latest commit index that the leader has sent to it.
    pub told: LogIndex,
    /// A refusal has made the leader send entries again since the follower's last answer to a
    /// heartbeat. On a network that reorders, a follower refuses most of a burst of messages: if
    /// each refusal caused another burst, messages would multiply, to a million for a new member
    /// that lacks 300 entries.
    pub began_anew: bool,
    /// The highest index that it has refused since then; 0 if none.
    pub refused: LogIndex,
}

impl Inflight {
    /// Messages in flight.
    #[must_use]
    pub fn len(&self) -> usize {
        self.messages.len()
    }

    /// Whether nothing is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// Payload bytes in flight.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    fn is_full(&self, window: Window) -> bool {
        self.messages.len() >= window.messages
            || (self.bytes >= window.bytes && !self.messages.is_empty())
    }

    fn push(&mut self, last: LogIndex, bytes: u64) {
        self.messages.push_back((last, bytes));
        self.bytes += bytes;
    }

    fn pop(&mut self) {
        if let Some((_, bytes)) = self.messages.pop_front() {
            self.bytes -= bytes;
        }
    }

    /// The follower has everything up to `matched`: messages up to there are no longer in flight.
    fn arrived(&mut self, matched: LogIndex) {
        while self.messages.front().is_some_and(|&(last, _)| last <= matched) {
            self.pop();
        }
    }
}

impl Progress {
    /// The progress of a follower that its leader does not know yet. The leader first assumes that
    /// the logs are equal.
    #[must_use]
    pub fn new(id: NodeId, last_index: LogIndex) -> Progress {
        Progress {
            id,
            matched: LogIndex::ZERO,
            next: last_index.next(),
            state: ProgressState::Probe { waiting: false },
            confirmed_round: 0,
            // The follower has until the next quorum check to answer.
            active: true,
            told: LogIndex::ZERO,
            began_anew: false,
            refused: LogIndex::ZERO,
        }
    }

    /// Whether an append message may be sent now.
    #[must_use]
    pub fn may_send(&self, window: Window) -> bool {
        match &self.state {
            ProgressState::Probe { waiting } => !waiting,
            ProgressState::Replicate { inflight } => !inflight.is_full(window),
            ProgressState::Snapshot { .. } => false,
        }
    }

    /// Notes that `count` entries from `next` on were sent, with `bytes` of payload.
    pub fn sent(&mut self, count: u64, bytes: u64) {
        match &mut self.state {
            ProgressState::Probe { waiting } => *waiting = true,
            ProgressState::Replicate { inflight } if count > 0 => {
                self.next = LogIndex(self.next.0 + count);
                inflight.push(self.next.previous(), bytes);
            }
            ProgressState::Replicate { .. } | ProgressState::Snapshot { .. } => {}
        }
    }

    /// Notes that the snapshot of `index` was sent.
    pub fn sent_snapshot(&mut self, index: LogIndex) {
        self.state = ProgressState::Snapshot { index };
    }

    /// The follower holds everything up to `matched`. `base` is the last entry that the leader's
    /// log no longer has. Returns whether the match index advanced.
    pub fn accepted(&mut self, matched: LogIndex, base: LogIndex) -> bool {
        let advanced = matched > self.matched;
        self.matched = self.matched.max(matched);
        self.next = self.next.max(matched.next());
        match &mut self.state {
            // An old answer may come while the follower still needs the snapshot that is in flight.
            // Once that snapshot has arrived, the follower may already need the next one, which has
            // to be sent.
            ProgressState::Snapshot { index } if self.matched < base.min(*index) => {}
            ProgressState::Probe { .. } | ProgressState::Snapshot { .. } => {
                // The leader now knows where the logs agree, and sends from there on.
                self.next = self.matched.next();
                self.state = ProgressState::Replicate { inflight: Inflight::default() };
            }
            ProgressState::Replicate { inflight } => inflight.arrived(matched),
        }
        assert!(self.matched < self.next, "match {} is not below next {}", self.matched, self.next);
        advanced
    }

    /// The follower refused `previous`; the logs agree at `agreement` at most. Returns false for a
    /// late answer, which causes no new probe.
    pub fn rejected(&mut self, previous: LogIndex, agreement: LogIndex) -> bool {
        match self.state {
            ProgressState::Replicate { .. } => {
                if previous <= self.matched {
                    return false;
                }
                // The leader sends further lost entries after the next answer to a heartbeat.
                if self.began_anew {
                    self.refused = self.refused.max(previous);
                    return false;
                }
                self.began_anew = true;
                self.next = self.matched.next();
            }
            ProgressState::Probe { .. } => {
                if self.next.previous() != previous {
                    return false;
                }
                self.next = previous.min(agreement.next()).max(self.matched.next());
            }
            ProgressState::Snapshot { .. } => return false,
        }
        self.state = ProgressState::Probe { waiting: false };
        true
    }

    /// A late refusal shows that the follower has the log up to `last`, though maybe not durably. The
    /// next probe goes on from there. On a network that reorders each burst, probes of entries that it
    /// has would otherwise leave a follower with a slow disk behind for good.
    pub(crate) fn has_received(&mut self, last: LogIndex) {
        if matches!(self.state, ProgressState::Probe { .. }) {
            self.next = self.next.max(last.next());
        }
    }

    /// The follower's disk has lost entries, and may have lost acknowledged ones, up to `doubtful`.
    /// Its log is sure to equal the leader's only up to `committed`.
    pub fn entries_lost(&mut self, committed: LogIndex, doubtful: LogIndex) {
        // The follower has acknowledged more since: the answer came late, or the follower has all
        // entries again and lacks only the commit index.
        if self.matched > doubtful {
            return;
        }
        self.matched = self.matched.min(committed);
        self.told = self.told.min(committed);
        self.next = committed.next();
        self.state = ProgressState::Probe { waiting: false };
    }

    /// The follower has answered a heartbeat, so messages reach it again: the leader may repeat
    /// lost ones.
    pub fn heartbeat_answered(&mut self, window: Window) {
        self.began_anew = false;
        match &mut self.state {
            ProgressState::Probe { waiting } => *waiting = false,
            // The messages that followed a refused one were useless. They would fill the window for
            // as many heartbeats as there are messages.
            ProgressState::Replicate { .. } if self.refused > self.matched => {
                self.next = self.matched.next();
                self.state = ProgressState::Probe { waiting: false };
            }
            ProgressState::Replicate { inflight } => {
                if inflight.is_full(window) {
                    inflight.pop();
                }
            }
            ProgressState::Snapshot { .. } => {}
        }
        self.refused = LogIndex::ZERO;
    }

    /// A message to the follower was lost, and later ones may be lost or refused too.
    pub fn unreachable(&mut self) {
        if matches!(self.state, ProgressState::Replicate { .. }) {
            self.next = self.matched.next();
            self.state = ProgressState::Probe { waiting: false };
        }
    }

    /// The transfer of a snapshot ended. The leader resumes sending after the follower's next
    /// answer to a heartbeat, or after its answer to the snapshot.
    pub fn snapshot_ended(&mut self, delivered: bool) {
        if let ProgressState::Snapshot { index } = self.state {
            let from = if delivered { index.max(self.matched) } else { self.matched };
            self.next = from.next();
            self.state = ProgressState::Probe { waiting: true };
        }
    }
}

#[cfg(test)]
mod tests;
