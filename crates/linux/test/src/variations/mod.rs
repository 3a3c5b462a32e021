//! How each [`Choice`] of a test's plan is drawn, reset, and explained. Each has a file here.

mod date;
mod file_tick;
mod free_ports;
mod hash_order;
mod late_timers;
mod listing_order;
mod processors;
pub(super) mod random;
mod second_phase;
mod short_reads;
mod side_by_side;
mod speed;
mod stalls;
mod start_time;
pub(super) mod test_order;
mod thread_order;
mod time_of_day;
mod time_zone;

use quorate_engine::{Nanos, Seed, Stream};
use quorate_linux::observations::{Observation, Observations};
use quorate_run_core::plan::{Choice, Plan};

use super::experiments::Experiments;
use super::interleaving::{FirstRun, Profile};
use super::neighbour::Candidate;

/// In the order of [`Choice::ALL`].
#[rustfmt::skip]
pub(super) const VARIATIONS: &[&dyn Variation] = &[
    &test_order::Order,
    &side_by_side::SideBySide,
    &date::StartDate,
    &time_of_day::TimeOfDay,
    &second_phase::SecondPhase,
    &time_zone::TimeZone,
    &listing_order::ListingOrder,
    &file_tick::FileTick,
    &free_ports::FreePorts,
    &processors::Processors,
    &speed::Speed,
    &hash_order::HashOrder,
    &random::Random,
    &short_reads::ShortReads,
    &late_timers::LateTimers,
    &stalls::Stalls,
    &thread_order::ThreadOrder,
];

pub(super) trait Variation {
    fn choice(&self) -> Choice;

    /// Decides it for a new start, or for the branch that a fork has just added at time zero.
    fn draw(&self, plan: &mut Plan, draw: &mut Draw<'_>);

    /// Gives it its plain value in the whole plan. A plan that has this value stays as it is.
    fn reset(&self, plan: &mut Plan);

    /// What a failure that needs this choice needs of it, such as "fails on the 31st of a month".
    fn explain(&self, experiments: &mut Experiments) -> String;

    /// The same for a failure that needs the plain value. `passing` fails once this choice is reset.
    fn explain_plain(&self, _: &mut Experiments, _passing: &Plan) -> String {
        format!("fails unless quorate changes {}", self.choice().meaning())
    }

    /// A seed has none: `reset` only gives all runs the same, which may be one that fails.
    fn has_plain_value(&self) -> bool {
        true
    }
}

/// Those that have a plain value, and another one in this plan.
pub(super) fn resettable_in(plan: &Plan) -> Vec<&'static dyn Variation> {
    let with_plain_value = VARIATIONS.iter().copied().filter(|it| it.has_plain_value());
    with_plain_value.filter(|it| with_reset(plan, &[*it]) != *plan).collect()
}

pub(super) fn with_reset(plan: &Plan, variations: &[&dyn Variation]) -> Plan {
    let mut plan = plan.clone();
    variations.iter().for_each(|it| it.reset(&mut plan));
    plan
}

/// Whether the plan still has the same start after this reset.
pub(super) fn keeps_start(plan: &Plan, variation: &dyn Variation) -> bool {
    with_reset(plan, &[variation]).start() == plan.start()
}

/// The choices that do not have their plain values in a plan.
pub(super) fn varied_in(plan: &Plan) -> impl Iterator<Item = Choice> {
    VARIATIONS.iter().filter_map(move |variation| {
        let mut plain = plan.clone();
        variation.reset(&mut plain);
        (plain != *plan).then(|| variation.choice())
    })
}

/// Whether a run has done anything to which a choice makes a difference.
pub(super) fn has_had_effect(choice: Choice, observations: &Observations) -> bool {
    use Observation::{Clock, Process, Thread, Timeout};
    let needed: &[Observation] = match choice {
        Choice::Date | Choice::TimeOfDay | Choice::SecondPhase => &[Observation::Date],
        Choice::TimeZone => &[Observation::TimeZone],
        Choice::ListingOrder => &[Observation::Listing],
        Choice::FileTick => &[Observation::FileTimes],
        Choice::FreePorts => &[Observation::FreePort],
        Choice::Processors => &[Observation::Processors],
        Choice::Speed => &[Clock, Timeout, Thread, Process],
        Choice::HashOrder => &[Observation::HashOrderAtStart, Observation::HashOrder],
        Choice::ShortReads => &[Observation::LongWrite],
        Choice::LateTimers => &[Timeout],
        Choice::Stalls => &[Observation::Stall],
        Choice::ThreadOrder => &[Thread, Process],
        // Each program gets random bytes at its start, and the others change what is started.
        _ => return true,
    };
    needed.iter().any(|it| observations.has(*it))
}

pub(super) fn is_among(variation: &dyn Variation, all: &[&dyn Variation]) -> bool {
    all.iter().any(|it| it.choice() == variation.choice())
}

/// For how long threads may stall in all, from the last branch on.
fn stall_budget(plan: &Plan) -> Nanos {
    plan.latest_preemption().map_or(Nanos::ZERO, |it| it.longest)
}

/// What a variation draws from.
pub(super) struct Draw<'a> {
    pub(super) seed: Seed,
    /// It is the variation's own, so that leaving one out changes no other.
    pub(super) chance: Stream,
    pub(super) profile: &'a Profile,
    pub(super) neighbours: &'a [Candidate],
    /// A fork shares its parent's start, and cannot change what programs have seen by then.
    pub(super) is_fork: bool,
}

impl<'a> Draw<'a> {
    /// Seeds take the values in turn, so that a few starts cover all. The lists of different choices
    /// have lengths without a common factor, so that all combinations occur.
    fn in_turn<T: Copy, const N: usize>(&self, values: &[T; N]) -> T {
        const { assert!(N % 2 == 1, "the seeds of costly starts are multiples of a power of two") };
        values[(self.seed.0 % N as u64) as usize]
    }

    /// The profile's first run, if the test has asked what time it is.
    fn run_with_date_readings(&self) -> Option<&'a FirstRun> {
        self.profile.first_run.as_deref().filter(|it| !it.date_readings.is_empty())
    }
}
