//! Reads a history line by line. The reader skips unknown fields, since the format may grow, except
//! in requests, whose meaning they may change. It refuses all other invalid input, with the line
//! and a remedy.

pub(crate) mod event_counts;
mod fast_path;
#[doc(hidden)]
pub mod from_json;
pub(crate) mod json_lines;
mod misspelt_fields;
pub(crate) mod outcomes;
mod result_fields;
mod sort_by_time;
pub(crate) mod unchecked_input;

use std::borrow::Cow;
use std::io::BufRead;

use quorate_history_events::well_formed::Validator;
use quorate_history_events::{Problem, ReadError};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Map, Value as Json};

use self::json_lines::JsonLines;
use self::misspelt_fields::is_observed;
use self::result_fields::{ResultFields, answer};
use self::sort_by_time::{TeeReader, sort_lines};
use crate::{
    ClientId, Event, EventKind, EventLocation, Header, History, KvOp, Model, Op, OpResult,
    OperationId, Reason, RegisterOp, Remarks, Step, Time, Version,
};
use quorate_base::spelling::nearest;

/// Iterates over the events of a history, and ends after an error. Its memory grows with the
/// longest line and the number of clients, not with the file.
#[derive(Debug)]
pub struct Reader<R> {
    lines: Lines<R>,
    header: Header,
    validator: Validator,
    remarks: Remarks,
    failed: bool,
}

impl<R: BufRead> Reader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// If the input cannot be read, or does not start with a header of version 1.
    pub fn new(input: R) -> Result<Self, ReadError> {
        let mut lines = Lines { input: JsonLines::new(input), buffer: Vec::new(), line: 0 };
        if !lines.advance()? {
            let (line, column) = (1, None);
            let problem = Problem::Empty;
            return Err(ReadError::Line { line, column, problem });
        }
        let header = lines.text().and_then(parse_header);
        let header = header.map_err(|error| lines.error(error))?;
        let (validator, remarks) = (Validator::new(header.model), Remarks::default());
        Ok(Self { lines, header, validator, remarks, failed: false })
    }

    /// The history's first line.
    #[must_use]
    pub const fn header(&self) -> &Header {
        &self.header
    }

    /// The remarks about the lines that were read so far.
    #[must_use]
    pub const fn remarks(&self) -> &Remarks {
        &self.remarks
    }

    /// The number of the line that was read last, counted from 1.
    #[must_use]
    pub const fn line(&self) -> u64 {
        self.lines.line
    }

    fn read_event(&mut self) -> Result<Option<Event>, ReadError> {
        if !self.lines.advance()? {
            return Ok(None);
        }
        let event = self
            .lines
            .text()
            .and_then(|text| {
                let quick = fast_path::parse(text, self.header.model, &self.validator);
                let event = quick
                    .map_or_else(|| parse_event(text, self.header.model, &self.validator), Ok)?;
                let is_known = self.remarks.add(&event, &self.validator, text, self.lines.line);
                if !is_known || misspelt_fields::may_be_misread(&event, &self.validator) {
                    expect_read(text, &event, &self.validator)?;
                }
                Ok(event)
            })
            .and_then(|event| match self.validator.accept(&event) {
                Ok(()) => Ok(event),
                Err(problem) => Err(problem.into()),
            });
        event.map(Some).map_err(|error| self.lines.error(error))
    }
}

impl<R: BufRead> Iterator for Reader<R> {
    type Item = Result<Event, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.failed {
            return None;
        }
        let event = self.read_event();
        self.failed = event.is_err();
        event.transpose()
    }
}

impl History {
    /// Reads a whole history.
    ///
    /// # Errors
    /// The first error in the input, with its line.
    pub fn read(input: impl BufRead) -> Result<Self, ReadError> {
        Self::read_noting(input, &mut Remarks::default())
    }

