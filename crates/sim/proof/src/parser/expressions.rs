//! Reads formulas. From the loosest to the tightest: `->` and `<->`, `|`, `&`, comparisons, `!`.

use super::sorts::{self, MAX_DEPTH, require_small, require_sort};
use super::{Parser, unknown};
use crate::formula::{Formula, Operator, Quantifier, Sort, Variable};
use crate::tokens::{Parsed, Statement};

type Rule = fn(&mut Parser, &mut Statement<'_>) -> Parsed<Formula>;

pub(super) fn variable(input: &mut Statement<'_>) -> Parsed<Variable> {
    let name = input.take()?;
    Variable::named(name)
        .ok_or(format!("'{name}' is no variable, which is a letter and perhaps a digit"))
}

/// The parameters in parentheses, if there are any.
pub(super) fn parameters(input: &mut Statement<'_>) -> Parsed<Vec<Variable>> {
    distinct(input.list(variable)?)
}

pub(super) fn distinct(variables: Vec<Variable>) -> Parsed<Vec<Variable>> {
    match (1..variables.len()).find(|at| variables[..*at].contains(&variables[*at])) {
        Some(at) => Err(format!("{} is named twice", variables[at])),
        None => Ok(variables),
    }
}

impl Parser {
    /// Reads a whole formula or term of a statement.
    pub(super) fn of_sort(&mut self, sort: Sort, input: &mut Statement<'_>) -> Parsed<Formula> {
        let formula = self.expression(input)?;
        require_small(&formula, &[])?;
        require_sort(&self.theory, &formula, sort)?;
        Ok(formula)
    }

    pub(super) fn expression(&mut self, input: &mut Statement<'_>) -> Parsed<Formula> {
        self.nested(Self::implication, input)
    }

    fn nested(&mut self, rule: Rule, input: &mut Statement<'_>) -> Parsed<Formula> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err(format!("the formula has over {MAX_DEPTH} levels"));
        }
        let formula = rule(self, input);
        self.depth -= 1;
        formula
    }

    fn implication(&mut self, input: &mut Statement<'_>) -> Parsed<Formula> {
        let conjunction: Rule = |it, input| it.chain("&", Operator::And, Self::comparison, input);
        let left = self.chain("|", Operator::Or, conjunction, input)?;
        for (sign, operator) in [("->", Operator::Implies), ("<->", Operator::Equal)] {
            if input.skip(sign) {
                require_sort(&self.theory, &left, Sort::Bool)?;
                return Ok(Formula::apply(operator, [left, self.expression(input)?]));
            }
        }
        Ok(left)
    }

    fn chain(
        &mut self,
        sign: &str,
        operator: Operator,
        part: Rule,
        input: &mut Statement<'_>,
    ) -> Parsed<Formula> {
        let mut parts = vec![part(self, input)?];
        while input.skip(sign) {
            parts.push(part(self, input)?);
        }
        Ok(Formula::join(operator, parts))
    }

    fn comparison(&mut self, input: &mut Statement<'_>) -> Parsed<Formula> {
        let left = self.atom(input)?;
        match ["=", "!=", "<=", "<", "in"].into_iter().find(|sign| input.skip(sign)) {
            Some(sign) => {
                let right = self.atom(input)?;
                self.compare(sign, [left, right])
            }
            None => Ok(left),
        }
    }

    pub(super) fn compare(&mut self, sign: &str, sides: [Formula; 2]) -> Parsed<Formula> {
        let order = if self.theory.sort_of(&sides[0]) == Sort::Term { "le" } else { "prefix" };
        Ok(match sign {
            "=" => Formula::apply(Operator::Equal, sides),
            "!=" => Formula::apply(Operator::Not, [Formula::apply(Operator::Equal, sides)]),
            "in" => self.call("member", sides.into())?,
            "<=" => self.call(order, sides.into())?,
            _ => {
                sides.iter().try_for_each(|side| require_small(side, &[]))?;
                let parts = [self.compare("<=", sides.clone())?, self.compare("!=", sides)?];
                Formula::apply(Operator::And, parts)
            }
        })
    }

    fn atom(&mut self, input: &mut Statement<'_>) -> Parsed<Formula> {
        Ok(match input.take()? {
            "true" => Formula::apply(Operator::True, []),
            "false" => Formula::apply(Operator::False, []),
            "!" => Formula::apply(Operator::Not, [self.nested(Self::atom, input)?]),
            "(" => {
                let inner = self.expression(input)?;
                input.expect(")")?;
                inner
            }
            "if" => {
                let condition = self.expression(input)?;
                input.expect("then")?;
                let consequent = self.expression(input)?;
                input.expect("else")?;
                Formula::apply(Operator::If, [condition, consequent, self.expression(input)?])
            }
            "forall" => self.quantified(Quantifier::ForAll, input)?,
            "exists" => self.quantified(Quantifier::Exists, input)?,
            name => match Variable::named(name).filter(|_| input.peek() != Some("(")) {
                Some(variable) => Formula::Variable(variable),
                None => {
                    let arguments = input.list(|input| self.expression(input))?;
                    self.call(name, arguments)?
                }
            },
        })
    }

    fn quantified(&mut self, quantifier: Quantifier, input: &mut Statement<'_>) -> Parsed<Formula> {
        let mut bound = Vec::new();
        while bound.is_empty() || !input.skip(".") {
            bound.push(variable(input)?);
        }
        Ok(Formula::Quantified(quantifier, distinct(bound)?, Box::new(self.expression(input)?)))
    }

    /// Applies a symbol, or expands a definition.
    pub(super) fn call(&mut self, name: &str, arguments: Vec<Formula>) -> Parsed<Formula> {
        if let Some((parameters, body)) = self.definitions.get(name) {
            require_small(body, &arguments)?;
            let values = self.bind(name, parameters, arguments)?;
            return Ok(body.substitute(&values, &mut self.copies));
        }
        let symbol = self.theory.find(name).ok_or_else(|| unknown("symbol", name, self.names()))?;
        self.require_sorts(name, &self.theory.symbol(symbol).takes, &arguments)?;
        Ok(Formula::Apply(Operator::Symbol(symbol), arguments))
    }

    pub(super) fn bind(
        &self,
        name: &str,
        parameters: &[Variable],
        arguments: Vec<Formula>,
    ) -> Parsed<Vec<(Variable, Formula)>> {
        let sorts = Vec::from_iter(parameters.iter().map(|it| it.sort()));
        self.require_sorts(name, &sorts, &arguments)?;
        Ok(parameters.iter().copied().zip(arguments).collect())
    }

    fn require_sorts(&self, name: &str, sorts: &[Sort], arguments: &[Formula]) -> Parsed<()> {
        let given = Vec::from_iter(arguments.iter().map(|it| self.theory.sort_of(it)));
        if given == sorts {
            return Ok(());
        }
        let list = |sorts: &[Sort]| match sorts {
            [] => "nothing".to_owned(),
            _ => Vec::from_iter(sorts.iter().copied().map(sorts::name)).join(" and "),
        };
        Err(format!("'{name}' takes {}, not {}", list(sorts), list(&given)))
    }
}
