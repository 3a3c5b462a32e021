//! Why a run fails, as data and in words. Nothing here knows a plan or runs one.
//!
//! | module | job |
//! | --- | --- |
//! | `early_exit` | the kinds of failures, and the last lines that explain one |
//! | `assertion` | a test, and the line at which it has failed |
//! | `known_failures` | the names by which a user sets them aside |
//! | `headline` | the first line of a message |
//! | `printed_errors` | finds the errors in a program's output |

pub mod assertion;
pub mod early_exit;
pub mod headline;
pub(crate) mod known_failures;
pub mod printed_errors;

/// The count of the runs in which services have failed to start, although no fault was injected.
#[doc(hidden)]
pub const START_FAILED: &str = "start_failed";
