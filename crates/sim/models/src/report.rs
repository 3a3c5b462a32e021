//! The results of a search as plain data. The command line prints them.

use crate::size_parameter::Sizes;

/// The claim of a property about the reachable states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// Holds in every reachable state.
    Always,
    /// Holds in at least one reachable state: shows that the `Always` properties are not vacuous.
    Sometimes,
}

/// A path through a model, described in sentences. [`replay`](crate::replay) takes its steps again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trail {
    /// The initial state.
    pub start: String,
    /// Each step, in order.
    pub steps: Vec<String>,
    /// The last state. For liveness, further lines tell the fair run from there.
    pub end: String,
}

/// The verdict on one property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// An `Always` property: the search covered the whole space, and no state violates it.
    Holds,
    /// An `Always` property: the steps lead from an initial state to one that violates it.
    Violated {
        /// The path to that state.
        counterexample: Trail,
    },
    /// A `Sometimes` property: the steps lead from an initial state to one in which it holds.
    Reached {
        /// The path to that state.
        example: Trail,
    },
    /// A `Sometimes` property: the search covered the whole space, and it holds in no state.
    Unreached,
    /// The search ended before it could decide.
    Undecided,
}

/// One property and its verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyReport {
    /// The property's name, the same as that of the simulator's invariant, if there is one.
    pub name: &'static str,
    /// The property's claim.
    pub expectation: Expectation,
    /// The verdict on it.
    pub verdict: Verdict,
}

/// The verdict on a whole run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Every `Always` property holds and every `Sometimes` property was reached.
    Sound,
    /// A state violates an `Always` property, or a completed search never reached a `Sometimes`
    /// one: such a model lacks behaviours, and so proves nothing.
    Violated,
    /// The search ended early, without a violation.
    Undecided,
}

/// The results of one run of a model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The model's name in the registry.
    pub model: &'static str,
    /// Its size.
    pub sizes: Sizes,
    /// The mistake that was planted in it.
    pub mistake: Option<&'static str>,
    /// States generated, repeats included.
    pub states: u64,
    /// Different states generated; 0 for walks, which do not count them.
    pub unique_states: u64,
    /// The number of random walks; `None` for a search.
    pub walks: Option<u64>,
    /// Length in states of the longest of the shortest paths; with more than one thread, of some
    /// path that was explored.
    pub depth: u64,
    /// Whether every reachable state was visited.
    pub complete: bool,
    /// Every property, in the model's order.
    pub properties: Vec<PropertyReport>,
}

impl Report {
    /// The report that stands for all of [`run_each`](crate::run_each): the one that is not sound,
    /// or else the first.
    ///
    /// # Panics
    /// If there is none.
    pub fn deciding(reports: &[Report]) -> &Report {
        reports.iter().find(|report| report.outcome() != Outcome::Sound).unwrap_or(&reports[0])
    }

    /// The verdict on the run as a whole.
    pub fn outcome(&self) -> Outcome {
        let any = |wanted: fn(&Verdict) -> bool| {
            self.properties.iter().any(|property| wanted(&property.verdict))
        };
        if any(|verdict| matches!(verdict, Verdict::Violated { .. } | Verdict::Unreached)) {
            Outcome::Violated
        } else if self.complete {
            Outcome::Sound
        } else {
            Outcome::Undecided
        }
    }
}

/// The result of taking the steps of a [`Trail`] again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replay {
    /// The number of steps taken: all, unless one is no longer possible.
    pub taken: usize,
    /// If a step is not possible, the steps that are possible instead.
    pub possible: Option<Vec<String>>,
    /// The names of all `Always` properties.
    pub properties: Vec<&'static str>,
    /// The properties that the last state violates.
    pub violated: Vec<&'static str>,
    /// The last state, as in [`Trail::end`].
    pub end: String,
}

impl Replay {
    /// The verdict: undecided if not all steps are possible.
    pub fn outcome(&self) -> Outcome {
        match (&self.possible, &self.violated[..]) {
            (Some(_), _) => Outcome::Undecided,
            (None, []) => Outcome::Sound,
            _ => Outcome::Violated,
        }
    }
}
