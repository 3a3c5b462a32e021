//! What the date, the time of day and the time zone have in common: when a run begins.

use quorate_run_core::plan::Plan;
use quorate_run_core::plan::today::first_day_with;
use time::{Time, UtcDateTime};

use crate::experiments::Experiments;
use crate::test_plan::today_of;

pub(super) const DEPENDS_ON_EXACT_TIME: &str =
    "depends on the exact reading of the clock, as a generator does that is seeded with it";
/// A failure of every other second is taken for one of the whole minute once in 16 times.
const OTHER_SECONDS: [u8; 4] = [7, 18, 29, 44];

/// Lets a plan begin at a time, or on the first day on which that time of day is not in the past.
pub(super) fn set_unless_past(plan: &mut Plan, time: UtcDateTime) {
    if let Some(today) = today_of(plan) {
        let earliest = first_day_with(time.time(), today.plain_start());
        plan.set_start_time(time.replace_date(time.date().max(earliest)));
    }
}

pub(super) fn fails_at(
    experiments: &mut Experiments,
    plan: &Plan,
    time: UtcDateTime,
) -> Option<bool> {
    let mut plan = plan.clone();
    set_unless_past(&mut plan, time);
    experiments.plan_fails(&plan)
}

/// Whether the plan passes in another second of its minute.
pub(super) fn needs_exact_second(experiments: &mut Experiments, failing: &Plan) -> Option<bool> {
    let start = failing.start_time();
    let tries = if experiments.has_costly_start() { 1 } else { OTHER_SECONDS.len() };
    for by in &OTHER_SECONDS[..tries] {
        let other = start.replace_second((start.second() + by) % 60).ok()?;
        if !fails_at(experiments, failing, other)? {
            return Some(true);
        }
    }
    Some(false)
}

pub(super) fn is_last_second_of_hour(time: Time) -> bool {
    time.minute() == 59 && time.second() == 59
}
