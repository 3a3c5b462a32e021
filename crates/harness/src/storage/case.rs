//! A list of operations in a form that another process can generate again.
//!
//! So operations need no serialization. Each has a seed of its own, which lets the shrinker remove it
//! without changing the others.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::{Just, any, prop_oneof};
use proptest::strategy::ValueTree;

use crate::model::Model;
use crate::random;

/// Of a long operation or state, a report shows this many characters.
const EXCERPT_CHARS: usize = 160;
/// About one in so many operations has a restart, beside the one that each case has.
const RESTART_EVERY: u64 = 8;
/// A caller begins so long after the one before it. At once they race for the engine. A little later it
/// writes during the other's sync, which takes at least 300 µs and need not cover that write.
const LAGS: [Duration; 3] =
    [Duration::ZERO, Duration::from_micros(100), Duration::from_micros(200)];

#[derive(Clone, Debug)]
pub(super) struct Case(pub(super) Vec<Recipe>);

/// How to generate one operation.
#[derive(Clone, Debug)]
pub(super) struct Recipe {
    pub(super) restart: Option<Restart>,
    pub(super) seed: u64,
    /// The calls on the strategy's tree of values that have shrunk it.
    pub(super) moves: Vec<Move>,
}

pub(super) struct Step<M: Model> {
    pub(super) restart: Option<Restart>,
    /// Whether it begins together with the step before it, if the engine has several callers.
    pub(super) may_overlap: bool,
    /// How much later than that step it then begins.
    pub(super) lag: Duration,
    pub(super) operation: M::Operation,
}

/// How the engine ends before an operation. It is then opened again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Restart {
    Close,
    Kill,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    Simplify,
    Complicate,
}

impl Case {
    /// Each case of several operations has a restart. `may_kill` says whether that can be unclean.
    pub(super) fn generate(seed: u64, length: RangeInclusive<usize>, may_kill: bool) -> Case {
        let seeds = random::value_of(&vec(any::<u64>(), length), seed);
        let unclean = if may_kill { Restart::Kill } else { Restart::Close };
        let kind = prop_oneof![2 => Just(Restart::Close), 1 => Just(unclean)];
        let sure = random::value_of(&(1..seeds.len().max(2)), seed);
        let recipe = |(position, seed): (usize, u64)| {
            let has_restart =
                position == sure || position > 0 && seed.is_multiple_of(RESTART_EVERY);
            let restart = has_restart.then(|| random::value_of(&kind, !seed));
            Recipe { restart, seed, moves: Vec::new() }
        };
        Case(seeds.into_iter().enumerate().map(recipe).collect())
    }

    /// Reads what [`fmt::Display`] writes.
    pub(super) fn parse(word: &str) -> Option<Case> {
        word.split(',').map(Recipe::parse).collect::<Option<_>>().map(Case)
    }

    pub(super) fn steps<M: Model>(&self) -> Vec<Step<M>> {
        self.steps_from(M::default())
    }

    pub(super) fn steps_from<M: Model>(&self, mut state: M) -> Vec<Step<M>> {
        let step = |recipe: &Recipe| {
            let operation = recipe.tree(&state).current();
            state.apply(&operation);
            let may_overlap =
                recipe.restart.is_none() && recipe.seed.count_ones().is_multiple_of(2);
            let lag = LAGS[recipe.seed as usize % LAGS.len()];
            Step { restart: recipe.restart, may_overlap, lag, operation }
        };
        self.0.iter().map(step).collect()
    }

    /// A line for each operation, numbered from 1, and for each restart.
    pub(super) fn listing<M: Model>(&self) -> String {
        let lines = |(Step { restart, operation, .. }, number): (Step<M>, usize)| {
            let restart = match restart {
                None => "",
                Some(Restart::Close) => "      the engine is closed, and opened again\n",
                Some(Restart::Kill) => "      the engine is killed, and opened again\n",
            };
            format!("{restart}{number:>4}. {}\n", excerpt(&format!("{operation:?}"), 0))
        };
        self.steps::<M>().into_iter().zip(1..).map(lines).collect()
    }
}

/// One word for a command line, such as `9f3c,o41ab-++`.
impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |Recipe { restart, seed, moves }: &Recipe| {
            let restart = restart.map_or("", Restart::sign);
            let signs = moves.iter().map(|it| if *it == Move::Simplify { '-' } else { '+' });
            format!("{restart}{seed:x}{}", String::from_iter(signs))
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(word)).join(","))
    }
}

impl Restart {
    fn sign(self) -> &'static str {
        match self {
            Restart::Close => "o",
            Restart::Kill => "k",
        }
    }
}

impl Recipe {
    /// The tree of values after the moves.
    pub(super) fn tree<M: Model>(&self, state: &M) -> impl ValueTree<Value = M::Operation> {
        let mut tree = random::tree_of(&state.next_operations(), self.seed);
        for step in &self.moves {
            step.apply(&mut tree);
        }
        tree
    }

    fn parse(word: &str) -> Option<Recipe> {
        let restart =
            [Restart::Close, Restart::Kill].into_iter().find(|it| word.starts_with(it.sign()));
        let word = &word[restart.map_or("", Restart::sign).len()..];
        let digits = word.trim_end_matches(['-', '+']);
        let signs = word[digits.len()..].chars();
        let moves = signs.map(|sign| if sign == '-' { Move::Simplify } else { Move::Complicate });
        Some(Recipe {
            restart,
            seed: u64::from_str_radix(digits, 16).ok()?,
            moves: moves.collect(),
        })
    }
}

impl Move {
    /// Returns whether the tree's value may have changed.
    pub(super) fn apply(self, tree: &mut impl ValueTree) -> bool {
        match self {
            Move::Simplify => tree.simplify(),
            Move::Complicate => tree.complicate(),
        }
    }
}

/// A short text as it is, and otherwise the part of it around the character at `position`.
pub(super) fn excerpt(text: &str, position: usize) -> String {
    let length = text.chars().count();
    let start =
        position.saturating_sub(EXCERPT_CHARS / 4).min(length.saturating_sub(EXCERPT_CHARS));
    let part = String::from_iter(text.chars().skip(start).take(EXCERPT_CHARS));
    let before = if start > 0 { "…" } else { "" };
    let after = if start + EXCERPT_CHARS < length { "…" } else { "" };
    format!("{before}{part}{after}")
}
