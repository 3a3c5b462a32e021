//! Reads a copy of the proof that a user has edited.
//!
//! No obligation shows that an axiom is true, or that an induction ends. So the verdict on a copy
//! names what that assumes beyond the shipped text.

use std::collections::BTreeSet;

use quorate_base::Error;

use crate::formula::Formula;
use crate::obligations::{Proof, TEXT};
use crate::parser;
use crate::theory::{FactKind, ProofStep, Symbol, SymbolKind, Theory};
use crate::tokens::{Statement, statements};

/// The state by which a counterexample is told.
const NEEDED_STATE: [&str; 11] = [
    "term",
    "candidate",
    "leader",
    "log",
    "commit",
    "loyal",
    "chose",
    "saved_term",
    "disk",
    "doubt",
    "doubt_term",
];
/// The most parts of all obligations together, each of which may repeat all facts.
const MAX_PARTS: usize = 40_000_000;

impl Proof {
    /// The text of the proof as it ships.
    pub const TEXT: &str = TEXT;

    /// Reads another text.
    ///
    /// # Errors
    /// If a statement is malformed, with its line. If the text has no property, or lacks a symbol.
    pub fn read(text: &str) -> Result<Proof, Error> {
        let theory = parser::parse(text).map_err(|problem| {
            let remedy = "correct the statement that begins on that line; the first lines of the \
                shipped proof explain the notation";
            Error::with_remedy(problem, remedy)
        })?;
        let proof = Proof { theory, assumptions: new_assumptions(text) };
        if proof.properties().next().is_none() {
            return Err(Error::with_remedy(
                "it has no property, which is a lemma whose name begins with a capital",
                "start from the copy that 'quorate prove --out DIR' writes",
            ));
        }
        require_symbols(&proof.theory)?;
        require_small(&proof.theory)?;
        proof.check_obligations()?;
        Ok(proof)
    }

    fn check_obligations(&self) -> Result<(), Error> {
        let mut names = BTreeSet::new();
        for obligation in self.obligations() {
            if !obligation.is_feasible() {
                let what =
                    "its axioms and invariants have too many variables for a search of a cluster";
                return Err(Error::with_remedy(what, "split those that you have added"));
            }
            if let Some(name) = names.replace(obligation.name) {
                let what = format!("'{name}' is the name of an obligation of every proof");
                return Err(Error::with_remedy(what, "give the lemma another name"));
            }
        }
        Ok(())
    }
}

/// An unchanged axiom has to keep its meaning, so all that it may speak of has to stay.
fn require_symbols(theory: &Theory) -> Result<(), Error> {
    let is_needed =
        |it: &&Symbol| it.kind == SymbolKind::Fixed || NEEDED_STATE.contains(&&*it.name);
    let is_kept = |it: &&Symbol| {
        let own = theory.find(&it.name).map(|id| theory.symbol(id));
        own.is_some_and(|own| (own.kind, &own.takes, own.gives) == (it.kind, &it.takes, it.gives))
    };
    match Proof::new(None).theory.symbols.iter().filter(is_needed).find(|it| !is_kept(it)) {
        None => Ok(()),
        Some(Symbol { name, .. }) => Err(Error::with_remedy(
            format!("it lacks the symbol '{name}' as the shipped proof declares it"),
            "keep that declaration, on which the axioms or the counterexamples rest",
        )),
    }
}

fn require_small(theory: &Theory) -> Result<(), Error> {
    let size = |formula: &Formula| formula.parts(&|_| 1);
    let facts = theory.facts.iter().flat_map(|it| it.hints.iter().chain([&it.claim])).map(size);
    let of_step = |step: &ProofStep| {
        let guards = step.guards.iter().map(|guard| &guard.formula).chain(&step.hints).map(size);
        guards.chain(step.updates.iter().map(|it| size(&it.everywhere()))).sum()
    };
    let each = facts.sum::<usize>() + theory.steps.iter().map(of_step).max().unwrap_or(0);
    let count =
        theory.facts.len() + theory.steps.len() * theory.facts_of(FactKind::Invariant).count();
    if count.saturating_mul(each) <= MAX_PARTS {
        return Ok(());
    }
    let what = format!("its obligations may have over {MAX_PARTS} parts");
    Err(Error::with_remedy(what, "use fewer or smaller facts and steps"))
}

