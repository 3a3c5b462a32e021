//! Reads a `history.edn` in which the error of an event is no EDN.
//!
//! Clojure prints a keyword or a symbol as it is, also one that was made of an exception's message,
//! with blanks and unbalanced brackets. But Jepsen begins each event on a new line, and prints the
//! fields that are judged first.

use super::ImportError;
use super::edn::{Form, Forms};
use super::event_pairing::{ClientNumbers, Fields, ProcessEvent, Type, events_of};

/// How the line of an event begins.
const OPENINGS: [&str; 2] = ["{:", "#jepsen.history.Op{"];

/// Parses each event by itself, after the file as a whole gave `error`.
pub(super) fn events_despite<'a>(
    error: ImportError,
    text: &'a str,
    clients: &ClientNumbers<'_>,
) -> Result<Vec<ProcessEvent<'a>>, ImportError> {
    let Some(opening) = OPENINGS.into_iter().find(|opening| text.starts_with(opening)) else {
        return Err(error);
    };
    let separator = format!("\n{opening}");
    let ends = text.match_indices(&separator).map(|(at, _)| at + 1).chain([text.len()]);
    let mut events = Vec::new();
    let mut at = 0;
    for end in ends {
        let text = text[..end].trim_end();
        match events_of(Forms::from(text, at), clients).collect::<Result<Vec<_>, _>>() {
            Ok(whole) => events.extend(whole),
            Err(error) => events.push(without_error(text, at, clients).ok_or(error)?),
        }
        at = end;
    }
    Ok(events)
}

/// The event from `at` to the end of `text`, if nothing that is judged is lost with its rest.
fn without_error<'a>(
    text: &'a str,
    at: usize,
    clients: &ClientNumbers<'_>,
) -> Option<ProcessEvent<'a>> {
    let open = at + text[at..].find('{')?;
    let mut entries = Forms::from(text, open + 1).map_while(Result::ok);
    let mut fields = Fields::default();
    let mut error = None;
    while let Some(name) = entries.next() {
        if matches!(name.word(), Some("error" | "exception")) {
            error = Some(text[name.at + name.text.len()..].strip_suffix('}')?.trim());
            break;
        }
        fields.set(name, entries.next().unwrap_or(Form::nil(name.at)));
    }
    let event = ProcessEvent::new(at, &text[at..], &fields, clients).ok()?;
    let has_failed = matches!(event.kind, Type::Fail | Type::Info) && error.is_some();
    let is_whole = text.ends_with('}') && event.names_process && fields.repeated.is_none();
    (is_whole && (has_failed || event.process.is_none())).then_some(ProcessEvent { error, ..event })
}
