//! Draws the [aim](Aim) at which the faults of a run end.

use super::Draw;
use crate::engine::{Nanos, NodeId};
use crate::scenario::{Spec, Within};
use crate::schedule::{Aim, LastCopy, Schedule};

/// The hundredths of the time of faults that pass first. Earlier on every state is new, and later
/// there may be no new one any more.
const AFTER_PERCENT: Within<u32> = Within::new(10, 60);
/// A transfer of a snapshot brings about so many new pairs, one right after the other.
const MAX_SKIPS: u64 = 5;
const ROTTEN_PLACES: Within<u32> = Within::new(1, 16);
/// A member scrubs a part of its store five times a second.
const MAX_CUT_OFF: Nanos = Nanos::from_secs(1);
const RECORD_AGE: Within<u32> = Within::new(1, 64);

pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &Schedule) -> Option<Aim> {
    let odds = spec.aim.as_ref()?;
    let stream = &mut draw.stream("aim", 0, 0);
    let is_aimed = stream.chance(odds.share.0);
    let at_leader = stream.chance(odds.leader.0);
    let after = schedule.phases.heal_at.as_nanos() / 100 * u64::from(AFTER_PERCENT.draw(stream));
    let skips = stream.below(MAX_SKIPS + 1) as u32;
    let rots = stream.chance(odds.rot.0);
    let places = ROTTEN_PLACES.draw_magnitude(stream);
    let leaves_last_copy = stream.chance(odds.last_copy.0);
    let last_copy = LastCopy {
        keeper: NodeId(stream.below(schedule.cluster.member_nodes().into()) as u32),
        age: RECORD_AGE.draw_magnitude(stream) - 1,
    };
    let cut_off = stream.between(Nanos::ZERO, MAX_CUT_OFF);
    is_aimed.then(|| Aim {
        at_leader,
        states: odds.states.clone(),
        after: Nanos::from_nanos(after),
        // Named states may come only once.
        skips: if odds.states.is_empty() { skips } else { 0 },
        rot: if rots { places } else { 0 },
        cut_off: if rots || leaves_last_copy { cut_off } else { Nanos::ZERO },
        last_copy: leaves_last_copy.then_some(last_copy),
    })
}
