//! Reads a copy of the proof that a user has edited.
//!
//! No obligation shows that an axiom is true, or that an induction ends. So the verdict on a copy
//! names what that assumes beyond the shipped text.

use quorate_base::Error;

use crate::obligations::{Proof, TEXT};
use crate::parser;
use crate::theory::Theory;
use crate::tokens::{Statement, statements};

/// The symbols by which a counterexample is searched and told.
const NEEDED_SYMBOLS: [&str; 24] = [
    "le",
    "next",
    "empty",
    "prefix",
    "shorter",
    "last",
    "change",
    "voters",
    "outgoing",
    "joint",
    "member",
    "majority",
    "near",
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
        Ok(proof)
    }
}

fn require_symbols(theory: &Theory) -> Result<(), Error> {
    let shipped = Proof::new(None).theory;
    let signature = |theory: &Theory, name| {
        theory.find(name).map(|id| theory.symbol(id)).map(|it| (it.takes.clone(), it.gives))
    };
    match NEEDED_SYMBOLS.into_iter().find(|it| signature(theory, it) != signature(&shipped, it)) {
        None => Ok(()),
        Some(name) => Err(Error::with_remedy(
            format!("it lacks the symbol '{name}' with the sorts of the shipped proof"),
            "declare it as that does, since counterexamples are told with it",
        )),
    }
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
