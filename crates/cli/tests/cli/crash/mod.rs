//! Tests `quorate crash`.

mod fixture;
mod output_folder;
mod reports;
mod verdicts;
