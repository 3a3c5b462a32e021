//! Follows PostgreSQL. A request is a `Query`, or an `Execute` with the messages that lead up to it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use quorate_trace::capture::Side;

use super::boundaries::Request;
use super::protocol::{Answer, MAX_ENTRIES, Output, Protocol, enqueue};
use super::sql_shapes::shape_of;
use super::statuses::Status;
use super::units::{MAX_KEPT_BYTES, Unit};
use crate::reader::Reader;
use crate::sql::postgres::{CLIENT_TYPES, GSS_REQUEST, SSL_REQUEST, startup};
use crate::sql::postgres_results::{SERVER_TYPES, message_header};
use crate::sql::statements::Dialect;

const HEADER_BYTES: usize = 5;
/// An error has its code after its severity, which comes in two languages.
const ERROR_HEAD_BYTES: usize = 64;
/// The server ignores the rest of a name.
const MAX_NAME_BYTES: usize = 63;

#[derive(Clone, Debug, Default)]
pub(super) struct Postgres {
    has_started: bool,
    statements: ShapesByName,
    portals: ShapesByName,
    /// The type of the client's last message.
    last_kind: u8,
    /// An `Execute`, to which a following `Sync` still belongs, since that commits it.
    unfinished: Option<Request>,
    /// The shape of a statement that is being prepared, without an `Execute` so far.
    preparing: Option<Arc<str>>,
    awaited: VecDeque<Awaited>,
}

#[derive(Clone, Debug, Default)]
struct ShapesByName(BTreeMap<Vec<u8>, Arc<str>>);

#[derive(Clone, Debug)]
struct Awaited {
    answer: Answer,
    /// Whether it lasts until `ReadyForQuery`, and not just until its result.
    ends_batch: bool,
    /// Whether it has had a result. A later statement or the commit may still fail.
    has_result: bool,
}

impl Protocol for Postgres {
    fn next_unit(&self, from: Side) -> Unit {
        match (from, self.has_started) {
            (Side::Client, false) => Unit::Message {
                header_bytes: 4,
                len: |header| Some(Reader::new(header).big_endian(4)? as usize),
                max_kept_bytes: MAX_KEPT_BYTES,
            },
            (Side::Server, false) => Unit::Bytes(1),
            (Side::Client, true) => Unit::Message {
                header_bytes: HEADER_BYTES,
                len: |header| message_len(header, CLIENT_TYPES),
                max_kept_bytes: MAX_KEPT_BYTES,
            },
            (Side::Server, true) => Unit::Message {
                header_bytes: HEADER_BYTES,
                len: |header| message_len(header, SERVER_TYPES),
                max_kept_bytes: ERROR_HEAD_BYTES,
            },
        }
    }

    fn handle_client(&mut self, message: &[u8], output: &mut Output<'_>) -> Option<()> {
        let body = &mut Reader::new(message);
        if !self.has_started {
            self.has_started = !matches!(startup(body)?.0, SSL_REQUEST | GSS_REQUEST);
            return if self.has_started { self.await_ready(Answer::default()) } else { Some(()) };
        }
        let (kind, _) = message_header(body, CLIENT_TYPES)?;
        if matches!(kind, b'S' | b'H') {
            output.end_request(self.unfinished.take());
        } else {
            output.end_request_before_unit(self.unfinished.take());
        }
        if !matches!(self.last_kind, b'P' | b'B' | b'D') {
            output.start_message();
        }
        match kind {
            b'Q' => self.await_ready(output.whole_request(statement_shape(body)))?,
            b'F' => self.await_ready(output.whole_request(Some("function call".into())))?,
            b'P' => {
                let name = name(body)?;
                self.preparing = statement_shape(body);
                self.statements.set(name, self.preparing.clone());
            }
            b'B' => self.portals.set(name(body)?, self.statements.get(name(body)?)),
            b'C' if body.byte()? == b'S' => self.statements.set(name(body)?, None),
            b'C' => self.portals.set(name(body)?, None),
            b'E' => self.execute(name(body)?, output)?,
            b'S' => self.sync()?,
            _ => {}
        }
        self.last_kind = kind;
        Some(())
    }

