//! Follows a client of PostgreSQL through the chapter "Message Flow" of its manual.
//!
//! The extended protocol takes several messages for a statement. They make one call, at `Execute`.

use std::collections::BTreeMap;

use quorate_trace::capture::Side;

use super::postgres_results::{Description, Response, message, read_response};
use super::postgres_values::{numbers, values};
use super::statements::{Dialect, Sql};
use crate::conversation::{Conversation, Message, Reply};
use crate::reader::Reader;
use crate::text;

const CANCEL_REQUEST: u64 = 80_877_102;
pub(crate) const SSL_REQUEST: u64 = 80_877_103;
pub(crate) const GSS_REQUEST: u64 = 80_877_104;
/// The server's own limit.
const MAX_STARTUP_BYTES: u64 = 10_000;
pub(crate) const CLIENT_TYPES: &[u8] = b"BCDEFHPQSXcdfp";

pub(crate) fn begins(asked: &[u8]) -> bool {
    startup(&mut Reader::new(asked)).is_some()
}

pub(crate) fn decode(conversation: &mut Conversation<'_>) {
    if log_in(conversation).is_none() {
        return;
    }
    let mut session = Session::default();
    while let Some((kind, body)) = conversation.client.read(|it| message(it, CLIENT_TYPES)) {
        if session.handle(conversation, kind, &mut Reader::new(body)).is_none() {
            conversation.add_last_read(Side::Client, text::payload(body));
        }
    }
    session.end_batch(conversation);
    // A server that shuts down tells its idle clients why.
    while conversation.client.rest().is_empty()
        && let Reply::Error(error) = wait_for(conversation, b"")
    {
        conversation.add_one_way(Side::Server, error);
    }
}

/// The code and the body of a first message, which has no type.
pub(crate) fn startup<'a>(reader: &mut Reader<'a>) -> Option<(u64, &'a [u8])> {
    let len = reader.big_endian(4).filter(|len| (8..=MAX_STARTUP_BYTES).contains(len))?;
    let code = reader.big_endian(4)?;
    let body = reader.take(len as usize - 8)?;
    // Kafka's request for metadata also begins with a length and a 3, but names no user.
    let is_version_3 = code >> 16 == 3 && setting(body, b"user").is_some();
    (is_version_3 || (CANCEL_REQUEST..=GSS_REQUEST).contains(&code)).then_some((code, body))
}

fn setting<'a>(body: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let mut reader = Reader::new(body);
    let mut settings = std::iter::from_fn(|| Some((reader.c_string()?, reader.c_string()?)));
    settings.find(|(it, _)| *it == name).map(|(_, value)| value)
}

/// Returns nothing if no messages follow that can be read, as after the switch to TLS.
fn log_in(conversation: &mut Conversation<'_>) -> Option<()> {
    loop {
        let (code, body) = conversation.client.read(startup)?;
        match code {
            CANCEL_REQUEST => {
                conversation.add_last_read(Side::Client, "cancel the running statement")
            }
            SSL_REQUEST | GSS_REQUEST => {
                if conversation.server.read(|it| it.byte().filter(|it| *it != b'E')).is_none() {
                    conversation.add(conversation.client.message("log in"), Reply::Awaited);
                }
            }
            _ => {
                let user = text::lossy(setting(body, b"user")?);
                let request = conversation.client.message(format!("log in as {user}"));
                let reply = wait_for(conversation, b"Z");
                conversation.add_if_failed(request, reply);
                return Some(());
            }
        }
    }
}

fn wait_for(conversation: &mut Conversation<'_>, last_types: &[u8]) -> Reply {
    read_response(conversation, last_types, &mut Description::default(), &[]).reply
}

#[derive(Default)]
struct Session<'a> {
    statements: BTreeMap<&'a [u8], Statement>,
    portals: BTreeMap<&'a [u8], Portal<'a>>,
    batch: Batch,
    /// The server ignores `Sync` while the client sends the rows of a `COPY`.
    is_copying: bool,
}

#[derive(Default)]
struct Statement {
    sql: Sql,
    description: Description,
}

#[derive(Default)]
struct Portal<'a> {
    statement: &'a [u8],
    parameters: Vec<String>,
    result_formats: Vec<u64>,
}

/// The messages since the last `Sync`.
#[derive(Default)]
struct Batch {
    /// After an error the server skips the rest.
    error: Option<Message>,
    /// A failed preparation, which becomes a call of its own if no `Execute` follows.
    unreported: Option<(Message, Reply)>,
    /// The index of the call of the last `Execute`.
    last_call: Option<usize>,
}

