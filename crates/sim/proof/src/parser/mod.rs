//! Reads a `.proof` file.
//!
//! The proof is only as sound as this module: it lets a fact rest only on earlier ones, gives each
//! witness a new name, and forms the hypothesis of an induction.

mod expressions;
mod sorts;

use std::collections::BTreeMap;

use quorate_base::spelling::closest;

use self::expressions::{distinct, parameters, variable};
use self::sorts::{require_small, require_sort};
use crate::evaluation::MAX_ARGUMENTS;
use crate::formula::{Formula, Operator, Quantifier, Sort, Variable, free_variables_of};
use crate::theory::{Fact, FactKind, Guard, ProofStep, Symbol, SymbolKind, Theory, Update};
use crate::tokens::{Parsed, Statement, statements};

/// The copies of variables from this one on are made for obligations, and must capture none of the text's.
pub(crate) const FIRST_FOREIGN_COPY: u32 = 1_000;
/// Each obligation repeats the facts, and there is one for each step and invariant.
const MAX_STATEMENTS: usize = 5_000;
const KEYWORDS: [&str; 13] = [
    "fixed",
    "state",
    "ghost",
    "define",
    "axiom",
    "invariant",
    "lemma",
    "theorem",
    "using",
    "induct",
    "take",
    "step",
    "require",
];

#[derive(Default)]
struct Parser {
    theory: Theory,
    definitions: BTreeMap<String, (Vec<Variable>, Formula)>,
    /// The last number that a copy of a variable has got. It begins anew with each fact and step, so
    /// that a change of one leaves the queries about the others as they are.
    copies: u32,
    /// How many formulas are open around the present token.
    depth: usize,
}

pub(crate) fn parse(text: &str) -> Parsed<Theory> {
    let mut parser = Parser::default();
    for (mut statement, count) in statements(text).into_iter().zip(1..) {
        let read = parser.statement(&mut statement).and_then(|()| match statement.peek() {
            Some(token) if KEYWORDS.contains(&token) => {
                Err(format!("'{token}' is unexpected, since four spaces continue the line before"))
            }
            Some(token) => Err(format!("'{token}' is unexpected")),
            None if count > MAX_STATEMENTS => {
                Err(format!("a proof has at most {MAX_STATEMENTS} statements"))
            }
            None if parser.copies >= FIRST_FOREIGN_COPY => {
                Err(format!("a fact or a step binds fewer than {FIRST_FOREIGN_COPY} variables"))
            }
            None => Ok(()),
        });
        read.map_err(|problem| format!("line {}: {problem}", statement.line))?;
    }
    Ok(parser.theory)
}

impl Parser {
    fn statement(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        input.check_spelling()?;
        match input.take()? {
            "fixed" => self.symbol(SymbolKind::Fixed, input),
            "state" => self.symbol(SymbolKind::State, input),
            "ghost" => self.symbol(SymbolKind::Ghost, input),
            "define" => self.definition(input),
            "axiom" => self.fact(FactKind::Axiom, input),
            "invariant" => self.fact(FactKind::Invariant, input),
            "lemma" => self.fact(FactKind::Lemma, input),
            "theorem" => self.fact(FactKind::Theorem, input),
            "using" => self.using(input),
            "induct" => self.induction(input),
            "take" => self.instance(input),
            "step" => self.step(input),
            "require" => self.guard(input),
            name => self.update(name, input),
        }
    }

