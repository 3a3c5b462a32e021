//! What a storage test asks of the user's engine.

use crate::error::Result;
use crate::model::Model;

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
