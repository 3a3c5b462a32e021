//! Runs the steps of `raft.proof` as a program, on logs of any length.
//!
//! An update such as `sent(t, L) := true when L <= l` is about all logs, even those that do not exist
//! yet. So the state is the list of the updates so far, and a look-up searches it from the latest on.

use std::sync::LazyLock;

use super::values::{self, Meaning, Values};
use crate::Proof;
use crate::evaluation::{Bindings, Element, Interpretation, MAX_ARGUMENTS, Sizes};
use crate::formula::{Formula, SymbolId};
use crate::theory::{Guard, ProofStep, SymbolKind, Theory, Update};

struct Program {
    theory: Theory,
    /// For each symbol, its meaning if it is fixed.
    meanings: Vec<Option<Meaning>>,
}

static PROGRAM: LazyLock<Program> = LazyLock::new(|| {
    let theory = Proof::new(None).theory;
    let symbols = theory.symbols.iter();
    let meanings =
        symbols.map(|it| (it.kind == SymbolKind::Fixed).then(|| values::meaning(&it.name)));
    Program { meanings: meanings.collect(), theory }
});

pub(super) fn theory() -> &'static Theory {
    &PROGRAM.theory
}

/// The steps that were taken from the initial state.
#[derive(Clone, Debug)]
pub(super) struct Execution {
    pub(super) values: Values,
    taken: Vec<Taken>,
    /// For each symbol, its updates in their order.
    assignments: Vec<Vec<Assignment>>,
}

#[derive(Clone, Copy, Debug)]
struct Taken {
    step: &'static ProofStep,
    /// No step has more parameters than a symbol has arguments.
    arguments: [Element; MAX_ARGUMENTS],
}

#[derive(Clone, Copy, Debug)]
struct Assignment {
    /// The number of steps before its own.
    time: usize,
    update: &'static Update,
    places: [Option<Element>; MAX_ARGUMENTS],
    /// Known at once if the update has just one place.
    value: Option<Element>,
}

/// The state after the first steps of an execution.
#[derive(Clone, Copy)]
pub(super) struct State<'a> {
    execution: &'a Execution,
    time: usize,
}

impl Execution {
    pub(super) fn new(values: Values) -> Execution {
        let assignments = vec![Vec::new(); theory().symbols.len()];
        Execution { values, taken: Vec::new(), assignments }
    }

    pub(super) fn state(&self) -> State<'_> {
        State { execution: self, time: self.taken.len() }
    }

    pub(super) fn get(&self, name: &str, arguments: &[Element]) -> Element {
        self.state().look_up(theory().find(name).expect("the proof has this symbol"), arguments)
    }

    /// Takes a step, or changes nothing and returns the first of its conditions that is false.
    pub(super) fn take(
        &mut self,
        step: &'static ProofStep,
        arguments: &[Element],
    ) -> Result<(), &'static Guard> {
        let mut taken = Taken { step, arguments: [0; MAX_ARGUMENTS] };
        taken.arguments[..step.parameters.len()].copy_from_slice(arguments);
        let bindings = &mut taken.bindings();
        if let Some(guard) =
            step.guards.iter().find(|it| !self.state().holds(&it.formula, bindings))
        {
            return Err(guard);
        }
        for update in &step.updates {
            // The state does not see these before the step is on the list.
            let assignment = self.state().assignment(update, bindings);
            self.assignments[update.symbol.0].extend(assignment);
        }
        self.taken.push(taken);
        Ok(())
    }

    /// The names of the steps so far.
    pub(super) fn steps(&self) -> impl Iterator<Item = &'static str> {
        self.taken.iter().map(|taken| taken.step.name.as_str())
    }
}

impl Taken {
    fn bindings(&self) -> Bindings {
        self.step.parameters.iter().copied().zip(self.arguments).collect()
    }
}

impl State<'_> {
    /// `None` if the update is known to change nothing.
    fn assignment(self, update: &'static Update, bindings: &mut Bindings) -> Option<Assignment> {
        let mut places = [None; MAX_ARGUMENTS];
        for (place, formula) in places.iter_mut().zip(&update.places) {
            *place = formula.as_ref().map(|formula| self.value(formula, bindings));
        }
        let has_one_place = update.places.iter().all(Option::is_some);
        let value = if has_one_place { Some(self.new_value(update, bindings)?) } else { None };
        Some(Assignment { time: self.time, update, places, value })
    }

    fn new_value(self, update: &Update, bindings: &mut Bindings) -> Option<Element> {
        let applies = update.condition.iter().all(|it: &Formula| self.holds(it, bindings));
        applies.then(|| self.value(&update.value, bindings))
    }

    /// The value that an earlier assignment has given to these arguments, if any.
    fn assigned(self, assignment: &Assignment, arguments: &[Element]) -> Option<Element> {
        let mut places = assignment.places.iter().zip(arguments);
        if places.any(|(place, argument)| place.is_some_and(|place| place != *argument)) {
            return None;
        }
        assignment.value.or_else(|| {
            let Assignment { time, update, .. } = *assignment;
            let mut bindings = self.execution.taken[time].bindings();
            bindings.extend(update.arguments.iter().copied().zip(arguments.iter().copied()));
            State { time, ..self }.new_value(update, &mut bindings)
        })
    }
}

impl Interpretation for State<'_> {
    fn sizes(&self) -> Sizes {
        self.execution.values.sizes()
    }

    fn look_up(&self, symbol: SymbolId, arguments: &[Element]) -> Element {
        if let Some(meaning) = PROGRAM.meanings[symbol.0] {
            return meaning(&self.execution.values, arguments);
        }
        let all = &self.execution.assignments[symbol.0];
        let earlier = &all[..all.partition_point(|it| it.time < self.time)];
        earlier.iter().rev().find_map(|it| self.assigned(it, arguments)).unwrap_or_else(|| {
            let initial = theory().symbol(symbol).initial.as_ref();
            self.value(initial.expect("state has an initial value"), &mut Vec::new())
        })
    }
}
