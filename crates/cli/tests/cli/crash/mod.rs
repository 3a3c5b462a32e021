//! Tests `quorate crash`.

mod checks;
mod disk;
mod fixture;
mod names;
mod output_folder;
mod passes;
mod reader;
mod reports;
mod sweep;
mod variants;
mod verdicts;
