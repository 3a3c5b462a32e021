//! The models of our own search as stateright's models: for its Explorer, and for tests that
//! compare the numbers of states.
//!
//! All have one type here. Stateright's checkers are generic, and a copy of them for each model would
//! be a third of what this crate has to optimise.

use std::any::Any;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use stateright::Property;

use crate::search::Model;

/// A model of our own search that implements stateright's trait.
pub(crate) struct ExplorerModel {
    initial: Arc<dyn AnyState>,
    properties: Vec<&'static str>,
}

/// A state of any model. Two are equal if they differ only by a permutation of interchangeable
/// servers.
pub(crate) trait AnyState: Any + fmt::Debug + Send + Sync {
    /// Each step in words, with the state after it.
    fn steps(&self) -> Vec<(String, Arc<dyn AnyState>)>;
    fn violations(&self) -> u32;
    fn equals(&self, other: &dyn Any) -> bool;
    fn hash_into(&self, hasher: &mut dyn Hasher);
}

struct StateOf<M: Model> {
    model: Arc<M>,
    state: M::State,
}

impl<M: Model> AnyState for StateOf<M> {
    fn steps(&self) -> Vec<(String, Arc<dyn AnyState>)> {
        let mut steps = Vec::new();
        self.model.steps(&self.state, &mut steps);
        let erase = |(step, state)| {
            let after = StateOf { model: Arc::clone(&self.model), state };
            (self.model.describe_step(step), Arc::new(after) as _)
        };
        steps.into_iter().map(erase).collect()
    }

    fn violations(&self) -> u32 {
        self.model.violations(&self.state)
    }

    fn equals(&self, other: &dyn Any) -> bool {
        let other = other.downcast_ref::<Self>();
        other.is_some_and(|other| self.model.pack(&self.state) == self.model.pack(&other.state))
    }

    fn hash_into(&self, mut hasher: &mut dyn Hasher) {
        self.model.pack(&self.state).hash(&mut hasher);
    }
}

impl<M: Model> fmt::Debug for StateOf<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.model.describe_state(&self.state))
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

impl ExplorerModel {
    pub(crate) fn new<M: Model>(model: M) -> ExplorerModel {
        ExplorerModel {
            properties: model.always(),
            initial: Arc::new(StateOf { state: model.initial(), model: Arc::new(model) }),
        }
    }

    /// The `I`-th property's condition: stateright takes plain functions.
    fn holds<const I: u32>(&self, state: &Arc<dyn AnyState>) -> bool {
        state.violations() >> I & 1 == 0
    }
}

impl stateright::Model for ExplorerModel {
    type State = Arc<dyn AnyState>;
    type Action = (String, Self::State);

    fn init_states(&self) -> Vec<Self::State> {
        vec![Arc::clone(&self.initial)]
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        actions.extend(state.steps());
    }

    fn next_state(&self, _: &Self::State, (_, after): Self::Action) -> Option<Self::State> {
        Some(after)
    }

    fn format_action(&self, (text, _): &Self::Action) -> String {
        text.clone()
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let conditions: [fn(&Self, &Self::State) -> bool; 16] = [
            Self::holds::<0>,
            Self::holds::<1>,
            Self::holds::<2>,
            Self::holds::<3>,
            Self::holds::<4>,
            Self::holds::<5>,
            Self::holds::<6>,
            Self::holds::<7>,
            Self::holds::<8>,
            Self::holds::<9>,
            Self::holds::<10>,
            Self::holds::<11>,
            Self::holds::<12>,
            Self::holds::<13>,
            Self::holds::<14>,
            Self::holds::<15>,
        ];
        let names = self.properties.clone();
        assert!(names.len() <= conditions.len(), "{} properties need more rows", names.len());
        let named = names.into_iter().zip(conditions);
        named.map(|(name, condition)| Property::always(name, condition)).collect()
    }
}
