//! The part of a summary about the failures that were set aside, and about the SDKs' errors.

use quorate_engine::campaign::{KNOWN_FAILURE_PREFIX, SDK_ERROR_PREFIX, Tally};
use quorate_history::user_text::printable;
use serde_json::{Value, json};

use crate::flag_value_parsers::{count, plural};

/// Adds the fields that have any entries to the summary's line.
pub(super) fn add_to_json(total: &Tally, line: &mut Value) {
    for (field, prefix) in
        [("known_failures", KNOWN_FAILURE_PREFIX), ("sdk_errors", SDK_ERROR_PREFIX)]
    {
        let runs = total.runs_by_name(prefix);
        if !runs.is_empty() {
            line[field] = json!(runs);
        }
    }
}

/// A line for each known failure that has occurred.
pub(super) fn known_failures(total: &Tally) -> Vec<String> {
    let occurred =
        total.runs_by_name(KNOWN_FAILURE_PREFIX).into_iter().filter(|(_, runs)| *runs > 0);
    let line = |(name, runs)| {
        format!("\"{}\" in {} of {}", printable(name), count(runs), plural(total.seeds, "run"))
    };
    occurred.map(line).collect()
}

/// One warning about the known failures that have not occurred, and one about the SDKs' errors.
pub(super) fn warnings(total: &Tally) -> Vec<String> {
    let missing =
        total.runs_by_name(KNOWN_FAILURE_PREFIX).into_iter().filter(|(_, runs)| *runs == 0);
    let missing = Vec::from_iter(missing.map(|(name, _)| format!("\"{}\"", printable(name))));
    let errors = total.runs_by_name(SDK_ERROR_PREFIX).into_iter();
    let errors =
        errors.map(|(error, runs)| format!("{} ({})", printable(error), plural(runs, "run")));
    let errors = Vec::from_iter(errors);
    let mut warnings = Vec::new();
    if !missing.is_empty() {
        warnings.push(format!(
            "known, but in no run (fixed, rare or misspelt): {}",
            missing.join(", ")
        ));
    }
    if !errors.is_empty() {
        warnings.push(format!("an SDK has failed: {}", errors.join("; ")));
    }
    warnings
}
