//! Linux draws free ports at random, and may draw one again as soon as it is released.
//!
//! Released ports are favoured only once a program has released several. Those of a whole suite
//! count together, so a failure that also needs other tests is rare natively.

use quorate_linux::conditions;
use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;

pub(super) struct FreePorts;

impl Variation for FreePorts {
    fn choice(&self) -> Choice {
        Choice::FreePorts
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        if draw.profile.observations.has(Observation::FreePort) {
            let seed = draw.chance.next_u64() as u32;
            let repeats = draw.chance.below(2) == 0;
            plan.latest_conditions_mut().free_ports = Some(conditions::FreePorts { seed, repeats });
        }
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.free_ports = None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        match experiments.fails(stop_repeats) {
            Some(false) => {
                "fails if it gets a free port again that it has just released".to_owned()
            }
            _ => "depends on the numbers of the free ports that it gets".to_owned(),
        }
    }

    fn explain_plain(&self, _: &mut Experiments, _: &Plan) -> String {
        "fails if the free ports that it gets count upwards".to_owned()
    }
}

/// All other draws stay the same.
fn stop_repeats(plan: &mut Plan) {
    plan.change_conditions(|it| it.free_ports.iter_mut().for_each(|ports| ports.repeats = false));
}