    fn symbol(&mut self, kind: SymbolKind, input: &mut Statement<'_>) -> Parsed<()> {
        let sort = |input: &mut Statement<'_>| {
            let name = input.take()?;
            let sort = Sort::DECLARED.into_iter().find(|sort| format!("{sort:?}") == name);
            sort.ok_or(format!("there is no sort '{name}', only Server, Term, Set and Log"))
        };
        let name = new_name(input, self.names())?;
        let takes = input.list(sort)?;
        if takes.len() > MAX_ARGUMENTS {
            return Err(format!("a symbol takes at most {MAX_ARGUMENTS} arguments"));
        }
        let gives = if input.skip(":") { sort(input)? } else { Sort::Bool };
        let meaning = input.quoted();
        let mut initial = None;
        if kind != SymbolKind::Fixed {
            input.expect("=")?;
            let value = self.of_sort(gives, input)?;
            require_declared(&value, &[])?;
            initial = Some(value);
        }
        self.theory.symbols.push(Symbol { name, kind, takes, gives, meaning, initial });
        Ok(())
    }

    fn definition(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        let name = new_name(input, self.names())?;
        let parameters = parameters(input)?;
        input.expect("=")?;
        let body = self.expression(input)?;
        require_small(&body, &[])?;
        require_sort(&self.theory, &body, self.theory.sort_of(&body))?;
        require_declared(&body, &parameters)?;
        self.definitions.insert(name, (parameters, body));
        Ok(())
    }

    fn fact(&mut self, kind: FactKind, input: &mut Statement<'_>) -> Parsed<()> {
        if !self.theory.steps.is_empty() {
            return Err("facts come before steps".into());
        }
        self.copies = 0;
        let name = new_name(input, self.theory.facts.iter().map(|it| &*it.name))?;
        let parameters = parameters(input)?;
        let meaning = input.quoted().unwrap_or_default();
        input.expect(":")?;
        let claim = self.of_sort(Sort::Bool, input)?.closed();
        require_declared(&claim, &parameters)?;
        // It would rule states out that the steps reach.
        if let Some(state) = self.theory.state_in(&claim).filter(|_| kind == FactKind::Axiom) {
            return Err(format!(
                "an axiom cannot speak of '{state}', which changes; make it an invariant"
            ));
        }
        let (uses, hints) = Default::default();
        self.theory.facts.push(Fact { name, kind, meaning, parameters, claim, uses, hints });
        Ok(())
    }

    /// `using sent` names the fact `sent`, and all whose names begin with `sent_`.
    fn using(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        let (fact, earlier) = self.theory.facts.split_last_mut().ok_or("no fact comes before")?;
        while let Ok(name) = input.take() {
            let group = format!("{name}_");
            let is_named = |it: &Fact| it.name == name || it.name.starts_with(&group);
            let named = Vec::from_iter((0..earlier.len()).filter(|at| is_named(&earlier[*at])));
            if named.is_empty() {
                return Err(unknown("earlier fact", name, earlier.iter().map(|it| &*it.name)));
            }
            fact.uses.extend(named);
        }
        Ok(())
    }

    /// `induct e` assumes the claim for everything lesser. Neither terms nor pairs of a term and a
    /// length can descend for ever.
    fn induction(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        let parameter = variable(input)?;
        let fact = self.theory.facts.last().filter(|_| self.theory.steps.is_empty());
        let fact = fact.filter(|it| it.hints.is_empty() && it.parameters.contains(&parameter));
        let claim = fact.ok_or("induct is a fact's first hint, on a parameter")?.claim.clone();
        let lesser = self.copy_of(parameter.sort());
        let pair = [lesser, parameter].map(Formula::Variable);
        let is_lesser = match parameter.sort() {
            // A symbol of that name could be any relation.
            Sort::Log if !self.definitions.contains_key("behind") => {
                return Err("an induction on logs needs the definition 'behind'".into());
            }
            Sort::Log => self.call("behind", pair.into())?,
            Sort::Term => self.compare("<", pair)?,
            other => return Err(format!("a {other:?} has no order")),
        };
        let claim = claim.substitute(&[(parameter, Formula::Variable(lesser))], &mut self.copies);
        let hypothesis = Formula::apply(Operator::Implies, [is_lesser, claim]);
        require_sort(&self.theory, &hypothesis, Sort::Bool)?;
        self.present_scope()?.1.push(Formula::for_all(vec![lesser], hypothesis));
        Ok(())
    }

    /// `take a b from fact(x)` is an instance of an earlier fact, with new names for what exists.
    fn instance(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        let mut witnesses = Vec::new();
        while !input.skip("from") {
            witnesses.push(variable(input)?);
        }
        let name = input.take()?;
        let arguments = input.list(|input| self.expression(input))?;
        let (parameters, hints) = self.present_scope()?;
        let mut used = [parameters, &free_variables_of(hints.iter().chain(&arguments))].concat();
        for witness in &witnesses {
            if used.contains(witness) || witness.is_capital() {
                return Err(format!("the witness {witness} needs a new, small name"));
            }
            used.push(*witness);
        }
        let earlier = self.theory.facts.len() - usize::from(self.theory.steps.is_empty());
        let earlier = &self.theory.facts[..earlier];
        let fact = earlier.iter().find(|fact| fact.name == name);
        let names = earlier.iter().map(|it| &*it.name);
        let fact = fact.ok_or_else(|| unknown("earlier fact", name, names))?;
        require_small(&fact.claim, &arguments)?;
        let values = self.bind(name, &fact.parameters, arguments)?;
        let mut instance = fact.claim.substitute(&values, &mut self.copies);
        require_sort(&self.theory, &instance, Sort::Bool)?;
        if !witnesses.is_empty() {
            self.name_witnesses(&mut instance, &witnesses)?;
        }
        self.present_scope()?.1.push(instance.closed());
        Ok(())
    }

    /// Replaces "there is an x" in a conclusion by a name for it.
    fn name_witnesses(&mut self, instance: &mut Formula, witnesses: &[Variable]) -> Parsed<()> {
        if instance.free_variables().iter().any(|it| it.is_capital()) {
            return Err("one witness cannot serve for all values of a capital".into());
        }
        let conclusion = match instance {
            Formula::Apply(Operator::Implies, parts) => &mut parts[1],
            whole => whole,
        };
        let Formula::Quantified(Quantifier::Exists, bound, body) = &*conclusion else {
            return Err("that fact has no witnesses".into());
        };
        let names = witnesses.iter().copied().map(Formula::Variable).collect();
        *conclusion = body.substitute(&self.bind("exists", bound, names)?, &mut self.copies);
        Ok(())
    }

    /// The parameters and the hints of the step or the fact that is being read.
    fn present_scope(&mut self) -> Parsed<(&[Variable], &mut Vec<Formula>)> {
        match (self.theory.steps.last_mut(), self.theory.facts.last_mut()) {
            (Some(step), _) => Ok((&step.parameters, &mut step.hints)),
            (None, Some(fact)) => Ok((&fact.parameters, &mut fact.hints)),
            (None, None) => Err("no fact comes before".into()),
        }
    }

    fn step(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        self.copies = 0;
        let name = new_name(input, self.theory.steps.iter().map(|it| &*it.name))?;
        let parameters = parameters(input)?;
        let meaning = input.quoted().unwrap_or_default();
        let (guards, updates, hints) = Default::default();
        self.theory.steps.push(ProofStep { name, meaning, parameters, guards, updates, hints });
        Ok(())
    }

    fn guard(&mut self, input: &mut Statement<'_>) -> Parsed<()> {
        let formula = self.of_sort(Sort::Bool, input)?;
        let step = self.theory.steps.last_mut().ok_or("no step comes before")?;
        require_declared(&formula, &step.parameters)?;
        step.guards.push(Guard { formula, line: input.line });
        Ok(())
    }

    /// `symbol(n, L) := value when condition` changes the symbol at `n`, for all `L` that meet the
    /// condition, if there is one.
    fn update(&mut self, name: &str, input: &mut Statement<'_>) -> Parsed<()> {
        let symbol = self.theory.find(name);
        let symbol = symbol.filter(|id| self.theory.symbol(*id).kind != SymbolKind::Fixed);
        let states = self.theory.symbols.iter().filter(|it| it.kind != SymbolKind::Fixed);
        let names = states.map(|it| &*it.name).chain(KEYWORDS);
        let symbol = symbol.ok_or_else(|| unknown("keyword or state", name, names))?;
        let places = input.list(|input| self.expression(input))?;
        let (target, gives) = (self.call(name, places.clone())?, self.theory.symbol(symbol).gives);
        require_sort(&self.theory, &target, gives)?;
        input.expect(":=")?;
        let value = self.of_sort(gives, input)?;
        let condition = input.skip("when").then(|| self.of_sort(Sort::Bool, input)).transpose()?;
        let name_place = |place| match place {
            Formula::Variable(capital) if capital.is_capital() => (capital, None),
            _ => (self.copy_of(self.theory.sort_of(&place)), Some(place)),
        };
        let (arguments, places) = places.into_iter().map(name_place).unzip();
        let arguments = distinct(arguments)?;
        let update = Update { symbol, arguments, places, value, condition };
        let step = self.theory.steps.last_mut().ok_or("no step comes before")?;
        if step.updates.iter().any(|update| update.symbol == symbol) {
            return Err(format!("'{name}' changes twice"));
        }
        let declared = [&update.arguments[..], &step.parameters].concat();
        require_declared(&update.everywhere(), &declared)?;
        step.updates.push(update);
        Ok(())
    }

    /// The names of all symbols and definitions so far.
    fn names(&self) -> impl Iterator<Item = &str> {
        let symbols = self.theory.symbols.iter().map(|symbol| &symbol.name);
        symbols.chain(self.definitions.keys()).map(String::as_str)
    }

    fn copy_of(&mut self, sort: Sort) -> Variable {
        self.copies += 1;
        Variable::of_sort(sort, self.copies)
    }
}

