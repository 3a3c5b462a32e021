//! Follows a client of MySQL or MariaDB through its login and its commands.

use std::collections::{BTreeMap, BTreeSet};

use quorate_trace::capture::Side;

use super::mysql_results::{ERR, Format, OK, Results, packet, show_error};
use super::mysql_values::{Column, length, parameters};
use super::statements::{Dialect, Sql};
use crate::conversation::{Conversation, Reply};
use crate::reader::Reader;
use crate::text;

const PROTOCOL_VERSION: u8 = 10;

pub(crate) const CLIENT_COMPRESS: u64 = 1 << 5;
pub(crate) const CLIENT_SSL: u64 = 1 << 11;
pub(crate) const CLIENT_DEPRECATE_EOF: u64 = 1 << 24;
pub(crate) const CLIENT_ZSTD_COMPRESSION: u64 = 1 << 26;
pub(crate) const CLIENT_QUERY_ATTRIBUTES: u64 = 1 << 27;

pub(crate) const COM_QUIT: u8 = 0x01;
pub(crate) const COM_INIT_DB: u8 = 0x02;
pub(crate) const COM_QUERY: u8 = 0x03;
pub(crate) const COM_FIELD_LIST: u8 = 0x04;
pub(crate) const COM_STATISTICS: u8 = 0x09;
pub(crate) const COM_PING: u8 = 0x0e;
pub(crate) const COM_CHANGE_USER: u8 = 0x11;
pub(crate) const COM_BINLOG_DUMP: u8 = 0x12;
pub(crate) const COM_STMT_PREPARE: u8 = 0x16;
pub(crate) const COM_STMT_EXECUTE: u8 = 0x17;
pub(crate) const COM_STMT_SEND_LONG_DATA: u8 = 0x18;
pub(crate) const COM_STMT_CLOSE: u8 = 0x19;
pub(crate) const COM_STMT_RESET: u8 = 0x1a;
pub(crate) const COM_SET_OPTION: u8 = 0x1b;
pub(crate) const COM_STMT_FETCH: u8 = 0x1c;
pub(crate) const COM_BINLOG_DUMP_GTID: u8 = 0x1e;
pub(crate) const COM_RESET_CONNECTION: u8 = 0x1f;
pub(crate) const COM_STMT_BULK_EXECUTE: u8 = 0xfa;

/// The commands whose success tells a reader nothing.
const ROUTINE: &[u8] =
    &[COM_PING, COM_CHANGE_USER, COM_FIELD_LIST, COM_STMT_PREPARE, COM_STMT_RESET, COM_SET_OPTION];
/// With this id a client of MariaDB executes a statement before it knows the real one.
pub(crate) const LAST_PREPARED: u64 = 0xffff_ffff;

/// The server speaks first, with a greeting or a refusal.
pub(crate) fn begins(answered: &[u8]) -> bool {
    match packet(&mut Reader::new(answered)) {
        Some((0, [ERR, _, _, reason @ ..])) => !reason.is_empty() && text::is_text(reason),
        Some((0, greeting)) => server_capabilities(greeting).is_some(),
        _ => false,
    }
}

pub(crate) fn decode(conversation: &mut Conversation<'_>) {
    let Some(capabilities) = log_in(conversation) else { return };
    let mut session = Session { capabilities, ..Session::default() };
    while let Some((command, body)) = conversation.client.read(command) {
        if session.handle(conversation, command, &mut Reader::new(body)).is_none() {
            return conversation
                .add(conversation.client.message(text::payload(body)), Reply::Awaited);
        }
    }
    // A server tells an idle client why it closes the connection.
    if conversation.client.rest().is_empty()
        && let Some(error) = conversation.server.read(|it| packet(it)?.1.strip_prefix(&[ERR]))
    {
        conversation.add_last_read(Side::Server, show_error(error));
    }
}

