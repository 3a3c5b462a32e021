//! Tests `quorate crash`.

mod disk;
mod fixture;
mod output_folder;
mod reports;
mod verdicts;
