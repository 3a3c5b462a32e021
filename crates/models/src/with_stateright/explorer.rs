//! The models of our own search as stateright's models: for its Explorer, and for tests that
//! compare the numbers of states.

use std::fmt;
use std::hash::{Hash, Hasher};

use stateright::Property;

use crate::search::Model;

/// A model of our own search that implements stateright's trait.
pub(crate) struct ExplorerModel<M>(pub(crate) M);

/// A state with its description. Two states are equal if they differ only by a permutation of
/// interchangeable servers.
#[derive(Clone)]
pub(crate) struct DescribedState<S, P> {
    state: S,
    packed: P,
    text: String,
}

impl<S, P: PartialEq> PartialEq for DescribedState<S, P> {
    fn eq(&self, other: &DescribedState<S, P>) -> bool {
        self.packed == other.packed
    }
}

impl<S, P: Hash> Hash for DescribedState<S, P> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.packed.hash(state);
    }
}

impl<S, P> fmt::Debug for DescribedState<S, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl<M: Model> ExplorerModel<M> {
    fn show(&self, state: M::State) -> DescribedState<M::State, M::Packed> {
        DescribedState { packed: self.0.pack(&state), text: self.0.describe_state(&state), state }
    }

    fn steps(&self, state: &M::State) -> Vec<(M::Step, M::State)> {
        let mut next = Vec::new();
        self.0.steps(state, &mut next);
        next
    }

    /// The `I`-th property's condition: stateright takes plain functions.
    fn holds<const I: u32>(&self, state: &DescribedState<M::State, M::Packed>) -> bool {
        self.0.violations(&state.state) >> I & 1 == 0
    }
}

impl<M: Model> stateright::Model for ExplorerModel<M> {
    type State = DescribedState<M::State, M::Packed>;
    type Action = M::Step;

    fn init_states(&self) -> Vec<Self::State> {
        vec![self.show(self.0.initial())]
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<M::Step>) {
        actions.extend(self.steps(&state.state).into_iter().map(|(step, _)| step));
    }

    fn next_state(&self, state: &Self::State, action: M::Step) -> Option<Self::State> {
        let next = self.steps(&state.state).into_iter().find(|(step, _)| *step == action);
        next.map(|(_, after)| self.show(after))
    }

    fn format_action(&self, action: &M::Step) -> String {
        self.0.describe_step(*action)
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
        let names = self.0.always();
        assert!(names.len() <= conditions.len(), "{} properties need more rows", names.len());
        let named = names.into_iter().zip(conditions);
        named.map(|(name, condition)| Property::always(name, condition)).collect()
    }
}
