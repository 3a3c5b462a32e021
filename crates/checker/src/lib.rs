//! Verdicts on client histories. This crate knows nothing of the code that produced them.
//!
//! [`check`] takes a history and says whether a store that keeps its promises could have answered
//! so: `valid`, `invalid` with the reason in one sentence, or `unknown` when a limit was reached
//! or the history holds something that is not judged. It has its own small models of what a store
//! should answer, reads no clock and starts no thread: the same history and limits give the same
//! verdict, always.
//!
//! [`isolation`] judges transactions at other consistency levels, and names their anomalies.
//!
//! [`Workload`] makes histories that are valid by construction, of any size.

mod budget;
mod certify;
mod checks;
mod counter;
mod eras;
mod etcd;
mod generate;
mod held;
pub mod isolation;
mod joint;
mod judge;
mod kv;
mod minimize;
pub mod object;
mod onset;
mod operations;
mod pieces;
mod reasons;
mod register;
mod search;
mod shrink;
mod table;
mod transactions;
mod vectors;
mod verdict;
mod windows;
mod workloads;
mod zones;

pub use budget::Options;
pub use certify::certify;
pub use checks::{Found, check, check_each, check_while_reading};
#[doc(hidden)]
pub use generate::Random;
pub use generate::{Generated, TransactionKind, Workload};
pub use minimize::minimize;
pub use onset::{Onset, onset};
pub use reasons::{Cause, Late, Reasons, reasons};
pub use verdict::{Counterexample, Guarantee, Report, Verdict, Violation};
