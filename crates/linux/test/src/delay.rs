//! The delay that a failure needs, by which `--verify` tells whether a fix has widened the margin.

use quorate_engine::campaign::subject::Schedule as _;
use quorate_engine::{Nanos, minimize};
use quorate_run_core::plan::Plan;

use crate::experiments::Experiments;
use crate::interleaving::reruns::run_quickly;
use crate::interleaving::{geometric_mean, scale_down};
use crate::late_readings;
use crate::test_plan::late_reading_count;

const SHORTEST_STALL: Nanos = Nanos::from_micros(1);
/// Each halves the logarithm of the range. From a microsecond to ten seconds, these leave a sixteenth
/// of the result uncertain, as shrinking does.
const BISECTIONS: u32 = 8;

/// What the listed stalls and the late readings of a plan add up to.
#[must_use]
pub fn delay_of_shrunk(plan: &Plan) -> Nanos {
    let readings = Nanos::from_nanos(late_reading_count(plan).saturating_mul(1_000_000));
    plan.threads.stalls.iter().fold(readings, |sum, stall| sum.saturating_add(stall.lasts))
}

/// The same for any failing plan, at the cost of a dozen runs. `None` if those cannot tell.
#[must_use]
pub fn least_delay(plan: &Plan) -> Option<Nanos> {
    let least = with_least_delay(plan);
    Plan::drop_checkpoints();
    least.as_ref().map(delay_of_shrunk)
}

fn with_least_delay(original: &Plan) -> Option<Plan> {
    let mut experiments = Experiments::begin(original)?;
    let mut is_complete = true;
    let mut fails = |plan: &Plan| {
        let result = experiments.plan_fails(plan);
        is_complete &= result.is_some();
        result == Some(true)
    };
    let mut plan = original.clone();
    let stalls = minimize(&run_quickly(original.clone())?.stalls(), |kept| {
        plan.set_stalls(kept.to_vec());
        fails(&plan)
    });
    plan.set_stalls(stalls);
    if !fails(&plan) {
        return None;
    }
    let mut punctual = plan.clone();
    punctual.change_conditions(|it| it.late_readings = None);
    plan = if fails(&punctual) { punctual } else { late_readings::shorten(&plan, |it| fails(&it)) };
    let mut too_short = SHORTEST_STALL;
    for _ in 0..BISECTIONS {
        let Some(longest) = plan.threads.stalls.iter().map(|it| it.lasts).max() else { break };
        let middle = geometric_mean(too_short, longest);
        let mut shorter = plan.clone();
        scale_down(&mut shorter.threads.stalls, middle);
        if fails(&shorter) { plan = shorter } else { too_short = middle }
    }
    is_complete.then_some(plan)
}
