//! Tests `quorate crash`.

mod fixture;
mod output_folder;
mod verdicts;
