//! Which of the threads that can run gets the next turn.

use std::ops::Range;

use quorate_engine::Seed;
use quorate_run_core::front_ends::caller::LONG_SLICE;
use quorate_run_core::plan::{Choice, Plan};

use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::test_plan::leaves_out;

/// The seeds for [`reseed_start`], one for each length of a turn. A new start can take seconds.
pub(crate) const NEW_STARTS: Range<u64> = 0..4;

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

/// Gives the threads another order from time zero on, and keeps all other choices.
pub(crate) fn reseed(plan: &mut Plan, by: u64) {
    plan.branch_at_zero();
    if !leaves_out(plan, Choice::ThreadOrder) {
        plan.branches.iter_mut().for_each(|it| it.seed = Seed(it.seed.0.wrapping_add(by)));
    }
}

/// Gives the threads another order before time zero too, where a test that never waits runs to its
/// end. The turns are short, since a thread with a long one can win a race under each seed. The run
/// cannot be a fork, so try only [`NEW_STARTS`].
pub(crate) fn reseed_start(plan: &mut Plan, by: u64) {
    reseed(plan, by);
    plan.world.noise_seed = Seed(plan.world.noise_seed.0.wrapping_add(by));
    plan.change_scheduling(|it| it.slice = 1 << (by % NEW_STARTS.end));
}
