//! What a `.proof` file says, with its definitions expanded.

use crate::formula::{Formula, Operator, Sort, SymbolId, Variable};

#[derive(Debug, Default)]
pub(crate) struct Theory {
    pub(crate) symbols: Vec<Symbol>,
    pub(crate) facts: Vec<Fact>,
    pub(crate) steps: Vec<ProofStep>,
}

#[derive(Debug)]
pub(crate) struct Symbol {
    pub(crate) name: String,
    pub(crate) kind: SymbolKind,
    pub(crate) takes: Vec<Sort>,
    pub(crate) gives: Sort,
    /// What it means if it is true, with `{1}` for its first argument.
    pub(crate) meaning: Option<String>,
    pub(crate) initial: Option<Formula>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SymbolKind {
    Fixed,
    State,
    /// History, which no server has.
    Ghost,
}

/// A fact with parameters is used only where `take` names its arguments, unless it is a theorem.
/// That keeps each query in a fragment that solvers can decide.
#[derive(Debug)]
pub(crate) struct Fact {
    pub(crate) name: String,
    pub(crate) kind: FactKind,
    pub(crate) meaning: String,
    pub(crate) parameters: Vec<Variable>,
    pub(crate) claim: Formula,
    /// The earlier facts that its proof may use. Fewer only make the query smaller.
    pub(crate) uses: Vec<usize>,
    /// Instances of earlier facts, and the hypothesis of an induction.
    pub(crate) hints: Vec<Formula>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FactKind {
    Axiom,
    Invariant,
    Lemma,
    Theorem,
}

#[derive(Debug)]
pub(crate) struct ProofStep {
    pub(crate) name: String,
    /// What happens, with `{1}` for its first parameter.
    pub(crate) meaning: String,
    pub(crate) parameters: Vec<Variable>,
    pub(crate) guards: Vec<Guard>,
    pub(crate) updates: Vec<Update>,
    pub(crate) hints: Vec<Formula>,
}

/// A `require` of a step.
#[derive(Debug)]
pub(crate) struct Guard {
    pub(crate) formula: Formula,
    /// The number of its first line in the text, from 1.
    pub(crate) line: usize,
}

/// `symbol(places) := value when condition`.
#[derive(Clone, Debug)]
pub(crate) struct Update {
    pub(crate) symbol: SymbolId,
    pub(crate) arguments: Vec<Variable>,
    /// The one value of each argument at which the symbol changes; `None` stands for all.
    pub(crate) places: Vec<Option<Formula>>,
    pub(crate) value: Formula,
    pub(crate) condition: Option<Formula>,
}

impl Update {
    /// The symbol's new value at any arguments, changed or not.
    pub(crate) fn everywhere(&self) -> Formula {
        let arguments = Vec::from_iter(self.arguments.iter().copied().map(Formula::Variable));
        let is_at = |(argument, place): (&Formula, &Option<Formula>)| {
            Some(Formula::apply(Operator::Equal, [argument.clone(), place.clone()?]))
        };
        let conditions = arguments.iter().zip(&self.places).filter_map(is_at);
        let conditions = Vec::from_iter(conditions.chain(self.condition.clone()));
        if conditions.is_empty() {
            return self.value.clone();
        }
        let changes = Formula::join(Operator::And, conditions);
        let before = Formula::Apply(Operator::Symbol(self.symbol), arguments);
        Formula::apply(Operator::If, [changes, self.value.clone(), before])
    }
}

impl Theory {
    pub(crate) fn find(&self, name: &str) -> Option<SymbolId> {
        self.symbols.iter().position(|symbol| symbol.name == name).map(SymbolId)
    }

    pub(crate) fn symbol(&self, id: SymbolId) -> &Symbol {
        &self.symbols[id.0]
    }

    pub(crate) fn sort_of(&self, formula: &Formula) -> Sort {
        match formula {
            Formula::Variable(variable) => variable.sort(),
            Formula::Apply(Operator::Symbol(id), _) => self.symbol(*id).gives,
            Formula::Apply(Operator::If, parts) => self.sort_of(&parts[1]),
            _ => Sort::Bool,
        }
    }

    /// The name of a symbol in the formula that steps can change.
    pub(crate) fn state_in(&self, formula: &Formula) -> Option<&str> {
        let mut symbols = self.symbols.iter().enumerate();
        let state = symbols
            .find(|(at, it)| it.kind != SymbolKind::Fixed && formula.mentions(SymbolId(*at)));
        state.map(|(_, symbol)| &*symbol.name)
    }

    pub(crate) fn facts_of(&self, kind: FactKind) -> impl Iterator<Item = &Fact> {
        self.facts.iter().filter(move |fact| fact.kind == kind)
    }

    /// The updates that lead from any state to the initial one.
    pub(crate) fn start(&self) -> Vec<Update> {
        let update = |(position, symbol): (usize, &Symbol)| {
            let arguments = symbol.takes.iter().zip(1..);
            let arguments = arguments.map(|(sort, copy)| Variable::of_sort(*sort, copy)).collect();
            let places = vec![None; symbol.takes.len()];
            let value = symbol.initial.clone()?;
            Some(Update { symbol: SymbolId(position), arguments, places, value, condition: None })
        };
        self.symbols.iter().enumerate().filter_map(update).collect()
    }
}

impl Fact {
    /// Its claim for all values of its parameters.
    pub(crate) fn in_general(&self) -> Formula {
        Formula::for_all(self.parameters.clone(), self.claim.clone())
    }

    /// Whether queries may assume it without a `take`.
    pub(crate) fn is_automatic(&self) -> bool {
        self.parameters.is_empty() || self.kind == FactKind::Theorem
    }
}