fn new_name<'a>(
    input: &mut Statement<'_>,
    mut taken: impl Iterator<Item = &'a str>,
) -> Parsed<String> {
    let name = input.name()?;
    if taken.any(|it| it == name) { Err(format!("'{name}' is declared twice")) } else { Ok(name) }
}

fn unknown<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let hint = closest(name, known).map(|meant| format!(", but there is '{meant}'"));
    format!("there is no {what} '{name}'{}", hint.unwrap_or_default())
}

fn require_declared(formula: &Formula, declared: &[Variable]) -> Parsed<()> {
    match formula.free_variables().into_iter().find(|it| !declared.contains(it)) {
        Some(variable) => Err(format!("{variable} is not declared")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_cannot_assume_more_than_it_may() {
        let start =
            "fixed p(Log, Log)\naxiom some(a): exists B. p(a, B)\nlemma all(a): p(a, a)\n  ";
        for (statement, problem) in [
            ("take from all(a)", "there is no earlier fact 'all'"),
            ("using all", "there is no earlier fact 'all'"),
            ("take a from some(c)", "the witness a needs a new, small name"),
            ("take b from some(b)", "the witness b needs a new, small name"),
            ("take b from some(A)", "one witness cannot serve for all values of a capital"),
            ("take n from some(a)", "'exists' takes a Log, not a Server"),
            ("induct b", "induct is a fact's first hint, on a parameter"),
            ("p(a, a) := true", "there is no keyword or state 'p'"),
            ("induct a", "an induction on logs needs the definition 'behind'"),
            ("lemma all: p(A, A)", "'all' is declared twice"),
        ] {
            let found = parse(&format!("{start}{statement}")).expect_err(statement);
            assert_eq!(found, format!("line 4: {problem}"));
        }
    }

    #[test]
    fn a_formula_that_no_solver_could_read_is_refused() {
        let start = "fixed last(Log): Term\nstate led(Term) = false\ndefine two(A) = if A = A then A else A\n";
        let large = format!("axiom a: {}A{} = A", "two(".repeat(9), ")".repeat(9));
        for (statement, problem) in [
            ("axiom a: last(A)", "a Term stands where a truth value is needed"),
            ("axiom a: last(A) = A", "a Log stands where a Term is needed"),
            ("axiom a: last(if A then A else A) = T", "a Log stands where a truth value"),
            ("axiom a: A <-> B", "a Log stands where a truth value is needed"),
            ("axiom a: forall . true", "'.' is no variable"),
            ("axiom a(b, b): true", "b is named twice"),
            ("axiom a: lats(A) = T", "there is no symbol 'lats', but there is 'last'"),
            ("axiom a: !led(T)", "an axiom cannot speak of 'led'"),
            ("state term: Term = false", "a truth value stands where a Term is needed"),
            ("axiom a: A >= B", "there is no '>'"),
            ("\t-> true", "indented with a tab"),
            ("axiom a \"open: true", "a quote is not closed"),
            ("axiom a: true\n    using a", "four spaces continue"),
            ("fixed (", "'(' is no name"),
            (&format!("axiom a: {}true", "!".repeat(100_000)), "over 100 levels"),
            (&large, "over 10000 parts"),
        ] {
            let found = parse(&format!("{start}{statement}")).expect_err(problem);
            assert!(found.starts_with("line 4: ") && found.contains(problem), "{found}");
        }
    }

    #[test]
    fn a_definition_captures_no_argument() {
        let text = "fixed p(Log, Log)\ndefine d(A) = exists B. p(A, B)\naxiom a: d(B)";
        let theory = parse(text).expect("it is well formed");
        let Formula::Quantified(Quantifier::ForAll, outer, _) = &theory.facts[0].claim else {
            panic!("B is not free any more: {:?}", theory.facts[0].claim)
        };
        assert_eq!(outer, &[Variable::named("B").expect("a name")]);
    }
}
