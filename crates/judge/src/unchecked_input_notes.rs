//! The notes of a report: the parts of a file that no verdict covers, and the assumptions about it.

use quorate_checker::Verdict;
use quorate_history::Remarks;

/// One line for each remark about the file `name`.
pub(crate) fn notes(name: &str, remarks: &Remarks, verdict: &Verdict) -> Vec<String> {
    let mut notes = Vec::new();
    for (field, line) in &remarks.unknown_fields {
        notes.push(format!(
            "{name}:{line}: the field \"{field}\" is not known here, and is not judged"
        ));
    }
    if let Some(value) = &remarks.initial {
        notes.push(format!(
            "{name}: registers are taken to start with {value}: every read before the first write answers \
             that, and nobody writes it; --initial names another start"
        ));
    }
    if let Some(first) = remarks.first_unread {
        let (lines, verb) = match remarks.unread_lines {
            1 => ("1 line".to_owned(), "looks like an operation and was"),
            lines => (format!("{lines} lines"), "look like operations and were"),
        };
        notes.push(format!("{name}:{first}: {lines} {verb} not read, from this one on"));
    }
    if let Some(first) = remarks.first_late {
        notes.push(format!(
            "{name}:{first}: this event happened before that of an earlier line, so the events were sorted by \
             time"
        ));
    }
    if let Some(first) = remarks.first_fraction {
        notes.push(format!(
            "{name}:{first}: the time is no whole number; times are taken as nanoseconds"
        ));
    }
    if remarks.is_mostly_unobserved() {
        notes.push(format!(
            "{name}: {} of {} answers say nothing that could be judged",
            remarks.unobserved, remarks.answers
        ));
    }
    if let (Verdict::Invalid(_), Some(value)) = (verdict, &remarks.doubtful_initial) {
        let word = quorate_history::user_text::shell_word(value.to_string());
        notes.push(format!(
            "{name}: if registers start with {value}, which is read before anybody wrote it, say so with \
             --initial{}{word}", if word.starts_with('-') { '=' } else { ' ' }
        ));
    }
    notes
}