    /// The history that [`History::read`] gives for a file with these lines.
    ///
    /// # Errors
    /// The first event that makes the history ill formed, with its line.
    #[doc(hidden)]
    pub fn as_in_file(header: Header, events: Vec<Event>) -> Result<Self, ReadError> {
        let line_of = |event: usize| event as u32 + 2;
        let locations = (0..events.len()).map(|event| EventLocation {
            line: line_of(event),
            is_timed: true,
            ..EventLocation::default()
        });
        let locations = locations.collect();
        let history = Self::new(header, events).map_err(|(event, problem)| ReadError::Line {
            line: line_of(event).into(),
            column: None,
            problem,
        })?;
        Ok(history.with_locations(locations))
    }

    /// Like [`History::read`], and fills `remarks`.
    pub(crate) fn read_noting(
        input: impl BufRead,
        remarks: &mut Remarks,
    ) -> Result<Self, ReadError> {
        let mut input = TeeReader::new(JsonLines::new(input));
        let error = match Self::read_in_order(&mut input, remarks, |line| line) {
            Err(error @ ReadError::Line { .. }) => error,
            read => return read,
        };
        let Some(ordered) = input.into_text().and_then(|text| sort_lines(&text)) else {
            return Err(error);
        };
        let line_of = |line: u64| ordered.lines[line as usize - 1];
        let read = Self::read_in_order(&ordered.text[..], remarks, line_of);
        remarks.unknown_fields.values_mut().for_each(|line| *line = line_of(*line));
        remarks.skipped.iter_mut().for_each(|count| count.line = count.line.map(line_of));
        if let Some(line) = ordered.first_late {
            remarks.note_order(Reason::SortedByTime, ordered.late_events, line);
        }
        remarks.first_late = ordered.first_late;
        remarks.first_fraction = ordered.first_fraction;
        read.map_err(|error| match error {
            ReadError::Line { line, column, problem } => {
                ReadError::Line { line: line_of(line), column, problem }
            }
            error => error,
        })
    }

    /// Reads sorted events. `line_of` maps a line of `input` to its line in the file.
    fn read_in_order(
        input: impl BufRead,
        remarks: &mut Remarks,
        line_of: impl Fn(u64) -> u64,
    ) -> Result<Self, ReadError> {
        let mut reader = Reader::new(input)?;
        let (mut events, mut locations) = (Vec::new(), Vec::new());
        while let Some(event) = reader.next() {
            events.push(event?);
            let line = line_of(reader.line()) as u32;
            locations.push(EventLocation { line, is_timed: true, ..EventLocation::default() });
        }
        *remarks = reader.remarks;
        let operations = reader.validator.operations();
        Ok(Self::from_checked(reader.header, events, operations).with_locations(locations))
    }
}

/// A problem in a line; for a syntax error with the byte in the line, counted from 1.
pub(crate) struct LineError {
    problem: Problem,
    column: Option<usize>,
}

impl From<Problem> for LineError {
    fn from(problem: Problem) -> Self {
        Self { problem, column: None }
    }
}

#[derive(Debug)]
struct Lines<R> {
    input: JsonLines<R>,
    buffer: Vec<u8>,
    line: u64,
}

impl<R: BufRead> Lines<R> {
    /// Goes to the next line that is not blank; false at the end.
    fn advance(&mut self) -> Result<bool, ReadError> {
        loop {
            self.buffer.clear();
            self.line += 1;
            let read = self.input.read_until(b'\n', &mut self.buffer);
            let read = read.map_err(|source| ReadError::Io { line: self.line, source })?;
            if read == 0 {
                self.line -= 1;
                return Ok(false);
            }
            if !self.buffer.trim_ascii().is_empty() {
                return Ok(true);
            }
        }
    }

    fn text(&self) -> Result<&str, LineError> {
        std::str::from_utf8(&self.buffer).map_err(|error| LineError {
            problem: Problem::NotUtf8,
            column: Some(error.valid_up_to() + 1),
        })
    }

