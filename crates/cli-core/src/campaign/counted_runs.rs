//! The part of a summary about the failures that were set aside, the SDKs' errors, and the lists
//! of marks.

use quorate_engine::campaign::{KNOWN_FAILURE_PREFIX, MarkList, SDK_ERROR_PREFIX, Tally};
use quorate_history::user_text::printable;
use serde_json::{Value, json};

use crate::flag_value_parsers::{count, plural};

/// How many entries of a list a summary has without `--verbose`.
const MAX_ENTRIES_LISTED: usize = 8;

/// Adds the fields that have any entries to the summary's line.
pub(super) fn add_to_json(total: &Tally, line: &mut Value) {
    let own = [("known_failures", KNOWN_FAILURE_PREFIX), ("sdk_errors", SDK_ERROR_PREFIX)];
    for (field, prefix) in
        own.into_iter().chain(MarkList::ALL.iter().map(|it| (it.field, it.prefix)))
    {
        let runs = total.runs_by_name(prefix);
        if !runs.is_empty() {
            line[field] = json!(runs);
        }
    }
}

/// The heading of a list and a line for each entry, the most frequent first. An empty one has no
/// lines.
pub fn list_lines(total: &Tally, list: MarkList, is_verbose: bool) -> Vec<String> {
    let mut entries = Vec::from_iter(total.runs_by_name(list.prefix));
    if entries.is_empty() {
        return Vec::new();
    }
    entries.sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
    let listed = if is_verbose { entries.len() } else { MAX_ENTRIES_LISTED };
    let line =
        |&(entry, runs): &(&str, u64)| format!("  {} in {}", printable(entry), plural(runs, "run"));
    let mut lines = vec![format!("{}:", list.heading)];
    lines.extend(entries.iter().take(listed).map(line));
    if let more @ 1.. = entries.len().saturating_sub(listed) {
        lines.push(format!("  and {more} more (--format json has all)"));
    }
    lines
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
            "known, but never seen (fixed, rare or misspelt): {}",
            missing.join(", ")
        ));
    }
    if !errors.is_empty() {
        warnings.push(format!("an SDK has failed: {}", errors.join("; ")));
    }
    warnings
}
