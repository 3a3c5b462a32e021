//! Random walks, for spaces that are too large for a complete search.
//!
//! Protocols fail when a server was isolated for a while and then receives old messages. So a walk
//! isolates some servers and disks for some steps, and prefers steps that it has not taken before.
//! It shortens a counterexample before it reports it.

use std::collections::BTreeSet;

use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Discoveries, Model, bits, is_stopped};
use crate::report::{Report, Trail};
use crate::run_options::{Request, RunOptions};

/// The maximum number of steps in one walk.
const MAX_WALK_STEPS: usize = 200;
/// A walk isolates other servers and disks once in this many steps, on average.
const STEPS_PER_ISOLATION: u64 = 12;

pub(super) fn run<M: Model>(
    request: &Request,
    mut model: M,
    seed: u64,
    options: &RunOptions,
) -> Report {
    let mut generator = ChaCha8Rng::seed_from_u64(seed);
    let mut found = Discoveries {
        violated: vec![None; model.always().len()],
        reached: vec![None; model.marks().len()],
    };
    let checked = options.checked_among(&model.always());
    let (mut states, mut walks, mut depth) = (0, 0, 0);
    'walks: loop {
        model.release_memory();
        walks += 1;
        let mut state = model.initial();
        let mut steps = Vec::new();
        let mut chooser = Chooser::new(&mut generator);
        while steps.len() < MAX_WALK_STEPS {
            if is_stopped(options, states) {
                break 'walks;
            }
            let Some((step, after)) =
                model.take_step(&state, &mut |steps| chooser.choose(&model, steps))
            else {
                break;
            };
            states += 1;
            steps.push(step);
            depth = depth.max(steps.len());
            for mark in bits(model.mark(&state, step, &after)) {
                found.reached[mark].get_or_insert_with(|| trail(&model, &steps, &after));
            }
            state = after;
            let broken = model.violations(&state) & checked;
            if broken != 0 {
                let (steps, state) = shorten(&model, steps, broken);
                for property in bits(model.violations(&state) & checked) {
                    found.violated[property] = Some(trail(&model, &steps, &state));
                }
                break 'walks;
            }
        }
    }
    Report {
        model: request.model,
        sizes: request.sizes.clone(),
        mistake: request.mistake,
        states,
        unique_states: 0,
        walks: Some(walks),
        depth: depth as u64 + 1,
        complete: false,
        properties: found.into_properties(&model, false),
    }
}

/// Chooses the steps of a walk.
struct Chooser<'a, S> {
    generator: &'a mut ChaCha8Rng,
    /// The steps that the walk has taken.
    taken: BTreeSet<S>,
    /// The servers and disks that are not isolated, a bit for each.
    connected: u16,
    weights: Vec<u32>,
}

impl<'a, S: Copy + Ord> Chooser<'a, S> {
    fn new(generator: &'a mut ChaCha8Rng) -> Chooser<'a, S> {
        Chooser { generator, taken: BTreeSet::new(), connected: u16::MAX, weights: Vec::new() }
    }

    fn choose<M: Model<Step = S>>(&mut self, model: &M, steps: &[S]) -> Option<usize> {
        if self.generator.next_u64().is_multiple_of(STEPS_PER_ISOLATION) {
            let draw = self.generator.next_u64();
            self.connected = (draw | draw >> 16) as u16;
        }
        if !self.weigh(model, steps) {
            self.connected = u16::MAX;
            if !self.weigh(model, steps) {
                return None;
            }
        }
        let all: u32 = self.weights.iter().sum();
        let mut rest = (self.generator.next_u64() % u64::from(all)) as u32;
        let picked = self.weights.iter().position(|weight| {
            let is_it = rest < *weight;
            rest = rest.saturating_sub(*weight);
            is_it
        })?;
        self.taken.insert(steps[picked]);
        Some(picked)
    }

    /// Weighs all steps. False if none weighs more than 1.
    fn weigh<M: Model<Step = S>>(&mut self, model: &M, steps: &[S]) -> bool {
        self.weights.clear();
        self.weights.extend(steps.iter().map(|step| {
            match model.participants(*step) & !self.connected {
                0 => model.weight(*step, self.taken.contains(step)),
                _ => 0,
            }
        }));
        self.weights.iter().any(|weight| *weight > 1)
    }
}

/// Removes the steps that are not needed to violate one of the same properties.
fn shorten<M: Model>(model: &M, mut steps: Vec<M::Step>, broken: u32) -> (Vec<M::Step>, M::State) {
    let mut end = None;
    let mut at = steps.len();
    while at > 0 {
        at -= 1;
        let fewer = [&steps[..at], &steps[at + 1..]].concat();
        if let Some((taken, state)) = take_possible(model, &fewer, broken) {
            (steps, end) = (taken, Some(state));
            at = steps.len().min(at + 1);
        }
    }
    let end = end.or_else(|| take_possible(model, &steps, broken).map(|(_, state)| state));
    (steps, end.expect("the same steps lead to the same state"))
}

/// Takes the steps, without those that are impossible, until a state violates one of the
/// properties.
fn take_possible<M: Model>(
    model: &M,
    steps: &[M::Step],
    broken: u32,
) -> Option<(Vec<M::Step>, M::State)> {
    let mut state = model.initial();
    let mut taken = Vec::with_capacity(steps.len());
    for step in steps {
        let find = &mut |possible: &[M::Step]| possible.iter().position(|other| other == step);
        let Some((_, after)) = model.take_step(&state, find) else { continue };
        taken.push(*step);
        state = after;
        if model.violations(&state) & broken != 0 {
            return Some((taken, state));
        }
    }
    None
}

fn trail<M: Model>(model: &M, steps: &[M::Step], end: &M::State) -> Trail {
    let steps = steps.iter().map(|step| model.describe_step(*step)).collect();
    Trail { start: model.preface(), steps, end: model.describe_state(end) }
}
