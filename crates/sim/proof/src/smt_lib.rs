//! Writes queries in SMT-LIB 2.

use crate::evaluation::{Element, Sizes};
use crate::formula::{Formula, Operator, Quantifier, Sort, SymbolId, Variable, free_variables_of};
use crate::theory::{Theory, Update};

/// Is there a state in which all that is given holds, and the goal does not after the updates?
#[derive(Debug)]
pub(crate) struct Query<'a> {
    pub(crate) theory: &'a Theory,
    pub(crate) given: Vec<Formula>,
    pub(crate) updates: Vec<Update>,
    pub(crate) goal: Formula,
}

impl Query<'_> {
    /// The parameters and witnesses, whose values the solver chooses.
    pub(crate) fn constants(&self) -> Vec<Variable> {
        let value = |it: &Update| Formula::for_all(it.arguments.clone(), it.everywhere());
        let values = Vec::from_iter(self.updates.iter().map(value));
        free_variables_of(self.given.iter().chain(&values).chain([&self.goal]))
    }

    /// The script, up to its `check-sat`. With `sizes`, each sort has just so many elements, and each
    /// quantifier is written out: z3 would take minutes to find those values by itself.
    pub(crate) fn assertions(&self, sizes: Option<Sizes>) -> String {
        let before = |formula| self.write(formula, &[], sizes);
        let mut lines =
            vec![format!("(set-logic {})", if sizes.is_some() { "QF_UF" } else { "UF" })];
        lines.extend(Sort::DECLARED.map(|sort| format!("(declare-sort {} 0)", sort_name(sort))));
        for (sort, sizes) in Sort::DECLARED.into_iter().filter_map(|sort| Some((sort, sizes?))) {
            let elements = Vec::from_iter((0..sizes.of(sort)).map(|it| element(sort, it)));
            let name = sort_name(sort);
            lines.extend(elements.iter().map(|it| format!("(declare-const {it} {name})")));
            lines.push(format!("(assert {})", application("distinct", elements)));
        }
        for symbol in &self.theory.symbols {
            let takes = Vec::from_iter(symbol.takes.iter().copied().map(sort_name)).join(" ");
            lines.push(format!(
                "(declare-fun {}_ ({takes}) {})",
                symbol.name,
                sort_name(symbol.gives)
            ));
        }
        for constant in self.constants() {
            lines.push(format!("(declare-const {constant} {})", sort_name(constant.sort())));
        }
        for update in &self.updates {
            let symbol = self.theory.symbol(update.symbol);
            let signature = format!("({}) {}", binders(&update.arguments), sort_name(symbol.gives));
            let value = self.write(&update.everywhere(), &[], sizes);
            lines.push(format!("(define-fun {}_after {signature} {value})", symbol.name));
        }
        lines.extend(self.given.iter().map(|it| format!("(assert {})", before(it))));
        lines.push(format!("(assert (not {}))\n", self.write(&self.goal, &self.updates, sizes)));
        lines.join("\n")
    }

    /// Writes a formula about the state `after` these updates.
    pub(crate) fn write(
        &self,
        formula: &Formula,
        after: &[Update],
        sizes: Option<Sizes>,
    ) -> String {
        match formula {
            Formula::Variable(variable) => variable.to_string(),
            Formula::Quantified(quantifier, bound, body) => {
                let body = self.write(body, after, sizes);
                let (word, junction) = match quantifier {
                    Quantifier::ForAll => ("forall", "and"),
                    Quantifier::Exists => ("exists", "or"),
                };
                let Some(sizes) = sizes else {
                    return format!("({word} ({}) {body})", binders(bound));
                };
                let sorts = Vec::from_iter(bound.iter().map(|it| it.sort()));
                let instance = |values: &[Element]| {
                    let bind = |(it, value): (&Variable, &Element)| {
                        format!("({it} {})", element(it.sort(), *value))
                    };
                    format!(
                        "(let ({}) {body})",
                        String::from_iter(bound.iter().zip(values).map(bind))
                    )
                };
                application(junction, sizes.tabulate(&sorts, instance))
            }
            Formula::Apply(operator, parts) => {
                let head = match operator {
                    Operator::True => "true",
                    Operator::False => "false",
                    Operator::Not => "not",
                    Operator::And => "and",
                    Operator::Or => "or",
                    Operator::Implies => "=>",
                    Operator::Equal => "=",
                    Operator::If => "ite",
                    Operator::Symbol(symbol) => &self.symbol_name(*symbol, after),
                };
                application(head, parts.iter().map(|part| self.write(part, after, sizes)))
            }
        }
    }

    fn symbol_name(&self, symbol: SymbolId, after: &[Update]) -> String {
        let is_updated = after.iter().any(|update| update.symbol == symbol);
        format!("{}_{}", self.theory.symbol(symbol).name, if is_updated { "after" } else { "" })
    }
}

pub(crate) fn application(head: &str, parts: impl IntoIterator<Item = String>) -> String {
    let parts = Vec::from_iter(parts);
    if parts.is_empty() { head.to_owned() } else { format!("({head} {})", parts.join(" ")) }
}

/// Our names end in an underscore, since solvers have a `Set` and a `member` of their own.
pub(crate) fn sort_name(sort: Sort) -> String {
    if sort == Sort::Bool { "Bool".to_owned() } else { format!("{sort:?}_") }
}

fn binders(variables: &[Variable]) -> String {
    let binder = |it: &Variable| format!("({it} {})", sort_name(it.sort()));
    Vec::from_iter(variables.iter().map(binder)).join(" ")
}

pub(crate) fn element(sort: Sort, number: Element) -> String {
    if sort == Sort::Bool { (number == 1).to_string() } else { format!("{sort:?}{number}") }
}
