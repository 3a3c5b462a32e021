//! Refuses formulas that a solver could not read, or that would outgrow the memory or the stack.

use crate::formula::{Formula, Operator, Sort};
use crate::theory::Theory;
use crate::tokens::Parsed;

/// The limits of one formula, with its definitions expanded. Those of `raft.proof` are far below them.
pub(super) const MAX_DEPTH: usize = 100;
const MAX_PARTS: usize = 10_000;

/// Checks a formula whose arguments of symbols are checked already.
pub(super) fn require_sort(theory: &Theory, formula: &Formula, wanted: Sort) -> Parsed<()> {
    let found = theory.sort_of(formula);
    if found != wanted {
        return Err(format!("{} stands where {} is needed", name(found), name(wanted)));
    }
    let require = |part, sort| require_sort(theory, part, sort);
    match formula {
        Formula::Variable(_) => Ok(()),
        Formula::Quantified(_, _, body) => require(body, Sort::Bool),
        Formula::Apply(operator, parts) => parts.iter().enumerate().try_for_each(|(at, part)| {
            let sort = match operator {
                Operator::Symbol(symbol) => theory.symbol(*symbol).takes[at],
                Operator::Equal => theory.sort_of(&parts[0]),
                Operator::If if at > 0 => wanted,
                _ => Sort::Bool,
            };
            require(part, sort)
        }),
    }
}

pub(super) fn name(sort: Sort) -> String {
    if sort == Sort::Bool { "a truth value".to_owned() } else { format!("a {sort:?}") }
}

/// Refuses to replace the variables of `body` by these `values` if the result may be too large.
pub(super) fn require_small(body: &Formula, values: &[Formula]) -> Parsed<()> {
    let largest = values.iter().map(|value| extent(value, (1, 1)));
    let largest = largest.fold((1, 1), |all, it| (it.0.max(all.0), it.1.max(all.1)));
    match extent(body, largest) {
        (parts, depth) if parts <= MAX_PARTS && depth <= MAX_DEPTH => Ok(()),
        _ => Err(format!(
            "with its definitions, the formula has over {MAX_PARTS} parts or {MAX_DEPTH} levels"
        )),
    }
}

/// The number of parts and of levels, if each variable has those given.
fn extent(formula: &Formula, of_variable: (usize, usize)) -> (usize, usize) {
    let parts = match formula {
        Formula::Variable(_) => return of_variable,
        Formula::Apply(_, parts) => &parts[..],
        Formula::Quantified(_, _, body) => std::slice::from_ref(&**body),
    };
    let extents = parts.iter().map(|part| extent(part, of_variable));
    extents.fold((1, 1), |all, it| (all.0.saturating_add(it.0), all.1.max(it.1 + 1)))
}