    fn handle_server(&mut self, message: &[u8], output: &mut Output<'_>) -> Option<()> {
        let kind = *message.first()?;
        if !self.has_started {
            // Any other answer begins the encryption, or is an error.
            return (kind == b'N').then_some(());
        }
        self.note_status(message, output);
        let Some(first) = self.awaited.front_mut() else { return Some(()) };
        output.start_message();
        match kind {
            // Notifications, notices and settings may come at any time.
            b'A' | b'N' | b'S' => {}
            b'Z' => self.end_batch(output),
            b'C' | b'I' | b's' | b'E' if !first.ends_batch => {
                output.end_answer(self.awaited.pop_front()?.answer);
            }
            _ => output.begin_answer(&mut first.answer),
        }
        Some(())
    }
}

impl Postgres {
    fn note_status(&mut self, message: &[u8], output: &mut Output<'_>) {
        let error = || Status::of_postgres_error(message.get(HEADER_BYTES..).unwrap_or_default());
        let first = self.awaited.front_mut().filter(|it| it.answer.request.is_some());
        match (message.first(), first) {
            (Some(b'E'), Some(first)) => output.note_status(&mut first.answer, error()),
            // A statement that cannot be prepared is never executed.
            (Some(b'E'), None) => output.add_reply(self.preparing.take(), error()),
            (Some(b'1'), None) => self.preparing = None,
            (Some(b'C' | b'I' | b's'), Some(first)) if first.ends_batch => first.has_result = true,
            (Some(kind @ (b'C' | b'I' | b's' | b'Z')), Some(first))
                if *kind != b'Z' || first.has_result =>
            {
                output.note_status(&mut first.answer, Status::Success);
            }
            _ => {}
        }
    }

    fn execute(&mut self, portal: &[u8], output: &mut Output<'_>) -> Option<()> {
        self.preparing = None;
        self.unfinished = self.portals.get(portal).and_then(|shape| output.begin_request(shape));
        let answer = Answer::to(self.unfinished.clone());
        enqueue(&mut self.awaited, Awaited { answer, ends_batch: false, has_result: false })
    }

    fn sync(&mut self) -> Option<()> {
        // The server has ignored the `Sync` before the rows of a `COPY`, so this takes its place.
        let follows_copy = matches!(self.last_kind, b'c' | b'f');
        match self.awaited.back_mut() {
            Some(last) if !last.ends_batch || follows_copy => last.ends_batch = true,
            _ => self.await_ready(Answer::default())?,
        }
        Some(())
    }

    fn await_ready(&mut self, answer: Answer) -> Option<()> {
        enqueue(&mut self.awaited, Awaited { answer, ends_batch: true, has_result: false })
    }

    /// After an error the server has skipped the rest of the batch.
    fn end_batch(&mut self, output: &mut Output<'_>) {
        while let Some(Awaited { answer, ends_batch, .. }) = self.awaited.pop_front() {
            output.end_answer(answer);
            if ends_batch {
                break;
            }
        }
    }
}

impl ShapesByName {
    fn get(&self, name: &[u8]) -> Option<Arc<str>> {
        self.0.get(name).cloned()
    }

    fn set(&mut self, name: &[u8], shape: Option<Arc<str>>) {
        self.0.remove(name);
        if self.0.len() == MAX_ENTRIES {
            self.0.pop_first();
        }
        self.0.extend(shape.map(|shape| (name.to_vec(), shape)));
    }
}

fn message_len(header: &[u8], types: &[u8]) -> Option<usize> {
    Some(HEADER_BYTES + message_header(&mut Reader::new(header), types)?.1)
}

fn name<'a>(body: &mut Reader<'a>) -> Option<&'a [u8]> {
    body.c_string().map(|name| &name[..name.len().min(MAX_NAME_BYTES)])
}

/// The end of a long statement was not kept.
fn statement_shape(body: &mut Reader<'_>) -> Option<Arc<str>> {
    shape_of(body.c_string().unwrap_or(body.rest), Dialect::Postgres)
}
