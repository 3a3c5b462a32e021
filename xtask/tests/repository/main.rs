//! Tests that read the repository: its layers, its names, its manual and its generated code.
//!
//! They say nothing of the product, so `cargo test` leaves them to the gate.
#![expect(clippy::disallowed_methods, reason = "tests that read the source tree")]

mod banned_words_in_names;
mod crates;
mod docs_cite_existing_tests;
mod generated_protobuf_is_current;
mod hosted_workflow;
mod layers;
mod methods_have_invariants;
mod module_files;
mod one_writer;
mod retired_words;
mod seeded_tests;
mod shared_builds;
mod simulator_asks_what_server_asks;
mod skipped_tests;
