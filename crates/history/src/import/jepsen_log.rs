//! The files in which Jepsen writes a line for each event: `history.txt`, and `jepsen.log`, where
//! these lines have a prefix and stand between those of other loggers.
//!
//! An event is `3 :invoke :cas [0 2]`, with tabs between the four, and perhaps an error after them.
//! That error is printed as it is: it need not be EDN, and may go on for many lines.

use std::borrow::Cow;

use serde_json::Value as Json;

use super::edn::{Form, Forms, Kind};
use super::event_order::sort;
use super::event_pairing::{ClientNumbers, Fields, ProcessEvent, Type, of_clients};
use super::named_processes::parse_with_clients;
use super::{Import, ImportError, workloads};
use crate::{History, Reason};

/// The loggers that write the lines with events. The second has taken over in 2026.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];
/// The logger of a log's first lines, which may be far from its first event.
const FIRST_LOGGER: &str = "jepsen.core";
/// The field that names the logger under `--logging-json`.
const LOGGER_FIELD: &str = "logger_name";
/// Maelstrom logs these when a test begins, and before its final reads.
const MAELSTROM_LOGGER: &str = " maelstrom.";
const BEFORE_FINAL_READS: &str = "Waiting for recovery...";

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// Whether the start of a file names one of Jepsen's loggers.
pub(super) fn names_logger(start: &str) -> bool {
    LOGGERS.iter().chain([&FIRST_LOGGER]).any(|logger| start.contains(logger))
}

/// Whether this is a line of a log that was written with `--logging-json`.
pub(super) fn is_json(line: &str) -> bool {
    line.contains(LOGGER_FIELD)
        && serde_json::from_str::<Json>(line).is_ok_and(|entry| entry[LOGGER_FIELD].is_string())
}

/// A log as plain text, with the same numbers of lines. Java writes it in the machine's encoding,
/// so a byte that is not UTF-8 counts as Latin-1, which keeps different values apart.
pub(super) fn as_text(bytes: &[u8]) -> Cow<'_, str> {
    let as_latin_1 = |_| {
        let mut text = String::new();
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(chunk.invalid().iter().copied().map(char::from));
        }
        Cow::Owned(text)
    };
    let text = str::from_utf8(bytes).map_or_else(as_latin_1, Cow::Borrowed);
    if !text.lines().next().is_some_and(is_json) {
        return text;
    }
    let plain = |line: &str| {
        let Ok(entry) = serde_json::from_str::<Json>(line) else { return format!("{line}\n") };
        let field = |name| entry[name].as_str().unwrap_or_default();
        let message = field("message").replace(['\r', '\n'], " ");
        format!("{} {}: {message}\n", field("@timestamp"), field(LOGGER_FIELD))
    };
    text.lines().map(plain).collect()
}

/// Where a line has its event.
#[derive(Clone, Copy)]
struct Span {
    at: usize,
    end: usize,
    time: Option<u64>,
}

pub(super) fn read(import: &mut Import<'_>) -> Result<History, ImportError> {
    let text = import.text;
    let is_history_txt = text.lines().next().is_some_and(is_event);
    let spans = find_events(is_history_txt, import)?;
    let mut events = parse_with_clients(import, |clients| {
        spans.iter().map(|span| event(&text[..span.end], span.at, clients)).collect()
    })?;
    // Neither file has the `:final?` of `history.edn`.
    if is_history_txt {
        workloads::mark_last_round_as_final(&mut events, import);
    } else if let Some(settled) = text.rfind(BEFORE_FINAL_READS)
        && text[..settled].contains(MAELSTROM_LOGGER)
    {
        events.iter_mut().for_each(|event| event.is_final = event.at > settled);
    }
    // A logger's clock is coarse, so it counts only where it contradicts the order of the lines.
    let times: Option<Vec<u64>> = spans.iter().map(|span| span.time).collect();
    if let Some(times) = times.filter(|times| !times.is_sorted()) {
        let first = times.iter().min().copied().unwrap_or_default();
        events.iter_mut().zip(times).for_each(|(event, time)| event.time = Some((time - first, 0)));
        sort(&mut events, import);
    }
    // A `:fail` without an error is a failed compare, unless the test gives no errors at all, which
    // it shows when a read or a write fails without one.
    let hides_errors = of_clients(&events)
        .any(|event| event.kind == Type::Fail && event.f != "cas" && event.error.is_none());
    workloads::read(events, !hides_errors, import)
}

