//! Draws the limit of steps, the delays, the tunings, the aftermath and the drills' component.

use super::Draw;
use crate::Seed;
use crate::scenario::{Choices, Ppm, Spec};
use crate::schedule::{Odds, Schedule, seed_of_scenario};

pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &mut Schedule) {
    odds(spec).draw(draw.seed, schedule);
    schedule.component.clone_from(&spec.phases.component);
    if schedule.component.is_none() {
        // Scenarios begin with different components, so that together they soon have had them all.
        schedule.take_turn_of_components(seed_of_scenario(&schedule.scenario, Seed(0)).0);
    }
}

fn odds(spec: &Spec) -> Odds {
    let Spec { steps, tuning, phases, .. } = spec;
    let delays = spec.delays.clone().unwrap_or_default();
    let hung_disk = spec.hung_disk.clone().unwrap_or_default();
    let only_if = |has_table: bool, share: Ppm| if has_table { share } else { Ppm(0) };
    let units = steps.unit_ns.all().iter().map(|ns| u16::try_from(*ns).expect("it was validated"));
    Odds {
        limited_steps: steps.share,
        step_limit: steps.limit.clone(),
        unit_ns: Choices::new(units.collect()),
        step_pause: steps.pause,
        delayed_disks: only_if(spec.delays.is_some(), delays.disks),
        log: delays.log,
        store: delays.store,
        reads: delays.reads,
        page_cache: tuning.page_cache.clone(),
        tuned: tuning.share,
        uncached_stores: tuning.uncached_stores,
        delayed_work: only_if(spec.delays.is_some(), delays.background_work),
        hung_disk: only_if(spec.hung_disk.is_some(), hung_disk.share),
        hung_leader: hung_disk.leader,
        hung_part: hung_disk.part,
        half_connected: phases.half_connected,
        unlimited_damage: phases.unlimited_damage,
        removed_members_stop: phases.removed_members_stop,
    }
}
