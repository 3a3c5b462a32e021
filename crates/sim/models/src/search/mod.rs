//! Our own searches, for models whose states fit in a few bytes: breadth first, or by random walks,
//! in one thread.
//!
//! Stateright needs about ten times the memory for a state and is several times slower. Its
//! breadth-first search does not merge states that differ only by a permutation of interchangeable
//! servers, and it has no random walks that keep their first discovery. Tests compare the numbers
//! of states that both searches find.
//!
//! States also count as one if they differ only by messages that nobody can use any more.

mod breadth_first;
mod random_walk;

use std::fmt::Debug;
use std::hash::Hash;

use crate::frames::{Frames, Path};
use crate::report::{Expectation, PropertyReport, Replay, Report, Trail, Verdict};
use crate::run_options::{Request, RunOptions};

/// A model for these searches. The Explorer hands it from thread to thread.
pub(crate) trait Model: Sized + Send + Sync + 'static {
    type State: Clone + Send + Sync + 'static;
    /// A state as the search stores it.
    type Packed: Copy + Eq + Hash + Send + Sync + 'static;
    type Step: Copy + Debug + Ord + Send + Sync + 'static;

    fn initial(&self) -> Self::State;
    /// Adds every possible step with the state after it.
    fn steps(&self, state: &Self::State, next: &mut Vec<(Self::Step, Self::State)>);
    /// Takes the possible step whose index `choose` returns, if it returns one.
    fn take_step(
        &self,
        state: &Self::State,
        choose: &mut dyn FnMut(&[Self::Step]) -> Option<usize>,
    ) -> Option<(Self::Step, Self::State)> {
        let mut next = Vec::new();
        self.steps(state, &mut next);
        let steps: Vec<Self::Step> = next.iter().map(|(step, _)| *step).collect();
        Some(next.swap_remove(choose(&steps)?))
    }
    /// Whether a search may leave this step out, since another possible step differs from it only
    /// by a permutation of interchangeable servers. This serves models that cannot permute a state.
    fn is_redundant(&self, _state: &Self::State, _step: Self::Step) -> bool {
        false
    }
    /// The weight with which a walk draws a possible step; `again` is true if the walk has taken
    /// the same step before. A walk ends if no step weighs more than 1.
    fn weight(&self, _step: Self::Step, _again: bool) -> u32 {
        2
    }
    /// The servers and disks that take part in a step, a bit for each. A walk isolates some of them
    /// at times.
    fn participants(&self, _step: Self::Step) -> u16 {
        0
    }
    /// The packed state, equal for all states that differ only by a permutation of interchangeable
    /// servers.
    fn pack(&self, state: &Self::State) -> Self::Packed;
    fn unpack(packed: Self::Packed) -> Self::State;
    /// The names of the properties of every state.
    fn always(&self) -> Vec<&'static str>;
    /// The properties that a state violates, a bit for each.
    fn violations(&self, state: &Self::State) -> u32;
    /// The kinds of steps, each with whether the search has to reach it.
    fn marks(&self) -> Vec<(&'static str, bool)>;
    /// The kinds of a step, a bit for each.
    fn mark(&self, before: &Self::State, step: Self::Step, after: &Self::State) -> u32;
    /// The initial state, and what else a reader of a path has to know.
    fn preface(&self) -> String;
    fn describe_step(&self, step: Self::Step) -> String;
    fn describe_state(&self, state: &Self::State) -> String;
    /// The picture of a path, whose last state may violate a property.
    fn frames(&self, path: &Path<Self::Step, Self::State>, violated: Option<&str>) -> Frames;
    /// A walk calls this before it starts again: no state but the initial one is needed any more.
    fn release_memory(&mut self) {}
}

/// Searches all of `model`'s space, or walks through it at random, until a property fails or a
/// limit of `options` ends it.
pub(crate) fn run<M: Model>(request: &Request, model: M, options: &RunOptions) -> Report {
    let mut report = match options.walk {
        Some(seed) => random_walk::run(request, model, seed, options),
        None => breadth_first::run(request, &model, options),
    };
    report.properties.retain(|property| options.checks(property.name));
    report
}

/// Takes the steps with these descriptions, as long as they are possible.
pub(crate) fn replay<M: Model>(model: &M, steps: &[String]) -> Replay {
    let path = follow(model, steps);
    let (state, taken) = (path.end(), path.steps.len());
    let possible = (taken < steps.len()).then(|| {
        let mut next = Vec::new();
        model.steps(state, &mut next);
        next.iter().map(|(step, _)| model.describe_step(*step)).collect()
    });
    let properties = model.always();
    let broken = if possible.is_none() { model.violations(state) } else { 0 };
    let violated = bits(broken).map(|property| properties[property]).collect();
    Replay { taken, possible, properties, violated, end: model.describe_state(state) }
}

/// The path of the steps with these descriptions, up to the first that is not possible.
pub(crate) fn follow<M: Model>(model: &M, steps: &[String]) -> Path<M::Step, M::State> {
    let mut path = Path::new(model.preface(), model.initial());
    for text in steps {
        let mut next = Vec::new();
        model.steps(path.end(), &mut next);
        let found = next.into_iter().find(|(step, _)| model.describe_step(*step) == *text);
        let Some((step, after)) = found else { break };
        path.push(text.clone(), step, after);
    }
    path
}

/// The number of expanded states between two calls of the caller's `stop`.
const STOP_INTERVAL: u64 = 1024;

/// Whether a limit of the caller ends the search after this many expanded states.
fn is_stopped(options: &RunOptions, expanded: u64) -> bool {
    expanded >= options.state_limit.unwrap_or(u64::MAX)
        || expanded.is_multiple_of(STOP_INTERVAL)
            && options.stop.as_ref().is_some_and(|stop| stop())
}

/// The positions of the bits that are set.
pub(crate) fn bits(set: u32) -> impl Iterator<Item = usize> {
    (0..u32::BITS as usize).filter(move |bit| set >> bit & 1 == 1)
}

/// For each property a path that violates it, and for each mark a path that reaches it.
struct Discoveries {
    violated: Vec<Option<Trail>>,
    reached: Vec<Option<Trail>>,
}

impl Discoveries {
    fn into_properties<M: Model>(self, model: &M, complete: bool) -> Vec<PropertyReport> {
        let always = model.always().into_iter().zip(self.violated).map(|(name, path)| {
            let verdict = match path {
                Some(counterexample) => Verdict::Violated { counterexample },
                None if complete => Verdict::Holds,
                None => Verdict::Undecided,
            };
            PropertyReport { name, expectation: Expectation::Always, verdict }
        });
        let marks = model.marks().into_iter().zip(self.reached);
        let sometimes = marks.filter(|((_, expected), _)| *expected).map(|((name, _), path)| {
            let verdict = match path {
                Some(example) => Verdict::Reached { example },
                None if complete => Verdict::Unreached,
                None => Verdict::Undecided,
            };
            PropertyReport { name, expectation: Expectation::Sometimes, verdict }
        });
        always.chain(sometimes).collect()
    }
}
