//! One drill's source of chance, and its record.
//!
//! Each step has a random stream of its own. So a step can be left out, and the others draw what they
//! drew before. That is how a failing drill shrinks.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::RangeInclusive;

use quorate_engine::{DigestHasher, NoiseSeed, Stream};

/// A component draws its settings, and then loops `while drill.next_step(STEPS)`. A step chooses its
/// action by the present state, and has to make sense whichever steps came before it.
pub(super) struct Drill {
    /// The stream of the present step. The settings and the end each have one too.
    pub(super) stream: Stream,
    seed: NoiseSeed,
    number: u32,
    /// The present step, from 1.
    step: u32,
    /// The only steps to take, in order, if not all.
    only: Option<Vec<u32>>,
    notes: Option<Vec<String>>,
    marks: BTreeMap<&'static str, u64>,
    digest: DigestHasher,
}

impl Drill {
    pub(super) fn new(seed: NoiseSeed, number: u32) -> Drill {
        Drill {
            stream: stream_of_step(seed, number, 0),
            seed,
            number,
            step: 0,
            only: None,
            notes: None,
            marks: BTreeMap::new(),
            digest: DigestHasher::new(),
        }
    }

    /// Begins the next step. False after the last of `count` steps.
    pub(super) fn next_step(&mut self, count: u32) -> bool {
        // The stream's position depends on the states that the step has met.
        self.digest.write_u64(self.stream.next_u64());
        let is_taken = |step: &u32| self.only.as_ref().is_none_or(|only| only.contains(step));
        self.step = (self.step + 1..=count).find(is_taken).unwrap_or(count + 1);
        self.stream = stream_of_step(self.seed, self.number, self.step);
        self.step <= count
    }

    /// Says what happens next, for the report of a failure. Other runs do not make the text.
    pub(super) fn note(&mut self, text: impl FnOnce() -> String) {
        if let Some(notes) = &mut self.notes {
            notes.push(text());
        }
    }

    /// Counts a rare situation, which a scenario can then require with `must_reach`.
    pub(super) fn mark(&mut self, mark: &'static str) {
        *self.marks.entry(mark).or_default() += 1;
    }

    /// Adds an output of the component to the trace hash, so that it has to be deterministic.
    pub(super) fn observe(&mut self, output: impl Hash) {
        output.hash(&mut self.digest);
    }

    pub(super) fn one_in(&mut self, cases: u64) -> bool {
        self.stream.below(cases) == 0
    }

    pub(super) fn within(&mut self, range: RangeInclusive<u64>) -> u64 {
        range.start() + self.stream.below(range.end() - range.start() + 1)
    }

    /// The boundary, or one of its two neighbours.
    pub(super) fn around(&mut self, boundary: u64) -> u64 {
        self.within(boundary.saturating_sub(1)..=boundary.saturating_add(1))
    }

    /// One of the choices, of which there has to be one.
    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        self.stream.pick(choices).clone()
    }

    /// One of the items, if there are any.
    pub(super) fn any<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let mut items = Vec::from_iter(items);
        let last = items.len().checked_sub(1)?;
        Some(items.swap_remove(self.within(0..=last as u64) as usize))
    }

    /// One of the choices, each as often as its weight says.
    pub(super) fn weighted<T: Clone>(&mut self, choices: &[(u64, T)]) -> T {
        let mut left = self.stream.below(choices.iter().map(|(weight, _)| weight).sum());
        for (weight, choice) in choices {
            if left < *weight {
                return choice.clone();
            }
            left -= weight;
        }
        unreachable!("the draw is below the sum of the weights")
    }

    /// The same drill from its beginning, with only these steps.
    pub(super) fn again(&self, steps: &[u32]) -> Drill {
        Drill { only: Some(steps.to_vec()), ..Drill::new(self.seed, self.number) }
    }

    pub(super) fn with_notes(self) -> Drill {
        Drill { notes: Some(Vec::new()), ..self }
    }

    pub(super) fn steps_taken(&self) -> Vec<u32> {
        (1..=self.step).collect()
    }

    pub(super) fn notes(&self) -> &[String] {
        self.notes.as_deref().unwrap_or_default()
    }

    pub(super) fn marks(&self) -> &BTreeMap<&'static str, u64> {
        &self.marks
    }

    pub(super) fn digest(&self) -> u64 {
        self.digest.finish()
    }
}

fn stream_of_step(seed: NoiseSeed, drill: u32, step: u32) -> Stream {
    Stream::new(seed, "component/step", drill.into(), step.into())
}