    /// Adds the line number to an error. Incomplete JSON without a line break means a truncated
    /// file.
    fn error(&self, error: LineError) -> ReadError {
        let broke_off = self.buffer.last() != Some(&b'\n')
            && self.line > 1
            && serde_json::from_slice::<serde::de::IgnoredAny>(&self.buffer)
                .is_err_and(|error| error.is_eof());
        ReadError::Line {
            line: self.line,
            column: error.column,
            problem: if broke_off { Problem::Truncated } else { error.problem },
        }
    }
}

/// Parses a part of a line; the column counts from the line's start.
fn parse<'a, T: Deserialize<'a>>(line: &'a str, part: &'a str) -> Result<T, LineError> {
    serde_json::from_str(part).map_err(|error| {
        let start = part.as_ptr() as usize - line.as_ptr() as usize;
        let text = error.to_string();
        let message = text.split(" at line ").next().unwrap_or(&text).to_owned();
        LineError {
            problem: Problem::Json { message },
            column: Some(start + error.column().max(1)),
        }
    })
}

#[derive(Deserialize)]
struct HeaderLine {
    format: Option<String>,
    version: Option<Version>,
    model: Option<String>,
    #[serde(default)]
    source: Map<String, Json>,
}

fn parse_header(line: &str) -> Result<Header, LineError> {
    let fields: HeaderLine =
        parse(line, line).map_err(|error| LineError { problem: Problem::NoHeader, ..error })?;
    if fields.format.as_deref() != Some("quorate-history") {
        return Err(Problem::NoHeader.into());
    }
    match fields.version {
        Some(Version(1)) => {}
        Some(Version(found)) => return Err(Problem::UnknownVersion { found }.into()),
        None => return Err(Problem::NoHeader.into()),
    }
    let model = match fields.model.as_deref() {
        Some("register") => Model::Register,
        Some("kv") => Model::Kv,
        Some("etcd") => Model::Etcd,
        Some(found) => {
            let found = found.to_owned();
            return Err(Problem::UnknownModel { found }.into());
        }
        None => return Err(Problem::NoHeader.into()),
    };
    Ok(Header { model, source: fields.source })
}

#[derive(Deserialize)]
struct EventLine<'a> {
    time: Option<Time>,
    client: Option<ClientId>,
    id: Option<OperationId>,
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    op: Option<&'a RawValue>,
    #[serde(borrow)]
    result: Option<&'a RawValue>,
    error: Option<String>,
    fault: Option<Json>,
    note: Option<String>,
}

/// Parses each line by the fast path and by the general parser, for the test that they agree.
#[doc(hidden)]
#[must_use]
pub fn in_both_ways(lines: &str, model: Model) -> Vec<(Option<Event>, Option<Event>)> {
    let mut validator = Validator::new(model);
    let read = lines.lines().map(|line| {
        let quick = fast_path::parse(line, model, &validator);
        let thorough = parse_event(line, model, &validator).ok();
        if let Some(event) = &thorough {
            let _ = validator.accept(event);
        }
        (quick, thorough)
    });
    read.collect()
}

fn parse_event(line: &str, model: Model, validator: &Validator) -> Result<Event, LineError> {
    let fields: EventLine<'_> = parse(line, line).map_err(|error| match parse_header(line) {
        Ok(_) => {
            let message = "this is a second header; to join two histories, remove it".to_owned();
            Problem::Json { message }.into()
        }
        Err(_) => error,
    })?;
    let kind = match fields.kind.as_ref() {
        "fault" => EventKind::Fault(need("fault", "fault", fields.fault)?),
        "note" => EventKind::Note(need("note", "note", fields.note)?),
        _ => return parse_operation(line, fields, model, validator),
    };
    // Users add notes without a time, which get the previous event's.
    let time = fields.time.unwrap_or_else(|| validator.previous());
    Ok(Event { time, kind })
}

