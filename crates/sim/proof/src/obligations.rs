//! What has to be shown: the invariant holds at the start, the lemmas follow from it, and each step
//! keeps it. By induction over the steps, all of them then hold in every state that can be reached.
//!
//! Anything follows from a contradiction. So the axioms also have to hold in some small cluster.

use crate::claim::Claim;
use crate::formula::{Formula, Operator};
use crate::mistakes::Mistake;
use crate::parser::FIRST_FOREIGN_COPY;
use crate::small_search::SmallSearch;
use crate::smt_lib::Query;
use crate::theory::{Fact, FactKind, ProofStep, Theory};
use crate::{clock_drift, counting, parser};

pub(crate) const TEXT: &str = include_str!("../raft.proof");

/// The protocol and its proof.
#[derive(Debug)]
pub struct Proof {
    pub(crate) theory: Theory,
    /// What it assumes beyond the shipped text: a statement's first words, and its line.
    pub assumptions: Vec<String>,
}

/// One part of the proof.
#[derive(Debug)]
pub struct Obligation<'a> {
    /// Such as `vote keeps chose_once`.
    pub name: String,
    /// The claim, in words.
    pub meaning: &'a str,
    subject: Subject<'a>,
}

#[derive(Debug)]
enum Subject<'a> {
    Protocol(Claim<'a>),
    /// Something that the text assumes, and that this script proves with numbers.
    Arithmetic(String),
    /// The axioms have a model: a state that refutes this claim of falsehood.
    Consistency(Claim<'a>),
}

impl Proof {
    /// The proof as it ships, or with a mistake in its protocol.
    #[must_use]
    pub fn new(mistake: Option<&Mistake>) -> Proof {
        let text = mistake.map_or_else(|| TEXT.to_owned(), |mistake| mistake.plant_in(TEXT));
        let theory = parser::parse(&text).expect("the tests have read each text");
        Proof { theory, assumptions: Vec::new() }
    }

    /// The names and meanings of the safety properties that it proves.
    pub fn properties(&self) -> impl Iterator<Item = (&str, &str)> {
        let lemmas = self.theory.facts_of(FactKind::Lemma);
        let properties = lemmas.filter(|it| it.name.starts_with(char::is_uppercase));
        properties.map(|it| (it.name.as_str(), it.meaning.as_str()))
    }

    /// All that a solver has to show.
    #[must_use]
    pub fn obligations(&self) -> Vec<Obligation<'_>> {
        let theory = &self.theory;
        let arithmetic = |name: &str, meaning, script| Obligation {
            name: name.to_owned(),
            meaning,
            subject: Subject::Arithmetic(script),
        };
        let mut obligations = vec![
            arithmetic("majorities_meet", counting::MEANING, counting::script()),
            arithmetic("lease_ends_first", clock_drift::MEANING, clock_drift::SCRIPT.to_owned()),
            self.of_consistency(),
            self.of_start(),
        ];
        let is_derived = |it: &&Fact| matches!(it.kind, FactKind::Lemma | FactKind::Theorem);
        obligations.extend(theory.facts.iter().filter(is_derived).map(|it| self.of_lemma(it)));
        for step in &theory.steps {
            let is_affected =
                |it: &&Fact| step.updates.iter().any(|to| it.claim.mentions(to.symbol));
            let affected = theory.facts_of(FactKind::Invariant).filter(is_affected);
            obligations.extend(affected.map(|invariant| self.of_step(step, invariant)));
        }
        obligations
    }

    fn of_consistency(&self) -> Obligation<'_> {
        let theory = &self.theory;
        let given = theory.facts_of(FactKind::Axiom).map(Fact::in_general).collect();
        let goal = Formula::apply(Operator::False, []);
        let query = Query { theory, given, updates: Vec::new(), goal };
        Obligation {
            name: "axioms have a model".into(),
            meaning: "the axioms hold in a cluster of three servers, with several terms and logs",
            subject: Subject::Consistency(Claim { step: None, query }),
        }
    }

    fn of_start(&self) -> Obligation<'_> {
        let theory = &self.theory;
        let invariants = theory.facts_of(FactKind::Invariant).map(Fact::in_general).collect();
        let given = automatic(theory.facts_of(FactKind::Axiom));
        let goal = Formula::join(Operator::And, invariants);
        let query = Query { theory, given, updates: theory.start(), goal };
        let meaning = "the invariant holds before the first step";
        let subject = Subject::Protocol(Claim { step: None, query });
        Obligation { name: "start".into(), meaning, subject }
    }

    fn of_lemma<'a>(&'a self, lemma: &'a Fact) -> Obligation<'a> {
        let theory = &self.theory;
        let mut uses = lemma.uses.clone();
        uses.sort_unstable();
        let used = uses.into_iter().map(|at| &theory.facts[at]);
        let mut given = automatic(theory.facts_of(FactKind::Axiom).chain(used));
        given.extend(lemma.hints.iter().cloned());
        let query = Query { theory, given, updates: Vec::new(), goal: lemma.claim.clone() };
        let subject = Subject::Protocol(Claim { step: None, query });
        Obligation { name: lemma.name.clone(), meaning: &lemma.meaning, subject }
    }

    fn of_step<'a>(&'a self, step: &'a ProofStep, invariant: &'a Fact) -> Obligation<'a> {
        let theory = &self.theory;
        // The invariant's parameters are not those of the step, even if they have the same names.
        let apart = invariant.parameters.iter();
        let apart =
            Vec::from_iter(apart.map(|it| (*it, Formula::Variable(it.copied(FIRST_FOREIGN_COPY)))));
        let goal = invariant.claim.substitute(&apart, &mut { FIRST_FOREIGN_COPY });
        let mut given = automatic(&theory.facts);
        let guards = step.guards.iter().map(|guard| &guard.formula);
        given.extend(guards.chain(&step.hints).chain([&goal]).cloned());
        let query = Query { theory, given, updates: step.updates.clone(), goal };
        Obligation {
            name: format!("{} keeps {}", step.name, invariant.name),
            meaning: &invariant.meaning,
            subject: Subject::Protocol(Claim { step: Some(step), query }),
        }
    }
}

