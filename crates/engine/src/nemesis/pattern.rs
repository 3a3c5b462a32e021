//! How the faults of a run hang together: in storms, in series, and at one member more than at others.

use crate::quantity::Within;
use crate::{Nanos, NodeId, Stream};

/// How often the faults of such a world come in storms, and how often they strike one member most.
const STORMY: u32 = 500_000;
const TARGETED: u32 = 400_000;
const MOST_STORMS: u64 = 3;
/// The share of the faults that strike the member that is struck most.
const TARGET_SHARE: u32 = 600_000;
/// A storm lasts for this part of a run's faults.
const STORM: u64 = 12;
/// The most faults in a series, and the most rounds.
const MOST_KINDS: u64 = 3;
const MOST_ROUNDS: u64 = 4;
/// How often the member is cut off from all others until such a series is over.
const CUT_OFF: u32 = 500_000;
const APART: Within<Nanos> = Within::new(Nanos::from_millis(1), Nanos::from_millis(200));
const REST: Within<Nanos> = Within::new(Nanos::from_millis(1), Nanos::from_millis(1_000));

/// The times at which faults come together, and the member that they strike most.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultPattern {
    storms: Vec<Nanos>,
    storm_lasts: Nanos,
    target: Option<NodeId>,
    /// The number of series of faults.
    pub(super) series: u64,
}

/// Some faults that strike one member right after each other, and then once more.
#[derive(Clone, Copy, Debug)]
pub(super) struct Series {
    pub(super) begins: Nanos,
    /// The number of different faults, and how often all of them strike.
    pub(super) kinds: u64,
    pub(super) rounds: u64,
    /// The time between two faults, and between two rounds.
    pub(super) apart: Nanos,
    pub(super) rest: Nanos,
    /// Whether the member is cut off from the others meanwhile, so that they cannot help it.
    pub(super) is_cut_off: bool,
}

impl FaultPattern {
    /// Draws the storms of a time with faults, and the target among so many members.
    pub(super) fn draw_storms(&mut self, span: Nanos, members: u32, stream: &mut Stream) {
        let (is_stormy, has_target) = (stream.chance(STORMY), stream.chance(TARGETED));
        let storms = (0..=stream.below(MOST_STORMS)).map(|_| stream.between(Nanos::ZERO, span));
        self.storms = storms.filter(|_| is_stormy).collect();
        self.storm_lasts = Nanos::from_nanos(span.as_nanos() / STORM);
        let target = NodeId(stream.below(u64::from(members)) as u32);
        self.target = has_target.then_some(target);
    }

    /// The series of faults in a time with faults.
    pub(super) fn series(&self, span: Nanos, stream: &mut Stream) -> Vec<Series> {
        let one = |stream: &mut Stream| Series {
            begins: stream.between(Nanos::ZERO, span),
            kinds: 1 + stream.below(MOST_KINDS),
            rounds: 2 + stream.below(MOST_ROUNDS - 1),
            apart: APART.draw_magnitude(stream),
            rest: REST.draw_magnitude(stream),
            is_cut_off: stream.chance(CUT_OFF),
        };
        (0..self.series).map(|_| one(stream)).collect()
    }

    /// The time at which a fault begins that would have begun at `at`.
    pub(super) fn time_of_fault(&self, at: Nanos, stream: &mut Stream) -> Nanos {
        let number = stream.next_u64() as usize;
        let after = stream.between(Nanos::ZERO, self.storm_lasts);
        match self.storms.get(number % self.storms.len().max(1)) {
            Some(storm) => *storm + after,
            None => at,
        }
    }

    /// Puts the member that is struck most first, if it is one of `members`.
    pub(super) fn prefer_target(
        &self,
        victims: &mut [NodeId],
        members: &[NodeId],
        stream: &mut Stream,
    ) {
        let Some(target) = self.target.filter(|target| members.contains(target)) else { return };
        if stream.chance(TARGET_SHARE) {
            match victims.iter().position(|victim| *victim == target) {
                Some(place) => victims.swap(0, place),
                None => victims[0] = target,
            }
        }
    }
}
