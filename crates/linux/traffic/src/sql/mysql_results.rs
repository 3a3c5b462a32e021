//! Reads what a server of MySQL or MariaDB sends for a command.

use super::mysql_values::{Column, binary_row, length, text_row};
use super::statements::Rows;
use crate::conversation::{Conversation, Reply};
use crate::reader::Reader;
use crate::text;

pub(crate) const OK: u8 = 0x00;
pub(crate) const ERR: u8 = 0xff;
pub(crate) const EOF: u8 = 0xfe;
pub(crate) const LOCAL_INFILE: u8 = 0xfb;
/// MariaDB reports the progress of a statement as an error with this code.
pub(crate) const PROGRESS: [u8; 3] = [ERR, 0xff, 0xff];

pub(crate) const SERVER_MORE_RESULTS_EXISTS: u64 = 0x08;
pub(crate) const SERVER_STATUS_CURSOR_EXISTS: u64 = 0x40;

/// A packet of this size goes on in the next one.
pub(crate) const MAX_PACKET_BYTES: usize = 0xff_ffff;

/// Prepared statements have binary rows.
#[derive(Clone, Copy)]
pub(super) enum Format {
    Text,
    Binary,
}

/// Its functions return nothing if the server has not sent a whole result.
pub(super) struct Results<'c, 'a> {
    pub(super) conversation: &'c mut Conversation<'a>,
    /// Whether lists end with the packet `EOF` of the older protocol.
    pub(super) has_eof: bool,
}

enum Outcome {
    Done { text: String, status: u64 },
    Failed(String),
}

/// The sequence number and the payload, of which only the first 16 MB are returned.
pub(super) fn packet<'a>(reader: &mut Reader<'a>) -> Option<(u8, &'a [u8])> {
    let mut first = None;
    loop {
        let len = reader.little_endian(3)? as usize;
        first.get_or_insert((reader.byte()?, reader.take(len)?));
        if len < MAX_PACKET_BYTES {
            return first;
        }
    }
}

pub(super) fn show_error(error: &[u8]) -> String {
    let mut reader = Reader::new(error);
    let code = reader.little_endian(2).unwrap_or_default();
    if reader.rest.starts_with(b"#") {
        let _sql_state = reader.take(6);
    }
    format!("ERROR {code}: {}", text::lossy(reader.rest))
}

impl<'a> Results<'_, 'a> {
    /// `columns` are those of the statement's last result, which MariaDB does not send again.
    pub(super) fn read(&mut self, format: Format, columns: &mut Vec<Column>) -> Option<Reply> {
        // A response follows its command's packet, or the few of a huge one. Text has no such byte.
        self.conversation.server.rest().get(3).filter(|sequence| **sequence < b' ')?;
        let mut texts = Vec::new();
        loop {
            let outcome = self.outcome(format, columns)?;
            let Outcome::Done { text, status } = outcome else { return Some(self.reply(outcome)) };
            texts.push(text);
            if status & SERVER_MORE_RESULTS_EXISTS == 0 {
                return Some(self.reply(Outcome::Done { text: text::joined(texts, "; "), status }));
            }
        }
    }

    pub(super) fn read_only_rows(&mut self, columns: &[Column]) -> Option<Reply> {
        self.rows(Format::Binary, columns).map(|outcome| self.reply(outcome))
    }

    pub(super) fn read_text(&mut self) -> Option<Reply> {
        let text = text::payload(self.next_packet()?);
        Some(Reply::Ok(self.conversation.server.message(text)))
    }

    /// The parameters or the columns of a statement that has been prepared.
    pub(super) fn read_definitions(&mut self, count: u64) -> Option<Vec<Column>> {
        let columns = self.columns(count)?;
        if count > 0 && self.has_eof {
            self.next_packet()?;
        }
        Some(columns)
    }

    pub(super) fn next_packet(&mut self) -> Option<&'a [u8]> {
        let packets = std::iter::from_fn(|| self.conversation.server.read(packet));
        packets.map(|(_, payload)| payload).find(|payload| !payload.starts_with(&PROGRESS))
    }

    fn reply(&self, outcome: Outcome) -> Reply {
        match outcome {
            Outcome::Done { text, .. } => Reply::Ok(self.conversation.server.message(text)),
            Outcome::Failed(text) => Reply::Error(self.conversation.server.message(text)),
        }
    }

    fn outcome(&mut self, format: Format, columns: &mut Vec<Column>) -> Option<Outcome> {
        let mut first = self.next_packet()?;
        if first.starts_with(&[LOCAL_INFILE]) {
            // The client sends its file, and then an empty packet.
            while !self.conversation.client.read(packet)?.1.is_empty() {}
            first = self.next_packet()?;
        }
        let mut head = match first {
            [OK, body @ ..] => return ok(body),
            [EOF, ..] => return Some(Outcome::Done { text: "OK".to_owned(), status: 0 }),
            [ERR, error @ ..] => return Some(Outcome::Failed(show_error(error))),
            _ => Reader::new(first),
        };
        let count = length(&mut head)?;
        let are_cached = head.byte() == Some(0);
        if !are_cached {
            *columns = self.columns(count)?;
        }
        if self.has_eof {
            let status = self.next_packet().and_then(|end| status(end, self.has_eof))?;
            if status & SERVER_STATUS_CURSOR_EXISTS != 0 {
                return Some(after_rows(&Rows::default(), status));
            }
        }
        self.rows(format, columns)
    }

    fn columns(&mut self, count: u64) -> Option<Vec<Column>> {
        (0..count).map(|_| Column::of_definition(self.next_packet()?)).collect()
    }

    fn rows(&mut self, format: Format, columns: &[Column]) -> Option<Outcome> {
        let mut rows = Rows::default();
        loop {
            match (self.next_packet()?, format) {
                ([ERR, error @ ..], _) => return Some(Outcome::Failed(show_error(error))),
                (end @ [EOF, ..], _) if end.len() < MAX_PACKET_BYTES => {
                    return Some(after_rows(&rows, status(end, self.has_eof)?));
                }
                (row, Format::Text) => rows.push(|| text_row(row, columns)),
                (row, Format::Binary) => rows.push(|| binary_row(row, columns)),
            }
        }
    }
}

/// The status in a packet `OK`, or in the `EOF` of the older protocol.
pub(crate) fn status(end: &[u8], is_eof: bool) -> Option<u64> {
    let mut reader = Reader::new(end.get(1..)?);
    if is_eof {
        let _warnings = reader.take(2)?;
    } else {
        let _affected_rows = length(&mut reader)?;
        let _last_id = length(&mut reader)?;
    }
    reader.little_endian(2)
}

fn after_rows(rows: &Rows, status: u64) -> Outcome {
    let text = match rows.count {
        0 if status & SERVER_STATUS_CURSOR_EXISTS != 0 => "a cursor".to_owned(),
        count => rows.after(&text::counted(count, "row")),
    };
    Outcome::Done { text, status }
}

fn ok(body: &[u8]) -> Option<Outcome> {
    let mut reader = Reader::new(body);
    let affected = length(&mut reader)? as usize;
    let last_id = length(&mut reader)?;
    let mut text = format!("OK, {} affected", text::counted(affected, "row"));
    if last_id > 0 {
        text += &format!(", id {last_id}");
    }
    Some(Outcome::Done { text, status: reader.little_endian(2)? })
}
