//! The log that Jepsen writes while it runs, as its tests of etcd left it: a line for each event,
//! between those of other loggers.
//!
//! `INFO  jepsen.util - 3 :invoke :cas [0 2]`, with tabs between the four; or only these four, as
//! in the `history.txt` of a test.

use super::edn::{Form, Forms, Kind};
use super::event_order::sort;
use super::event_pairing::{ClientNumbers, Event, Fields, Type};
use super::named_processes::parse_with_clients;
use super::{Import, ImportError, workloads};
use crate::{History, Reason};

/// The logger that writes the lines with events.
pub(super) const LOGGER: &str = "jepsen.util";

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

pub(super) fn read(import: &mut Import<'_>) -> Result<History, ImportError> {
    let (text, mut end) = (import.text, 0);
    let lines = text.split_inclusive('\n').map(|line| {
        end += line.len();
        (end - line.len(), line)
    });
    let remarks = &mut *import.remarks;
    let (mut spans, mut times) = (Vec::new(), Vec::new());
    for (number, (start, line)) in (1..).zip(lines) {
        if let Some(at) = event_offset(line) {
            spans.push((start + at, start + line.trim_end().len()));
            times.push(time_of(&line[..at]));
        } else if looks_like_event(line) {
            remarks.skip(Reason::UnreadLine, Some(number));
            remarks.unread_lines += 1;
            remarks.first_unread.get_or_insert(number);
        }
    }
    if let Some(line) = remarks.first_unread.filter(|_| spans.is_empty()) {
        let at = text.split_inclusive('\n').take(line as usize - 1).map(str::len).sum();
        return Err(ImportError::new(
            at,
            "this looks like an operation, and no line of this log can be read as one: it takes a \
             process, a type, a function and a value, as in 'jepsen.util - 0 :invoke :read nil'",
        ));
    }
    let mut events = parse_with_clients(import, |clients| {
        spans.iter().map(|&(at, end)| event(&text[..end], at, clients)).collect()
    })?;
    // A logger's clock is coarse, so it counts only where it contradicts the order of the lines.
    if let Some(times) =
        times.into_iter().collect::<Option<Vec<u64>>>().filter(|it| !it.is_sorted())
    {
        let first = times.iter().min().copied().unwrap_or_default();
        events.iter_mut().zip(times).for_each(|(event, time)| event.time = Some((time - first, 0)));
        sort(&mut events, import);
    }
    // These tests log `:fail` for a failed compare, and `:info` for an unknown outcome.
    workloads::read(events, true, import)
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
    begin(line).is_some_and(|start| line[..start].trim().is_empty())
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

/// The offset of the event in a line of a log, if there is one.
fn event_offset(line: &str) -> Option<usize> {
    Some(match line.split_once(LOGGER) {
        Some((before, message)) => {
            // The event follows ` - ` or `: `; some logs print a number in brackets first.
            let message_at = before.len() + LOGGER.len();
            let rest = message.trim_start_matches([' ', '-', ':']);
            let is_one = rest.starts_with(|first: char| first.is_ascii_digit());
            let otherwise = is_one.then_some(message.len() - rest.len());
            message_at + begin(message).or(otherwise)?
        }
        None => begin(line).filter(|_| is_event(line))?,
    })
}

/// Parses the event from `at` to the end of `text`.
fn event<'a>(
    text: &'a str,
    at: usize,
    clients: &ClientNumbers<'_>,
) -> Result<Event<'a>, ImportError> {
    let fields: Vec<Form<'_>> = Forms::from(text, at).collect::<Result<_, _>>()?;
    let [process, kind, f, value, rest @ ..] = &fields[..] else {
        return Err(ImportError::new(
            at,
            "an operation has a process, a type, a function and a value: if the file was cut off, \
             copy it again",
        ));
    };
    if let Some(kind) =
        rest.windows(2).find(|pair| TYPES.contains(&pair[0].text) && pair[1].kind == Kind::Keyword)
    {
        return Err(kind[0].error("this line has a second operation: give each a line of its own"));
    }
    let named = Fields {
        process: Some(*process),
        kind: Some(*kind),
        f: Some(*f),
        value: Some(*value),
        ..Fields::default()
    };
    let mut event = Event::new(process.at, &text[at..], &named, clients)?;
    if matches!(event.kind, Type::Fail | Type::Info) {
        let is_reason = value.kind == Kind::Keyword;
        event.error = rest.first().or(is_reason.then_some(value)).map(|reason| reason.text);
    }
    Ok(event)
}
