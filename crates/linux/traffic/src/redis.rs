//! Pairs the commands of Redis with their replies, which come in the same order.

use quorate_trace::capture::Side;

use crate::conversation::{Call, Conversation, Message, Reply};
use crate::reader::{Reader, decimal};
use crate::resp::{self, Value};
use crate::secrets::{HIDDEN, is_secret_name};
use crate::text;

/// The beginnings of the commands that only set a connection up, or keep it alive.
const ROUTINE: &[&str] =
    &["AUTH", "HELLO", "PING", "QUIT", "REPLCONF", "CLIENT SETINFO", "CLIENT SETNAME", "COMMAND"];

/// An inline command is any line of text, so only its reply tells that this is Redis.
pub(crate) fn begins(asked: &[u8], answered: &[u8]) -> bool {
    resp::command(&mut Reader::new(asked)).is_some()
        && (asked.starts_with(b"*")
            || answered.ends_with(b"\r\n") && resp::value(&mut Reader::new(answered)).is_some())
}

pub(crate) fn decode(conversation: &mut Conversation<'_>) {
    let mut session = Session {
        conversation,
        is_subscribed: false,
        reply_mode: ReplyMode::default(),
        transaction: None,
        has_unreadable_reply: false,
    };
    while let Some(words) = next_command(session.conversation, Side::Client) {
        session.handle(&words);
    }
    while session.conversation.client.rest().is_empty()
        && let Some(unasked) = session.next_reply(b"")
    {
        session.conversation.add_last_read(Side::Server, unasked.show());
    }
}

struct Session<'c, 'a> {
    conversation: &'c mut Conversation<'a>,
    is_subscribed: bool,
    reply_mode: ReplyMode,
    /// The index of the call with the last `MULTI`.
    transaction: Option<usize>,
    /// Such a reply may be large, so it is not parsed again for each further command.
    has_unreadable_reply: bool,
}

