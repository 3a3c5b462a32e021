//! The day on which a run begins, in UTC. It is never before today, nor after something has expired,
//! unless that will happen within ten weeks.

use std::ops::RangeInclusive;

use quorate_run_core::plan::{Choice, Plan};
use time::{Date, Duration, Month, Weekday};

use super::start_time::{self, DEPENDS_ON_EXACT_TIME, is_last_second_of_hour, needs_exact_second};
use super::time_zone::{AUTUMN_CHANGE, SPRING_CHANGE, is_near_change};
use super::{Draw, Variation, with_reset};
use crate::experiments::Experiments;
use crate::interleaving::Horizon;

/// An explanation looks at this many days on each side, which spans the 28th to the 31st.
const MAX_NEIGHBOURS: i64 = 4;

#[derive(Clone, Copy)]
enum Day {
    Today,
    Any,
    /// The next one for which this holds.
    Next(fn(Date) -> bool),
}

const DAYS: [Day; 11] = [
    Day::Next(|it| it.month() == Month::December && it.day() == 31),
    Day::Today,
    // A Saturday, from which the next day is 23 hours away.
    Day::Next(|it| SPRING_CHANGE.is_on(it + Duration::DAY)),
    // The months on both sides are shorter.
    Day::Next(|it| it.month() == Month::March && it.day() == 31),
    Day::Next(|it| it.month() == Month::January && it.day() == 1),
    Day::Any,
    Day::Next(|it| it.month() == Month::February && it.day() == 29),
    // A Sunday of 25 hours.
    Day::Next(|it| AUTUMN_CHANGE.is_on(it)),
    Day::Next(|it| it.day() == 31),
    Day::Next(|it| it.day() == 1),
    Day::Next(|it| it.weekday() == Weekday::Monday),
];

pub(super) struct StartDate;

impl Variation for StartDate {
    fn choice(&self) -> Choice {
        Choice::Date
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        let Some(first) = draw.run_with_date_readings().filter(|_| !draw.is_fork) else { return };
        let edge = match draw.in_turn(&DAYS) {
            Day::Today => return,
            Day::Any => None,
            Day::Next(is_edge) => Some(is_edge),
        };
        let plain = plan.start_time();
        let end = match first.horizon() {
            // In the east it is a day later.
            Horizon::Passes(day) => day - Duration::DAY,
            Horizon::Fails(day) => return plan.set_start_time(plain.replace_date(day)),
        };
        let days = Vec::from_iter(days_after(plain.date()).take_while(|it| *it < end));
        if !days.is_empty() {
            let edge = edge.and_then(|is_edge| days.iter().find(|it| is_edge(**it)));
            plan.set_start_time(
                plain.replace_date(*edge.unwrap_or_else(|| draw.chance.pick(&days))),
            );
        }
    }

    fn reset(&self, plan: &mut Plan) {
        start_time::set_unless_past(plan, plan.start_time().replace_date(Date::MIN));
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        Search { failing: experiments.plan().clone(), experiments }.explain()
    }

    fn explain_plain(&self, experiments: &mut Experiments, passing: &Plan) -> String {
        Search { failing: with_reset(passing, &[self]), experiments }.explain()
    }
}

/// Looks for the days on which a plan fails.
struct Search<'a> {
    experiments: &'a mut Experiments,
    failing: Plan,
}

