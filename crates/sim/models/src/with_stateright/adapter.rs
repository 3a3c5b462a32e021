//! Our models as stateright's, for its search and its Explorer.
//!
//! All have one type here. Stateright's checkers are generic, and a copy of them for each model would
//! be a third of what this crate has to optimise.

use std::any::Any;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use stateright::Property;

use super::search::Narrate;
use crate::search::{Model, bits};

/// A model that implements stateright's trait. The Explorer's heading is the name of this type.
pub(crate) struct RaftModel {
    initial: State,
    always: Vec<&'static str>,
    /// The kinds of steps, each with whether a search has to reach it.
    marks: Vec<(&'static str, bool)>,
}

type State = Arc<dyn AnyState>;

/// A state of any model. Two are equal if they differ only by a permutation of interchangeable
/// servers.
pub(crate) trait AnyState: Any + fmt::Debug + Send + Sync {
    /// The state after each possible step.
    fn successors(&self) -> Vec<State>;
    /// The step that has led to this state, in words.
    fn last_step(&self) -> String;
    fn describe(&self) -> String;
    fn violations(&self) -> u32;
    /// The kinds of all possible steps, a bit for each.
    fn marks_ahead(&self) -> u32;
    fn equals(&self, other: &dyn Any) -> bool;
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

struct StateOf<M: Model> {
    /// With its name.
    model: Arc<(&'static str, M)>,
    last_step: Option<M::Step>,
    state: M::State,
}

impl<M: Model> StateOf<M> {
    fn model(&self) -> &M {
        &self.model.1
    }

    fn steps(&self) -> impl Iterator<Item = (M::Step, M::State)> {
        let mut steps = Vec::new();
        self.model().steps(&self.state, &mut steps);
        steps.into_iter()
    }
}

impl<M: Model> AnyState for StateOf<M> {
    fn successors(&self) -> Vec<State> {
        let erase = |(step, state)| {
            Arc::new(StateOf { model: Arc::clone(&self.model), last_step: Some(step), state }) as _
        };
        self.steps().map(erase).collect()
    }

    fn last_step(&self) -> String {
        self.last_step.map(|step| self.model().describe_step(step)).unwrap_or_default()
    }

    fn describe(&self) -> String {
        self.model().describe_state(&self.state)
    }

    fn violations(&self) -> u32 {
        self.model().violations(&self.state)
    }

    fn marks_ahead(&self) -> u32 {
        let mark = |(step, after)| self.model().mark(&self.state, step, &after);
        self.steps().map(mark).fold(0, |all, marks| all | marks)
    }

    fn equals(&self, other: &dyn Any) -> bool {
        let pack = |it: &Self| it.model().pack(&it.state);
        other.downcast_ref::<Self>().is_some_and(|other| pack(self) == pack(other))
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.model().pack(&self.state).hash(&mut hasher);
    }
}

/// The Explorer shows this. By itself it marks a violation only once its own search has found it.
impl<M: Model> fmt::Debug for StateOf<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "model {}: {}", self.model.0, self.describe())?;
        let names = self.model().always();
        bits(self.violations()).try_for_each(|at| write!(f, "\n✗ {} is violated", names[at]))
    }
}

impl PartialEq for dyn AnyState {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}

impl Hash for dyn AnyState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_into(hasher);
    }
}

type Condition = fn(&RaftModel, &State) -> bool;

/// Stateright's conditions are plain functions, so there is a pair for each bit.
macro_rules! conditions {
    ($($bit:literal)*) => {
        [$((
            |_, state| state.violations() & (1 << $bit) == 0,
            |_, state| state.marks_ahead() & (1 << $bit) != 0,
        )),*]
    };
}

/// For each bit: that the property with this number holds, and that a step of that kind is possible.
const CONDITIONS: [(Condition, Condition); 32] = conditions!(
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
);

impl RaftModel {
    pub(crate) fn new<M: Model>(name: &'static str, model: M) -> RaftModel {
        let (always, marks, state) = (model.always(), model.marks(), model.initial());
        let initial = Arc::new(StateOf { model: Arc::new((name, model)), last_step: None, state });
        RaftModel { initial, always, marks }
    }
}

impl stateright::Model for RaftModel {
    type State = State;
    /// The state that a step leads to.
    type Action = State;

    fn init_states(&self) -> Vec<State> {
        vec![Arc::clone(&self.initial)]
    }

    fn actions(&self, state: &State, actions: &mut Vec<State>) {
        actions.extend(state.successors());
    }

    fn next_state(&self, _: &State, after: State) -> Option<State> {
        Some(after)
    }

    fn format_action(&self, after: &State) -> String {
        after.last_step()
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let always = self.always.iter().zip(CONDITIONS);
        let always = always.map(|(name, (holds, _))| Property::always(name, holds));
        let marks = self.marks.iter().zip(CONDITIONS).filter(|((_, is_expected), _)| *is_expected);
        let marks = marks.map(|((name, _), (_, is_ahead))| Property::sometimes(name, is_ahead));
        always.chain(marks).collect()
    }
}

impl Narrate for RaftModel {
    fn describe(&self, state: &State) -> String {
        state.describe()
    }

    fn narrate(&self, _: &State, _: &State, after: &State) -> String {
        after.last_step()
    }
}
