//! The proposal modes, payloads and state machine that both systems share.

use bytes::Bytes;
use clap::ValueEnum;
use serde::Serialize;

/// Entries in one batch.
pub(crate) const BATCH_SIZE: usize = 64;

/// How a round proposes its entries. It ends when all three members have applied them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Mode {
    /// One proposal of one entry per round.
    Lockstep,
    /// 64 proposals of one entry each per round.
    Separate,
    /// One proposal of 64 entries per round.
    Batch,
}

impl Mode {
    pub(crate) const ALL: [Mode; 3] = [Mode::Lockstep, Mode::Separate, Mode::Batch];

    /// Entries that a round proposes.
    pub(crate) fn entries(self) -> usize {
        match self {
            Mode::Lockstep => 1,
            Mode::Separate | Mode::Batch => BATCH_SIZE,
        }
    }

    /// Rounds per timed repetition, chosen so that it takes 10 to 50 ms.
    pub(crate) fn rounds(self) -> usize {
        match self {
            Mode::Lockstep => 1 << 14,
            Mode::Separate | Mode::Batch => 1 << 10,
        }
    }
}

/// A deterministic sequence of distinct payloads of one size.
///
/// Building a payload is the client's work, not Raft's, so all are built in advance as slices of
/// one buffer. Taking one copies no bytes.
#[derive(Debug)]
pub(crate) struct Payloads {
    pool: Vec<Bytes>,
    taken: usize,
}

impl Payloads {
    /// The sequence repeats after this many payloads.
    const POOL_SIZE: usize = 1 << 10;

    /// Starts the sequence of payloads of `size` bytes.
    pub(crate) fn new(size: usize) -> Payloads {
        let mut state = 0x9e37_79b9_7f4a_7c15u64;
        let buffer: Vec<u8> = (0..Payloads::POOL_SIZE * size)
            .map(|_| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                (state >> 56) as u8
            })
            .collect();
        let buffer = Bytes::from(buffer);
        let pool =
            (0..Payloads::POOL_SIZE).map(|at| buffer.slice(at * size..(at + 1) * size)).collect();
        Payloads { pool, taken: 0 }
    }

    /// Returns the next payload.
    pub(crate) fn take(&mut self) -> Bytes {
        let payload = self.pool[self.taken % Payloads::POOL_SIZE].clone();
        self.taken += 1;
        payload
    }
}

/// The state machine of a member: how many entries it applied, and a checksum over their payloads
/// in order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StateMachine {
    pub(crate) entries: u64,
    checksum: u64,
}

impl StateMachine {
    /// The state after applying the first `entries` payloads of `size` bytes.
    pub(crate) fn expected(size: usize, entries: u64) -> StateMachine {
        let mut payloads = Payloads::new(size);
        let mut applied = StateMachine::default();
        for _ in 0..entries {
            applied.apply(&payloads.take());
        }
        applied
    }

    /// Applies one entry. A new leader's no-op entry changes nothing.
    pub(crate) fn apply(&mut self, payload: &[u8]) {
        if let (Some(&first), Some(&last)) = (payload.first(), payload.last()) {
            self.entries += 1;
            let digest = payload.len() as u64 ^ u64::from(first) << 32 ^ u64::from(last) << 40;
            self.checksum = self.checksum.rotate_left(5) ^ digest;
        }
    }
}

/// A Raft group of three members and their network. Member 1 is the leader.
pub(crate) trait Group {
    /// Starts the group and elects member 1.
    fn elect() -> Self;

    /// Proposes the payloads as one batch. Nothing is written or sent before [`Group::pump`].
    fn propose(&mut self, payloads: impl ExactSizeIterator<Item = Bytes>);

    /// Delivers, writes, commits and applies until nothing is left to do.
    fn pump(&mut self);

    /// Messages sent since the start.
    fn messages(&self) -> u64;

    /// Each member's state machine.
    fn applied(&self) -> [StateMachine; 3];

    /// Frees the driver's logs, so that only the core's memory remains. The group is unusable
    /// afterwards.
    fn drop_logs(&mut self);
}

/// Proposes one round's entries, and runs until all members have applied them.
pub(crate) fn round<G: Group>(group: &mut G, payloads: &mut Payloads, mode: Mode) {
    match mode {
        Mode::Lockstep => group.propose(std::iter::once_with(|| payloads.take())),
        Mode::Separate => {
            for _ in 0..BATCH_SIZE {
                group.propose(std::iter::once_with(|| payloads.take()));
            }
        }
        Mode::Batch => group.propose((0..BATCH_SIZE).map(|_| payloads.take())),
    }
    group.pump();
    let taken = payloads.taken as u64;
    let all_applied = group.applied().iter().all(|applied| applied.entries == taken);
    assert!(all_applied, "a round ends when all have applied its entries");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_depends_on_the_order_of_payloads() {
        let mut payloads = Payloads::new(16);
        let (first, second) = (payloads.take(), payloads.take());
        assert_ne!(first, second);
        let mut in_order = StateMachine::default();
        in_order.apply(&first);
        in_order.apply(&second);
        assert_eq!(in_order, StateMachine::expected(16, 2));
        let mut swapped = StateMachine::default();
        swapped.apply(&second);
        swapped.apply(&first);
        assert_ne!(swapped, in_order);
    }
}
