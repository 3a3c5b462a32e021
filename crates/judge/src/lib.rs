//! The library behind `quorate check`: it reads a history in any format, judges it, explains and
//! minimizes an invalid one, and proves the verdict.
//!
//! ```
//! use quorate_judge::Judge;
//!
//! let stale_read = "
//!     {:process 0, :type :invoke, :f :write, :value 1}
//!     {:process 0, :type :ok,     :f :write, :value 1}
//!     {:process 1, :type :invoke, :f :read,  :value nil}
//!     {:process 1, :type :ok,     :f :read,  :value nil}";
//! let judgement = Judge::new().certificate(true).text("example", stale_read.as_bytes())?;
//!
//! assert!(!judgement.is_valid());
//! assert!(judgement.to_string().contains("but it can only have been 1"));
//! let (proof, history) = judgement.proof().zip(judgement.history()).expect("it is small");
//! assert_eq!(proof.verify(history), Ok(()));
//! # Ok::<(), quorate_judge::Error>(())
//! ```
//!
//! [`Judge::file`] takes a path, and [`Judge::history`] a history in memory. The crate reads no
//! clock and prints nothing.
//!
//! | stage | modules |
//! | --- | --- |
//! | options | `judge`, `limits`, `memory_budget` |
//! | reading | [`input`], `decompress_and_decode`, `jepsen_store` |
//! | checking | `streaming`, `by_model`, `by_consistency_level` |
//! | certificates | `find_and_verify_evidence`, `certificate_files`, `verification` |
//! | result | `judgement`, `json_report`, `verdict_scope`, `unchecked_input_notes` |
//! | report | `headline`, `explain_violation`, `anomaly_report`, `guarantee_report`, `counterexample_report`, `text_timeline`, [`text`] |

mod anomaly_report;
mod by_consistency_level;
mod by_model;
mod certificate_files;
mod counterexample_report;
mod decompress_and_decode;
mod explain_violation;
mod find_and_verify_evidence;
mod guarantee_report;
mod headline;
pub mod input;
mod jepsen_store;
mod json_report;
mod judge;
mod judgement;
mod limits;
mod memory_budget;
mod streaming;
pub mod text;
mod text_timeline;
mod tried_changes;
mod unchecked_input_notes;
mod verdict_scope;
mod verification;

pub use certificate_files::Proof;
#[doc(hidden)]
pub use headline::failure_message;
pub use judge::Judge;
pub use judgement::Judgement;
pub use quorate_base::{Error, ErrorKind};
pub use quorate_checker::Verdict;
/// The types of histories and their recorder, so that a user needs no dependency but this crate.
pub use quorate_history as history;
pub use quorate_history::Consistency;
pub use verification::Verification;
