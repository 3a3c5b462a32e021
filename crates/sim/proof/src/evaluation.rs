//! Evaluates formulas on finite values.

use crate::formula::{Formula, Operator, Quantifier, Sort, SymbolId, Variable};

/// No symbol takes more.
pub(crate) const MAX_ARGUMENTS: usize = 4;

/// The number of an element among those of its sort. False is 0.
pub(crate) type Element = usize;
/// The values of variables. A later one hides an earlier one of its name.
pub(crate) type Bindings = Vec<(Variable, Element)>;

/// How many elements each sort has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sizes {
    pub(crate) servers: usize,
    pub(crate) terms: usize,
    pub(crate) sets: usize,
    pub(crate) logs: usize,
}

impl Sizes {
    pub(crate) fn of(self, sort: Sort) -> usize {
        match sort {
            Sort::Bool => 2,
            Sort::Server => self.servers,
            Sort::Term => self.terms,
            Sort::Set => self.sets,
            Sort::Log => self.logs,
        }
    }

    /// Calls `each` with all arguments of these sorts, in the order of a table.
    pub(crate) fn tabulate<T>(
        self,
        sorts: &[Sort],
        mut each: impl FnMut(&[Element]) -> T,
    ) -> Vec<T> {
        let mut arguments = vec![0; sorts.len()];
        let row = |mut rest: usize| {
            for (argument, sort) in arguments.iter_mut().zip(sorts).rev() {
                *argument = rest % self.of(*sort);
                rest /= self.of(*sort);
            }
            each(&arguments)
        };
        (0..sorts.iter().map(|sort| self.of(*sort)).product()).map(row).collect()
    }
}

/// Gives each symbol its values, and so each formula.
pub(crate) trait Interpretation {
    fn sizes(&self) -> Sizes;

    fn look_up(&self, symbol: SymbolId, arguments: &[Element]) -> Element;

    fn holds(&self, formula: &Formula, bindings: &mut Bindings) -> bool {
        self.value(formula, bindings) == 1
    }

    fn value(&self, formula: &Formula, bindings: &mut Bindings) -> Element {
        let (operator, parts) = match formula {
            Formula::Variable(variable) => {
                let bound = bindings.iter().rev().find(|(it, _)| it == variable);
                return bound.expect("each variable is declared").1;
            }
            Formula::Quantified(quantifier, bound, body) => {
                let exists = *quantifier == Quantifier::Exists;
                let outer = bindings.len();
                let is_found = self.find(bound, body, exists, bindings);
                bindings.truncate(outer);
                return Element::from(is_found == exists);
            }
            Formula::Apply(operator, parts) => (operator, parts),
        };
        let mut holds = |part| self.holds(part, bindings);
        Element::from(match operator {
            Operator::True => true,
            Operator::False => false,
            Operator::Not => !holds(&parts[0]),
            Operator::And => parts.iter().all(holds),
            Operator::Or => parts.iter().any(holds),
            Operator::Implies => !holds(&parts[0]) || holds(&parts[1]),
            Operator::Equal => self.value(&parts[0], bindings) == self.value(&parts[1], bindings),
            Operator::If => {
                let branch = if holds(&parts[0]) { &parts[1] } else { &parts[2] };
                return self.value(branch, bindings);
            }
            Operator::Symbol(symbol) => {
                let mut arguments = [0; MAX_ARGUMENTS];
                for (argument, part) in arguments.iter_mut().zip(parts) {
                    *argument = self.value(part, bindings);
                }
                return self.look_up(*symbol, &arguments[..parts.len()]);
            }
        })
    }

    /// Searches for values of `variables` at which `body` has the wanted truth, and leaves them bound.
    fn find(
        &self,
        variables: &[Variable],
        body: &Formula,
        wanted: bool,
        bindings: &mut Bindings,
    ) -> bool {
        let Some((variable, rest)) = variables.split_first() else {
            return self.holds(body, bindings) == wanted;
        };
        (0..self.sizes().of(variable.sort())).any(|element| {
            bindings.push((*variable, element));
            let is_found = self.find(rest, body, wanted, bindings);
            if !is_found {
                bindings.pop();
            }
            is_found
        })
    }
}
