//! When a new second or millisecond begins, relative to the test's readings of the clock.
//!
//! Two readings may be a microsecond apart, and no two runs have the same timing. So a run lets a
//! second begin a little after a reading is expected, and that reading then waits for it. The clock
//! never jumps: a new start sets it, and a fork waits before the first test.
//!
//! # Limits
//!
//! A run aims at one of the first 20,000 readings of the date. A new minute or day can begin only
//! in the command's first simulated second.

use std::ops::Range;

use quorate_engine::{Nanos, SignedNanos, WorldTime};
use quorate_linux::conditions::LateReadings;
use quorate_run_core::plan::{Choice, Plan};

use super::start_time::DEPENDS_ON_EXACT_TIME;
use super::{Draw, Variation, stall_budget};
use crate::experiments::Experiments;
use crate::interleaving::{FirstRun, SHORT_BUDGET, long_budget};
use crate::late_readings::{SECOND, TOLERANCE, set_clock_offset};
use crate::test_plan::{
    MAX_DELAY_OF_READING, delay_of_late_readings, late_reading_count, leaves_out, margin_of,
};

const DAY: u64 = 24 * 3600 * SECOND;
/// Beside stalls, so many readings in a row may each wait for a new millisecond.
const MAX_LATE_READINGS: u64 = 16;
/// One run in this many has no stalls, and spends the margin on late readings. Its seeds are odd, and
/// none of those that stall at a reading.
const ALL_LATE_ONE_IN: u64 = 8;
const ALL_LATE_REMAINDER: u64 = 3;
/// Each takes two steps, however wide the margin is.
const MAX_ALL_LATE: u64 = 5_000;
/// Late readings disturb the timing of races. So a test whose threads share memory gets them in one
/// run of this many.
const CONTENDED_ONE_IN: u64 = 4;
/// A wait that is shorter than a system call changes only the seeds that are taken from a clock.
const MAX_BRIEF_WAIT: Nanos = Nanos::from_micros(2);
const BETWEEN_READINGS: &str = "between two readings of the clock";

pub(super) struct SecondPhase;

impl Variation for SecondPhase {
    fn choice(&self) -> Choice {
        Choice::SecondPhase
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        plan.latest_conditions_mut().late_readings = None;
        if let Some(first) = draw.run_with_date_readings()
            && let Some(row) = longest_row(first, plan, draw)
        {
            *plan.latest_preemption_mut() = None;
            plan.tests.order.clone_from(&first.plan.tests.order);
            plan.latest_conditions_mut().late_readings = Some(row);
            return;
        }
        let is_spared = draw.profile.has_contention() && draw.chance.below(CONTENDED_ONE_IN) != 0;
        let Some(first) = draw.profile.first_run.as_deref().filter(|_| !is_spared) else { return };
        if !draw.is_fork {
            set_clock_offset(plan, draw.chance.below(SECOND));
        } else if first.has_costly_start() {
            plan.latest_conditions_mut().wait =
                Some(draw.chance.between(Nanos::ZERO, MAX_BRIEF_WAIT));
        }
        // Another order gives the readings other numbers, and would then seem to be a cause.
        if plan.tests.order != first.plan.tests.order {
            return;
        }
        let Some(number) = draw_reading(first, draw) else { return };
        // Once a test has begun, a wait of up to a second would count against its timeouts.
        // Together with long stalls it would exceed the margin.
        let may_wait = plan.tests.awaits_first_test
            && margin_of(plan).as_nanos() >= SECOND
            && stall_budget(plan) <= SHORT_BUDGET;
        let can_set_phase = !draw.is_fork || may_wait && first.shares_start_with(plan);
        // A third of the runs begin new milliseconds, and each covers a row of readings. A new second
        // covers only one reading, so it gets half. The last sixth leaves the clock alone. These
        // shares are not measured, but a change of them gives each seed another run.
        plan.latest_conditions_mut().late_readings = match draw.chance.below(6) {
            0 | 1 => {
                let count = 1 + draw.chance.below(MAX_LATE_READINGS);
                Some(LateReadings { first: number, count, until: WorldTime::ZERO })
            }
            2..5 if can_set_phase => Some(begin_second_before(number, first, plan, draw.is_fork)),
            _ => None,
        };
    }

    fn reset(&self, plan: &mut Plan) {
        plan.world.nodes[0].clock_offset = SignedNanos::default();
        plan.change_conditions(|it| {
            it.wait = None;
            it.late_readings = None;
        });
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        extent(experiments).unwrap_or_else(|| "depends on when a new second begins".to_owned())
    }

    fn explain_plain(&self, _: &mut Experiments, _: &Plan) -> String {
        "depends on the clock's fraction of a second, or on its advance between two readings"
            .to_owned()
    }
}

