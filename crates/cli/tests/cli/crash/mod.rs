//! Tests `quorate crash`.

mod checks;
mod disk;
mod fixture;
mod output_folder;
mod reports;
mod sweep;
mod verdicts;
