//! Quotes what a test has printed in a message.

use quorate_run_core::failures::early_exit::quote;
use quorate_run_core::plan::Plan;

/// A program's line with paths from the test's folder on.
pub(super) fn shown(plan: &Plan, line: &str) -> String {
    let folder = plan.shown_directory();
    match folder.parent() {
        Some(_) => quote(&line.replace(&format!("{}/", folder.display()), "")),
        None => quote(line),
    }
}
