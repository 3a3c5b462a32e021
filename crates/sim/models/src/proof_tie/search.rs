//! A search in which a tie follows each step.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::Hash;
use std::rc::Rc;

use quorate_proof::tie::{Refusal, Tie};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::interner::Interner;
use crate::search::Model;

/// The steps of a search that has to find no refusal: in `cargo test`, and at full size.
pub(crate) fn budget() -> usize {
    quorate_testing::size(6_000, 80_000)
}

/// The steps of a search that has to find a mistake.
pub(crate) const MISTAKE_BUDGET: usize = 2_000_000;
/// A search keeps a tie for each state that it meets. To bound its memory, it begins anew after so
/// many steps.
const STEPS_PER_ATTEMPT: usize = 20_000;
/// The same for [`search_afresh`].
const STEPS_PER_MODEL: usize = 2_000;
/// An attempt evaluates the proof's invariant in so many states, which takes far longer than a step.
const FACT_CHECKS: usize = 10;
/// It goes deep, and turns to a random other place once in so many steps.
const STEPS_PER_JUMP: u64 = 64;

/// A model's states and steps, and how a tie follows them.
pub(crate) trait Tied {
    type State: Clone;
    type Key: Eq + Hash;
    type Step: Copy + Debug;
    /// The tie, with whatever else the model's state lacks.
    type Follower: Clone + AsRef<Tie>;

    fn starts(&self) -> Vec<(Self::State, Self::Follower)>;
    fn successors(&self, state: &Self::State) -> Vec<(Self::Step, Self::State)>;
    fn key(&self, state: &Self::State) -> Self::Key;
    fn follow(
        &self,
        follower: &mut Self::Follower,
        before: &Self::State,
        step: Self::Step,
        after: &Self::State,
    ) -> Result<(), Refusal>;
}

/// What [`Tied`] needs beyond a [`Model`].
pub(crate) trait TiedModel: Model {
    type Follower: Clone + AsRef<Tie>;

    fn follower(&self) -> Self::Follower;
    fn follow(
        &self,
        follower: &mut Self::Follower,
        before: &Self::State,
        step: Self::Step,
        after: &Self::State,
    ) -> Result<(), Refusal>;
}

impl<M: TiedModel> Tied for M {
    type State = M::State;
    type Key = M::Packed;
    type Step = M::Step;
    type Follower = M::Follower;

    fn starts(&self) -> Vec<(M::State, M::Follower)> {
        vec![(self.initial(), self.follower())]
    }

    fn successors(&self, state: &M::State) -> Vec<(M::Step, M::State)> {
        let mut next = Vec::new();
        self.steps(state, &mut next);
        next
    }

    fn key(&self, state: &M::State) -> M::Packed {
        self.pack(state)
    }

    fn follow(
        &self,
        follower: &mut M::Follower,
        before: &M::State,
        step: M::Step,
        after: &M::State,
    ) -> Result<(), Refusal> {
        TiedModel::follow(self, follower, before, step, after)
    }
}

struct Visit<T: Tied> {
    state: T::State,
    follower: T::Follower,
    path: Vec<T::Step>,
}

/// Follows up to `budget` steps. Returns the names of the proof's steps that
/// it has taken, or the refusal with the way there.
pub(crate) fn search<T: Tied>(model: &T, budget: usize) -> Result<BTreeSet<&'static str>, String> {
    let mut random = ChaCha8Rng::seed_from_u64(quorate_testing::seed());
    let mut taken = BTreeSet::new();
    for _ in 0..budget.div_ceil(STEPS_PER_ATTEMPT) {
        taken.extend(attempt(model, budget.min(STEPS_PER_ATTEMPT), &mut random)?);
    }
    Ok(taken)
}

/// Like [`search`], for a model that keeps each set of messages that it meets. Its memory grows faster
/// than the steps, so attempts are short, and each has a new model.
pub(crate) fn search_afresh<T: Tied>(
    new_model: impl Fn() -> T,
    budget: usize,
) -> Result<BTreeSet<&'static str>, String> {
    let mut random = ChaCha8Rng::seed_from_u64(quorate_testing::seed());
    let mut taken = BTreeSet::new();
    for _ in 0..budget.div_ceil(STEPS_PER_MODEL) {
        taken.extend(attempt(&new_model(), STEPS_PER_MODEL, &mut random)?);
    }
    Ok(taken)
}

/// Follows all steps of all states, or `budget` of them.
fn attempt<T: Tied>(
    model: &T,
    budget: usize,
    random: &mut ChaCha8Rng,
) -> Result<BTreeSet<&'static str>, String> {
    let mut seen = Interner::new();
    let mut open = Vec::new();
    let mut taken = BTreeSet::new();
    let expand = |visit: Visit<T>, open: &mut Vec<_>| {
        let successors = model.successors(&visit.state);
        let count = successors.len();
        let visit = Rc::new(visit);
        open.extend(successors.into_iter().map(|(step, after)| (Rc::clone(&visit), step, after)));
        count
    };
    let mut latest = 0;
    for (state, follower) in model.starts() {
        latest += expand(Visit { state, follower, path: Vec::new() }, &mut open);
    }
    for done in 1..=budget {
        let jumps = latest == 0 || random.next_u64().is_multiple_of(STEPS_PER_JUMP);
        let choices = if jumps { open.len() } else { latest };
        let Some(choice) = (random.next_u64() as usize).checked_rem(choices) else { break };
        let (from, step, state) = open.swap_remove(open.len() - 1 - choice);
        let mut follower = from.follower.clone();
        let path = [&from.path[..], &[step]].concat();
        let refused = |refusal| format!("{refusal}\nafter {path:?}");
        model.follow(&mut follower, &from.state, step, &state).map_err(refused)?;
        if done.is_multiple_of(budget / FACT_CHECKS) {
            follower.as_ref().check_facts().map_err(refused)?;
        }
        latest = latest.saturating_sub(1);
        if seen.add(model.key(&state)).1 {
            taken.extend(follower.as_ref().steps().skip(from.follower.as_ref().steps().count()));
            latest = expand(Visit { state, follower, path }, &mut open);
        }
    }
    Ok(taken)
}

/// Follows one path, whose steps have the words of a counterexample. It serves for behaviours that a
/// search within its budget may miss.
pub(crate) fn follow_path<M: TiedModel>(model: &M, path: &[&str]) -> Result<(), Refusal> {
    let (mut state, mut follower) = (model.initial(), model.follower());
    for words in path {
        let mut successors = model.successors(&state).into_iter();
        let named = successors.find(|(step, _)| model.describe_step(*step) == *words);
        let (step, after) = named.unwrap_or_else(|| panic!("this step is not possible: {words}"));
        TiedModel::follow(model, &mut follower, &state, step, &after)?;
        follower.as_ref().check_facts()?;
        state = after;
    }
    Ok(())
}
