//! The user's description of a correct system.

use std::fmt::Debug;

use proptest::strategy::Strategy;

/// What your system should do, written as simply as you can: in memory, and one operation at a time.
///
/// A value of the type is a state, and [`Default`] is the state of a new system. A
/// [`Storage`](crate::Storage) test compares it with what an engine recovers. With the feature
/// `own-model`, a [`Cluster`](crate::Cluster) checks its clients' answers against it.
///
/// ```
/// use std::collections::BTreeMap;
///
/// use quorate_harness::Model;
/// use quorate_harness::proptest::prelude::*;
///
/// #[derive(Clone, Debug, Default, PartialEq)]
/// struct Map(BTreeMap<u8, u32>);
///
/// #[derive(Clone, Debug)]
/// enum Operation {
///     Insert(u8, u32),
///     Remove(u8),
/// }
///
/// impl Model for Map {
///     type Operation = Operation;
///     /// The value that the key had before.
///     type Answer = Option<u32>;
///
///     fn operations() -> impl Strategy<Value = Operation> {
///         prop_oneof![
///             3 => (0..4_u8, any::<u32>()).prop_map(|(key, value)| Operation::Insert(key, value)),
///             1 => (0..4_u8).prop_map(Operation::Remove),
///         ]
///     }
///
///     fn apply(&mut self, operation: &Operation) -> Option<u32> {
///         match *operation {
///             Operation::Insert(key, value) => self.0.insert(key, value),
///             Operation::Remove(key) => self.0.remove(&key),
///         }
///     }
/// }
/// ```
pub trait Model: Clone + Debug + Default + PartialEq {
    /// What a caller can ask for.
    type Operation: Clone + Debug;

    /// What an operation returns, or `()`. A refusal that is part of the contract, such as "the queue
    /// is empty", is an answer and no error.
    type Answer: Clone + Debug + PartialEq;

    /// The operations to try. Few keys make them meet, and many values tell the writes apart.
    fn operations() -> impl Strategy<Value = Self::Operation>;

    /// The operations that a [`Storage`](crate::Storage) test tries in this state, such as the removal
    /// of a key that exists. By default they are the same in each.
    ///
    /// This is no precondition: after a fault, an earlier operation may not have taken effect.
    fn next_operations(&self) -> impl Strategy<Value = Self::Operation> {
        Self::operations()
    }

    /// Carries out an operation, and returns the right answer. Any operation can come in any state.
    fn apply(&mut self, operation: &Self::Operation) -> Self::Answer;

    /// Whether two operations leave the same state in either order. Only those may
    /// [overlap](crate::Engine::call) in a [`Storage`](crate::Storage) test.
    fn commute(_one: &Self::Operation, _other: &Self::Operation) -> bool {
        false
    }

    /// Whether an operation never changes the state. This only speeds up the check of a cluster, but
    /// by a lot.
    fn is_read(_operation: &Self::Operation) -> bool {
        false
    }
}
