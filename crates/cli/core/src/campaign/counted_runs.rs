//! The part of a summary about the failures that were set aside, the SDKs' errors, and the lists
//! of marks.
//!
//! # Limits
//!
//! A run keeps the first 64 unknown hosts and refused calls, and a campaign the first 200 of each
//! in alphabetical order. Others appear once the listed ones have been dealt with.

use std::collections::BTreeMap;

use quorate_base::advice::Setting;
use quorate_base::counts::{count, plural};
use quorate_base::user_text::printable;
use quorate_engine::campaign::{MarkKind, Tally, doubt};
use serde_json::{Value, json};

/// How many entries of a list a summary has without `--verbose`.
const MAX_ENTRIES_LISTED: usize = 8;

/// A list in the summary of a campaign.
pub struct SummaryList {
    /// Its field in JSON.
    pub field: &'static str,
    /// The word in the summary's margin.
    pub label: &'static str,
    pub heading: &'static str,
    /// Each with its number of runs.
    pub entries: BTreeMap<String, u64>,
}

/// The lists of what programs have asked for in vain, under any front end.
pub fn unmet_requests(total: &Tally) -> Vec<SummaryList> {
    let entries = |kind| {
        total.marks_of(kind).into_iter().map(|(name, runs)| (name.to_owned(), runs)).collect()
    };
    vec![
        SummaryList {
            entries: entries(MarkKind::UnknownHost),
            field: "unknown_hosts",
            label: "outside",
            heading: "hosts that could not be reached, and may need a mock",
        },
        SummaryList {
            entries: entries(MarkKind::UnsimulatedCall),
            field: "unsimulated_calls",
            label: "refused",
            heading: "calls that failed because they are not simulated",
        },
    ]
}

/// Adds the fields that have any entries to the summary's line.
pub(super) fn add_to_json(total: &Tally, lists: &[SummaryList], line: &mut Value) {
    for list in lists.iter().filter(|list| !list.entries.is_empty()) {
        line[list.field] = json!(list.entries);
    }
    let own = [("known_failures", MarkKind::KnownFailure), ("sdk_errors", MarkKind::SdkError)];
    for (field, kind) in own {
        let runs = total.marks_of(kind);
        if !runs.is_empty() {
            line[field] = json!(runs);
        }
    }
}

impl SummaryList {
    /// The heading of a list and a line for each entry, the most frequent first. An empty one has no
    /// lines.
    pub fn lines(&self, is_verbose: bool) -> Vec<String> {
        let mut entries =
            Vec::from_iter(self.entries.iter().map(|(entry, runs)| (&**entry, *runs)));
        if entries.is_empty() {
            return Vec::new();
        }
        entries.sort_by_key(|(_, runs)| std::cmp::Reverse(*runs));
        let listed = if is_verbose { entries.len() } else { MAX_ENTRIES_LISTED };
        let line = |&(entry, runs): &(&str, u64)| {
            format!("  {} in {}", printable(entry), plural(runs, "run"))
        };
        let mut lines = vec![format!("{}:", self.heading)];
        lines.extend(entries.iter().take(listed).map(line));
        if let more @ 1.. = entries.len().saturating_sub(listed) {
            let hint = Setting::FORMAT.with_value("json").map(|json| format!(" ({json} has all)"));
            lines.push(format!("  and {more} more{}", hint.unwrap_or_default()));
        }
        lines
    }
}

/// A line for each known failure that has occurred.
pub fn known_failure_lines(total: &Tally) -> Vec<String> {
    let occurred = total.marks_of(MarkKind::KnownFailure).into_iter().filter(|(_, runs)| *runs > 0);
    let line = |(name, runs)| {
        format!("\"{}\" in {} of {}", printable(name), count(runs), plural(total.seeds, "run"))
    };
    occurred.map(line).collect()
}

/// One warning about the known failures that have not occurred, and one about the SDKs' errors.
pub fn mark_warnings(total: &Tally) -> Vec<String> {
    unseen_failures(total).into_iter().chain(sdk_errors(total)).collect()
}

fn unseen_failures(total: &Tally) -> Option<String> {
    let missing = total.marks_of(MarkKind::KnownFailure).into_iter().filter(|(_, runs)| *runs == 0);
    let missing = missing.filter(|(name, _)| !doubt::has_name(name));
    let missing = Vec::from_iter(missing.map(|(name, _)| format!("\"{}\"", printable(name))));
    (!missing.is_empty())
        .then(|| format!("known, but never seen (fixed, rare or misspelt): {}", missing.join(", ")))
}

/// The second of the [`mark_warnings`].
pub fn sdk_errors(total: &Tally) -> Option<String> {
    let errors = total.marks_of(MarkKind::SdkError).into_iter();
    let errors =
        errors.map(|(error, runs)| format!("{} ({})", printable(error), plural(runs, "run")));
    let errors = Vec::from_iter(errors);
    (!errors.is_empty()).then(|| format!("an SDK has failed: {}", errors.join("; ")))
}
