//! The time of day at which a run begins, in UTC and in whole seconds.

use quorate_run_core::plan::today::PLAIN_TIME;
use quorate_run_core::plan::{Choice, Plan};
use time::macros::time;
use time::{Duration, Time};

use super::start_time::{
    self, DEPENDS_ON_EXACT_TIME, fails_at, is_last_second_of_hour, needs_exact_second,
};
use super::{Draw, Variation, with_reset};
use crate::experiments::Experiments;
use crate::test_plan::today_of;

/// The choice `second-phase` lets the next day begin between two readings of the clock.
const LAST_SECOND: Time = time!(23:59:59);

/// The earliest and the latest time of each span. Most are wide, so that generators get many seeds.
const SPANS: [(Time, Time); 7] = [
    (LAST_SECOND, LAST_SECOND),
    (Time::MIDNIGHT, LAST_SECOND),
    (time!(0:00:10), time!(0:09:50)),
    // A clock of twelve hours has its edge here.
    (time!(12:00), time!(12:58)),
    (time!(23:50), time!(23:58)),
    // All three numbers have one digit, and 09 is not octal.
    (time!(9:08:01), time!(9:08:09)),
    (time!(15:59:59), time!(15:59:59)),
];

pub(super) struct TimeOfDay;

impl Variation for TimeOfDay {
    fn choice(&self) -> Choice {
        Choice::TimeOfDay
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        if draw.is_fork || draw.run_with_date_readings().is_none() {
            return;
        }
        let start = plan.start_time();
        let span = draw.in_turn(&SPANS);
        let is_past = start.replace_time(span.0) < today_of(plan).unwrap_or_default().plain_start();
        let (earliest, latest) = if is_past { (PLAIN_TIME, LAST_SECOND) } else { span };
        let seconds = draw.chance.below((latest - earliest).whole_seconds() as u64 + 1);
        plan.set_start_time(start.replace_time(earliest + Duration::seconds(seconds as i64)));
    }

    fn reset(&self, plan: &mut Plan) {
        start_time::set_unless_past(plan, plan.start_time().replace_time(PLAIN_TIME));
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let failing = experiments.plan().clone();
        explain(experiments, &failing, PLAIN_TIME)
    }

    fn explain_plain(&self, experiments: &mut Experiments, passing: &Plan) -> String {
        explain(experiments, &with_reset(passing, &[self]), passing.start_time().time())
    }
}

fn explain(experiments: &mut Experiments, failing: &Plan, passing: Time) -> String {
    extent(experiments, failing, passing)
        .unwrap_or_else(|| format!("fails at {} UTC", shown(failing.start_time().time())))
}

fn extent(experiments: &mut Experiments, failing: &Plan, passing: Time) -> Option<String> {
    if needs_exact_second(experiments, failing)? {
        return explain_second(experiments, failing);
    }
    let start = failing.start_time();
    let other = start.replace_minute((start.minute() + 30) % 60).ok()?;
    if !fails_at(experiments, failing, other)? {
        return Some(format!(
            "fails at {} UTC, but not at {}",
            shown(start.time()),
            shown(other.time())
        ));
    }
    let ahead = (i64::from(passing.hour()) - i64::from(start.hour())).rem_euclid(24);
    let first = last_failing_hour(experiments, failing, ahead - 24)?;
    let last = last_failing_hour(experiments, failing, ahead)?;
    Some(format!("fails from about {first:02}:00 to {last:02}:59 UTC"))
}

/// For a failure that other seconds of its minute do not have.
fn explain_second(experiments: &mut Experiments, failing: &Plan) -> Option<String> {
    let start = failing.start_time();
    let text = if fails_again_each(experiments, failing, Duration::MINUTE)? {
        match start.second() {
            59 => "fails when a new minute begins during the test".to_owned(),
            second => format!("fails in second {second} of a minute"),
        }
    } else if !is_last_second_of_hour(start.time()) {
        DEPENDS_ON_EXACT_TIME.to_owned()
    } else if fails_again_each(experiments, failing, Duration::HOUR)? {
        "fails when a new hour begins during the test".to_owned()
    } else if fails_again_each(experiments, failing, Duration::DAY)? {
        format!(
            "fails when the clock passes {} UTC during the test",
            shown(start.time() + Duration::SECOND)
        )
    } else {
        format!(
            "fails at {}:59 UTC on some days, but not earlier in that minute",
            shown(start.time())
        )
    };
    Some(text)
}

/// A generator that is seeded with the clock may fail once more by chance, but seldom three times.
fn fails_again_each(
    experiments: &mut Experiments,
    failing: &Plan,
    period: Duration,
) -> Option<bool> {
    for count in 1..=3 {
        if !fails_at(experiments, failing, failing.start_time() + period * count)? {
            return Some(false);
        }
    }
    Some(true)
}

/// Bisects the hours up to one that passes, which is `passing` hours later on the same day's clock.
fn last_failing_hour(experiments: &mut Experiments, plan: &Plan, mut passing: i64) -> Option<u8> {
    let start = plan.start_time();
    let mut failing = 0;
    while passing.abs_diff(failing) > 1 {
        let middle = (failing + passing) / 2;
        let time = start.replace_time(start.time() + Duration::hours(middle));
        match fails_at(experiments, plan, time)? {
            true => failing = middle,
            false => passing = middle,
        }
    }
    Some((start.time() + Duration::hours(failing)).hour())
}

fn shown(time: Time) -> String {
    format!("{:02}:{:02}", time.hour(), time.minute())
}
