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
mod checks;
mod delta_debugging;
mod deprecated;
mod dispatch;
mod etcd;
mod evidence;
mod generate;
mod hash_table;
pub mod isolation;
mod linearizability;
pub mod object;
mod operations;
mod reasons;
mod search;
mod transactions;
mod verdict;
mod window_buffer;
mod workloads;

pub use budget::Options;
pub use checks::{StreamingReport, check, check_each, check_while_reading};
pub use deprecated::*;
pub use evidence::certify::certify;
pub use evidence::minimize::minimize;
pub use evidence::valid_prefix::{ValidPrefix, longest_valid_prefix};
#[doc(hidden)]
pub use generate::Random;
pub use generate::{Generated, TransactionKind, Workload};
pub use reasons::{Cause, Late, Reasons, reasons};
pub use verdict::{Counterexample, Guarantee, Report, Verdict, Violation};
