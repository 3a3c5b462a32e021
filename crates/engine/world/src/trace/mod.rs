//! The trace of a run: a hash over every step, and events that people can read.
//!
//! The hash costs a few nanoseconds a step and is always on; two runs with the same hash went the
//! same way. Events are recorded only when asked for, and cost nothing otherwise.
//!
//! A subject without a [`World`](crate::World) makes its own [`TraceEvent`]s.

mod disks;
mod recorder;

use std::fmt;

pub use quorate_trace::*;

pub use self::disks::{disk_changes, lost_at_power_loss};
pub(crate) use self::recorder::{Recorder, SentMessage};
use crate::fault::ScheduledFault;
use crate::step_and_cause::{Cause, Step};

impl ScheduledFault {
    /// The event with which this fault begins.
    #[must_use]
    pub fn begins(&self) -> Kind {
        Kind::Fault { fault: serde_json::json!(self), text: self.fault.to_string() }
    }

    /// The event with which this fault ends.
    #[must_use]
    pub fn ends(&self) -> Kind {
        Kind::FaultOver { fault: serde_json::json!(self), text: self.fault.to_string() }
    }
}

/// A running hash over 64-bit words, each in its order.
///
/// A word is added in, then multiplied by an odd constant and folded onto itself. Each of the three
/// is a bijection of the state, so a difference, once there, can only be cancelled by another
/// difference, and the fold carries it to all bits within a few words. Not cryptographic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TraceHash(u64);

impl TraceHash {
    /// The hash of no words: the fraction of the golden ratio, so that leading zeros count.
    pub const EMPTY: TraceHash = TraceHash(0x9e37_79b9_7f4a_7c15);

    /// Takes in one more word.
    pub fn mix(&mut self, word: u64) {
        let product = (self.0 ^ word).wrapping_mul(0xd6e8_feb8_6659_fd93);
        self.0 = product ^ (product >> 32);
    }

    /// The hash so far.
    pub fn value(self) -> u64 {
        let mut value = self;
        value.mix(0);
        value.mix(0);
        value.0
    }

    /// Mixes in a step. `digest` covers its payload, such as a message.
    pub(crate) fn mix_step(&mut self, step: &Step, digest: u64) {
        let (kind, detail) = match step.cause {
            Cause::Boot { incarnation } => (1, incarnation),
            Cause::Message { from, .. } => (2, from.0),
            Cause::Timer(timer) => (3, timer.0),
            Cause::Disk { .. } => (4, 0),
            Cause::Crash => (5, 0),
            Cause::PowerLoss => (6, 0),
            Cause::Replaced => (7, 0),
            Cause::Halt => (8, 0),
            Cause::Damage(files) => (9, files as u32),
        };
        self.mix(step.time.as_nanos());
        self.mix(u64::from(detail) << 32 | u64::from(step.node.0) << 4 | kind);
        self.mix(digest);
    }
}

impl Default for TraceHash {
    fn default() -> TraceHash {
        TraceHash::EMPTY
    }
}

impl fmt::Display for TraceHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.value())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(words: &[u64]) -> u64 {
        let mut hash = TraceHash::EMPTY;
        words.iter().for_each(|word| hash.mix(*word));
        hash.value()
    }

    #[test]
    fn every_word_and_its_place_counts() {
        let reference = hash(&[1, 2, 3]);
        for other in [&[1, 2][..], &[1, 3, 2], &[2, 1, 3], &[1, 2, 3, 0], &[0, 1, 2, 3], &[1, 2, 4]]
        {
            assert_ne!(reference, hash(other), "{other:?}");
        }
    }

    #[test]
    fn one_bit_anywhere_changes_about_half_of_the_hash() {
        for bit in 0..64 {
            let differing = (hash(&[7, 9, 11]) ^ hash(&[7, 9 ^ (1 << bit), 11])).count_ones();
            assert!((12..=52).contains(&differing), "bit {bit} changed {differing} bits");
        }
    }
}
