//! Asks a solver for a counterexample of a given, small size.
//!
//! An obligation leaves open what a majority is, and uses some invariants only in part. Here servers
//! are counted and the whole invariant holds, so that the answer is a cluster that makes sense. The
//! script asks only for truth values, since solvers print their models in different ways.

use quorate_spec::quorum::Tally;

use crate::claim::Claim;
use crate::counterexample::{self, Counterexample};
use crate::evaluation::{Element, Sizes};
use crate::formula::{Formula, Sort};
use crate::smt_lib::{application, element};
use crate::structure::Structure;
use crate::theory::{Fact, FactKind, Update};

/// Term 0 and the empty log count too. Each planted mistake shows in one of these.
const SIZES: [Sizes; 5] = [
    Sizes { servers: 2, terms: 2, sets: 2, logs: 2 },
    Sizes { servers: 3, terms: 3, sets: 2, logs: 3 },
    Sizes { servers: 3, terms: 3, sets: 4, logs: 3 },
    Sizes { servers: 3, terms: 4, sets: 4, logs: 4 },
    Sizes { servers: 4, terms: 4, sets: 5, logs: 6 },
];

/// The most parts of a search's script. An edited proof may have formulas with many variables.
const MAX_PARTS: usize = 20_000_000;

/// The axioms have to allow a cluster of this size.
const SIZES_OF_AXIOMS: Sizes = SIZES[2];

/// A search among the clusters of one size.
#[derive(Debug)]
pub struct SmallSearch<'a> {
    claim: &'a Claim<'a>,
    sizes: Sizes,
    /// A cluster without damage is easier to understand, and is tried first.
    allows_damage: bool,
}

