//! Reads what a server of PostgreSQL sends, by the chapter "Message Formats" of its manual.

use std::mem::take;

use quorate_trace::capture::Side;

use super::postgres_values::{numbers, values};
use super::statements::Rows;
use crate::conversation::{Conversation, Reply};
use crate::reader::Reader;
use crate::secrets::{HIDDEN, is_secret_name};
use crate::text;

pub(crate) const SERVER_TYPES: &[u8] = b"123ACDEGHIKNRSTVWZcdnstv";
/// The server allocates less than a gigabyte at once.
const MAX_MESSAGE_BYTES: u64 = 1 << 30;

/// The types of a statement's parameters and columns, by their OIDs.
#[derive(Default)]
pub(super) struct Description {
    pub(super) parameters: Vec<u64>,
    pub(super) columns: Vec<u64>,
    pub(super) secret_columns: Vec<usize>,
}

pub(super) struct Response {
    pub(super) reply: Reply,
    /// Whether the statement is a `COPY` from the client.
    pub(super) asks_for_rows: bool,
}

/// The type and the body of a message of either side.
pub(super) fn message<'a>(reader: &mut Reader<'a>, types: &[u8]) -> Option<(u8, &'a [u8])> {
    let (kind, len) = message_header(reader, types)?;
    Some((kind, reader.take(len)?))
}

/// The type of a message, and the length of its body.
pub(crate) fn message_header(reader: &mut Reader<'_>, types: &[u8]) -> Option<(u8, usize)> {
    let kind = reader.byte().filter(|kind| types.contains(kind))?;
    let len = reader.big_endian(4).filter(|len| (4..MAX_MESSAGE_BYTES).contains(len))?;
    Some((kind, len as usize - 4))
}

/// Reads up to a message of `last_types`. An error ends a response too, unless `ReadyForQuery` is
/// awaited. Notifications on the way become calls of their own.
pub(super) fn read_response(
    conversation: &mut Conversation<'_>,
    last_types: &[u8],
    description: &mut Description,
    formats: &[u64],
) -> Response {
    let mut results = Vec::new();
    let mut rows = Rows::default();
    let mut error = None;
    let mut asks_for_rows = false;
    let mut is_complete = false;
    while !is_complete
        && let Some((kind, bytes)) = conversation.server.read(|it| message(it, SERVER_TYPES))
    {
        let body = &mut Reader::new(bytes);
        match kind {
            b't' => description.parameters = numbers(body, 4).unwrap_or_default(),
            b'T' => _ = description.read_columns(body),
            b'D' => rows.push(|| description.row(body, formats)),
            b'C' => {
                let tag = text::lossy(body.c_string().unwrap_or_default());
                results.push(take(&mut rows).after(&tag));
            }
            b's' => {
                results.push(rows.after(&format!("{} so far", text::counted(rows.count, "row"))))
            }
            b'V' | b'W' => results.push("OK".to_owned()),
            b'G' => asks_for_rows = true,
            b'E' => error = Some(conversation.server.message(show_error(bytes))),
            _ => {
                if let Some(text) = pushed(kind, body) {
                    conversation.add_last_read(Side::Server, text);
                }
            }
        }
        is_complete = last_types.contains(&kind) || kind == b'E' && !last_types.contains(&b'Z');
    }
    let reply = match error {
        Some(error) => Reply::Error(error),
        None if is_complete => Reply::Ok(conversation.server.message(text::joined(results, "; "))),
        None if rows.count > 0 || !results.is_empty() => Reply::Partial,
        None => Reply::Awaited,
    };
    Response { reply, asks_for_rows }
}

/// A notification, a warning, or a part of the log for a standby.
fn pushed(kind: u8, body: &mut Reader<'_>) -> Option<String> {
    match (kind, body.rest) {
        (b'A', _) => {
            let _process = body.take(4)?;
            let channel = text::lossy(body.c_string()?);
            Some(format!("NOTIFY {channel}, {}", text::value(body.c_string()?, "'")))
        }
        (b'N', fields) => Some(show_error(fields)).filter(|it| it.starts_with("WARNING")),
        (b'd', [b'w', 0, ..]) => {
            body.byte()?;
            let position = format!("{:X}/{:X}", body.big_endian(4)?, body.big_endian(4)?);
            let _end_and_time = body.take(16)?;
            Some(format!("WAL at {position}, {}", text::payload(body.rest)))
        }
        _ => None,
    }
}

/// The severity, the SQLSTATE, the message and its detail.
fn show_error(fields: &[u8]) -> String {
    let field = |kind: u8| {
        fields.split(|byte| *byte == 0).find_map(|it| it.strip_prefix(&[kind])).map(text::lossy)
    };
    let [severity, code, message] = b"SCM".map(|kind| field(kind).unwrap_or_default());
    let detail = field(b'D').map(|detail| format!(". {detail}")).unwrap_or_default();
    format!("{severity} {code}: {message}{detail}")
}

impl Description {
    fn read_columns(&mut self, body: &mut Reader<'_>) -> Option<()> {
        self.columns.clear();
        self.secret_columns.clear();
        for index in 0..body.big_endian(2)? as usize {
            if is_secret_name(body.c_string()?) {
                self.secret_columns.push(index);
            }
            let _origin = body.take(6)?;
            self.columns.push(body.big_endian(4)?);
            let _size_modifier_and_format = body.take(8)?;
        }
        Some(())
    }

    fn row(&self, body: &mut Reader<'_>, formats: &[u64]) -> Option<Vec<String>> {
        let mut row = values(body, &self.columns, formats)?;
        for index in &self.secret_columns {
            *row.get_mut(*index)? = HIDDEN.to_owned();
        }
        Some(row)
    }
}
