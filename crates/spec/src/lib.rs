//! The specification of the consensus protocol, without any of the core's code.
//!
//! A specification is a set of plain states and the steps between them, with the properties of
//! every state. The crate `models` searches it, and `docs/internals/specification.md` explains it.
//!
//! In [`atomic`], an election, a replicated entry and a commit are one step each. In [`messages`],
//! the steps are single messages, writes and crashes. [`trace`] checks a run against the latter.
//!
//! ```
//! use quorate_spec::atomic::{Atomic, Group, Step};
//!
//! // Three servers, one term, logs of one entry.
//! let model = Atomic::new(1, 1, &[Group::of(0b111)], &[]);
//! let mut elected = 0;
//! model.steps(&model.initial(), |step, after| {
//!     assert!(matches!(step, Step::Elect { .. }), "only elections are possible at first");
//!     elected += after.servers.iter().filter(|server| server.leads).count();
//! });
//! assert_eq!(elected, 6, "each server wins with the vote of either other one");
//! ```

pub mod atomic;
pub mod messages;
pub mod trace;
