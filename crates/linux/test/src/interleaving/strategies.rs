//! Draws how the threads of one run of a test take turns, and where they stall.
//!
//! No strategy is best for all races, so each run has one of several. The weights were chosen by
//! judgement, and none was measured by itself.
//!
//! A run chooses one class of places, one strategy, and one length of stall. Unlimited stalls would
//! trip any timeout, so all stalls of a run share a budget, which refills while no thread stalls.
//!
//! # Readings of the clock
//!
//! A thread notices a pause by reading a clock twice, with perhaps no system call in between. So
//! the profile logs the first 2,048 readings too, and some runs give their whole budget to one of
//! them. Threads whose instructions are counted get no such stalls.
//!
//! Stalls begin at the plan's time zero. For a compiled program without a harness, that is its
//! first reading at the latest. An interpreter reads the clock long before its imports, so its
//! first reading counts only if the profile finds no other time zero.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use quorate_engine::{Nanos, Seed, Stream};
use quorate_linux::machine_settings::{Preemption, Scheduling, StallRule};
use quorate_linux::observations::Observation;
use quorate_linux::places::PlaceId;
use quorate_run_core::cluster::GOLDEN_RATIO;

use super::profile::{Class, Profile};

/// Long stalls share this part of the margin, so a timeout of just the margin does not fire. The rest
/// is for the test's own work, and for late timers.
const BUDGET_PERCENT: u64 = 80;
/// The budget of a run without long stalls.
pub(crate) const SHORT_BUDGET: Nanos = Nanos::from_millis(40);
/// A budget comes back within so many times its length.
const BUDGET_PERIODS: u64 = 10;
/// A stall that yields may last for a few times the test's own work, within these bounds.
const YIELD_PER_CALL: Nanos = Nanos::from_micros(8);
const MIN_YIELD: Nanos = Nanos::from_millis(2);
const MAX_YIELD: Nanos = Nanos::from_millis(10);
/// It outlasts the short sleeps and the packets for which other threads wait.
const MAX_SHORT_STALL: Nanos = Nanos::from_millis(4);
/// The hits that a run's rules may share at least. Each costs about as much as a system call.
const MIN_HITS: u64 = 1_000;
const MAX_RULES: usize = 128;
/// A strategy is applied up to once for so many places. A large test has many independent parts.
const PLACES_PER_TARGET: usize = 24;
/// A log has only some of the hits of a place that has this many.
const HOT_HITS: u32 = 8;
/// If so many threads reach one place, chance hardly ever holds all of them back.
const MANY_THREADS: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Strategy {
    /// Only the order of threads and timers varies.
    NoStalls,
    /// Every thread stalls at one place. Otherwise one of many like threads would finish the work.
    EveryThread,
    /// One to three hits stall, like the change points of PCT (Burckhardt and others, 2010).
    FewHits,
    /// The accesses to one variable come in a random order, as in SURW (Zhao and others, 2025).
    OneVariable,
    /// A thread waits at a place until another has reached one that touches the same memory.
    Rendezvous,
    /// Any hit in a stretch of the code may stall, for races that need many switches.
    Scattered,
}

