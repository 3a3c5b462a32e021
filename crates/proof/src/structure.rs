//! A finite state as tables, on which formulas are evaluated and steps are taken.

use crate::formula::{Formula, Operator, Quantifier, Sort, SymbolId, Variable};
use crate::theory::{Theory, Update};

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

#[derive(Clone, Debug)]
pub(crate) struct Structure<'a> {
    pub(crate) theory: &'a Theory,
    pub(crate) sizes: Sizes,
    /// For each symbol, its value at all arguments.
    pub(crate) tables: Vec<Vec<Element>>,
}

impl<'a> Structure<'a> {
    /// The value of a symbol that `raft.proof` has.
    pub(crate) fn get(&self, name: &str, arguments: &[Element]) -> Element {
        let symbol = self.theory.find(name).expect("the proof has this symbol");
        self.look_up(symbol, arguments.iter().copied())
    }

    pub(crate) fn is(&self, name: &str, arguments: &[Element]) -> bool {
        self.get(name, arguments) == 1
    }

    fn look_up(&self, symbol: SymbolId, arguments: impl Iterator<Item = Element>) -> Element {
        let arguments = arguments.zip(&self.theory.symbol(symbol).takes);
        let row = arguments.fold(0, |row, (it, sort)| row * self.sizes.of(*sort) + it);
        self.tables[symbol.0][row]
    }

    pub(crate) fn holds(&self, formula: &Formula, bindings: &mut Bindings) -> bool {
        self.value(formula, bindings) == 1
    }

    pub(crate) fn value(&self, formula: &Formula, bindings: &mut Bindings) -> Element {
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
                return self.look_up(*symbol, parts.iter().map(|it| self.value(it, bindings)));
            }
        })
    }

    /// Searches for values of `variables` at which `body` has the wanted truth, and leaves them bound.
    pub(crate) fn find(
        &self,
        variables: &[Variable],
        body: &Formula,
        wanted: bool,
        bindings: &mut Bindings,
    ) -> bool {
        let Some((variable, rest)) = variables.split_first() else {
            return self.holds(body, bindings) == wanted;
        };
        (0..self.sizes.of(variable.sort())).any(|element| {
            bindings.push((*variable, element));
            let is_found = self.find(rest, body, wanted, bindings);
            if !is_found {
                bindings.pop();
            }
            is_found
        })
    }

    pub(crate) fn after(&self, updates: &[Update], bindings: &mut Bindings) -> Structure<'a> {
        let mut after = self.clone();
        let outer = bindings.len();
        for Update { symbol, arguments, value } in updates {
            let sorts = &self.theory.symbol(*symbol).takes;
            after.tables[symbol.0] = self.sizes.tabulate(sorts, |elements| {
                bindings.truncate(outer);
                bindings.extend(arguments.iter().copied().zip(elements.iter().copied()));
                self.value(value, bindings)
            });
        }
        bindings.truncate(outer);
        after
    }
}
