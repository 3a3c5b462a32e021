//! One drill's source of chance, and its record.
//!
//! Each step has a random stream of its own. So a step can be left out, and the others draw what they
//! drew before. That is how a failing drill shrinks.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;

use crc32c::Crc32cHasher;
use quorate_shrink::pulse;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A component without a clock gets this much time for each step, so that a page can order them.
const NOMINAL_STEP_NS: u64 = 1_000_000;

/// Something that has happened in a drill.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The simulated time.
    pub time_ns: u64,
    /// What has happened.
    pub text: String,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.time_ns / 1_000_000;
        write!(f, "{}.{:03} s  {}", millis / 1_000, millis % 1_000, self.text)
    }
}

/// A component draws its settings, and then loops `while drill.next_step(STEPS)`. A step chooses its
/// action by the present state, and has to make sense whichever steps came before it.
pub struct Drill {
    /// The stream of the present step. The settings and the end each have one too.
    stream: ChaCha8Rng,
    seed: u64,
    number: u32,
    /// The present step, from 1.
    step: u32,
    /// How many steps have begun. Those that are left out do not count.
    begun: u64,
    /// The time of a component that has a clock.
    time_ns: Option<u64>,
    /// The only steps to take, in order, if not all.
    only: Option<Vec<u32>>,
    notes: Option<Vec<Note>>,
    marks: BTreeMap<&'static str, u64>,
    digest: Crc32cHasher,
}

impl Drill {
    /// The drill with this number, of those that a seed has.
    pub fn new(seed: u64, number: u32) -> Drill {
        Drill {
            stream: stream_of_step(seed, number, 0),
            seed,
            number,
            step: 0,
            begun: 0,
            time_ns: None,
            only: None,
            notes: None,
            marks: BTreeMap::new(),
            digest: Crc32cHasher::default(),
        }
    }

    /// Begins the next step. False after the last of `count` steps.
    pub fn next_step(&mut self, count: u32) -> bool {
        pulse::beat();
        // The stream's position depends on the states that the step has met.
        self.digest.write_u64(self.stream.next_u64());
        self.step = (self.step + 1..=count).find(|step| self.takes(*step)).unwrap_or(count + 1);
        self.stream = stream_of_step(self.seed, self.number, self.step);
        self.begun += 1;
        self.step <= count
    }

    /// Says what happens next, for the report of a failure. Other runs do not make the text.
    pub fn note(&mut self, text: impl FnOnce() -> String) {
        let time_ns = self.time_ns();
        if let Some(notes) = &mut self.notes {
            notes.push(Note { time_ns, text: text() });
        }
    }

    /// Sets the time of the next notes, and of a failure. It never goes back.
    pub fn set_time(&mut self, time_ns: u64) {
        self.time_ns = self.time_ns.max(Some(time_ns));
    }

    /// The simulated time.
    pub fn time_ns(&self) -> u64 {
        self.time_ns.unwrap_or(self.begun * NOMINAL_STEP_NS)
    }

    /// Counts a rare situation, which a scenario can then require with `must_reach`.
    pub fn mark(&mut self, mark: &'static str) {
        *self.marks.entry(mark).or_default() += 1;
    }

    /// Adds an output of the component to the trace hash, so that it has to be deterministic.
    pub fn observe(&mut self, output: impl Hash) {
        output.hash(&mut self.digest);
    }

    /// 64 uniform bits.
    pub fn next_u64(&mut self) -> u64 {
        self.stream.next_u64()
    }

    /// A number below `bound`, which has to be positive.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.within(0..=bound.checked_sub(1).expect("no number is below zero"))
    }

    /// True in one of so many cases.
    pub fn one_in(&mut self, cases: u64) -> bool {
        self.below(cases) == 0
    }

    /// A uniform number. It takes 64 bits of the stream, whatever the range is.
    pub fn within(&mut self, range: RangeInclusive<u64>) -> u64 {
        let choices = u128::from(range.end() - range.start()) + 1;
        range.start() + ((u128::from(self.next_u64()) * choices) >> 64) as u64
    }

    /// A duration, size or count from its whole legal range. Each order of magnitude is as likely as
    /// any other. The ends and the powers of two, at which types overflow, are likelier than the rest.
    pub fn magnitude(&mut self, range: RangeInclusive<u64>) -> u64 {
        let (low, high) = range.into_inner();
        let bits = self.within(low.max(1).ilog2().into()..=high.max(1).ilog2().into());
        let power = 1_u64 << bits;
        let drawn = match self.below(8) {
            0 => self.pick(&[low, high]),
            1 | 2 => self.around(power),
            _ => self.within(power.clamp(low, high)..=(power | (power - 1)).min(high)),
        };
        drawn.clamp(low, high)
    }

    /// The boundary, or one of its two neighbours.
    pub fn around(&mut self, boundary: u64) -> u64 {
        self.within(boundary.saturating_sub(1)..=boundary.saturating_add(1))
    }

    /// One of the choices, of which there has to be one.
    pub fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    /// One of the items, if there are any.
    pub fn any<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items = Vec::from_iter(items);
        let last = items.len().checked_sub(1)?;
        Some(items.swap_remove(self.within(0..=last as u64) as usize))
    }

    /// One of the choices, each as often as its weight says.
    pub fn weighted<T: Clone>(&mut self, choices: &[(u64, T)]) -> T {
        let mut left = self.below(choices.iter().map(|(weight, _)| weight).sum());
        for (weight, choice) in choices {
            if left < *weight {
                return choice.clone();
            }
            left -= weight;
        }
        unreachable!("the draw is below the sum of the weights")
    }

    /// The same drill from its beginning, with only these steps.
    pub fn again(&self, steps: &[u32]) -> Drill {
        Drill { only: Some(steps.to_vec()), ..Drill::new(self.seed, self.number) }
    }

    /// The same drill, which keeps its notes.
    pub fn with_notes(self) -> Drill {
        Drill { notes: Some(Vec::new()), ..self }
    }

    /// The steps so far, by their numbers.
    pub fn steps_taken(&self) -> Vec<u32> {
        (1..=self.step).filter(|step| self.takes(*step)).collect()
    }

    fn takes(&self, step: u32) -> bool {
        self.only.as_ref().is_none_or(|only| only.contains(&step))
    }

    /// What has happened, if the drill [keeps that](Drill::with_notes).
    pub fn notes(&self) -> &[Note] {
        self.notes.as_deref().unwrap_or_default()
    }

    /// How often the drill has reached each mark.
    pub fn marks(&self) -> &BTreeMap<&'static str, u64> {
        &self.marks
    }

    /// A hash of the draws and of what was observed.
    pub fn digest(&self) -> u64 {
        self.digest.finish()
    }
}

fn stream_of_step(seed: u64, drill: u32, step: u32) -> ChaCha8Rng {
    let mut stream = ChaCha8Rng::seed_from_u64(seed);
    stream.set_stream(u64::from(drill) << 32 | u64::from(step));
    stream
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn magnitudes_reach_both_ends_and_every_power_of_two_between() {
        let mut drill = Drill::new(1, 0);
        for (low, high) in [(0, u64::MAX), (5, 9_000_000_000), (0, 0), (7, 7)] {
            let drawn = BTreeSet::from_iter((0..20_000).map(|_| drill.magnitude(low..=high)));
            assert_eq!((drawn.first(), drawn.last()), (Some(&low), Some(&high)));
            let mut powers = (0..64).map(|bits| 1 << bits).filter(|it| (low..=high).contains(it));
            assert!(powers.all(|power| drawn.contains(&power)));
        }
    }
}
