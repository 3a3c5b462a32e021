//! The notes of a report: the parts of a file that no verdict covers, and the assumptions about it.

use quorate_base::counts::{count, plural};
use quorate_history::{EventCount, Remarks};

/// The text names at most this many clients.
const MAX_NAMED_CLIENTS: usize = 20;
/// What is left of 80 columns after a label. Beyond it each function gets a line.
const MAX_OUTCOMES_WIDTH: usize = 66;

/// The report's lines about what was skipped, moved or assumed, each as a label and a text.
pub(crate) fn report_lines(remarks: &Remarks) -> Vec<(&'static str, String)> {
    let counted = |count: &EventCount| {
        let place = count.line.map_or_else(String::new, |line| match count.events {
            1 => format!(", in line {line}"),
            _ => format!(", from line {line}"),
        });
        format!("{}{place}: {}", plural(count.events, "event"), count.reason.in_words())
    };
    let mut lines = Vec::new();
    lines.extend(remarks.skipped.iter().map(|count| ("skipped:", counted(count))));
    lines.extend(remarks.out_of_order.iter().map(|count| ("order:", counted(count))));
    lines.extend(remarks.assumed.iter().map(|reading| ("assumed:", reading.clone())));
    let mut clients: Vec<_> = remarks.named_clients.iter().collect();
    clients.sort_by_key(|(_, number)| **number);
    let shown = clients.iter().take(MAX_NAMED_CLIENTS);
    let mut shown: Vec<_> = shown.map(|(name, number)| format!("{number} is {name:?}")).collect();
    if clients.len() > shown.len() {
        shown.push("--format json lists all".to_owned());
    }
    if !shown.is_empty() {
        lines.push(("clients:", shown.join(", ")));
    }
    lines
}

/// Those lines, each after a line break.
pub(crate) fn in_words(remarks: &Remarks) -> String {
    let lines = report_lines(remarks).into_iter();
    lines.map(|(label, text)| format!("\n  {label:<11} {text}")).collect()
}

/// The line with the outcomes of each function, after a line break.
pub(crate) fn outcomes_in_words(remarks: &Remarks) -> String {
    let functions = remarks.outcomes.iter().map(|(function, outcomes)| {
        let others = [(outcomes.failed, "failed"), (outcomes.unknown, "unknown")];
        let others = others.iter().filter(|(number, _)| *number > 0);
        let others =
            String::from_iter(others.map(|(number, how)| format!(", {} {how}", count(*number))));
        format!("{} {} ok{others}", function.escape_debug(), count(outcomes.ok))
    });
    let functions = Vec::from_iter(functions);
    let fits = functions.join("; ").len() <= MAX_OUTCOMES_WIDTH;
    let line = functions.join(if fits { "; " } else { "\n              " });
    if line.is_empty() { line } else { format!("\n  outcomes:   {line}") }
}

/// One line for each remark about the file `name`.
pub(crate) fn notes(name: &str, remarks: &Remarks, is_invalid: bool) -> Vec<String> {
    let mut notes = Vec::new();
    for (field, line) in &remarks.unknown_fields {
        notes.push(format!(
            "{name}:{line}: the field \"{field}\" is not known here, and is not judged"
        ));
    }
    if let Some(value) = &remarks.initial {
        notes.push(format!(
            "{name}: registers are taken to start with {value}: the first answers show that before \
             anybody has written it; --initial names another start"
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
    if let Some(value) = remarks.doubtful_initial.as_ref().filter(|_| is_invalid) {
        let word = quorate_base::user_text::shell_word(value.to_string());
        notes.push(format!(
            "{name}: if registers start with {value}, which is read before anybody wrote it, say so with \
             --initial{}{word}", if word.starts_with('-') { '=' } else { ' ' }
        ));
    }
    notes
}
