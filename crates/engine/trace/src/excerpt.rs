//! Shortens a line for a report, and keeps the error that it tells of.

use serde_json::{Map, Value};

/// Only a longer word is cut in two.
const MAX_WORD_BYTES: usize = 16;
/// The fields of a log line in JSON that have its message, and its error.
const MESSAGE_FIELDS: [&str; 2] = ["msg", "message"];
const ERROR_FIELDS: [&str; 5] = ["error", "err", "exception", "cause", "reason"];
/// Where an error begins within a line, in lower case.
const ERROR_MARKERS: [&str; 8] =
    ["error=", "err=", "error\":", "err\":", "error: ", "exception: ", "caused by", "failed: "];

/// A line in about `max_chars` characters at most, without its colors and tabs. Errors are wrapped
/// from the outside in, so a long line keeps its beginning, and the end of its error.
#[must_use]
pub fn excerpt(line: &str, max_chars: usize) -> String {
    let line = plain(line);
    if line.chars().count() <= max_chars {
        return line;
    }
    if let Some(essence) = message_and_error(&line) {
        return both_ends(&plain(&essence), max_chars);
    }
    let head = first_words(&line, max_chars / 3);
    let lower = line.to_ascii_lowercase();
    let marker = ERROR_MARKERS.iter().filter_map(|marker| lower.rfind(marker)).max();
    // The marker may be the end of a word, as in `IOException: `.
    let start = marker.map(|at| line[..at].trim_end_matches(char::is_alphanumeric).len());
    let rest = max_chars - max_chars / 3;
    match start.filter(|at| *at > head.len() && line[*at..].chars().count() > rest) {
        Some(start) => format!("{head}…{}", both_ends(&line[start..], rest)),
        None => both_ends(&line, max_chars),
    }
}

/// Removes the escape codes of colors, and replaces tabs and line breaks by spaces.
fn plain(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let code_end = part.trim_start_matches(|it: char| it.is_ascii_digit() || it == ';');
        match code_end.strip_prefix('m') {
            Some(rest) => text += rest,
            None => text.extend(["\u{1b}[", part]),
        }
    }
    text.replace(['\t', '\n', '\r'], " ")
}

/// The level, the message and the error of a log line in JSON, if it has an error.
fn message_and_error(line: &str) -> Option<String> {
    let fields: Map<String, Value> = serde_json::from_str(line).ok()?;
    let first = |names: &[&str]| {
        let value = names.iter().find_map(|name| fields.get(*name).filter(|it| !it.is_null()))?;
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    };
    let error = first(&ERROR_FIELDS);
    let has_stack = fields.contains_key("stacktrace") || fields.contains_key("stack");
    let is_error = error.is_some() || has_stack;
    let parts = [first(&["level"]), Some(first(&MESSAGE_FIELDS)?), error];
    is_error.then(|| Vec::from_iter(parts.into_iter().flatten()).join(": "))
}

/// The first third and the last two thirds of what may be kept.
fn both_ends(text: &str, max_chars: usize) -> String {
    let Some(excess @ 1..) = text.chars().count().checked_sub(max_chars) else {
        return text.to_owned();
    };
    let tail = &text[first_chars(text, max_chars / 3 + excess).len()..];
    let tail = &tail[tail.find(' ').filter(|at| *at < MAX_WORD_BYTES).unwrap_or(0)..];
    format!("{}…{tail}", first_words(text, max_chars / 3))
}

fn first_words(text: &str, max_chars: usize) -> &str {
    let head = first_chars(text, max_chars);
    head.rfind(' ').filter(|at| head.len() - at < MAX_WORD_BYTES).map_or(head, |at| &head[..=at])
}

fn first_chars(text: &str, count: usize) -> &str {
    text.char_indices().nth(count).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_line_keeps_its_beginning_and_its_cause() {
        let filler = "é-field=value ".repeat(40);
        for line in [
            format!("cannot open the log {filler}: no space left"),
            format!("cannot open the log {filler} error=\"no space left\" {filler}"),
            format!("cannot open the log {filler} java.io.IOException: no space left {filler}"),
            format!("cannot open the log {filler} err={filler}: no space left"),
            format!(
                r#"{{"a":"{filler}","msg":"cannot open the log","error":"no space left","stacktrace":"{filler}"}}"#
            ),
        ] {
            let short = excerpt(&line, 240);
            assert!(short.starts_with("cannot open the log"), "{short}");
            assert!(short.contains("no space left") && short.chars().count() <= 242, "{short}");
        }
    }

    #[test]
    fn a_short_line_loses_only_its_colors_and_tabs() {
        assert_eq!(excerpt("\u{1b}[1;31mERROR\u{1b}[0m\tno log", 20), "ERROR no log");
        assert_eq!(excerpt("ab", 0), "…");
    }
}