fn strategies(has_many_threads: bool) -> [(Strategy, u64); 6] {
    [
        (Strategy::NoStalls, 2),
        (Strategy::EveryThread, if has_many_threads { 15 } else { 5 }),
        (Strategy::FewHits, 4),
        (Strategy::OneVariable, 3),
        (Strategy::Rendezvous, 2),
        (Strategy::Scattered, 4),
    ]
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Length {
    /// Until all other threads wait, which takes next to no time.
    Yield,
    Short,
    /// For races with sleeps and timeouts.
    Long,
}

fn lengths(class: Class, has_waits: bool) -> [(Length, u64); 3] {
    let [yielding, short] = match class {
        // A program with one thread has nobody to yield to. It races with its timers and its children.
        Class::SystemCall => [2, 3],
        // The scheduler makes timers a little late by itself.
        Class::WakeUp => [0, 0],
        _ => [4, 1],
    };
    [(Length::Yield, yielding), (Length::Short, short), (Length::Long, 1 + u64::from(has_waits))]
}

fn classes(profile: &Profile) -> Vec<(Class, u64)> {
    profile.by_class.keys().map(|class| (*class, weight(*class))).collect()
}

fn weight(class: Class) -> u64 {
    match class {
        Class::Contended => 12,
        Class::Shared => 4,
        Class::OfLibrary | Class::SystemCall | Class::Other => 2,
        Class::WakeUp | Class::Reading => 1,
    }
}

pub(crate) fn long_budget(margin: Nanos) -> Nanos {
    Nanos::from_nanos(margin.as_nanos() / 100 * BUDGET_PERCENT)
}

/// The scheduler delays no thread by itself, so every long delay is a stall that a report can name.
pub(super) fn draw_scheduling(chance: &mut Stream) -> Scheduling {
    Scheduling {
        slice: 1 << chance.below(8),
        stall_ppm: 0,
        longest_stall: Nanos::ZERO,
        // The first is Linux's own. The second saves the steps of runtimes that poll.
        slack: Nanos::from_micros(*chance.pick(&[50, 1_000, 1_000])),
        delays_idle_threads: false,
        lateness: chance.pick(&[None, None, Some(100), Some(2_000)]).map(Nanos::from_micros),
        preempt_ppm: *chance.pick(&[0, 10_000, 100_000]),
        has_priorities: chance.below(3) == 0,
    }
}

pub(super) fn draw_preemption(
    profile: &Profile,
    margin: Nanos,
    seed: Seed,
    chance: &mut Stream,
) -> Preemption {
    let mut draw = Draw::new(profile, chance).within(margin);
    let classes = classes(profile);
    let one_in = reading_one_in(profile);
    // Even seeds are kept for new starts, and for the reversed order of tests.
    if !profile.readings.is_empty() && (classes.is_empty() || seed.0 % one_in == 1) {
        let turn = if classes.is_empty() { seed } else { Seed(seed.0 / one_in) };
        draw.add_late_reading(Fraction::of(turn));
        return draw.finish();
    } else if classes.is_empty() {
        return draw.finish();
    }
    let mut fraction = Fraction::of(seed);
    let class = fraction.choose(&classes);
    draw.places = &profile.by_class[&class];
    let threads = |id: &PlaceId| profile.places[id].threads.min(MANY_THREADS);
    let strategy =
        fraction.choose(&strategies(draw.places.iter().any(|id| threads(id) == MANY_THREADS)));
    let weight = |id| if strategy == Strategy::EveryThread { threads(id) as u64 } else { 1 };
    let target = fraction.choose(&Vec::from_iter(draw.places.iter().map(|id| (*id, weight(id)))));
    draw.length = fraction.choose(&lengths(class, !draw.waits().is_empty()));
    if strategy != Strategy::NoStalls && draw.chance.below(2) == 0 {
        draw.delay_exits();
    }
    draw.apply(strategy, target);
    let most_targets = (draw.places.len() / PLACES_PER_TARGET).clamp(1, MAX_RULES / 4);
    for _ in 1..1 << draw.chance.below(u64::from(most_targets.ilog2()) + 1) {
        let target = *draw.chance.pick(draw.places);
        draw.apply(strategy, target);
    }
    draw.finish()
}

/// One run in so many stalls at a reading of the clock. A lone thread can notice a stall by nothing
/// else. Where threads share memory, races are the likelier bugs.
fn reading_one_in(profile: &Profile) -> u64 {
    let has = |observation| profile.observations.has(observation);
    if profile.has_shared_places() {
        16
    } else if has(Observation::Thread) || has(Observation::Timeout) {
        4
    } else {
        2
    }
}

/// The first hit of a place stalls until the other threads wait, or until their sleeps have ended.
pub(super) fn simple_schedule(
    profile: &Profile,
    margin: Nanos,
    place: PlaceId,
    chance: &mut Stream,
) -> Preemption {
    let mut draw = Draw::new(profile, chance).within(margin);
    draw.delay_exits();
    match draw.waits().last() {
        Some(wait) => draw.add_long_first_hit(place, *wait * 2),
        None => draw.add(place, |rule| rule.hits = 1),
    }
    draw.finish()
}

/// The first hit of a random place gets the whole budget.
pub(super) fn draw_longest_stall(
    profile: &Profile,
    margin: Nanos,
    chance: &mut Stream,
) -> Option<Preemption> {
    let classes = Some(classes(profile)).filter(|it| !it.is_empty())?;
    let class = Fraction(chance.next_u64()).choose(&classes);
    let place = *chance.pick(&profile.by_class[&class]);
    let mut draw = Draw::new(profile, chance).within(margin);
    draw.add_long_first_hit(place, margin);
    Some(draw.finish())
}

/// For the runs of a profile, which should take many different paths to their ends.
pub(super) fn draw_scattered(profile: &Profile, chance: &mut Stream) -> Preemption {
    let mut draw = Draw::new(profile, chance);
    draw.delay_exits();
    if let Some(places) = profile.by_class.values().next() {
        draw.scatter(places, 3);
    }
    draw.finish()
}

/// Holds each thread back just before it creates a file or binds a port. Another program can then
/// find the name free too.
pub(crate) fn draw_before_creations(profile: &Profile, chance: &mut Stream) -> Preemption {
    const CALLS: [&str; 5] = ["bind", "mkdir", "mkdirat", "open", "openat"];
    let mut draw = Draw::new(profile, chance);
    let all = profile.places.iter();
    let creations = all.filter(|(_, it)| it.place.call.is_some_and(|call| CALLS.contains(&call)));
    for (id, _) in creations.take(MAX_RULES) {
        draw.add(*id, |rule| {
            rule.longest = MIN_YIELD;
            rule.yields = false;
        });
    }
    draw.finish()
}

/// A number below one, times 2^64, that decides several choices, as in arithmetic coding.
///
/// Consecutive seeds have consecutive multiples of the golden ratio, which fill the interval evenly.
/// So a choice with a chance of one in twenty comes about every twenty runs. With independent draws,
/// one campaign in eight would wait for more than forty.
struct Fraction(u64);

impl Fraction {
    fn of(seed: Seed) -> Fraction {
        Fraction(seed.0.wrapping_mul(GOLDEN_RATIO))
    }

    /// The weights must not all be zero.
    fn choose<T: Copy>(&mut self, choices: &[(T, u64)]) -> T {
        let total: u64 = choices.iter().map(|(_, weight)| weight).sum();
        let mut position = u128::from(self.0) * u128::from(total);
        for (choice, weight) in choices {
            let Some(beyond) = position.checked_sub(u128::from(*weight) << u64::BITS) else {
                self.0 = (position / u128::from(*weight)) as u64;
                return *choice;
            };
            position = beyond;
        }
        unreachable!("a fraction is below one")
    }
}

struct Draw<'a> {
    profile: &'a Profile,
    /// Those of the run's class.
    places: &'a [PlaceId],
    length: Length,
    /// For all stalls together.
    budget: Nanos,
    chance: &'a mut Stream,
    rules: BTreeMap<PlaceId, StallRule>,
}

