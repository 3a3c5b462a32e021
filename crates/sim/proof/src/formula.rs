//! Formulas of first-order logic with sorts.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sort {
    Bool,
    Server,
    Term,
    Set,
    Log,
}

impl Sort {
    pub(crate) const DECLARED: [Sort; 4] = [Sort::Server, Sort::Term, Sort::Set, Sort::Log];
}

/// A letter, which gives its sort, and perhaps a digit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Variable {
    letter: char,
    digit: Option<char>,
    /// Tells apart the copies that substitutions make of a bound variable. 0 in the text.
    copy: u32,
}

impl Variable {
    pub(crate) fn named(name: &str) -> Option<Variable> {
        let mut chars = name.chars();
        let letter = chars.next().filter(char::is_ascii_alphabetic)?;
        let digit = chars.next();
        let is_name = digit.is_none_or(|it| it.is_ascii_digit()) && chars.next().is_none();
        is_name.then_some(Variable { letter, digit, copy: 0 })
    }

    pub(crate) fn of_sort(sort: Sort, copy: u32) -> Variable {
        let letter = match sort {
            Sort::Server => 'N',
            Sort::Term => 'T',
            Sort::Set => 'Q',
            Sort::Log => 'L',
            Sort::Bool => unreachable!("no symbol takes a truth value"),
        };
        Variable { letter, digit: None, copy }
    }

    pub(crate) fn copied(self, copy: u32) -> Variable {
        Variable { copy, ..self }
    }

    pub(crate) fn sort(self) -> Sort {
        match self.letter.to_ascii_lowercase() {
            'n' | 'm' => Sort::Server,
            't' | 'u' => Sort::Term,
            'q' | 'r' | 'v' | 'w' => Sort::Set,
            _ => Sort::Log,
        }
    }

    /// Whether it stands for all values where nothing binds it.
    pub(crate) fn is_capital(self) -> bool {
        self.letter.is_ascii_uppercase()
    }
}

impl fmt::Display for Variable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.letter, String::from_iter(self.digit))?;
        if self.copy > 0 { write!(f, ".{}", self.copy) } else { Ok(()) }
    }
}

/// The position of a symbol in its theory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SymbolId(pub(crate) usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    True,
    False,
    Not,
    And,
    Or,
    Implies,
    Equal,
    If,
    Symbol(SymbolId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quantifier {
    ForAll,
    Exists,
}

/// A formula, or a term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Formula {
    Variable(Variable),
    Apply(Operator, Vec<Formula>),
    Quantified(Quantifier, Vec<Variable>, Box<Formula>),
}

impl Formula {
    pub(crate) fn apply<const N: usize>(operator: Operator, parts: [Formula; N]) -> Formula {
        Formula::Apply(operator, parts.into())
    }

    pub(crate) fn for_all(variables: Vec<Variable>, body: Formula) -> Formula {
        if variables.is_empty() {
            return body;
        }
        Formula::Quantified(Quantifier::ForAll, variables, Box::new(body))
    }

    /// Joins parts with `And` or `Or`. Solvers want at least two.
    pub(crate) fn join(operator: Operator, mut parts: Vec<Formula>) -> Formula {
        if parts.len() == 1 { parts.remove(0) } else { Formula::Apply(operator, parts) }
    }

    /// Its free variables, in the order of their first use.
    pub(crate) fn free_variables(&self) -> Vec<Variable> {
        match self {
            Formula::Variable(variable) => vec![*variable],
            Formula::Apply(_, parts) => free_variables_of(parts),
            Formula::Quantified(_, bound, body) => {
                let mut free = body.free_variables();
                free.retain(|variable| !bound.contains(variable));
                free
            }
        }
    }

    /// Binds its free capitals.
    pub(crate) fn closed(self) -> Formula {
        let capitals = self.free_variables().into_iter().filter(|it| it.is_capital()).collect();
        Formula::for_all(capitals, self)
    }

    /// The number of its parts, if each quantifier is written out for so many values of each sort.
    pub(crate) fn parts(&self, values: &impl Fn(Sort) -> usize) -> usize {
        match self {
            Formula::Variable(_) => 1,
            Formula::Apply(_, parts) => {
                parts.iter().map(|part| part.parts(values)).fold(1, usize::saturating_add)
            }
            Formula::Quantified(_, bound, body) => bound
                .iter()
                .map(|it| values(it.sort()))
                .fold(body.parts(values), usize::saturating_mul),
        }
    }

    pub(crate) fn mentions(&self, symbol: SymbolId) -> bool {
        match self {
            Formula::Variable(_) => false,
            Formula::Apply(operator, parts) => {
                *operator == Operator::Symbol(symbol) || parts.iter().any(|it| it.mentions(symbol))
            }
            Formula::Quantified(_, _, body) => body.mentions(symbol),
        }
    }

    /// Replaces free variables. Each bound one gets the next number of `copies`, so that it captures
    /// nothing.
    pub(crate) fn substitute(&self, values: &[(Variable, Formula)], copies: &mut u32) -> Formula {
        match self {
            Formula::Variable(variable) => {
                let found = values.iter().rev().find(|(replaced, _)| replaced == variable);
                found.map_or(self, |(_, value)| value).clone()
            }
            Formula::Apply(operator, parts) => {
                let parts = parts.iter().map(|part| part.substitute(values, copies));
                Formula::Apply(*operator, parts.collect())
            }
            Formula::Quantified(quantifier, bound, body) => {
                let mut values = values.to_vec();
                let mut renamed = Vec::new();
                for variable in bound {
                    *copies += 1;
                    renamed.push(variable.copied(*copies));
                    values.push((*variable, Formula::Variable(variable.copied(*copies))));
                }
                Formula::Quantified(*quantifier, renamed, body.substitute(&values, copies).into())
            }
        }
    }
}

pub(crate) fn free_variables_of<'a>(all: impl IntoIterator<Item = &'a Formula>) -> Vec<Variable> {
    let mut free = Vec::new();
    for variable in all.into_iter().flat_map(Formula::free_variables) {
        if !free.contains(&variable) {
            free.push(variable);
        }
    }
    free
}
