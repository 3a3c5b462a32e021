//! Released names that have been replaced.
#![expect(deprecated, reason = "this module keeps them")]

use crate::engine::campaign;
pub use crate::engine::campaign::investigate;
use crate::schedule::Schedule;

/// The report of a shrunk failure.
#[deprecated(note = "use `engine::campaign::Investigation`")]
pub type FailureReport = campaign::FailureReport<Schedule>;