impl<'a> Draw<'a> {
    fn new(profile: &'a Profile, chance: &'a mut Stream) -> Draw<'a> {
        Draw {
            profile,
            places: &[],
            length: Length::Yield,
            budget: SHORT_BUDGET,
            chance,
            rules: BTreeMap::new(),
        }
    }

    fn within(self, margin: Nanos) -> Draw<'a> {
        Draw { budget: long_budget(margin), ..self }
    }

    fn finish(self) -> Preemption {
        let hits_of_each = MIN_HITS.max(self.profile.system_calls) / self.rules.len().max(1) as u64;
        let limited =
            |rule: StallRule| StallRule { hits: rule.hits.min(hits_of_each as u32), ..rule };
        let longest =
            if self.length == Length::Long { self.budget } else { self.budget.min(SHORT_BUDGET) };
        Preemption {
            longest,
            epoch: longest * BUDGET_PERIODS,
            rules: Some(self.rules.into_values().map(limited).collect()),
            ..Preemption::default()
        }
    }

    /// A program that does not wait for its threads would end while they stall, and show nothing. So
    /// its exit yields too, and for longer than they do.
    fn delay_exits(&mut self) {
        let longest = self.longest_yield() * 4;
        for id in self.profile.exits.iter().take(MAX_RULES / 4) {
            self.add(*id, |rule| {
                rule.longest = longest;
                rule.yields = true;
            });
        }
    }

    /// The test's own waits that only a long stall outlasts.
    fn waits(&self) -> Vec<Nanos> {
        // They are rounded up, by less than a factor of two.
        let long = self.profile.waits.range(MAX_SHORT_STALL..).copied();
        long.take_while(|wait| *wait < self.budget * 2).collect()
    }

    /// Half of them just outlast such a wait. The others are for timeouts, which no run has shown.
    fn draw_long_stall(&mut self) -> Nanos {
        let waits = self.waits();
        if !waits.is_empty() && self.chance.below(2) == 0 {
            return (*self.chance.pick(&waits) * 2).min(self.budget);
        }
        Nanos::from_nanos(self.budget.as_nanos() >> self.chance.below(7))
    }

    fn longest_yield(&self) -> Nanos {
        (YIELD_PER_CALL * self.profile.system_calls).clamp(MIN_YIELD, MAX_YIELD)
    }

    fn apply(&mut self, strategy: Strategy, target: PlaceId) {
        match strategy {
            Strategy::NoStalls => {}
            Strategy::EveryThread => self.add(target, |_| {}),
            Strategy::FewHits => {
                self.add_one_hit(target);
                for _ in 0..self.chance.below(3) {
                    let rivals = self.profile.rivals_of(target);
                    let among = if self.chance.below(2) == 0 { &rivals } else { self.places };
                    let next = *self.chance.pick(among);
                    self.add_one_hit(next);
                }
            }
            Strategy::OneVariable => self.scatter(&self.profile.rivals_of(target), 2),
            Strategy::Rendezvous => {
                let rival = *self.chance.pick(&self.profile.rivals_of(target));
                self.add(target, |rule| rule.yields = false);
                self.add(rival, |rule| rule.hands_over = true);
            }
            Strategy::Scattered => self.scatter(self.places, 4),
        }
    }

    /// The chance of a stall is one of the first `levels` of 1, 1/2, 1/4 and so on.
    fn scatter(&mut self, places: &[PlaceId], levels: u64) {
        let one_in = NonZeroU32::new(1 << self.chance.below(levels)).expect("a power of two");
        let first = self.chance.below(places.len() as u64) as usize;
        for id in places[first..].iter().chain(&places[..first]).take(MAX_RULES) {
            self.add(*id, |rule| rule.one_in = one_in);
        }
    }

    fn add_one_hit(&mut self, id: PlaceId) {
        let hits = self.profile.places[&id].hits;
        let unseen = if hits >= HOT_HITS { *self.chance.pick(&[1, 1, 1, 8]) } else { 1 };
        let skips = self.chance.below(u64::from(hits) * unseen) as u32;
        self.add(id, |rule| {
            rule.skips = skips;
            rule.hits = 1;
        });
    }

    /// One reading gets the whole budget, which outlasts all that a shorter stall would. The place is
    /// chosen before the hit, so that a test's own reading is not lost among those of its logger. Late
    /// places are favoured, since a runtime and a framework have used most of theirs before the test.
    fn add_late_reading(&mut self, mut fraction: Fraction) {
        let weights = (1_u64..).map(|rank| rank * rank);
        let id =
            fraction.choose(&Vec::from_iter(self.profile.readings.iter().copied().zip(weights)));
        let hits = 0..self.profile.places[&id].hits;
        // The first readings of a loop are special, while the later ones are all alike.
        let weight = |skips: u32| u64::from(hits.end.div_ceil(skips + 1));
        let skips = fraction.choose(&Vec::from_iter(hits.clone().map(|it| (it, weight(it)))));
        let longest = self.budget;
        self.length = Length::Long;
        self.add(id, |rule| {
            rule.skips = skips;
            rule.hits = 1;
            rule.longest = longest;
        });
    }

    fn add_long_first_hit(&mut self, id: PlaceId, longest: Nanos) {
        self.length = Length::Long;
        self.add(id, |rule| {
            rule.hits = 1;
            rule.longest = longest;
        });
    }

    /// Adds the rule that stalls every hit of a place, with a change.
    fn add(&mut self, id: PlaceId, change: impl FnOnce(&mut StallRule)) {
        if self.rules.len() == MAX_RULES {
            return;
        }
        let longest = match self.length {
            Length::Yield => self.longest_yield(),
            Length::Short => Nanos::from_nanos(MAX_SHORT_STALL.as_nanos() >> self.chance.below(6)),
            Length::Long => self.draw_long_stall(),
        };
        let place = &self.profile.places[&id].place;
        let mut rule = StallRule {
            program: place.file.name().to_owned(),
            offset: place.number,
            call: place.call.map(str::to_owned),
            skips: 0,
            hits: u32::MAX,
            one_in: NonZeroU32::MIN,
            longest,
            yields: self.length == Length::Yield,
            hands_over: false,
        };
        change(&mut rule);
        self.rules.insert(id, rule);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_forty_seeds_in_a_row_miss_a_choice_of_one_in_twenty() {
        let is_chosen = |seed| {
            let mut fraction = Fraction::of(Seed(seed));
            fraction.choose(&[(false, 3), (true, 1)]) && fraction.choose(&[(true, 2), (false, 8)])
        };
        let chosen = Vec::from_iter((0..2_000).map(is_chosen));
        assert!(chosen.windows(40).all(|window| window.contains(&true)));
        assert!(chosen.iter().filter(|it| **it).count().abs_diff(100) <= 2);
    }
}
