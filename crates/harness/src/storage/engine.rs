//! What a storage test asks of the user's engine.

use crate::error::Result;
use crate::model::Model;

/// An operation that another thread can carry out.
pub type Call = Box<dyn FnOnce() -> Result + Send>;

/// A storage engine that should behave like the model `M`.
///
/// You can implement it for a type of another crate, since `M` is yours. Dropping the value has to close
/// the engine, so that it can be opened again.
pub trait Engine<M: Model> {
    /// Carries out an operation, and returns its answer.
    ///
    /// # Errors
    /// If the disk has failed. The operation may then take effect or not, and the test goes on with the
    /// next one. Without a fault, an error fails the test.
    fn apply(&mut self, operation: &M::Operation) -> Result<M::Answer>;

    /// The same operation for another thread, if the engine takes several callers at once. Some
    /// operations that [commute](Model::commute) then overlap, which tests a group commit.
    ///
    /// The call has to be durable, and its answer is not checked. The test may drop it unmade.
    fn call(&mut self, _operation: &M::Operation) -> Option<Call> {
        None
    }

    /// Reads all that the engine holds, as a state of the model.
    ///
    /// # Errors
    /// If it cannot be read, which fails the test.
    fn contents(&mut self) -> Result<M>;

    /// Whether the engine promises, when this operation returns, that it and all earlier ones are on
    /// disk. By default every operation does.
    ///
    /// If your engine buffers its writes, return `true` only for those that flush. A crash may then lose
    /// the operations since the last flush, but only from the end.
    fn is_durable(_operation: &M::Operation) -> bool {
        true
    }
}
