//! Tests of the checker's verdicts on valid, invalid, imported and random histories.
#![expect(clippy::disallowed_methods, reason = "histories are read from the corpus")]

mod agrees_with_etcd_validator;
mod altered_answers;
mod blamed_answers;
mod certificates;
mod common;
mod corpus_verdicts;
mod differential;
mod foreign_formats;
mod garbage_reads;
mod growth;
mod history_generator;
mod isolation;
mod jepsen_workloads;
mod large_histories;
mod logs;
mod maelstrom_workloads;
mod minimize;
mod search_limits;
mod streaming;
mod verdict_per_guarantee;
mod wrong_answer_explanations;