fn parse_operation(
    line: &str,
    fields: EventLine<'_>,
    model: Model,
    validator: &Validator,
) -> Result<Event, LineError> {
    let kind = match fields.kind.as_ref() {
        "invoke" => "invoke",
        "ok" => "ok",
        "fail" => "fail",
        "info" => "info",
        "watch" => "watch",
        found => {
            let found = found.to_owned();
            return Err(Problem::UnknownType { found }.into());
        }
    };
    let time = need(kind, "time", fields.time)?;
    let client = need(kind, "client", fields.client)?;
    let id = need(kind, "id", fields.id)?;
    let step = match kind {
        "invoke" => Step::Invoke(parse_op(line, need(kind, "op", fields.op)?.get(), model)?),
        "ok" => {
            let raw = need(kind, "result", fields.result)?;
            // A result cannot be parsed without its invocation, so report the missing invocation.
            let Some(op) = validator.open(client, id) else {
                return Err(Problem::NotOpen { client, id }.into());
            };
            Step::Ok(parse_result(line, raw.get(), id, op)?)
        }
        "watch" => Step::Watch(parse(line, need(kind, "result", fields.result)?.get())?),
        "fail" => Step::Fail(need(kind, "error", fields.error)?.into()),
        "info" => Step::Info(need(kind, "error", fields.error)?.into()),
        other => unreachable!("{other} is none of the types matched above"),
    };
    let kind = EventKind::Operation { client, id, step };
    Ok(Event { time, kind })
}

fn need<T>(kind: &'static str, field: &'static str, value: Option<T>) -> Result<T, Problem> {
    value.ok_or(Problem::MissingField { kind, field })
}

fn parse_op(line: &str, raw: &str, model: Model) -> Result<Op, LineError> {
    fn of<T: DeserializeOwned + Into<Op>>(line: &str, raw: &str) -> Result<Op, LineError> {
        parse::<T>(line, raw).map(Into::into)
    }
    let op = match model {
        Model::Register => of::<RegisterOp>(line, raw),
        Model::Kv => of::<KvOp>(line, raw),
        Model::Etcd => of::<crate::EtcdOp>(line, raw),
    };
    op.map_err(|error| match error.problem {
        Problem::Json { message } => {
            LineError { problem: operation_problem(model, message), ..error }
        }
        problem => LineError { problem, ..error },
    })
}

/// `message` is serde's.
fn operation_problem(model: Model, message: String) -> Problem {
    unknown_field(&message).unwrap_or(Problem::Operation { model, message })
}

/// Recognizes serde's message for an unknown field, and finds the nearest expected name.
fn unknown_field(message: &str) -> Option<Problem> {
    let (found, expected) = message.strip_prefix("unknown field `")?.split_once('`')?;
    let nearest = nearest(found, expected.split('`').skip(1).step_by(2))?.to_owned();
    Some(Problem::UnknownField { found: found.to_owned(), nearest })
}

/// Refuses a result whose data was skipped because its fields are misspelt.
fn expect_read(line: &str, event: &Event, validator: &Validator) -> Result<(), LineError> {
    let EventKind::Operation { client, id, step } = &event.kind else { return Ok(()) };
    let is_answer = matches!(step, Step::Ok(_) | Step::Watch(_));
    let fields: EventLine<'_> = if is_answer { parse(line, line)? } else { return Ok(()) };
    let Some((raw, op)) = fields.result.zip(validator.open(*client, *id)) else { return Ok(()) };
    let misread = match step {
        Step::Watch(_) => misspelt_fields::find_in_watch_response(raw.get()),
        _ => misspelt_fields::find(raw.get(), op),
    };
    misread.map_or(Ok(()), |message| Err(Problem::Result { id: *id, message }.into()))
}

fn parse_result(line: &str, raw: &str, id: OperationId, op: &Op) -> Result<OpResult, LineError> {
    let misfit = |message: &str| Problem::Result { id, message: message.to_owned() };
    let fields: ResultFields = parse(line, raw).map_err(|error| match error.problem {
        Problem::Json { message } => LineError { problem: misfit(&message), ..error },
        problem => LineError { problem, ..error },
    })?;
    let answer = answer(fields, op).map_err(misfit)?;
    let misspelt = if is_observed(&answer, op) { None } else { misspelt_fields::find(raw, op) };
    misspelt.map_or(Ok(answer), |message| Err(misfit(&message).into()))
}
