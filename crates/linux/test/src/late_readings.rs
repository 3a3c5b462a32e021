//! Rows of readings of the date, each of which waits for a new millisecond.
//!
//! Two readings in a row mostly show the same millisecond, and tests come to rely on that. Among
//! hundreds, a run that aims at a few would miss the pair. So some runs make all of them late, as far
//! as the margin allows, and the shrinker finds the ones that matter.
//!
//! Only readings of the date are made late. Those of the monotonic clock are not.

use quorate_engine::{Nanos, SignedNanos, WorldTime};
use quorate_linux::conditions::LateReadings;
use quorate_run_core::plan::{Choice, Plan};
use quorate_run_core::shrinking::attempts::Attempts;

use crate::interleaving::are_at_readings;
use crate::interleaving::reruns::run_quickly;
use crate::test_plan::leaves_out;

pub(crate) const SECOND: u64 = 1_000_000_000;
/// A reading may come this much earlier or later than expected.
pub(crate) const TOLERANCE: Nanos = Nanos::from_nanos(LateReadings::MAX_DELAY.as_nanos() / 2);

/// Shortens the latest row of a failing plan, at its end and then at its beginning. `attempt` says
/// whether a plan still fails.
pub(crate) fn shorten(plan: &Plan, mut attempt: impl FnMut(Plan) -> bool) -> Plan {
    let Some(whole) = plan.latest_conditions().late_readings.or(plan.conditions.late_readings)
    else {
        return plan.clone();
    };
    let with = |row: LateReadings| {
        let mut plan = plan.clone();
        plan.change_conditions(|it| {
            if it.late_readings == Some(whole) {
                it.late_readings = Some(row);
            }
        });
        plan
    };
    let count = least(whole.count, |count| attempt(with(LateReadings { count, ..whole })));
    let end = whole.first.saturating_add(count);
    let last = |count| LateReadings { first: end - count, count, ..whole };
    // Mostly one reading is enough. It may be the next one, which the scheduler's pause has made late.
    if count > 1 {
        for first in [end - 1, end] {
            let single = with(LateReadings { first, count: 1, ..whole });
            if attempt(single.clone()) {
                return single;
            }
        }
    }
    with(last(least(count, |count| attempt(with(last(count))))))
}

/// Bisects for the least count from 1 that is enough. `enough` is known to be.
fn least(mut enough: u64, mut is_enough: impl FnMut(u64) -> bool) -> u64 {
    let mut too_few = 0;
    while enough > too_few + 1 {
        let middle = enough.midpoint(too_few);
        if is_enough(middle) { enough = middle } else { too_few = middle }
    }
    enough
}

/// A stall before a reading may only have let a new millisecond or second begin. That happens on the
/// quickest machine too, and has another fix than a timeout has, so it is the better report.
pub(crate) fn replace_stall(attempts: &mut Attempts<'_>) {
    let best = attempts.best().clone();
    let [stall] = &best.threads.stalls[..] else { return };
    if !are_at_readings(&best.threads.stalls) || leaves_out(&best, Choice::SecondPhase) {
        return;
    }
    let Some(run) = run_quickly(best.clone()) else { return };
    let times = run.observations.times_of_date_readings();
    // The test may sleep for longer than it stalls, so the gap that fits best is the stall's.
    let gaps = times.windows(2).zip(1..).map(|(pair, number)| (pair[1].since(pair[0]), number));
    let Some((_, number)) = gaps.filter(|(gap, _)| *gap >= stall.lasts).min() else { return };
    let with = |until| {
        let mut plan = best.clone();
        plan.set_stalls(Vec::new());
        let row = LateReadings { first: number as u64, count: 1, until };
        plan.change_conditions(|it| it.late_readings = Some(row));
        plan
    };
    if attempts.attempt(with(WorldTime::ZERO)) {
        return;
    }
    let punctual = times[number].since(WorldTime::ZERO).saturating_sub(stall.lasts);
    let until = WorldTime::ZERO + punctual + TOLERANCE;
    let mut plan = with(until);
    set_clock_offset(&mut plan, SECOND - until.as_nanos() % SECOND);
    attempts.attempt(plan);
}

pub(crate) fn set_clock_offset(plan: &mut Plan, nanos: u64) {
    plan.world.nodes[0].clock_offset = SignedNanos::from_nanos(nanos as i64);
}
