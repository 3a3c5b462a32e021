//! A proof that the store's consensus protocol is safe at every size.
//!
//! `raft.proof` has the protocol, an inductive invariant, and the properties that follow from it.
//! This crate reads that one text in two ways. As [`Obligation`]s it is a list of queries, each of
//! which an SMT solver has to refute. As a program it is evaluated on finite values: on a solver's
//! counterexample, and in [`tie`] on the runs of the models and of the real code.
//!
//! It starts no solver. `quorate prove` does that.

mod claim;
mod clock_drift;
mod counterexample;
mod counting;
mod edited;
mod evaluation;
mod formula;
mod mistakes;
mod obligations;
mod parser;
mod small_search;
mod smt_lib;
mod structure;
mod theory;
pub mod tie;
mod tokens;

pub use self::counterexample::Counterexample;
pub use self::mistakes::Mistake;
pub use self::obligations::{Obligation, Proof};
pub use self::small_search::SmallSearch;
