//! A list of operations in a form that another process can generate again.
//!
//! So operations need no serialization. Each has a seed of its own, which lets the shrinker remove it
//! without changing the others.

use std::fmt;
use std::ops::RangeInclusive;

use proptest::collection::vec;
use proptest::prelude::any;
use proptest::strategy::ValueTree as _;

use crate::model::Model;
use crate::random;

/// Of a long operation or state, a report shows this many characters.
const EXCERPT_CHARS: usize = 160;

#[derive(Clone, Debug)]
pub(super) struct Case(pub(super) Vec<Recipe>);

/// How to generate one operation.
#[derive(Clone, Debug)]
pub(super) struct Recipe {
    pub(super) seed: u64,
    /// The calls on the strategy's tree of values that have shrunk it.
    pub(super) moves: Vec<Move>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    Simplify,
    Complicate,
}

impl Case {
    pub(super) fn generate(seed: u64, length: RangeInclusive<usize>) -> Case {
        let seeds = random::value_of(&vec(any::<u64>(), length), seed);
        Case(seeds.into_iter().map(|seed| Recipe { seed, moves: Vec::new() }).collect())
    }

    /// Reads what [`fmt::Display`] writes.
    pub(super) fn parse(word: &str) -> Option<Case> {
        word.split(',').map(Recipe::parse).collect::<Option<_>>().map(Case)
    }

    pub(super) fn operations<M: Model>(&self) -> Vec<M::Operation> {
        let strategy = M::operations();
        let operation = |recipe: &Recipe| {
            let mut tree = random::tree_of(&strategy, recipe.seed);
            for step in &recipe.moves {
                step.apply(&mut tree);
            }
            tree.current()
        };
        self.0.iter().map(operation).collect()
    }

    /// A line for each operation, numbered from 1.
    pub(super) fn listing<M: Model>(&self) -> String {
        let line = |(operation, number): (M::Operation, usize)| {
            format!("{number:>4}. {}\n", excerpt(&format!("{operation:?}"), 0))
        };
        self.operations::<M>().into_iter().zip(1..).map(line).collect()
    }
}

/// One word for a command line, such as `9f3c,41ab-++`.
impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |Recipe { seed, moves }: &Recipe| {
            let signs = moves.iter().map(|it| if *it == Move::Simplify { '-' } else { '+' });
            format!("{seed:x}{}", String::from_iter(signs))
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(word)).join(","))
    }
}

impl Recipe {
    fn parse(word: &str) -> Option<Recipe> {
        let digits = word.trim_end_matches(['-', '+']);
        let signs = word[digits.len()..].chars();
        let moves = signs.map(|sign| if sign == '-' { Move::Simplify } else { Move::Complicate });
        Some(Recipe { seed: u64::from_str_radix(digits, 16).ok()?, moves: moves.collect() })
    }
}

impl Move {
    /// Returns whether the tree's value may have changed.
    pub(super) fn apply(self, tree: &mut impl proptest::strategy::ValueTree) -> bool {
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
