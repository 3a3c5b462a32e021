//! Tests `quorate crash`.

mod fixture;
mod verdicts;