impl Search<'_> {
    fn explain(&mut self) -> String {
        let day = self.failing.start_time().date();
        let text = self.extent(day).unwrap_or_else(|| format!("fails on {}", long_date(day)));
        match &self.failing.conditions.time_zone {
            None => text,
            Some(zone) if is_near_change(zone, day) => {
                format!("{text}, around a change of daylight saving time")
            }
            Some(_) => format!("{text}, by UTC"),
        }
    }

    fn extent(&mut self, day: Date) -> Option<String> {
        if !is_last_second_of_hour(self.failing.start_time().time())
            && needs_exact_second(self.experiments, &self.failing)?
        {
            return Some(DEPENDS_ON_EXACT_TIME.to_owned());
        }
        // Long months have all the days that may fail.
        let mut in_long_months = days_after(day)
            .filter(|it| it.day() == day.day() && it.weekday() != day.weekday())
            .filter(|it| it.month().length(it.year()) == 31);
        let in_other_week = day + Duration::weeks(2);
        let in_other_month = in_long_months.next()?;
        let days = if self.fails_on(in_other_week)? {
            let days = self.failing_days_around(in_other_week);
            let Some(days) = days else {
                return Some(format!("fails from {} on", long_date(self.first_failing_day(day)?)));
            };
            span(&days, |it| format!("{}s", it.weekday()))
        } else if self.fails_just_on_last_days(day)? {
            "the last day of a month".to_owned()
        } else if self.fails_on(in_other_month)? {
            let days = self.failing_days_around(in_other_month)?;
            let months =
                if self.fails_on(in_long_months.next()?)? { "a month" } else { "some months" };
            format!("{} of {months}", span(&days, |it| format!("the {}", ordinal(it.day()))))
        } else {
            span(&self.failing_days_around(day)?, long_date)
        };
        Some(format!("fails on {days}"))
    }

    /// Whether that holds for the month of this failing day, and for one of another length.
    fn fails_just_on_last_days(&mut self, day: Date) -> Option<bool> {
        let is_last = |it: &Date| it.day() == it.month().length(it.year());
        let other = days_after(day).filter(is_last).find(|it| it.day() != day.day())?;
        Some(
            is_last(&day)
                && self.fails_on(other)?
                && ![day, other]
                    .into_iter()
                    .flat_map(|it| [it - Duration::DAY, it + Duration::DAY])
                    .any(|it| self.fails_on(it) != Some(false)),
        )
    }

    /// Bisects the days from today, on which the test passes.
    fn first_failing_day(&mut self, mut failing: Date) -> Option<Date> {
        let mut passing = with_reset(&self.failing, &[&StartDate]).start_time().date();
        while failing - passing > Duration::DAY {
            let middle = passing + (failing - passing) / 2;
            *(if self.fails_on(middle)? { &mut failing } else { &mut passing }) = middle;
        }
        Some(failing)
    }

    /// `None` if they reach too far.
    fn failing_days_around(&mut self, day: Date) -> Option<RangeInclusive<Date>> {
        Some(
            self.last_failing_day(day, -Duration::DAY)?
                ..=self.last_failing_day(day, Duration::DAY)?,
        )
    }

    fn last_failing_day(&mut self, mut day: Date, step: Duration) -> Option<Date> {
        for _ in 0..MAX_NEIGHBOURS {
            if !self.fails_on(day + step)? {
                return Some(day);
            }
            day += step;
        }
        None
    }

    fn fails_on(&mut self, day: Date) -> Option<bool> {
        let time = self.failing.start_time().replace_date(day);
        start_time::fails_at(self.experiments, &self.failing, time)
    }
}

fn days_after(day: Date) -> impl Iterator<Item = Date> {
    std::iter::successors(day.next_day(), |it| it.next_day())
}

fn span(days: &RangeInclusive<Date>, name: impl Fn(Date) -> String) -> String {
    let first = name(*days.start());
    match (*days.end() - *days.start()).whole_days() {
        0 => first,
        1 => format!("{first} and {}", name(*days.end())),
        _ => format!("{first} to {}", name(*days.end())),
    }
}

fn long_date(day: Date) -> String {
    format!("{} {} {}", day.day(), day.month(), day.year())
}

fn ordinal(day: u8) -> String {
    match day {
        1 | 21 | 31 => format!("{day}st"),
        2 | 22 => format!("{day}nd"),
        3 | 23 => format!("{day}rd"),
        _ => format!("{day}th"),
    }
}