/// As many readings as fit into the margin, if it is this run's turn. A test that has more gets them
/// row by row.
fn longest_row(first: &FirstRun, plan: &Plan, draw: &Draw<'_>) -> Option<LateReadings> {
    let one_in = ALL_LATE_ONE_IN * if draw.profile.has_contention() { CONTENDED_ONE_IN } else { 1 };
    let has_single_stall = plan.latest_preemption().is_some_and(|it| it.purpose.is_some());
    if draw.seed.0 % one_in != ALL_LATE_REMAINDER || has_single_stall {
        return None;
    }
    let mut budget = long_budget(margin_of(plan));
    // Whoever leaves stalls out wants no long delay under another name.
    if leaves_out(plan, Choice::Stalls) {
        budget = budget.min(SHORT_BUDGET);
    }
    let left = budget.saturating_sub(delay_of_late_readings(plan));
    let count = (left.as_nanos() / MAX_DELAY_OF_READING.as_nanos()).min(MAX_ALL_LATE);
    let numbers = eligible_readings(first, draw.is_fork);
    if count == 0 || numbers.is_empty() {
        return None;
    }
    let rows = (numbers.end - numbers.start).div_ceil(count);
    let start = numbers.start + draw.seed.0 / one_in % rows * count;
    Some(LateReadings {
        first: start,
        count: count.min(numbers.end - start),
        until: WorldTime::ZERO,
    })
}

/// The numbers of the readings that have another before them, and are not the framework's or in the past.
fn eligible_readings(first: &FirstRun, is_fork: bool) -> Range<u64> {
    let skips_start = is_fork || first.plan.tests.awaits_first_test;
    let least =
        first.date_readings.partition_point(|it| skips_start && *it <= first.time_zero).max(1);
    least as u64..first.date_readings.len() as u64
}

fn draw_reading(first: &FirstRun, draw: &mut Draw<'_>) -> Option<u64> {
    let numbers = eligible_readings(first, draw.is_fork);
    (!numbers.is_empty()).then(|| numbers.start + draw.chance.below(numbers.end - numbers.start))
}

fn begin_second_before(
    number: u64,
    first: &FirstRun,
    plan: &mut Plan,
    is_fork: bool,
) -> LateReadings {
    let mut until = first.date_readings[number as usize] + TOLERANCE;
    // The first run has begun with a new second.
    let missing = Nanos::from_nanos(SECOND - until.as_nanos() % SECOND);
    if is_fork {
        plan.latest_conditions_mut().wait = Some(missing);
        until = until + missing;
    } else {
        set_clock_offset(plan, missing.as_nanos());
    }
    LateReadings { first: number, count: 1, until }
}

fn extent(experiments: &mut Experiments) -> Option<String> {
    let mut plan = experiments.plan().clone();
    plan.change_conditions(|it| it.late_readings = None);
    let needs_late_reading = !experiments.plan_fails(&plan)?;
    if needs_late_reading {
        plan.clone_from(experiments.plan());
    }
    // A day later, seconds, minutes and hours begin at the same points of the run.
    let is_periodic =
        fails_later(experiments, &plan, DAY)? && fails_later(experiments, &plan, 2 * DAY)?;
    if !needs_late_reading && !is_periodic {
        return Some(DEPENDS_ON_EXACT_TIME.to_owned());
    }
    let needs_phase = !fails_later(experiments, &plan, SECOND / 2)?;
    Some(match (needs_late_reading, needs_phase) {
        (true, true) if is_periodic => format!("fails when a new second begins {BETWEEN_READINGS}"),
        (true, true) => "depends on the exact reading of the clock".to_owned(),
        (true, false) if late_reading_count(&plan) > MAX_LATE_READINGS => format!(
            "breaks if {} readings of the clock in a row each come a millisecond or two late",
            late_reading_count(&plan)
        ),
        (true, false) if fails_with_one_millisecond(experiments)? => {
            format!("fails when a new millisecond begins {BETWEEN_READINGS}")
        }
        (true, false) => format!("fails when a few milliseconds pass {BETWEEN_READINGS}"),
        (false, true) => format!(
            "fails at some fractions of a second, as when a new second begins {BETWEEN_READINGS}"
        ),
        (false, false) => match plan.latest_conditions().wait {
            Some(wait) if wait > TOLERANCE => {
                format!(
                    "fails when {} ms pass between loading the tests and running them",
                    wait.as_millis()
                )
            }
            _ if !fails_later(experiments, &plan, SECOND / 2_000)?
                && fails_later(experiments, &plan, SECOND / 1_000)? =>
            {
                format!("fails when a new millisecond begins {BETWEEN_READINGS}")
            }
            _ => "depends on the last digits of the clock".to_owned(),
        },
    })
}

/// Runs with the same delays, and with clocks that are ahead.
fn fails_later(experiments: &mut Experiments, failing: &Plan, nanos: u64) -> Option<bool> {
    experiments.fails(|plan| {
        plan.clone_from(failing);
        plan.machines.start_date += nanos / SECOND;
        let offset = plan.world.nodes[0].clock_offset.as_nanos();
        let later = offset.saturating_add_unsigned(nanos % SECOND);
        plan.world.nodes[0].clock_offset = SignedNanos::from_nanos(later);
    })
}

/// Whether it is enough that one of the late readings waits for the next millisecond.
fn fails_with_one_millisecond(experiments: &mut Experiments) -> Option<bool> {
    let plan = experiments.plan();
    let late = plan.latest_conditions().late_readings.or(plan.conditions.late_readings)?;
    for first in late.first..late.first + late.count {
        let single = LateReadings { first, count: 1, until: WorldTime::ZERO };
        let fails = experiments.fails(|plan| {
            plan.change_conditions(|it| it.late_readings = it.late_readings.and(Some(single)));
        });
        if fails? {
            return Some(true);
        }
    }
    Some(false)
}
