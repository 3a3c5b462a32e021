//! Follows MySQL and MariaDB. A request is a command that executes a statement or fetches its rows.

use std::collections::{BTreeMap, VecDeque};
use std::mem::replace;
use std::sync::Arc;

use quorate_trace::capture::Side;

use super::protocol::{Answer, MAX_ENTRIES, Output, Protocol, enqueue};
use super::sql_shapes::shape_of;
use super::statuses::Status;
use super::units::{MAX_KEPT_BYTES, Unit};
use crate::reader::Reader;
use crate::sql::mysql::{
    CLIENT_COMPRESS, CLIENT_DEPRECATE_EOF, CLIENT_QUERY_ATTRIBUTES, CLIENT_SSL,
    CLIENT_ZSTD_COMPRESSION, COM_BINLOG_DUMP, COM_BINLOG_DUMP_GTID, COM_CHANGE_USER,
    COM_FIELD_LIST, COM_QUERY, COM_QUIT, COM_STATISTICS, COM_STMT_BULK_EXECUTE, COM_STMT_CLOSE,
    COM_STMT_EXECUTE, COM_STMT_FETCH, COM_STMT_PREPARE, COM_STMT_SEND_LONG_DATA, LAST_PREPARED,
    query_text, server_capabilities,
};
use crate::sql::mysql_results::{
    EOF, ERR, LOCAL_INFILE, MAX_PACKET_BYTES, OK, PROGRESS, SERVER_MORE_RESULTS_EXISTS,
    SERVER_STATUS_CURSOR_EXISTS, status,
};
use crate::sql::mysql_values::length;
use crate::sql::statements::Dialect;

const HEADER_BYTES: usize = 4;

#[derive(Clone, Debug, Default)]
pub(super) struct MySql {
    /// Those of the server, and from the login on those of both sides.
    capabilities: u64,
    has_login: bool,
    statements: BTreeMap<u64, Arc<str>>,
    awaited: VecDeque<(Answer, Expected)>,
    is_sending_file: bool,
    /// Whether the server's last packet goes on in its next one.
    is_continued: bool,
}

/// What the server sends next for a command.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Expected {
    Login,
    /// The id for a statement of this shape.
    Prepared(Option<Arc<str>>),
    Result,
    /// This many packets, which rows follow.
    Columns(u64),
    Rows,
    /// This many packets, which end the answer.
    Packets(u64),
}

const NOTHING: Expected = Expected::Packets(0);

impl Protocol for MySql {
    fn next_unit(&self, _: Side) -> Unit {
        Unit::Message {
            header_bytes: HEADER_BYTES,
            len: |header| Some(HEADER_BYTES + Reader::new(header).little_endian(3)? as usize),
            max_kept_bytes: MAX_KEPT_BYTES,
        }
    }

    fn handle_client(&mut self, packet: &[u8], output: &mut Output<'_>) -> Option<()> {
        let body = &mut Reader::new(packet);
        let len = body.little_endian(3)?;
        let sequence = body.byte()?;
        if !replace(&mut self.has_login, true) {
            self.capabilities &= body.little_endian(4)?;
            if self.has(CLIENT_SSL | CLIENT_COMPRESS | CLIENT_ZSTD_COMPRESSION) {
                return None;
            }
            self.awaited.push_back((Answer::default(), Expected::Login));
        } else if self.is_sending_file {
            self.is_sending_file = len > 0;
        } else if sequence == 0 {
            self.handle_command(body, output)?;
        }
        Some(())
    }

    fn handle_server(&mut self, packet: &[u8], output: &mut Output<'_>) -> Option<()> {
        let is_full = Reader::new(packet).little_endian(3)? as usize == MAX_PACKET_BYTES;
        let payload = packet.get(HEADER_BYTES..)?;
        if !self.has_login {
            self.capabilities = server_capabilities(payload)?;
        }
        // Only a row fills a packet, and it may begin with any byte.
        if replace(&mut self.is_continued, is_full) || is_full || payload.starts_with(&PROGRESS) {
            return Some(());
        }
        let Some((mut answer, expected)) = self.awaited.pop_front() else { return Some(()) };
        output.start_message();
        output.begin_answer(&mut answer);
        match (&expected, payload) {
            // A statement that cannot be prepared is never executed.
            (Expected::Prepared(shape), [ERR, error @ ..]) => {
                output.add_reply(shape.clone(), Status::of_mysql_error(error));
            }
            (_, [ERR, error @ ..]) => {
                output.note_status(&mut answer, Status::of_mysql_error(error))
            }
            _ => {}
        }
        match self.after(expected, payload)? {
            Expected::Packets(0) => {
                output.note_status(&mut answer, Status::Success);
                output.end_answer(answer);
            }
            next => self.awaited.push_front((answer, next)),
        }
        Some(())
    }
}