impl<'a> Session<'a> {
    /// Returns nothing if the message is malformed.
    fn handle(
        &mut self,
        conversation: &mut Conversation<'_>,
        kind: u8,
        body: &mut Reader<'a>,
    ) -> Option<()> {
        match kind {
            b'Q' => query(conversation, Sql::new(body.c_string()?, Dialect::Postgres).with(&[])),
            b'F' => query(conversation, format!("call the function {}", body.big_endian(4)?)),
            b'P' => self.parse(body).map(|name| self.prepare(conversation, name, b"1"))?,
            b'B' => self.bind(body).map(|name| self.prepare(conversation, name, b"2"))?,
            b'D' => self.described(body).map(|name| self.prepare(conversation, name, b"Tn"))?,
            b'E' => self.execute(conversation, body.c_string()?),
            b'S' if !self.is_copying => self.sync(conversation),
            b'c' | b'f' => self.is_copying = false,
            // A standby reports its position all the time.
            b'd' if matches!(body.rest, [b'r' | b'h', 0, ..]) => {}
            b'd' => {
                let text = format!("COPY data {}", text::payload(body.rest));
                conversation.add_last_read(Side::Client, text);
            }
            _ => {}
        }
        Some(())
    }

    /// Returns the statement's name, as the next two functions do.
    fn parse(&mut self, body: &mut Reader<'a>) -> Option<&'a [u8]> {
        let name = body.c_string()?;
        let sql = Sql::new(body.c_string()?, Dialect::Postgres);
        let description = Description { parameters: numbers(body, 4)?, ..Description::default() };
        self.statements.insert(name, Statement { sql, description });
        Some(name)
    }

    fn bind(&mut self, body: &mut Reader<'a>) -> Option<&'a [u8]> {
        let name = body.c_string()?;
        let statement = body.c_string()?;
        let formats = numbers(body, 2)?;
        let types = &self.statements.entry(statement).or_default().description.parameters;
        let parameters = values(body, types, &formats)?;
        let result_formats = numbers(body, 2)?;
        self.portals.insert(name, Portal { statement, parameters, result_formats });
        Some(statement)
    }

    fn described(&mut self, body: &mut Reader<'a>) -> Option<&'a [u8]> {
        let is_portal = body.byte()? == b'P';
        let name = body.c_string()?;
        Some(if is_portal { self.portals.entry(name).or_default().statement } else { name })
    }

    /// Reads the response to a message that only leads up to an execution.
    fn prepare(&mut self, conversation: &mut Conversation<'_>, name: &'a [u8], last_types: &[u8]) {
        if self.batch.error.is_some() {
            return;
        }
        let Statement { sql, description } = self.statements.entry(name).or_default();
        let reply = read_response(conversation, last_types, description, &[]).reply;
        match &reply {
            Reply::Ok(_) => return,
            Reply::Error(error) => self.batch.error = Some(error.clone()),
            _ => {}
        }
        let request = conversation.client.message(format!("prepare {}", sql.with(&[])));
        self.batch.unreported = Some((request, reply));
    }

    fn execute(&mut self, conversation: &mut Conversation<'_>, name: &'a [u8]) {
        let portal = self.portals.entry(name).or_default();
        let Statement { sql, description } = self.statements.entry(portal.statement).or_default();
        let request = conversation.client.message(sql.with(&portal.parameters));
        let reply = match (self.batch.unreported.take(), &self.batch.error) {
            (Some((_, reply)), _) => reply,
            (None, Some(error)) => Reply::Error(error.steps.message("skipped after an error")),
            (None, None) => {
                let Response { reply, asks_for_rows } =
                    read_response(conversation, b"CIs", description, &portal.result_formats);
                self.is_copying = asks_for_rows;
                reply
            }
        };
        if let Reply::Error(error) = &reply {
            self.batch.error = Some(error.clone());
        }
        self.batch.last_call = Some(conversation.calls.len());
        conversation.add(request, reply);
    }

    /// An implicit transaction commits here, and may still fail.
    fn sync(&mut self, conversation: &mut Conversation<'_>) {
        if let Reply::Error(error) = wait_for(conversation, b"Z") {
            match self.batch.last_call {
                Some(index) => conversation.calls[index].reply = Reply::Error(error),
                None => conversation.add_one_way(Side::Server, error),
            }
        }
        self.end_batch(conversation);
    }

    fn end_batch(&mut self, conversation: &mut Conversation<'_>) {
        if let Some((request, reply)) = std::mem::take(&mut self.batch).unreported {
            conversation.add(request, reply);
        }
    }
}

fn query(conversation: &mut Conversation<'_>, sql: String) {
    let reply = wait_for(conversation, b"ZW");
    // Pools test their connections with a statement that is empty, and so has no result.
    if !matches!(&reply, Reply::Ok(result) if result.text.is_empty()) {
        conversation.add(conversation.client.message(sql), reply);
    }
}
