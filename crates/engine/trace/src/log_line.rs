//! Reads the lines that programs log: what one says, and whether it tells of trouble.

use serde_json::{Map, Value};

/// The fields of a line in JSON that say when and where it was logged.
const ORIGIN_FIELDS: [&str; 11] = [
    "ts",
    "time",
    "timestamp",
    "@timestamp",
    "caller",
    "logger",
    "target",
    "pid",
    "hostname",
    "stack",
    "stacktrace",
];
/// The fields whose names add nothing, in the order in which they are shown.
const LEADING_FIELDS: [&str; 4] = ["level", "severity", "msg", "message"];
/// A time of day is a time stamp if it is among so many first words. Redis has it as the fifth.
const MAX_WORDS_OF_STAMP: usize = 5;
/// The words within time stamps, besides single letters.
const WORDS_OF_STAMPS: &str =
    "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec time ts";
/// How loggers and runtimes mark trouble, in lower case.
const TROUBLE_MARKERS: [&str; 7] =
    ["error", "warn", "fatal", "panic", "exception", "fail", "cannot"];

/// A printed line without its time stamp. A line in JSON becomes its level, its message, and then
/// its other fields as `name=value`.
#[must_use]
pub fn log_message(line: &str) -> String {
    let line = line.trim();
    of_json(line).unwrap_or_else(|| without_time_stamp(line).to_owned())
}

/// Whether a line looks like a warning or an error.
pub fn tells_of_trouble(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    TROUBLE_MARKERS.iter().any(|marker| line.contains(marker))
}

/// Whether a line has words, and is not of an access log, which only repeats the decoded requests.
pub fn is_informative(line: &str) -> bool {
    line.contains(char::is_alphanumeric) && !line.contains(" HTTP/1.1\" ")
}

fn of_json(line: &str) -> Option<String> {
    let mut fields: Map<String, Value> = serde_json::from_str(line).ok()?;
    fields.get("msg").or(fields.get("message"))?;
    let plain = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let leading = LEADING_FIELDS.iter().filter_map(|name| fields.remove(*name));
    let mut text = Vec::from_iter(leading.map(plain)).join(": ");
    for (name, value) in fields {
        if !ORIGIN_FIELDS.contains(&name.as_str()) {
            text += &format!(" {name}={}", plain(value));
        }
    }
    Some(text)
}

fn without_time_stamp(line: &str) -> &str {
    let mut rest = line;
    for _ in 0..MAX_WORDS_OF_STAMP {
        let Some((word, after)) = rest.split_once(char::is_whitespace) else { break };
        let is_of_stamp =
            |name: &str| name.len() <= 1 || WORDS_OF_STAMPS.split(' ').any(|it| it == name);
        if !word.contains(char::is_alphanumeric)
            || !word.split(|it: char| !it.is_alphabetic()).all(is_of_stamp)
        {
            break;
        }
        rest = after.trim_start();
        if has_time_of_day(word) {
            let message = rest.strip_prefix("UTC ").unwrap_or(rest);
            // Without a word after it, the date is what the line has to say.
            return if message.contains(char::is_alphabetic) { message } else { line };
        }
    }
    line
}

fn has_time_of_day(word: &str) -> bool {
    let pattern = b"0:00:00";
    word.as_bytes().windows(pattern.len()).any(|part| {
        part.iter().map(|byte| if byte.is_ascii_digit() { &b'0' } else { byte }).eq(pattern)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_loses_its_time_stamp_and_keeps_what_it_says() {
        for (line, message) in [
            ("2030-01-01 00:00:07.123 UTC [41] LOG:  redo done", "[41] LOG:  redo done"),
            ("7:M 01 Jan 2030 00:00:07.123 * Ready", "* Ready"),
            ("2030-01-01T00:00:07Z\tWARN slow", "WARN slow"),
            ("Tue Jan  1 00:06:49 UTC 2030", "Tue Jan  1 00:06:49 UTC 2030"),
            ("[ERROR][00:00:07] slow", "[ERROR][00:00:07] slow"),
            ("the lease ends at 00:00:07 today", "the lease ends at 00:00:07 today"),
            (r#"{"ts":7,"level":"warn","msg":"slow","took":"2s"}"#, "warn: slow took=2s"),
            (r#"{"order":7}"#, r#"{"order":7}"#),
        ] {
            assert_eq!(log_message(line), message);
        }
    }
}
