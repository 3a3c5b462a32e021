//! Verdicts on client histories. This crate knows nothing of the code that produced them.
//!
//! [`check`] decides whether a correct store could have produced a history: `valid`, `invalid` with
//! the reason in one sentence, or `unknown` if a limit was reached or the history contains
//! something that is not judged. The crate has its own small models of a store, reads no clock and
//! starts no thread, so the same history and limits always give the same verdict.
//!
//! [`isolation`] judges transactions at other consistency levels, and names their anomalies.
//!
//! [`Workload`] generates histories of any size that are valid by construction.
//!
//! | modules | job |
//! | --- | --- |
//! | `entry_points`, `dispatch_by_model`, `verdict` | the entry points and their results |
//! | `anomaly_class`, `ruling` | the kind of an anomaly as data, by which campaigns group failures |
//! | `linearizability` | registers, counters and texts |
//! | `linearization_search`, [`object`] | the linearizability search, and its interface for your own models |
//! | `etcd` | stores with revisions, leases, watches, locks and permissions |
//! | `transactions`, [`isolation`] | dependency graphs, anomalies and consistency levels |
//! | `workloads` | Jepsen's queues, sets, banks, ids, logs and long forks; Maelstrom's broadcast, counters and echo |
//! | `evidence` | certificates, minimal counterexamples, the longest valid prefix |
//! | `wrong_answer_reasons` | why one answer is wrong, and which answers were possible |
//! | `generate` | valid histories |
//! | `operation_intervals`, `window_buffer` | events paired into operations, in memory or streamed |
//! | `budget`, `delta_debugging`, `hash_table` | shared tools |
//!
//! Finding an order that explains a history is NP-complete. But answers usually reveal most of it:
//! a read of 5 comes after the write of 5. So each check first infers what it can, and searches
//! only for the rest. A search that reaches its limit gives `unknown`, never `valid`.
//!
//! The tests compare the verdicts on small random histories with those of a brute-force search, at
//! every consistency level. The independent verifier has to accept the certificates, and errors
//! that are injected into valid histories have to be found.

mod anomaly_class;
mod budget;
mod delta_debugging;
mod dispatch_by_model;
mod entry_points;
mod etcd;
mod evidence;
mod generate;
mod hash_table;
pub mod isolation;
mod linearizability;
mod linearization_search;
pub mod object;
mod operation_intervals;
mod ruling;
mod transactions;
mod verdict;
mod window_buffer;
mod workloads;
mod wrong_answer_reasons;

#[doc(hidden)]
pub use anomaly_class::AnomalyClass;
pub use budget::Options;
pub use entry_points::{StreamingReport, check, check_each, check_while_reading};
#[doc(hidden)]
pub use entry_points::{check_and_classify, check_each_guarantee};
pub use evidence::certify::certify;
pub use evidence::minimize::minimize;
#[doc(hidden)]
pub use evidence::valid_prefix::longest_valid_prefix_and_class;
pub use evidence::valid_prefix::{ValidPrefix, longest_valid_prefix};
#[doc(hidden)]
pub use generate::Random;
pub use generate::{Generated, TransactionKind, Workload};
#[doc(hidden)]
pub use verdict::VerdictPerGuarantee;
pub use verdict::{Counterexample, Guarantee, Report, Verdict, Violation};
pub use workloads::set_figures::SetFigures;
pub use wrong_answer_reasons::{Cause, Late, Reasons, reasons};