fn automatic<'a>(facts: impl IntoIterator<Item = &'a Fact>) -> Vec<Formula> {
    facts.into_iter().filter(|fact| fact.is_automatic()).map(Fact::in_general).collect()
}

impl Obligation<'_> {
    /// Whether its script can be written out.
    pub(crate) fn is_feasible(&self) -> bool {
        match &self.subject {
            Subject::Consistency(claim) => SmallSearch::for_axioms(claim).is_feasible(),
            Subject::Protocol(_) | Subject::Arithmetic(_) => true,
        }
    }

    /// Whether a solver proves it by the answer `sat`. For all others it has to answer `unsat`.
    #[must_use]
    pub fn needs_a_model(&self) -> bool {
        matches!(self.subject, Subject::Consistency(_))
    }

    /// A script in SMT-LIB 2.
    #[must_use]
    pub fn to_smt_lib(&self) -> String {
        let script = match &self.subject {
            Subject::Protocol(claim) => &claim.query.assertions(None),
            Subject::Arithmetic(script) => script,
            Subject::Consistency(claim) => &SmallSearch::for_axioms(claim).assertions(),
        };
        format!("; {}: {}\n{script}(check-sat)\n", self.name, self.meaning)
    }

    /// Searches for a counterexample, in ever larger clusters.
    pub fn small_searches(&self) -> impl Iterator<Item = SmallSearch<'_>> {
        let claim = match &self.subject {
            Subject::Protocol(claim) => Some(claim),
            Subject::Arithmetic(_) | Subject::Consistency(_) => None,
        };
        claim.into_iter().flat_map(SmallSearch::all)
    }
}
