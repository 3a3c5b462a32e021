//! Tests `quorate crash`.

mod checks;
mod disk;
mod fixture;
mod grounds;
mod output_folder;
mod reader;
mod reports;
mod sweep;
mod variants;
mod verdicts;
