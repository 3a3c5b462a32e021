//! A finite state as tables.

use crate::evaluation::{Bindings, Element, Interpretation, Sizes};
use crate::formula::{Sort, SymbolId};
use crate::theory::{Theory, Update};

#[derive(Clone, Debug)]
pub(crate) struct Structure<'a> {
    pub(crate) theory: &'a Theory,
    pub(crate) sizes: Sizes,
    /// For each symbol, its value at all arguments.
    pub(crate) tables: Vec<Vec<Element>>,
}

impl<'a> Structure<'a> {
    /// A copy of another interpretation, in which a look-up is cheap.
    pub(crate) fn of(theory: &'a Theory, other: &impl Interpretation) -> Structure<'a> {
        let sizes = other.sizes();
        let symbols = theory.symbols.iter().enumerate();
        let tables = symbols.map(|(at, symbol)| {
            sizes.tabulate(&symbol.takes, |arguments| other.look_up(SymbolId(at), arguments))
        });
        Structure { theory, sizes, tables: tables.collect() }
    }

    /// The value of a symbol that `raft.proof` has.
    pub(crate) fn get(&self, name: &str, arguments: &[Element]) -> Element {
        self.look_up(self.theory.find(name).expect("the proof has this symbol"), arguments)
    }

    pub(crate) fn is(&self, name: &str, arguments: &[Element]) -> bool {
        self.get(name, arguments) == 1
    }

    /// Whether its logs have lengths that grow from the empty one. An edited proof may lack those axioms.
    pub(crate) fn has_real_logs(&self) -> bool {
        let is_shorter = |one, other| self.is("shorter", &[one, other]);
        let is_prefix = |one, other| self.is("prefix", &[one, other]);
        let holds = self.sizes.tabulate(&[Sort::Log; 3], |logs| {
            let [first, second, third] = [logs[0], logs[1], logs[2]];
            is_prefix(0, first)
                && !is_shorter(first, first)
                && (first == second || !is_prefix(first, second) || is_shorter(first, second))
                && (!is_shorter(first, second)
                    || !is_shorter(second, third)
                    || is_shorter(first, third))
        });
        !holds.contains(&false)
    }

    pub(crate) fn after(&self, updates: &[Update], bindings: &mut Bindings) -> Structure<'a> {
        let mut after = self.clone();
        let outer = bindings.len();
        for update in updates {
            let Update { symbol, arguments, .. } = update;
            let value = &update.everywhere();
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

impl Interpretation for Structure<'_> {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn look_up(&self, symbol: SymbolId, arguments: &[Element]) -> Element {
        let arguments = arguments.iter().zip(&self.theory.symbol(symbol).takes);
        let row = arguments.fold(0, |row, (it, sort)| row * self.sizes.of(*sort) + it);
        self.tables[symbol.0][row]
    }
}