impl<'a> SmallSearch<'a> {
    pub(crate) fn all(claim: &'a Claim<'a>) -> impl Iterator<Item = SmallSearch<'a>> {
        let of_size = move |sizes| {
            [false, true].map(|allows_damage| SmallSearch { claim, sizes, allows_damage })
        };
        SIZES.into_iter().flat_map(of_size).take_while(SmallSearch::is_feasible)
    }

    /// Whether its script can be written out.
    pub(crate) fn is_feasible(&self) -> bool {
        let query = &self.claim.query;
        let updates = query.updates.iter().map(Update::everywhere);
        let others = Vec::from_iter(self.assumed().chain(updates));
        let all = query.given.iter().chain([&query.goal]).chain(&others);
        all.map(|it| it.parts(&|sort| self.sizes.of(sort))).fold(0, usize::saturating_add)
            <= MAX_PARTS
    }

    /// All axioms and invariants.
    fn assumed(&self) -> impl Iterator<Item = Formula> {
        let is_assumed = |it: &&Fact| matches!(it.kind, FactKind::Axiom | FactKind::Invariant);
        self.claim.query.theory.facts.iter().filter(is_assumed).map(Fact::in_general)
    }

    /// A search for any cluster in which all that is given holds.
    pub(crate) fn for_axioms(claim: &'a Claim<'a>) -> SmallSearch<'a> {
        SmallSearch { claim, sizes: SIZES_OF_AXIOMS, allows_damage: true }
    }

    /// The query, for clusters of this size.
    pub(crate) fn assertions(&self) -> String {
        let has_value = self.unknowns().into_iter().map(|(term, sort)| {
            let cases =
                (0..self.sizes.of(sort)).map(|it| format!("(= {term} {})", element(sort, it)));
            application("or", cases)
        });
        let limits = self.meanings().into_iter().chain(has_value);
        let limits = String::from_iter(limits.map(|it| format!("(assert {it})\n")));
        self.claim.query.assertions(Some(self.sizes)) + &limits
    }

    /// A script in SMT-LIB 2, whose output [`SmallSearch::read`] takes.
    #[must_use]
    pub fn to_smt_lib(&self) -> String {
        let query = &self.claim.query;
        let mut lines = vec!["(set-option :produce-models true)".to_owned(), self.assertions()];
        let facts = self.assumed().map(|fact| query.write(&fact, &[], Some(self.sizes)));
        lines.extend(facts.map(|it| format!("(assert {it})")));
        let mut names = Vec::new();
        for (term, sort) in self.unknowns() {
            for value in 1..self.sizes.of(sort) {
                let name = format!("answer{}", names.len());
                lines.push(format!(
                    "(define-fun {name} () Bool (= {term} {}))",
                    element(sort, value)
                ));
                names.push(name);
            }
        }
        lines.push(format!("(check-sat)\n(get-value ({}))\n", names.join(" ")));
        lines.join("\n")
    }

    /// The counterexample in a solver's output. `None` if it has none, or one that
    /// turns out to be no counterexample when it is evaluated here.
    #[must_use]
    pub fn read(&self, output: &str) -> Option<Counterexample> {
        let words = output.strip_prefix("sat")?.split([' ', '(', ')', '\n', '\r']);
        let mut answers = words.filter_map(|word| word.parse::<bool>().ok());
        let mut next = |sort| -> Option<Element> {
            let values = 1..self.sizes.of(sort);
            let answers: Option<Vec<bool>> = values.map(|_| answers.next()).collect();
            Some(answers?.iter().position(|is_it| *is_it).map_or(0, |at| at + 1))
        };
        let query = &self.claim.query;
        let mut tables = Vec::new();
        for symbol in &query.theory.symbols {
            let table = self.sizes.tabulate(&symbol.takes, |_| next(symbol.gives));
            tables.push(table.into_iter().collect::<Option<_>>()?);
        }
        let constants = query.constants().into_iter().map(|it| Some((it, next(it.sort())?)));
        let constants = constants.collect::<Option<_>>()?;
        let before = Structure { theory: query.theory, sizes: self.sizes, tables };
        before.has_real_logs().then(|| counterexample::describe(self.claim, &before, constants))?
    }

    /// Each symbol at all arguments, and then the constants.
    fn unknowns(&self) -> Vec<(String, Sort)> {
        let query = &self.claim.query;
        let mut unknowns = Vec::new();
        for symbol in &query.theory.symbols {
            unknowns.extend(self.sizes.tabulate(&symbol.takes, |at| {
                let arguments = symbol.takes.iter().zip(at).map(|(sort, it)| element(*sort, *it));
                (application(&format!("{}_", symbol.name), arguments), symbol.gives)
            }));
        }
        unknowns.extend(query.constants().into_iter().map(|it| (it.to_string(), it.sort())));
        unknowns
    }

    /// What terms, sets and majorities really are.
    fn meanings(&self) -> Vec<String> {
        let term = |it| element(Sort::Term, it);
        let mut meanings = vec![format!("(= empty_ {})", element(Sort::Log, 0))];
        for server in (0..self.sizes.servers).filter(|_| !self.allows_damage) {
            meanings.push(format!("(= (doubt_ {}) empty_)", element(Sort::Server, server)));
        }
        for (term, other) in self.sizes.tabulate(&[Sort::Term; 2], |at| (at[0], at[1])) {
            let both = [term, other].map(|it| element(Sort::Term, it)).join(" ");
            meanings.push(format!("(= (next_ {both}) {})", term + 1 == other));
        }
        // A group without voters, or a joint one from the start, would only distract.
        meanings.push("(not (joint_ empty_))".to_owned());
        for log in (0..self.sizes.logs).map(|it| element(Sort::Log, it)) {
            meanings.push(format!("(majority_ (voters_ {log}) (voters_ {log}))"));
        }
        meanings
            .extend((1..self.sizes.terms).map(|it| format!("(le_ {} {})", term(it - 1), term(it))));
        meanings.extend(self.sizes.tabulate(&[Sort::Set; 2], |sets| self.meaning_of_sets(sets)));
        meanings
    }

    /// Lists the members that two sets may have, so that the solver needs no arithmetic.
    fn meaning_of_sets(&self, sets: &[Element]) -> String {
        let names = Vec::from_iter(sets.iter().map(|set| element(Sort::Set, *set)));
        let has_members = |set: &str, members: u32| {
            let has = |server: usize| {
                let is_member = members >> server & 1 == 1;
                format!("(= (member_ {} {set}) {is_member})", element(Sort::Server, server))
            };
            application("and", (0..self.sizes.servers).map(has))
        };
        let all = 0..1_u32 << self.sizes.servers;
        let pairs = all.clone().flat_map(|one| all.clone().map(move |other| (one, other)));
        let cases = pairs.filter(|(one, other)| (one == other) == (sets[0] == sets[1])).map(|(one, other)| {
            let both = names.join(" ");
            let is_majority = Tally::of_bits(other.into(), one.into()).is_majority();
            let is_near = (one ^ other).count_ones() <= 1;
            let members = [has_members(&names[0], one), has_members(&names[1], other)].join(" ");
            format!("(and {members} (= (majority_ {both}) {is_majority}) (= (near_ {both}) {is_near}))")
        });
        application("or", cases)
    }
}
