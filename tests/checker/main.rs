//! Tests of the checker's verdicts on valid, invalid, imported and random histories.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "histories are read from the corpus, and the first seed is fresh"
)]

mod altered_answers;
mod blame;
mod certificates;
mod common;
mod differential;
mod etcd_validator;
mod foreign_formats;
mod garbage_reads;
mod guarantees;
mod history_generator;
mod isolation;
mod jepsen_workloads;
mod large_histories;
mod limits;
mod minimize;
mod streaming;
mod wrong_answer_explanations;