pub(crate) fn server_capabilities(greeting: &[u8]) -> Option<u64> {
    let mut reader = Reader::new(greeting.strip_prefix(&[PROTOCOL_VERSION])?);
    let version = reader.c_string().filter(|version| text::is_text(version))?;
    let _id_and_salt = reader.take(13)?;
    let lower = reader.little_endian(2)?;
    let _collation_and_status = reader.take(3)?;
    version.first()?.is_ascii_digit().then_some(lower | reader.little_endian(2)? << 16)
}

/// Returns the capabilities that both sides have, unless the rest is encrypted or compressed.
fn log_in(conversation: &mut Conversation<'_>) -> Option<u64> {
    let (_, greeting) = conversation.server.read(packet)?;
    if let [ERR, error @ ..] = greeting {
        conversation.add_last_read(Side::Server, show_error(error));
    }
    let offered = server_capabilities(greeting)?;
    let mut response = Reader::new(conversation.client.read(packet)?.1);
    let capabilities = offered & response.little_endian(4).filter(|it| it & CLIENT_SSL == 0)?;
    let _limit_collation_and_filler = response.take(28)?;
    let user = text::lossy(response.c_string()?);
    let request = conversation.client.message(format!("log in as {user}"));
    let reply = authenticate(conversation).unwrap_or(Reply::Awaited);
    conversation.add_if_failed(request, reply);
    (capabilities & (CLIENT_COMPRESS | CLIENT_ZSTD_COMPRESSION) == 0).then_some(capabilities)
}

/// Skips the challenges and their responses.
fn authenticate(conversation: &mut Conversation<'_>) -> Option<Reply> {
    let Conversation { client, server, .. } = conversation;
    loop {
        match server.read(packet)?.1 {
            [OK, ..] => return Some(Reply::Ok(server.message("OK"))),
            [ERR, error @ ..] => return Some(Reply::Error(server.message(show_error(error)))),
            _ => _ = client.read(|it| packet(it).filter(|(sequence, _)| *sequence > 0)),
        }
    }
}

/// Each command begins a new sequence of packets.
fn command<'a>(reader: &mut Reader<'a>) -> Option<(u8, &'a [u8])> {
    if reader.rest.get(3).is_some_and(|sequence| *sequence > 0) {
        return None;
    }
    packet(reader)?.1.split_first().map(|(command, body)| (*command, body))
}

#[derive(Default)]
struct Session {
    capabilities: u64,
    statements: BTreeMap<u64, Statement>,
    last_prepared: u64,
}

#[derive(Default)]
struct Statement {
    sql: Sql,
    parameter_count: usize,
    /// A client sends them only when they change.
    parameter_types: Vec<Column>,
    /// The parameters that were sent ahead of the next execution.
    long_data: BTreeSet<usize>,
    columns: Vec<Column>,
}