/// The axioms that the shipped text lacks, and the order of inductions if that is another.
fn new_assumptions(text: &str) -> Vec<String> {
    let is_assumed =
        |it: &Statement<'_>| matches!(it.tokens(), ["axiom", ..] | ["define", "behind", ..]);
    let shipped = statements(TEXT);
    let mut assumed = statements(text);
    assumed.retain(|it| is_assumed(it) && shipped.iter().all(|own| own.tokens() != it.tokens()));
    assumed
        .iter()
        .map(|it| format!("{}, on line {}", it.tokens()[..2].join(" "), it.line))
        .collect()
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn only_an_assumption_that_has_changed_is_named() {
        let assumed = |text: &str| Proof::read(text).expect("it is well formed").assumptions;
        assert_eq!(assumed(&TEXT.replace(" & ", "  &  ")), [""; 0]);
        let changed = TEXT.replace("near(V, V) & ", "").replace("& shorter(A, B)\ndef", "\ndef");
        let names = Vec::from_iter(
            assumed(&changed).into_iter().map(|it| it.replace(char::is_numeric, "")),
        );
        assert_eq!(names, ["axiom nearness, on line ", "define behind, on line "]);
    }

    #[test]
    fn a_copy_cannot_change_what_the_axioms_mean_or_outgrow_the_memory() {
        let many = Vec::from_iter("ABCDEFGHIJKLOPSX".chars().map(|it| format!("{it} <= {it}")));
        let large = format!("axiom large: {}\naxiom nearness", many.join(" & "));
        let steps = String::from_iter((0..3_000).map(|at| format!("step idle{at}\n")));
        for (old, new, problem) in [
            (
                "fixed latest(Log, Log)",
                "define latest(C, L) = C = empty",
                "lacks the symbol 'latest'",
            ),
            ("axiom nearness", &large, "too many variables"),
            ("axiom nearness", "lemma start: true\naxiom nearness", "'start' is the name of"),
            ("step crash", &format!("{steps}step crash"), "over 40000000 parts"),
        ] {
            let error = Proof::read(&TEXT.replacen(old, new, 1)).map(drop).expect_err(problem);
            assert!(error.what.contains(problem), "{error}");
        }
    }

    #[test]
    fn the_shipped_proof_is_searched_at_every_size() {
        let proof = Proof::new(None);
        let obligations = proof.obligations();
        let counts = obligations.iter().map(|obligation| obligation.small_searches().count());
        assert_eq!(BTreeSet::from_iter(counts), [0, 10].into());
    }

    #[test]
    fn a_mistyped_statement_is_refused_with_its_line_or_a_later_one_that_needs_it() {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let all = statements(TEXT);
        let mut refused = 0;
        for _ in 0..200 {
            let mut pick = || {
                let at = random.random_range(0..all.len());
                (at, random.random_range(0..all[at].tokens().len()))
            };
            let ((at, position), (other, other_position)) = (pick(), pick());
            let mut lines = Vec::from_iter(all.iter().map(|it| it.tokens().to_vec()));
            let foreign = lines[other][other_position];
            match random.random_range(0..4) {
                0 => drop(lines[at].remove(position)),
                1 => lines[at].insert(position, foreign),
                2 => lines[at][position] = foreign,
                _ => lines[at][position] = ["é", "\"", "termm", "0", ";"][other % 5],
            }
            let typo = lines[at].join(" ");
            let text = Vec::from_iter(lines.iter().map(|line| line.join(" "))).join("\n");
            let Err(error) = Proof::read(&text) else { continue };
            refused += 1;
            let text = error.to_string();
            let line = text.strip_prefix("line ").and_then(|it| it.split_once(':')?.0.parse().ok());
            assert!(line > Some(at) || text.contains("lacks the symbol"), "{typo}: {text}");
            assert!(error.remedy.is_some(), "{typo}: {text}");
        }
        assert!(refused > 170, "{refused}");
    }
}
