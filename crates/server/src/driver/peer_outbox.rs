//! Saves messages from a leader to its followers.
//!
//! The appends of one turn leave as one, which the follower stores with one sync. And while writes
//! come steadily, a follower at which no client waits learns of a commit with the next append.
//! Raft sees only what a network may do to it in any case: messages come late, or not at all.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_member::PeerMessage;
use quorate_raft::{Body, Message, NodeId};
use tokio::time::Instant;

/// Writes come steadily if their appends are at most this far apart. An idle follower lags by no
/// more than this, which is a fifth of the default interval of heartbeats.
const STEADY_INTERVAL: Duration = Duration::from_millis(20);
/// Appends are merged up to this many bytes, which is far below the largest frame.
const MAX_MERGED_BYTES: usize = 64 << 10;
/// Appends are merged up to this many entries, for the same reason.
const MAX_MERGED_ENTRIES: usize = 64;

/// The message for each follower that a later one may still extend or replace.
#[derive(Debug, Default)]
pub(crate) struct PeerOutbox(BTreeMap<NodeId, Follower>);

#[derive(Debug, Default)]
struct Follower {
    pending: Option<PeerMessage>,
    last_append: Option<Instant>,
    /// While writes come steadily, the time by which the next append is expected.
    steady_until: Option<Instant>,
}

impl PeerOutbox {
    /// Adds a message. Each peer gets its messages in the order in which they are added.
    pub(super) fn add(&mut self, message: PeerMessage, mut send: impl FnMut(PeerMessage)) {
        if !is_append(&message) && !is_commit(&message) {
            let pending = self.0.get_mut(&message.to()).and_then(|it| it.pending.take());
            return pending.into_iter().chain([message]).for_each(send);
        }
        let follower = self.0.entry(message.to()).or_default();
        match &mut follower.pending {
            Some(pending) if is_commit(pending) => *pending = message,
            Some(pending) => {
                if let Some(separate) = merge(pending, message) {
                    send(std::mem::replace(pending, separate));
                }
            }
            None => follower.pending = Some(message),
        }
    }

    /// Sends what cannot wait for a later turn.
    pub(super) fn flush(
        &mut self,
        now: Instant,
        is_idle: impl Fn(NodeId) -> bool,
        mut send: impl FnMut(PeerMessage),
    ) {
        for (id, follower) in &mut self.0 {
            if follower.pending.as_ref().is_some_and(is_append) {
                let previous = follower.last_append.replace(now);
                let is_steady = previous.is_some_and(|previous| now < previous + STEADY_INTERVAL);
                follower.steady_until = is_steady.then_some(now + STEADY_INTERVAL);
            }
            follower.steady_until.take_if(|until| *until <= now);
            let is_steady = follower.steady_until.is_some();
            let is_due = |it: &mut PeerMessage| !(is_steady && is_commit(it) && is_idle(*id));
            if let Some(message) = follower.pending.take_if(is_due) {
                send(message);
            }
        }
    }

    /// When `flush` is due at the latest. It is set even while nothing is held: a deadline that
    /// only moves further away costs the runtime no system call.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.0.values().filter_map(|follower| follower.steady_until).min()
    }
}

fn is_append(message: &PeerMessage) -> bool {
    matches!(message, PeerMessage::Raft { message: Message { body: Body::Append { .. }, .. }, .. })
}

fn is_commit(message: &PeerMessage) -> bool {
    matches!(message, PeerMessage::Raft { message: Message { body: Body::Commit { .. }, .. }, .. })
}

/// Extends an append by the one that continues it. Returns `next` if it has to stay separate.
fn merge(first: &mut PeerMessage, mut next: PeerMessage) -> Option<PeerMessage> {
    let PeerMessage::Raft { message, payloads } = first else { return Some(next) };
    let PeerMessage::Raft { message: next_message, payloads: next_payloads } = &mut next else {
        return Some(next);
    };
    let Body::Append { previous_index, entries, commit, .. } = &mut message.body else {
        return Some(next);
    };
    let Body::Append {
        previous_index: next_previous,
        entries: next_entries,
        changes: next_changes,
        commit: next_commit,
        ..
    } = &next_message.body
    else {
        return Some(next);
    };
    // A leader never changes its own log, so within a term the indexes alone decide.
    let continues = message.term == next_message.term
        && previous_index.0 + entries.len() as u64 == next_previous.0;
    let bytes: usize = payloads.iter().chain(&*next_payloads).map(|payload| payload.len()).sum();
    let fits =
        bytes <= MAX_MERGED_BYTES && entries.len() + next_entries.len() <= MAX_MERGED_ENTRIES;
    if !continues || !fits || !next_changes.is_empty() {
        return Some(next);
    }
    *entries = entries.iter().chain(next_entries.iter()).copied().collect();
    *commit = *next_commit;
    payloads.append(next_payloads);
    None
}