impl Session {
    /// Returns nothing if the command is malformed.
    fn handle(
        &mut self,
        conversation: &mut Conversation<'_>,
        command: u8,
        body: &mut Reader<'_>,
    ) -> Option<()> {
        let steps = conversation.client.steps();
        let has_attributes = self.capabilities & CLIENT_QUERY_ATTRIBUTES != 0;
        let has_eof = self.capabilities & CLIENT_DEPRECATE_EOF == 0;
        let mut results = Results { conversation, has_eof };
        let (text, reply) = match command {
            COM_QUIT | COM_STMT_CLOSE => return Some(()),
            COM_STMT_SEND_LONG_DATA => {
                self.statement(body)?.long_data.insert(body.little_endian(2)? as usize);
                return Some(());
            }
            COM_QUERY => {
                let sql = Sql::new(query_text(body, has_attributes)?, Dialect::MySql);
                (sql.with(&[]), results.read(Format::Text, &mut Vec::new()))
            }
            COM_STMT_PREPARE => {
                let sql = Sql::new(body.rest, Dialect::MySql);
                (format!("prepare {}", sql.with(&[])), self.prepare(&mut results, sql))
            }
            COM_STMT_EXECUTE => {
                let statement = self.statement(body)?;
                let values = statement.bind(body, has_attributes).unwrap_or_default();
                (statement.sql.with(&values), results.read(Format::Binary, &mut statement.columns))
            }
            COM_STMT_BULK_EXECUTE => {
                let Statement { sql, columns, .. } = self.statement(body)?;
                (format!("in bulk: {}", sql.with(&[])), results.read(Format::Binary, columns))
            }
            COM_STMT_FETCH => {
                let Statement { sql, columns, .. } = self.statement(body)?;
                (format!("fetch {}", sql.with(&[])), results.read_only_rows(columns))
            }
            COM_FIELD_LIST => ("list the columns".to_owned(), results.read_only_rows(&[])),
            COM_STATISTICS => ("statistics".to_owned(), results.read_text()),
            COM_CHANGE_USER => ("log in again".to_owned(), authenticate(conversation)),
            COM_BINLOG_DUMP | COM_BINLOG_DUMP_GTID => {
                ("follow the binary log".to_owned(), Some(Reply::NotExpected))
            }
            _ => (name(command, body.rest), results.read(Format::Text, &mut Vec::new())),
        };
        let reply = reply.unwrap_or(Reply::Awaited);
        if ROUTINE.contains(&command) {
            conversation.add_if_failed(steps.message(text), reply);
        } else {
            conversation.add(steps.message(text), reply);
        }
        Some(())
    }

    fn statement(&mut self, body: &mut Reader<'_>) -> Option<&mut Statement> {
        let id = body.little_endian(4)?;
        let id = if id == LAST_PREPARED { self.last_prepared } else { id };
        Some(self.statements.entry(id).or_default())
    }

    fn prepare(&mut self, results: &mut Results<'_, '_>, sql: Sql) -> Option<Reply> {
        self.last_prepared = LAST_PREPARED;
        let mut head = Reader::new(results.next_packet()?);
        if head.byte()? == ERR {
            return Some(Reply::Error(results.conversation.server.message(show_error(head.rest))));
        }
        self.last_prepared = head.little_endian(4)?;
        let column_count = head.little_endian(2)?;
        let parameter_count = results.read_definitions(head.little_endian(2)?)?.len();
        let columns = results.read_definitions(column_count)?;
        let statement = Statement { sql, parameter_count, columns, ..Statement::default() };
        self.statements.insert(self.last_prepared, statement);
        Some(Reply::Ok(results.conversation.server.message("OK")))
    }
}

impl Statement {
    /// Attributes are further parameters, which have names.
    fn bind(&mut self, body: &mut Reader<'_>, has_attributes: bool) -> Option<Vec<String>> {
        let long_data = std::mem::take(&mut self.long_data);
        let _flags_and_iterations = body.take(5)?;
        let count = if has_attributes { length(body)? as usize } else { self.parameter_count };
        let types = &mut self.parameter_types;
        let mut values = parameters(body, count, has_attributes, types, &long_data)?;
        values.truncate(self.parameter_count);
        Some(values)
    }
}

pub(crate) fn query_text<'a>(body: &mut Reader<'a>, has_attributes: bool) -> Option<&'a [u8]> {
    if has_attributes {
        let count = length(body)? as usize;
        let _sets = length(body)?;
        parameters(body, count, true, &mut Vec::new(), &BTreeSet::new())?;
    }
    Some(body.rest)
}

fn name(command: u8, body: &[u8]) -> String {
    match command {
        COM_INIT_DB => format!("USE {}", text::lossy(body)),
        COM_PING => "ping".to_owned(),
        COM_STMT_RESET => "reset a prepared statement".to_owned(),
        COM_RESET_CONNECTION => "reset the session".to_owned(),
        _ => format!("command {command:#04x}"),
    }
}