/// Finds the lines with events, and counts those that only look like one.
fn find_events(is_history_txt: bool, import: &mut Import<'_>) -> Result<Vec<Span>, ImportError> {
    let mut spans = Vec::new();
    let mut first_unread = None;
    // The layout of the last event, if the lines after it may continue its error.
    let mut layout_with_error = None;
    let mut end = 0;
    for (number, line) in (1..).zip(import.text.split_inclusive('\n')) {
        let start = end;
        end += line.len();
        let line = line.trim_end();
        // An error may name a logger too, so an event without a prefix comes first.
        let at =
            bare_offset(line).or_else(|| offset_after_logger(line).filter(|_| !is_history_txt));
        let found = at.map(|at| (at, Layout::of(line, at)));
        match found.filter(|(_, layout)| layout_with_error.is_none_or(|last| last == *layout)) {
            Some((at, layout)) => {
                let time = time_of(&line[..at]);
                spans.push(Span { at: start + at, end: start + line.len(), time });
                let kind = line[at..].split('\t').nth(1);
                layout_with_error = matches!(kind, Some(":fail" | ":info")).then_some(layout);
            }
            None if looks_like_event(line) => {
                import.remarks.skip(Reason::UnreadLine, Some(number));
                import.remarks.unread_lines += 1;
                import.remarks.first_unread.get_or_insert(number);
                first_unread.get_or_insert(start);
            }
            None => {}
        }
    }
    match first_unread.filter(|_| spans.is_empty()) {
        Some(at) => Err(ImportError::new(
            at,
            "this looks like an operation, and no line of this log can be read as one: it takes a \
             process, a type, a function and a value, as in 'jepsen.util - 0 :invoke :read nil'",
        )),
        None => Ok(spans),
    }
}

/// What precedes an event in its line, or else what separates its fields.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Logger,
    Tabs,
    Spaces,
}

impl Layout {
    fn of(line: &str, event_at: usize) -> Layout {
        match line.split_at(event_at) {
            (prefix, _) if !prefix.trim().is_empty() => Layout::Logger,
            (_, event) if event.contains('\t') => Layout::Tabs,
            _ => Layout::Spaces,
        }
    }
}

/// The nanoseconds of a date such as `2024-01-31 10:00:30,125` among these words. Each month counts
/// as 31 days, which keeps the order.
fn time_of(words: &str) -> Option<u64> {
    const FORM: &[u8] = b"0000-00-00 00:00:00";
    let fits = |(byte, form): (&u8, &u8)| match form {
        b'0' => byte.is_ascii_digit(),
        b' ' => matches!(byte, b' ' | b'T'),
        _ => byte == form,
    };
    let start =
        words.as_bytes().windows(FORM.len()).position(|it| it.iter().zip(FORM).all(fits))?;
    let (date, rest) = words[start..].split_at(FORM.len());
    let numbers = date[2..].split(['-', ' ', 'T', ':']).filter_map(|it| it.parse::<u64>().ok());
    let seconds = numbers.zip([0, 12, 31, 24, 60, 60]).fold(0, |sum, (it, base)| sum * base + it);
    let fraction = rest.strip_prefix([',', '.']).unwrap_or_default();
    let digits = fraction.bytes().take_while(u8::is_ascii_digit).chain([b'0'; 9]).take(9);
    Some(digits.fold(seconds, |sum, digit| sum * 10 + u64::from(digit - b'0')))
}

/// Whether a line is an event and nothing else, as in `history.txt`.
pub(super) fn is_event(line: &str) -> bool {
    bare_offset(line).is_some()
}

