//! Draws whether a run is short (`[short]`), and adapts the scenario's tables to that.

use super::Draw;
use crate::engine::Nanos;
use crate::scenario::{Ppm, Scenario, Spec};

/// Dense faults may leave a cluster only this part of the time to work in that sparse ones do.
const WORKING_PART: Ppm = Ppm(200_000);

/// The tables of this run.
pub(super) fn draw_spec(scenario: &Scenario, draw: Draw) -> Spec {
    let mut stream = draw.stream("length", 0, 0);
    let mut spec = stream.pick(scenario.specs()).clone();
    if let Some(short) = spec.short.take()
        && stream.chance(short.share.0)
        && short.fault_time < spec.phases.fault_time
    {
        shorten(&mut spec, short.fault_time);
    }
    spec
}

fn shorten(spec: &mut Spec, fault_time: Nanos) {
    let part = Ppm((fault_time.as_nanos() * 1_000_000 / spec.phases.fault_time.as_nanos()) as u32);
    spec.phases.fault_time = fault_time;
    for floor in [&mut spec.floors.commits, &mut spec.floors.operations] {
        *floor = WORKING_PART.of(part.of(*floor)).max(u64::from(*floor > 0));
    }
}