impl MySql {
    fn has(&self, any_of: u64) -> bool {
        self.capabilities & any_of != 0
    }

    fn handle_command(&mut self, body: &mut Reader<'_>, output: &mut Output<'_>) -> Option<()> {
        let (shape, expected) = match body.byte()? {
            COM_QUIT | COM_STMT_SEND_LONG_DATA => return Some(()),
            COM_BINLOG_DUMP | COM_BINLOG_DUMP_GTID => return None,
            COM_STMT_CLOSE => {
                self.set_statement(body.little_endian(4)?, None);
                return Some(());
            }
            COM_QUERY => {
                let text = query_text(body, self.has(CLIENT_QUERY_ATTRIBUTES))?;
                (shape_of(text, Dialect::MySql), Expected::Result)
            }
            COM_STMT_PREPARE => {
                let shape = shape_of(body.rest, Dialect::MySql);
                self.set_statement(LAST_PREPARED, shape.clone());
                (None, Expected::Prepared(shape))
            }
            COM_STMT_EXECUTE | COM_STMT_BULK_EXECUTE => (self.statement(body), Expected::Result),
            COM_STMT_FETCH => (self.statement(body), Expected::Rows),
            COM_FIELD_LIST => (None, Expected::Rows),
            COM_STATISTICS => (None, Expected::Packets(1)),
            COM_CHANGE_USER => (None, Expected::Login),
            _ => (None, Expected::Result),
        };
        output.start_message();
        enqueue(&mut self.awaited, (output.whole_request(shape), expected))
    }

    fn statement(&self, body: &mut Reader<'_>) -> Option<Arc<str>> {
        self.statements.get(&body.little_endian(4)?).cloned()
    }

    fn set_statement(&mut self, id: u64, shape: Option<Arc<str>>) {
        self.statements.remove(&id);
        if self.statements.len() == MAX_ENTRIES {
            self.statements.pop_first();
        }
        self.statements.extend(shape.map(|shape| (id, shape)));
    }

    fn after(&mut self, expected: Expected, payload: &[u8]) -> Option<Expected> {
        let has_eof = !self.has(CLIENT_DEPRECATE_EOF);
        Some(match (expected, payload) {
            (_, [ERR, ..]) | (Expected::Login, [OK, ..]) | (Expected::Result, [EOF, ..]) => NOTHING,
            (Expected::Prepared(shape), _) => self.after_preparation(shape, payload, has_eof)?,
            (Expected::Result, [OK, ..]) => after_result(status(payload, false)?),
            (Expected::Result, [LOCAL_INFILE, ..]) => {
                self.is_sending_file = true;
                Expected::Result
            }
            (Expected::Result, _) => after_column_count(payload, has_eof)?,
            (Expected::Columns(count @ 2..), _) => Expected::Columns(count - 1),
            (Expected::Columns(_), _) => {
                let is_cursor =
                    has_eof && status(payload, true)? & SERVER_STATUS_CURSOR_EXISTS != 0;
                if is_cursor { NOTHING } else { Expected::Rows }
            }
            (Expected::Rows, [EOF, ..]) => after_result(status(payload, has_eof)?),
            (Expected::Packets(count), _) => Expected::Packets(count.checked_sub(1)?),
            (same @ (Expected::Login | Expected::Rows), _) => same,
        })
    }

    fn after_preparation(
        &mut self,
        shape: Option<Arc<str>>,
        payload: &[u8],
        has_eof: bool,
    ) -> Option<Expected> {
        let mut head = Reader::new(payload.get(1..)?);
        self.set_statement(head.little_endian(4)?, shape);
        let columns_and_parameters = [head.little_endian(2)?, head.little_endian(2)?];
        let lists = columns_and_parameters.into_iter().filter(|count| *count > 0);
        Some(Expected::Packets(lists.map(|count| count + u64::from(has_eof)).sum()))
    }
}

fn after_column_count(payload: &[u8], has_eof: bool) -> Option<Expected> {
    let mut head = Reader::new(payload);
    let count = length(&mut head)?;
    let are_cached = head.byte() == Some(0);
    let packets = u64::from(has_eof).checked_add(if are_cached { 0 } else { count })?;
    Some(if packets == 0 { Expected::Rows } else { Expected::Columns(packets) })
}

fn after_result(status: u64) -> Expected {
    if status & SERVER_MORE_RESULTS_EXISTS == 0 { NOTHING } else { Expected::Result }
}