fn bare_offset(line: &str) -> Option<usize> {
    begin(line).filter(|start| line[..*start].trim().is_empty())
}

/// Whether a keyword follows an event type, or a number at the start of the line.
fn looks_like_event(line: &str) -> bool {
    let words = || line.split_ascii_whitespace();
    words().zip(words().skip(1)).enumerate().any(|(at, (word, next))| {
        next.starts_with(':') && (TYPES.contains(&word) || at == 0 && word.parse::<u64>().is_ok())
    })
}

/// The offset of the event in a line: that of the process before the type.
fn begin(line: &str) -> Option<usize> {
    let prefixes = TYPES.iter().filter_map(|name| {
        let (before, after) = line.split_once(name)?;
        let stands_alone = before.ends_with([' ', '\t']) && after.starts_with([' ', '\t']);
        stands_alone.then_some(before.trim_end())
    });
    let before = prefixes.min_by_key(|before| before.len())?;
    let start = before.rfind([' ', '\t']).map_or(0, |space| space + 1);
    let process = &before[start..];
    let is_process =
        process.starts_with([':', '"']) || process.bytes().all(|byte| byte.is_ascii_digit());
    (is_process && !process.is_empty()).then_some(start)
}

/// The offset of the event in a line of one of the loggers, if there is one.
fn offset_after_logger(line: &str) -> Option<usize> {
    let after_logger = |logger: &&str| Some(line.find(*logger)? + logger.len());
    let message_at = LOGGERS.iter().filter_map(after_logger).min()?;
    // A frame of a stack trace goes on with `$` or a dot.
    let message = Some(&line[message_at..]).filter(|it| !it.starts_with(['$', '.']))?;
    // The event follows ` - ` or `: `; some logs print a number in brackets first.
    let rest = message.trim_start_matches([' ', '-', ':']);
    let is_malformed = rest.starts_with(|first: char| first.is_ascii_digit());
    let malformed = (is_malformed && looks_like_event(rest)).then_some(message.len() - rest.len());
    Some(message_at + begin(message).or(malformed)?)
}

/// Parses the event from `at` to the end of `text`.
fn event<'a>(
    text: &'a str,
    at: usize,
    clients: &ClientNumbers<'_>,
) -> Result<ProcessEvent<'a>, ImportError> {
    let mut forms = Forms::from(text, at);
    let mut field = || {
        forms.next().unwrap_or_else(|| {
            Err(ImportError::new(
                at,
                "an operation has a process, a type, a function and a value: if the file was cut \
                 off, copy it again",
            ))
        })
    };
    let process = field()?;
    let kind = field()?;
    let f = field()?;
    let value = field();
    let fields = Fields {
        process: Some(process),
        kind: Some(kind),
        f: Some(f),
        value: value.as_ref().ok().copied(),
        ..Fields::default()
    };
    let mut event = ProcessEvent::new(process.at, &text[at..], &fields, clients)?;
    let after = |form: Form<'_>| text[form.at + form.text.len()..].trim_start();
    if event.process.is_none() {
        return Ok(event);
    } else if matches!(event.kind, Type::Invoke | Type::Ok) {
        refuse_second_operation(value.map(|_| forms)?)?;
        return Ok(event);
    }
    // The value of a failure says nothing, and may be an exception that goes on in the next line.
    event.error = match value {
        Ok(value) if !after(value).is_empty() => Some(after(value)),
        Ok(value) => (value.kind == Kind::Keyword).then_some(value.text),
        Err(_) => Some(after(f)),
    };
    Ok(event)
}

/// Refuses the rest of a line if it has a type and a function.
fn refuse_second_operation(rest: Forms<'_>) -> Result<(), ImportError> {
    let rest: Vec<Form<'_>> = rest.map_while(Result::ok).collect();
    let is_event =
        |pair: &&[Form<'_>]| TYPES.contains(&pair[0].text) && pair[1].kind == Kind::Keyword;
    rest.windows(2).find(is_event).map_or(Ok(()), |pair| {
        Err(pair[0].error("this line has a second operation: give each a line of its own"))
    })
}
