//! Which of the threads that can run gets the next turn.

use quorate_engine::Seed;
use quorate_run_core::front_ends::caller::LONG_SLICE;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;

pub(super) struct ThreadOrder;

impl Variation for ThreadOrder {
    fn choice(&self) -> Choice {
        Choice::ThreadOrder
    }

    /// `interleaving` has drawn it.
    fn draw(&self, _: &mut Plan, _: &mut Draw<'_>) {}

    fn reset(&self, plan: &mut Plan) {
        plan.world.noise_seed = Seed(0);
        // A new start draws from its seed afresh at time zero, as its forks do.
        plan.branch_at_zero();
        plan.branches.iter_mut().for_each(|it| it.seed = Seed(0));
        plan.change_scheduling(|it| {
            it.slice = LONG_SLICE;
            it.preempt_ppm = 0;
            it.has_priorities = false;
        });
    }

    fn has_plain_value(&self) -> bool {
        false
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let race = experiments.switches().race();
        race.unwrap_or_else(|| "depends on which thread or process runs first".to_owned())
    }
}
