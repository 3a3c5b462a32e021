//! Gives the threads of a plan another order, and keeps all its other choices.

use std::ops::Range;

use quorate_engine::Seed;
use quorate_run_core::plan::{Choice, Plan};

use crate::test_plan::leaves_out;

/// The seeds for [`from_start`], one for each length of a turn. A new start can take seconds.
pub(crate) const NEW_STARTS: Range<u64> = 0..4;

/// Changes the order from time zero on, so the run can be a fork.
pub(crate) fn from_time_zero(plan: &mut Plan, by: u64) {
    plan.branch_at_zero();
    if !leaves_out(plan, Choice::ThreadOrder) {
        plan.branches.iter_mut().for_each(|it| it.seed = Seed(it.seed.0.wrapping_add(by)));
    }
}

/// Changes the order before time zero too, where a test that never waits runs to its end. The turns
/// are short, since a thread with a long one can win a race under each seed. The run cannot be a
/// fork, so try only [`NEW_STARTS`].
pub(crate) fn from_start(plan: &mut Plan, by: u64) {
    from_time_zero(plan, by);
    plan.world.noise_seed = Seed(plan.world.noise_seed.0.wrapping_add(by));
    plan.change_scheduling(|it| it.slice = 1 << (by % NEW_STARTS.end));
}
