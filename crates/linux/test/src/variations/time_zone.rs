//! The machine's time zone. It is set by `/etc/localtime`, which outlasts a wrapper that clears the
//! environment.

use std::path::Path;

use quorate_linux::conditions::ZONES_DIRECTORY;
use quorate_linux::observations::Observation;
use quorate_run_core::plan::{Choice, Plan};
use time::macros::time;
use time::{Date, Duration, Month, Weekday};

use super::start_time::fails_at;
use super::{Draw, Variation};
use crate::experiments::Experiments;
use crate::test_plan::today_of;

/// These two have whole hours and no daylight saving time. At noon in UTC they have its date.
const WEST: Zone = Zone { name: "Pacific/Honolulu", hours: -10 };
const EAST: Zone = Zone { name: "Asia/Tokyo", hours: 9 };
/// Their offsets are +5:45 and -3:30.
const ODD_ZONES: [&str; 2] = ["Asia/Kathmandu", "America/St_Johns"];
/// It has changed its clocks on the two days below since 2007.
const CHANGING_ZONE: &str = "America/Los_Angeles";
pub(super) const SPRING_CHANGE: Sunday = Sunday { month: Month::March, number: 2 };
pub(super) const AUTUMN_CHANGE: Sunday = Sunday { month: Month::November, number: 1 };

/// `None` is UTC. A test that fails in other zones may hide one that fails on some dates.
const ZONES: [Option<&str>; 9] = [
    Some(CHANGING_ZONE),
    None,
    Some(ODD_ZONES[0]),
    Some(WEST.name),
    // It is up to 13 hours ahead, and has its summer in January.
    Some("Pacific/Auckland"),
    None,
    Some(ODD_ZONES[1]),
    Some("Europe/Berlin"),
    Some(EAST.name),
];

struct Zone {
    name: &'static str,
    hours: i64,
}

/// The first or a later Sunday of a month.
pub(super) struct Sunday {
    month: Month,
    number: u8,
}

impl Sunday {
    pub(super) fn is_on(&self, day: Date) -> bool {
        day.weekday() == Weekday::Sunday
            && day.month() == self.month
            && day.day().div_ceil(7) == self.number
    }
}

/// Whether a zone is known to change its clocks on this day or on the next.
pub(super) fn is_near_change(zone: &str, day: Date) -> bool {
    let mut days = [day, day + Duration::DAY].into_iter();
    zone == CHANGING_ZONE && days.any(|it| SPRING_CHANGE.is_on(it) || AUTUMN_CHANGE.is_on(it))
}

pub(super) struct TimeZone;

impl Variation for TimeZone {
    fn choice(&self) -> Choice {
        Choice::TimeZone
    }

    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>) {
        if draw.is_fork
            || !draw.profile.observations.has(Observation::TimeZone)
            || has_own_zone(plan)
        {
            return;
        }
        let day = plan.start_time().date();
        // If the date is left out and today is such a day, the other zones still need their runs.
        let is_today = today_of(plan).is_some_and(|it| it.plain_start().date() == day);
        let zone = match is_near_change(CHANGING_ZONE, day) && !is_today {
            true => Some(CHANGING_ZONE),
            false => draw.in_turn(&ZONES),
        };
        let installed = zone.filter(|it| Path::new(ZONES_DIRECTORY).join(it).is_file());
        plan.conditions.time_zone = installed.map(str::to_owned);
    }

    fn reset(&self, plan: &mut Plan) {
        plan.change_conditions(|it| it.time_zone = None);
    }

    fn explain(&self, experiments: &mut Experiments) -> String {
        let zone = experiments.plan().conditions.time_zone.clone().unwrap_or_default();
        match extent(experiments, &zone) {
            Some(extent) => format!("fails {extent}, as with TZ={zone}"),
            None => format!("fails with TZ={zone}"),
        }
    }

    fn explain_plain(&self, _: &mut Experiments, passing: &Plan) -> String {
        let zone = passing.conditions.time_zone.as_deref().unwrap_or_default();
        format!("fails in UTC, and passes with TZ={zone}")
    }
}

fn has_own_zone(plan: &Plan) -> bool {
    plan.nodes[0].environment.contains_key("TZ")
        || plan.front_end.inherited().is_some_and(|it| it.names.contains("TZ"))
}

/// `None` if the experiments show no rule.
fn extent(experiments: &mut Experiments, zone: &str) -> Option<&'static str> {
    let fails_in_west = experiments.fails(|plan| set_zone(plan, WEST.name))?;
    let fails_in_east = experiments.fails(|plan| set_zone(plan, EAST.name))?;
    match (fails_in_west, fails_in_east) {
        (true, true) => Some("both east and west of UTC"),
        (true, false) => extent_on_side(experiments, &WEST, "west of UTC"),
        (false, true) => extent_on_side(experiments, &EAST, "east of UTC"),
        (false, false) => {
            let other = ODD_ZONES[1 - ODD_ZONES.iter().position(|it| *it == zone)?];
            let fails = experiments.fails(|plan| set_zone(plan, other))?;
            fails.then_some("where the offset from UTC is no whole hour")
        }
    }
}

/// Tells whether the side matters, or only the date that it has at this time of day.
fn extent_on_side(
    experiments: &mut Experiments,
    zone: &Zone,
    side: &'static str,
) -> Option<&'static str> {
    let mut plan = experiments.plan().clone();
    set_zone(&mut plan, zone.name);
    let start = plan.start_time();
    if fails_at(experiments, &plan, start.replace_time(time!(12:00)))? {
        return Some(side);
    }
    // The test may only dislike that local date, or that hour.
    let local = start + Duration::hours(zone.hours);
    TimeZone.reset(&mut plan);
    (local.date() != start.date() && !fails_at(experiments, &plan, local)?)
        .then_some("while the local date differs from UTC's")
}

fn set_zone(plan: &mut Plan, name: &str) {
    plan.change_conditions(|it| it.time_zone = Some(name.to_owned()));
}
