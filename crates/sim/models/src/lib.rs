//! Model checking: searches of the protocol's specification, and of the shipped consensus core
//! itself.
//!
//! A search covers all states of a small space, and random walks explore larger ones. This crate
//! reads no clock: a caller that wants a time limit sets [`RunOptions::stop`].
//!
//! | module | contents |
//! | --- | --- |
//! | `registry` | the models ([`registry()`]), and [`run`], [`explore`], [`replay`] |
//! | `default_search` | what a run searches if it names no size |
//! | `atomic_spec`, `message_spec` | the models of the specification, which is in the crate `spec` |
//! | `raft_implementation` | the models of the shipped core, for safety and for liveness |
//! | `frames` | a path as the picture of a cluster shows it |
//! | `search` | our own search and random walks, for all of these |
//! | `with_stateright` | the searches of `election` and `joint`, and the Explorer (feature `stateright`) |
//!
//! ```
//! use quorate_models::{Outcome, RunOptions, run};
//!
//! let report = run("raft", &RunOptions::default()).expect("a listed model");
//! assert_eq!(report.outcome(), Outcome::Sound);
//! ```

mod atomic_spec;
mod default_search;
mod frames;
mod interner;
mod message_spec;
#[cfg(test)]
mod proof_tie;
mod raft_configurations;
mod raft_implementation;
mod registry;
mod report;
mod run_options;
mod search;
mod size_parameter;
#[cfg(feature = "stateright")]
mod with_stateright;

pub use default_search::{DefaultSearch, Extent};
#[doc(hidden)]
pub use frames::{Frame, Frames};
#[doc(hidden)]
pub use registry::frames;
pub use registry::{Checks, Error, ModelInfo, explore, registry, replay, run, run_each};
pub use report::{Expectation, Outcome, PropertyReport, Replay, Report, Trail, Verdict};
pub use run_options::{Planted, RunOptions, is_rule};
pub use size_parameter::{Bounds, Parameter, Sizes};
