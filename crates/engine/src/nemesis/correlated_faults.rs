//! Correlates the faults of a run: in storms, in series, and at one preferred target.

use crate::quantity::Within;
use crate::{Nanos, NodeId, Stream};

/// The shares of random worlds whose faults come in storms, and that have a target.
const STORMY_WORLDS_SHARE: u32 = 500_000;
const TARGETED_WORLDS_SHARE: u32 = 400_000;
const MAX_STORMS: u64 = 3;
/// The share of faults that strike the target.
const TARGET_SHARE: u32 = 600_000;
/// A storm lasts for the fault time divided by this.
const STORM_LENGTH_DIVISOR: u64 = 12;
/// The limits on the different faults in a series, and on its rounds.
const MAX_SERIES_FAULTS: u64 = 3;
const MAX_SERIES_ROUNDS: u64 = 4;
/// The share of series whose victim is isolated until the series ends.
const ISOLATED_SERIES_SHARE: u32 = 500_000;
const GAP_BETWEEN_FAULTS: Within<Nanos> =
    Within::new(Nanos::from_millis(1), Nanos::from_millis(200));
const GAP_BETWEEN_ROUNDS: Within<Nanos> =
    Within::new(Nanos::from_millis(1), Nanos::from_millis(1_000));

/// The times of a run's storms, and its target.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultPattern {
    storms: Vec<Nanos>,
    storm_lasts: Nanos,
    target: Option<NodeId>,
    /// The number of series of faults.
    pub(super) series: u64,
}

/// A few faults that strike one member in quick succession, for several rounds.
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
    /// Draws the storms within `span`, and the target among `members`.
    pub(super) fn draw_storms(&mut self, span: Nanos, members: u32, stream: &mut Stream) {
        let (is_stormy, has_target) =
            (stream.chance(STORMY_WORLDS_SHARE), stream.chance(TARGETED_WORLDS_SHARE));
        let storms = (0..=stream.below(MAX_STORMS)).map(|_| stream.between(Nanos::ZERO, span));
        self.storms = storms.filter(|_| is_stormy).collect();
        self.storm_lasts = Nanos::from_nanos(span.as_nanos() / STORM_LENGTH_DIVISOR);
        let target = NodeId(stream.below(u64::from(members)) as u32);
        self.target = has_target.then_some(target);
    }

    /// Draws the series that begin within `span`.
    pub(super) fn series(&self, span: Nanos, stream: &mut Stream) -> Vec<Series> {
        let one = |stream: &mut Stream| Series {
            begins: stream.between(Nanos::ZERO, span),
            kinds: 1 + stream.below(MAX_SERIES_FAULTS),
            rounds: 2 + stream.below(MAX_SERIES_ROUNDS - 1),
            apart: GAP_BETWEEN_FAULTS.draw_magnitude(stream),
            rest: GAP_BETWEEN_ROUNDS.draw_magnitude(stream),
            is_cut_off: stream.chance(ISOLATED_SERIES_SHARE),
        };
        (0..self.series).map(|_| one(stream)).collect()
    }

    /// Moves a fault's start into a storm, if the run has any.
    pub(super) fn time_of_fault(&self, at: Nanos, stream: &mut Stream) -> Nanos {
        let number = stream.next_u64() as usize;
        let after = stream.between(Nanos::ZERO, self.storm_lasts);
        match self.storms.get(number % self.storms.len().max(1)) {
            Some(storm) => *storm + after,
            None => at,
        }
    }

    /// Mostly makes the target the first victim, if it is one of `members`.
    pub(super) fn prefer_target(
        &self,
        victims: &mut [NodeId],
        members: &[NodeId],
        stream: &mut Stream,
    ) {
        let Some(target) = self.target.filter(|target| members.contains(target)) else { return };
        if stream.chance(TARGET_SHARE) {
            match victims.iter().position(|victim| *victim == target) {
                Some(index) => victims.swap(0, index),
                None => victims[0] = target,
            }
        }
    }
}