impl<'a> Session<'_, 'a> {
    fn handle(&mut self, words: &[&[u8]]) {
        let mut request = self.conversation.client.message(show(words));
        if is(words, "SYNC") || is(words, "PSYNC") {
            return self.replicate(request, words);
        }
        let reply = if self.reply_mode.expects_reply(words) {
            self.reply(words)
        } else {
            Reply::NotExpected
        };
        if is_routine(words) {
            return self.conversation.add_if_failed(request, reply);
        } else if is(words, "MULTI") {
            self.transaction = Some(self.conversation.calls.len());
        } else if is(words, "EXEC") || is(words, "DISCARD") {
            self.fold_transaction(&mut request);
        }
        self.conversation.add(request, reply);
    }

    fn reply(&mut self, words: &[&[u8]]) -> Reply {
        let name = words[0].to_ascii_lowercase();
        let Some(mut value) = self.next_reply(&name) else { return Reply::Awaited };
        if name.ends_with(b"subscribe") && !value.items().is_empty() {
            // Each channel has its own confirmation.
            let others = (2..words.len()).map_while(|_| self.next_reply(&name));
            value = others.last().unwrap_or(value);
        }
        Reply::new(self.conversation.server.message(value.show()), value.has_error())
    }

    /// Reads up to the reply to a command, and adds what the server has pushed before that.
    fn next_reply(&mut self, command: &[u8]) -> Option<Value<'a>> {
        if self.has_unreadable_reply {
            return None;
        }
        loop {
            self.conversation.server.skip_line_breaks();
            let Some(value) = self.conversation.server.read(resp::value) else {
                self.has_unreadable_reply = true;
                return None;
            };
            let kind = value.items().first().and_then(Value::bytes).unwrap_or_default();
            let is_push = matches!(value, Value::Push(_));
            if kind.ends_with(b"subscribe") && (is_push || self.is_subscribed || kind == command) {
                let channels = value.items().last().and_then(Value::bytes);
                self.is_subscribed = !is_push && channels != Some(b"0");
                if kind == command {
                    return Some(value);
                }
            } else if is_push || self.is_subscribed && kind.ends_with(b"message") {
                let words = value.items().iter().map(|it| it.bytes().map_or(it.show(), show_word));
                self.conversation.add_last_read(Side::Server, text::joined(words, " "));
            } else {
                return Some(value);
            }
        }
    }

    /// Makes one request of a transaction, unless one of its commands was refused.
    fn fold_transaction(&mut self, last: &mut Message) {
        let calls = &mut self.conversation.calls;
        let is_queued = |call: &Call| matches!(call.reply, Reply::Ok(_) | Reply::Awaited);
        if let Some(first) = self.transaction.take()
            && calls[first..].iter().all(is_queued)
        {
            let queued = text::joined(calls.drain(first..).map(|call| call.request.text), "; ");
            last.text = format!("{queued}; {}", last.text);
        }
    }

    /// A primary sends its replica a snapshot if that needs one, and then each write as a command.
    fn replicate(&mut self, request: Message, words: &[&[u8]]) {
        let reply = if is(words, "SYNC") { Reply::NotExpected } else { self.reply(words) };
        let is_accepted = matches!(reply, Reply::Ok(_) | Reply::NotExpected);
        let conversation = &mut *self.conversation;
        conversation.add(request, reply);
        if !is_accepted {
            return;
        }
        conversation.server.skip_line_breaks();
        if let Some(snapshot) = conversation.server.read(snapshot) {
            let size = text::counted(snapshot.len(), "byte");
            conversation.add_last_read(Side::Server, format!("a snapshot of {size}"));
        }
        while let Some(words) = next_command(conversation, Side::Server) {
            if !is_routine(&words) {
                conversation.add_last_read(Side::Server, format!("replicate {}", show(&words)));
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ReplyMode {
    /// For how many commands `CLIENT REPLY` has switched the replies off.
    unanswered: usize,
}

impl ReplyMode {
    pub(crate) fn expects_reply(&mut self, words: &[&[u8]]) -> bool {
        self.unanswered = match words {
            _ if is(words, "CLIENT REPLY OFF") => usize::MAX,
            _ if is(words, "CLIENT REPLY SKIP") => self.unanswered.max(2),
            _ if is(words, "CLIENT REPLY ON") => 0,
            _ => self.unanswered.saturating_sub(1),
        };
        self.unanswered == 0 && !is(words, "REPLCONF ACK")
    }
}

fn next_command<'a>(conversation: &mut Conversation<'a>, from: Side) -> Option<Vec<&'a [u8]>> {
    let stream = conversation.stream(from);
    stream.skip_line_breaks();
    stream.read(resp::command)
}

fn snapshot<'a>(reader: &mut Reader<'a>) -> Option<&'a [u8]> {
    let header = reader.line()?.strip_prefix(b"$")?;
    match header.strip_prefix(b"EOF:") {
        Some(delimiter) => reader.until(delimiter),
        None => reader.take(decimal(header)?),
    }
}

/// Whether a command begins with the words of `name`.
pub(crate) fn is(words: &[&[u8]], name: &str) -> bool {
    let mut words = words.iter();
    let mut parts = name.as_bytes().split(|byte| *byte == b' ');
    parts.all(|part| words.next().is_some_and(|word| word.eq_ignore_ascii_case(part)))
}

pub(crate) fn is_routine(words: &[&[u8]]) -> bool {
    ROUTINE.iter().any(|name| is(words, name))
}

fn show(words: &[&[u8]]) -> String {
    let last_public = if is(words, "ACL SETUSER") {
        Some(2)
    } else if is(words, "AUTH") || is(words, "HELLO") || is(words, "MIGRATE") {
        words.iter().position(|word| is(&[word], "AUTH") || is(&[word], "AUTH2"))
    } else {
        None
    };
    let shown = words.iter().enumerate().map(|(index, word)| {
        let is_secret = last_public.is_some_and(|last| index > last)
            || index > 1 && is_secret_name(words[index - 1]);
        if is_secret { HIDDEN.to_owned() } else { show_word(word) }
    });
    text::joined(shown, " ")
}

fn show_word(word: &[u8]) -> String {
    let needs_quotes = word.is_empty() || word.iter().any(u8::is_ascii_whitespace);
    text::value(word, if needs_quotes { "\"" } else { "" })
}