#[cfg(test)]
mod tests {
    use std::ops::RangeInclusive;

    use bytes::Bytes;
    use quorate_raft::{EntryMeta, LogIndex, Term};

    use super::*;

    fn raft(term: u64, body: Body, payloads: Vec<Bytes>) -> PeerMessage {
        let message = Message { from: NodeId(1), to: NodeId(2), term: Term(term), body };
        PeerMessage::Raft { message, payloads }
    }

    /// Each entry has `size` bytes that tell its index.
    fn append(term: u64, indexes: RangeInclusive<u8>, size: u32, commit: u64) -> PeerMessage {
        let body = Body::Append {
            previous_index: LogIndex(u64::from(indexes.start() - 1)),
            previous_term: Term(1),
            entries: indexes.clone().map(|_| EntryMeta { term: Term(1), size }).collect(),
            changes: Vec::new(),
            commit: LogIndex(commit),
        };
        raft(term, body, indexes.map(|index| vec![index; size as usize].into()).collect())
    }

    fn commit(index: u64) -> PeerMessage {
        raft(1, Body::Commit { commit: LogIndex(index) }, Vec::new())
    }

    /// What leaves in a turn in which the member sends these messages.
    fn turn(
        outbox: &mut PeerOutbox,
        now: Instant,
        is_idle: bool,
        messages: &[PeerMessage],
    ) -> Vec<PeerMessage> {
        let mut sent = Vec::new();
        for message in messages {
            outbox.add(message.clone(), |message| sent.push(message));
        }
        outbox.flush(now, |_| is_idle, |message| sent.push(message));
        sent
    }

    #[test]
    fn only_small_appends_that_continue_each_other_are_merged() {
        let sent = |messages| turn(&mut PeerOutbox::default(), Instant::now(), false, messages);
        let consecutive = [append(1, 5..=5, 3, 3), append(1, 6..=7, 3, 4)];
        assert_eq!(sent(&consecutive), [append(1, 5..=7, 3, 4)]);
        let separate = [
            [append(1, 5..=5, 3, 4), append(1, 7..=7, 3, 4)],
            [append(1, 5..=5, 3, 4), append(1, 5..=6, 3, 4)],
            [append(1, 5..=5, 3, 4), append(2, 6..=6, 3, 4)],
            [append(1, 5..=5, 40_000, 4), append(1, 6..=6, 40_000, 4)],
            [append(1, 5..=44, 3, 4), append(1, 45..=84, 3, 4)],
            [append(1, 5..=5, 3, 3), commit(4)],
            [append(1, 5..=5, 3, 4), raft(1, Body::TimeoutNow, Vec::new())],
        ];
        for messages in &separate {
            assert_eq!(sent(messages), messages);
        }
    }

    #[test]
    fn a_commit_waits_only_for_an_idle_follower_under_steady_writes_and_not_for_long() {
        let outbox = &mut PeerOutbox::default();
        let now = Instant::now();
        turn(outbox, now, true, &[append(1, 1..=1, 3, 0)]);
        assert_eq!(turn(outbox, now, true, &[commit(1)]), [commit(1)], "a single write");
        turn(outbox, now, true, &[append(1, 2..=2, 3, 1)]);
        assert_eq!(turn(outbox, now, false, &[commit(2)]), [commit(2)], "a client waits");

        turn(outbox, now, true, &[append(1, 3..=3, 3, 2)]);
        assert_eq!(turn(outbox, now, true, &[commit(3)]), []);
        assert_eq!(turn(outbox, now, true, &[append(1, 4..=4, 3, 3)]), [append(1, 4..=4, 3, 3)]);

        assert_eq!(turn(outbox, now, true, &[commit(4)]), []);
        assert_eq!(outbox.deadline(), Some(now + STEADY_INTERVAL));
        assert_eq!(turn(outbox, now + STEADY_INTERVAL, true, &[]), [commit(4)]);
        assert_eq!(outbox.deadline(), None);
    }
}
