//! Evaluates the axioms, the invariant and the lemmas on the state of a run.

use std::sync::LazyLock;

use super::execution::{Execution, theory};
use crate::evaluation::Interpretation;
use crate::formula::{Formula, Operator, Quantifier, Variable};
use crate::structure::Structure;
use crate::theory::Fact;

static CLAIMS: LazyLock<Vec<Formula>> = LazyLock::new(|| {
    theory().facts.iter().map(|fact| with_early_premises(&fact.in_general())).collect()
});

/// The first fact that is false now.
pub(super) fn first_false(execution: &Execution) -> Option<&'static Fact> {
    let state = Structure::of(theory(), &execution.state());
    let mut facts = theory().facts.iter().zip(&*CLAIMS);
    facts.find(|(_, claim)| !state.holds(claim, &mut Vec::new())).map(|(fact, _)| fact)
}

/// The same claim, with each premise tested as soon as its variables have values. A lemma with seven
/// parameters has billions of instances, and hardly any that meet its premises.
fn with_early_premises(claim: &Formula) -> Formula {
    let Formula::Quantified(Quantifier::ForAll, variables, body) = claim else {
        return claim.clone();
    };
    let Formula::Apply(Operator::Implies, parts) = &**body else { return claim.clone() };
    nest(variables.clone(), conjuncts(&parts[0]), &parts[1])
}

fn nest(mut unbound: Vec<Variable>, mut premises: Vec<&Formula>, conclusion: &Formula) -> Formula {
    if premises.is_empty() {
        return Formula::for_all(unbound, conclusion.clone());
    }
    let needs = |premise: &Formula| {
        Vec::from_iter(premise.free_variables().into_iter().filter(|it| unbound.contains(it)))
    };
    let next = premises.iter().position(|premise| needs(premise).is_empty()).unwrap_or(0);
    let premise = premises.remove(next);
    let bound = needs(premise);
    unbound.retain(|it| !bound.contains(it));
    let rest = nest(unbound, premises, conclusion);
    Formula::for_all(bound, Formula::apply(Operator::Implies, [premise.clone(), rest]))
}

fn conjuncts(formula: &Formula) -> Vec<&Formula> {
    match formula {
        Formula::Apply(Operator::And, parts) => parts.iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}
